// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/store"
)

// namespaceHelp is for commands that are about policies.
const namespaceHelp = "namespace of the policies (default: " + policyNamespace + ")"

// policyNamespace is where config/scheduler-config.yaml has the scheduler look for
// policies.
const policyNamespace = "berth-system"

// connection says where the cluster is, by kubectl's flags, and where in it Berth is.
type connection struct {
	kubeconfig     string
	overrides      clientcmd.ConfigOverrides
	stateNamespace string
}

// addTo adds the flags. namespace is the help of --namespace, which is about what the command
// asks for.
func (c *connection) addTo(cmd *cobra.Command, namespace string) {
	names := clientcmd.RecommendedConfigOverrideFlags("")
	names.CurrentContext.Description = "context of the kubeconfig (default: its current one)"
	names.ContextOverrideFlags.Namespace.Description = namespace
	// --cluster means a file with objects in berth bench.
	names.ContextOverrideFlags.ClusterName, names.ContextOverrideFlags.AuthInfoName = clientcmd.FlagInfo{}, clientcmd.FlagInfo{}
	kubectls := pflag.NewFlagSet("", pflag.ContinueOnError)
	clientcmd.BindOverrideFlags(&c.overrides, kubectls, names)
	kubectls.VisitAll(func(f *pflag.Flag) {
		f.Hidden = f.Name != names.CurrentContext.LongName && f.Name != names.ContextOverrideFlags.Namespace.LongName
	})
	flags := cmd.Flags()
	flags.AddFlagSet(kubectls)
	flags.StringVar(&c.kubeconfig, "kubeconfig", "", "kubeconfig file (default: $KUBECONFIG, else ~/.kube/config)")
	flags.StringVar(&c.stateNamespace, "state-namespace", store.DefaultNamespace, "namespace that the scheduler writes to")
}

// moreFlags is for the help of commands with a connection.
const moreFlags = `You can also use kubectl's other connection flags, such as --server, --token and --as.`

// liveCluster is what commands see of a cluster.
type liveCluster struct {
	config                          *rest.Config
	namespace                       string // of the kubeconfig's context, or --namespace
	namespaces                      string // --namespace; "" is all
	client                          kubernetes.Interface
	objects                         metadata.Interface // without their content: modules are large
	resources                       dynamic.Interface
	policyNamespace, stateNamespace string
}

// connect doesn't call the API server.
func (c *connection) connect() (*liveCluster, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = c.kubeconfig
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &c.overrides)
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, err
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // some requests, at once
	l := &liveCluster{config: config, namespace: namespace, namespaces: c.overrides.Context.Namespace, policyNamespace: cmp.Or(c.overrides.Context.Namespace, policyNamespace), stateNamespace: c.stateNamespace}
	if l.client, err = kubernetes.NewForConfig(config); err != nil {
		return nil, err
	}
	if l.objects, err = metadata.NewForConfig(config); err != nil {
		return nil, err
	}
	if l.resources, err = data.NewClient(config); err != nil {
		return nil, err
	}
	return l, nil
}

// statuses reads the status document's entries, and returns the document, nil if there is none.
func (l *liveCluster) statuses(ctx context.Context) (map[string]store.Status, *v1.ConfigMap, error) {
	cm, err := l.client.CoreV1().ConfigMaps(l.stateNamespace).Get(ctx, store.DefaultStatusName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil, nil
	case err != nil:
		return nil, nil, err
	}
	return store.ParseStatus(cm), cm, nil
}

// completeNames completes the names of policies in the cluster.
func (c *connection) completeNames(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	l, err := c.connect()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second) // nobody waits longer for a name
	defer cancel()
	found, _, _ := l.statuses(ctx) // without an answer there is nothing to offer
	return slices.DeleteFunc(sortedKeys(found), func(name string) bool { return slices.Contains(args, name) }), cobra.ShellCompDirectiveNoFileComp
}
