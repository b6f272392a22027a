// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilversion "k8s.io/apimachinery/pkg/util/version"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/kubernetes"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"

	berthconfig "github.com/berth-scheduler/berth/config"
	"github.com/berth-scheduler/berth/host"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/simulator"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/why"
)

var explainFormats = []string{"text", "json", "yaml", "html"}

type explainOptions struct {
	pod    string
	node   string
	config string
	output string
	file   string // a record
	access schedulerAccess
}

func newExplain(io streams) *cobra.Command {
	var where connection
	var opts explainOptions
	cmd := &cobra.Command{
		Use:   "explain pod NAME",
		Short: "Explain why a pod is pending, or why it would run on a node",
		Long: `Explain why a pod is pending, or why it would run on a node.

For a pending pod you see what rejects it, on how many nodes, and the smallest changes
that would let it run. Each of these changes was tried. For a running pod you see the
best nodes with their scores.

What has happened comes from the scheduler's record (see berth record). If the record has
nothing about the pod, you see what the scheduler would decide now. For this, the command
reads the cluster and makes the decision on your machine: with kube-scheduler's own code,
the scheduler's configuration and the policies. It changes nothing in the cluster.

With -f, you need no cluster. FILE is what berth record wrote, or the output of
` + dumpHelp + `.

-o html makes a page with all nodes and what happened to the pod. It is one file that works
without a server: open it in a browser, or send it to a colleague.

The scheduler's configuration comes from the ConfigMap that the scheduler's Deployment in
namespace ` + policyNamespace + ` uses, or from --config. Pods with schedulerName: ` + v1.DefaultSchedulerName + ` are
explained with kube-scheduler's defaults if the configuration has no such profile.

You need permission to list what the scheduler lists, such as nodes, pods and volumes.
If you don't have permission to read a policy's module or resources, the policy can't
run on your machine. Its failurePolicy then applies, and the answer shows a note.
` + moreFlags,
		Example: `  berth explain pod train-1
  berth explain pod train-1 -n ml --node gpu-node-7
  berth explain pod train-1 -o json | jq '.changes[].what'
  berth explain pod train-1 -o html > why.html
  berth explain pod train-1 -n ml -f berth-record.gz
  kubectl get nodes,pods -A -o json | berth explain pod train-1 -n ml -f -`,
		Args: func(_ *cobra.Command, args []string) error {
			name, err := podArg(args)
			opts.pod = name
			return err
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains(explainFormats, opts.output) {
				return usageError{fmt.Errorf("--output: want %s, got %q", joinOr(explainFormats), opts.output)}
			}
			if opts.node != "" && opts.output == "html" {
				return usageError{errors.New("--node: want another --output than html, which shows all nodes")}
			}
			if opts.file != "" {
				e, err := fromFile(cmd.Context(), opts, where.overrides.Context.Namespace, io)
				if err != nil {
					return err
				}
				return writeExplanation(io, e, opts.output)
			}
			l, err := where.connect()
			if err != nil {
				return err
			}
			e, err := l.explain(cmd.Context(), l.namespace, opts, io)
			if err != nil {
				return err
			}
			return writeExplanation(io, e, opts.output)
		},
	}
	where.addTo(cmd, "namespace of the pod (default: that of the kubeconfig's context)")
	cmd.Flags().StringVar(&opts.node, "node", "", "explain the decision about this node only")
	cmd.Flags().StringVar(&opts.config, "config", "", "file with the scheduler's KubeSchedulerConfiguration (default: the one in the cluster)")
	cmd.Flags().StringVarP(&opts.file, "file", "f", "", "file of berth record or of kubectl get, in place of the cluster")
	opts.access.addTo(cmd)
	outputFlag(cmd, &opts.output, explainFormats...)
	return cmd
}

// podArg is NAME of "pod NAME" or "pod/NAME".
func podArg(args []string) (string, error) {
	kind, name, ok := strings.Cut(strings.Join(args, "/"), "/")
	if !ok || name == "" || strings.Contains(name, "/") || !slices.Contains([]string{"pod", "pods", "po"}, kind) {
		return "", usageError{fmt.Errorf("want pod NAME, got %q", strings.Join(args, " "))}
	}
	return name, nil
}

func (l *liveCluster) explain(ctx context.Context, namespace string, o explainOptions, io streams) (*why.Explanation, error) {
	done := io.meanwhile("reading the cluster; a large one takes some seconds")
	defer done()
	pod, err := l.client.CoreV1().Pods(namespace).Get(ctx, o.pod, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	e, err := decided(ctx, l, pod, o, time.Now())
	if err != nil {
		return nil, err
	}
	if err := l.recall(ctx, e, pod, o.access); err != nil {
		e.Notes = append(e.Notes, fmt.Sprintf("this is what the scheduler would decide now, since its record can't be read: %s", err))
	}
	if o.output != "text" {
		timeline, notes := l.timeline(ctx, pod)
		e.Timeline, e.Notes = timeline, append(e.Notes, notes...)
	}
	e.Answer = e.Sentence()
	return e, nil
}

func writeExplanation(to streams, e *why.Explanation, format string) error {
	switch format {
	case "html":
		return e.WritePage(to.out, "")
	case "json", "yaml":
		return writeAs(to.out, format, e)
	}
	return writeLines(to.out, e.Text())
}

// snapshot is a cluster to decide about: a live one, or a dump.
type snapshot interface {
	// schedulerConfig is that of a file, or if that is "" of the cluster, and where it is from.
	schedulerConfig(ctx context.Context, file string) (cfg *config.KubeSchedulerConfiguration, from string, err error)
	simulator(context.Context, *config.KubeSchedulerConfiguration, host.Options) (*simulator.Simulator, error)
}

// decided explains what the scheduler would decide about a pod now.
func decided(ctx context.Context, in snapshot, pod *v1.Pod, o explainOptions, now time.Time) (*why.Explanation, error) {
	e := &why.Explanation{About: o.node, Time: now, Pod: why.PodState{
		Namespace: pod.Namespace, Name: pod.Name, Phase: pod.Status.Phase, Node: pod.Spec.NodeName, Created: pod.CreationTimestamp.Time,
	}}
	if _, c := podutil.GetPodCondition(&pod.Status, v1.PodScheduled); c != nil {
		e.Pod.Message = c.Message
	}
	cfg, from, err := in.schedulerConfig(ctx, o.config)
	if err != nil {
		return nil, err
	}
	added, err := addDefaultProfile(cfg, pod.Spec.SchedulerName)
	if err != nil {
		return nil, err
	}
	if added {
		e.Notes = append(e.Notes, fmt.Sprintf("%s schedules this pod, so Berth's policies don't apply. For them, set schedulerName: %s", v1.DefaultSchedulerName, cfg.Profiles[0].SchedulerName))
	}
	s, err := in.simulator(ctx, cfg.DeepCopy(), host.Options{})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	switch e.Decision, err = s.Decide(ctx, pod); {
	case errors.Is(err, simulator.ErrProfile):
		return nil, fmt.Errorf("Berth doesn't schedule this pod: %w (%s); for another scheduler's pod, give its configuration by --config", err, from)
	case err != nil:
		return nil, err
	}
	ended := e.Decision.Failure != "" // before there was an answer for each node
	if _, known := e.Decision.About(o.node); o.node != "" && !known && (!ended || !s.HasNode(o.node)) {
		return nil, exitError{exitNotFound, fmt.Errorf("want a node of the cluster, got %q", o.node)}
	}
	if e.Decision.Node == "" && len(e.Decision.Gates) == 0 && o.node == "" && !ended {
		if e.Changes, err = s.Changes(ctx, pod, e.Decision); errors.Is(err, simulator.ErrUnfinished) {
			e.Notes = append(e.Notes, "not all changes were tried, because "+err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	if watching := s.Observing(pod); len(watching) > 0 && !ended {
		if e.Shadow, err = shadowOf(ctx, in, cfg, pod, e.Decision, watching); err != nil {
			return nil, err
		}
	}
	failed, err := s.Policies(ctx)
	for _, name := range sortedKeys(failed) {
		e.Notes = append(e.Notes, fmt.Sprintf("the newest version of policy %s can't run here: %s", name, failed[name]))
	}
	e.Answer = e.Sentence()
	return e, err
}

// shadowOf decides once more, with the policies in mode Shadow. It is nil if these change nothing.
func shadowOf(ctx context.Context, in snapshot, cfg *config.KubeSchedulerConfiguration, pod *v1.Pod, now *simulator.Decision, policies []string) (*why.ShadowDiff, error) {
	s, err := in.simulator(ctx, cfg, host.Options{Enforce: true})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	then, err := s.Decide(ctx, pod)
	if err != nil || change(now, then) == "" {
		return nil, err
	}
	return &why.ShadowDiff{Policies: policies, Node: then.Node, Why: because(now, then)}, nil
}

// simulator reads the cluster, and can't write to it.
func (l *liveCluster) simulator(ctx context.Context, cfg *config.KubeSchedulerConfiguration, o host.Options) (*simulator.Simulator, error) {
	ctx, refused := context.WithCancelCause(ctx)
	client, err := kubernetes.NewForConfig(l.readOnlyConfig(refused))
	if err != nil {
		return nil, err
	}
	objects, err := data.NewClient(l.readOnlyConfig(func(error) {})) // a refusal fails only the policy that declares the resource
	if err != nil {
		return nil, err
	}
	if o.UseEngine, err = newEngine(); err != nil {
		return nil, err
	}
	s, err := simulator.New(ctx, simulator.Options{Config: cfg, Client: client, Dynamic: objects, Host: o})
	if err != nil && context.Cause(ctx) != nil {
		err = context.Cause(ctx)
	}
	return s, err
}

func (l *liveCluster) readOnlyConfig(refused context.CancelCauseFunc) *rest.Config {
	c := rest.CopyConfig(l.config)
	c.Wrap(func(next http.RoundTripper) http.RoundTripper { return &reader{next, refused} })
	return c
}

// reader lets requests pass that change nothing. Informers ask again for ever where an answer
// isn't to be had: it tells of the first refusal instead.
type reader struct {
	next    http.RoundTripper
	refused context.CancelCauseFunc
}

func (r *reader) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.Method != http.MethodGet {
		return nil, fmt.Errorf("%s %s: want the cluster only read", q.Method, q.URL.Path)
	}
	answer, err := r.next.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	switch {
	case !builtIn(q.URL.Path): // the policies' matter, which they are asked about
	case path.Base(path.Dir(q.URL.Path)) == "configmaps": // one policy's module
	case answer.StatusCode == http.StatusForbidden:
		r.refused(fmt.Errorf("want permission to list %s, which the scheduler reads, too", path.Base(q.URL.Path)))
	case answer.StatusCode == http.StatusNotFound:
		r.refused(fmt.Errorf("want an API server of the scheduler's version, got one without %s", q.URL.Path))
	}
	return answer, nil
}

// builtIn says whether a path of the API server is about one of Kubernetes' own resources.
func builtIn(path string) bool {
	rest, named := strings.CutPrefix(path, "/apis/")
	if !named {
		return true
	}
	parts := strings.SplitN(rest, "/", 3)
	return len(parts) == 3 && clientscheme.Scheme.IsVersionRegistered(schema.GroupVersion{Group: parts[0], Version: parts[1]})
}

// schedulerConfig is that of a file, or of the cluster, and where it is from.
func (l *liveCluster) schedulerConfig(ctx context.Context, file string) (_ *config.KubeSchedulerConfiguration, from string, err error) {
	if err := l.emulate(); err != nil {
		return nil, "", err
	}
	text, from, err := l.configText(ctx, file)
	if err != nil {
		return nil, from, err
	}
	return parseConfig(text, from)
}

func parseConfig(text []byte, from string) (*config.KubeSchedulerConfiguration, string, error) {
	cfg, err := simulator.ParseConfig(text)
	if err != nil {
		return nil, from, fmt.Errorf("%s: %w", from, err)
	}
	return cfg, from, nil
}

// emulate sets the feature gates of the API server's version, as the scheduler does on an older
// server. It is called before anything asks for a gate.
func (l *liveCluster) emulate() error {
	server, err := l.client.Discovery().ServerVersion()
	if err != nil {
		return err
	}
	gates := utilfeature.DefaultMutableFeatureGate
	v, err := utilversion.ParseGeneric(cmp.Or(server.EmulationMajor, server.Major) + "." + cmp.Or(server.EmulationMinor, server.Minor))
	if err != nil || !v.LessThan(gates.EmulationVersion()) {
		return nil
	}
	return gates.SetEmulationVersion(v)
}

func (l *liveCluster) configText(ctx context.Context, file string) (text []byte, from string, err error) {
	if file == "" {
		return l.installedConfig(ctx)
	}
	text, err = os.ReadFile(file)
	return text, file, err
}

const kindOfConfig = "kind: KubeSchedulerConfiguration"

// installedConfig finds the configuration in a ConfigMap that a Deployment of Berth's
// namespace uses. Without one it is the one that Berth is installed with.
func (l *liveCluster) installedConfig(ctx context.Context) (text []byte, from string, err error) {
	deployments, err := l.client.AppsV1().Deployments(policyNamespace).List(ctx, metav1.ListOptions{})
	if err != nil && !apierrors.IsForbidden(err) {
		return nil, "", err
	}
	used := map[string]bool{}
	if err == nil {
		for _, d := range deployments.Items {
			for _, v := range d.Spec.Template.Spec.Volumes {
				if v.ConfigMap != nil {
					used[v.ConfigMap.Name] = true
				}
			}
		}
	}
	// Those with a policy are large.
	maps, err := l.client.CoreV1().ConfigMaps(policyNamespace).List(ctx, metav1.ListOptions{LabelSelector: "!" + source.LabelPolicy})
	if err != nil {
		return nil, "", fmt.Errorf("find the scheduler's configuration: %w; you can give it by --config", err)
	}
	for _, cm := range maps.Items {
		for _, key := range sortedKeys(cm.Data) {
			if strings.Contains(cm.Data[key], kindOfConfig) && (used[cm.Name] || len(used) == 0) {
				return []byte(cm.Data[key]), "configmap/" + cm.Name + " in namespace " + cm.Namespace, nil
			}
		}
	}
	return berthconfig.SchedulerConfig, "Berth's default configuration", nil
}

// addDefaultProfile adds kube-scheduler's own profile for a pod that asks for it, unless there is one.
func addDefaultProfile(cfg *config.KubeSchedulerConfiguration, name string) (added bool, _ error) {
	has := slices.ContainsFunc(cfg.Profiles, func(p config.KubeSchedulerProfile) bool { return p.SchedulerName == name })
	if has || name != v1.DefaultSchedulerName {
		return false, nil
	}
	stock, err := simulator.ParseConfig([]byte("apiVersion: kubescheduler.config.k8s.io/v1\n" + kindOfConfig + "\n"))
	if err != nil {
		return false, err
	}
	// The profiles of one scheduler sort its queue alike.
	stock.Profiles[0].Plugins.QueueSort = cfg.Profiles[0].Plugins.QueueSort
	cfg.Profiles = append(cfg.Profiles, stock.Profiles...)
	return true, nil
}
