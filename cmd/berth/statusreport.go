// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/why"
)

var statusFormats = []string{"text", "wide", "json", "yaml"}

// statusReport is what berth status prints. Its JSON form is meant to be relied on:
// fields are added, not changed.
type statusReport struct {
	Policies []policyStatus `json:"policies"`
	Ignored  []ignored      `json:"ignored,omitempty"`
	// EmulatedVersion is the Kubernetes version that the scheduler emulates, if any.
	EmulatedVersion string `json:"emulatedVersion,omitempty"`

	missing []string // names that nothing has
	silence string   // says that no scheduler has written a status; "" if one has
}

// policyStatus is what the scheduler reports of a policy, and whether that is about
// what is there now.
type policyStatus struct {
	store.Status
	// Loading says that the scheduler hasn't decided on the policy's newest version.
	Loading bool `json:"loading,omitempty"`
}

// stateLoading is that of a policy without a status.
const stateLoading = "Loading"

func (p *policyStatus) text() string {
	switch {
	case p.Loading && p.State != stateLoading:
		return "the scheduler hasn't decided on the newest version yet"
	case p.Message == "" && p.State == store.Suspended:
		return "suspended"
	case p.Shadow != nil:
		return p.Message + "; " + p.Shadow.String()
	}
	return p.Message
}

// report gathers how the policies of some names are, of all without any.
func (l *liveCluster) report(ctx context.Context, names []string) (r statusReport, err error) {
	statuses, document, err := l.statuses(ctx)
	if err != nil {
		return r, err
	}
	if document != nil {
		r.EmulatedVersion = document.Annotations[store.EmulatedVersion]
	} else { // a leader writes one also without policies
		r.silence = "no scheduler has written a status in namespace " + l.stateNamespace + ": is one running?"
	}
	// Without the right to list them nobody knows what is newer than the status.
	objects, err := l.policyObjects(ctx)
	if err != nil && !apierrors.IsForbidden(err) {
		return r, err
	}
	all := make([]policyStatus, 0, len(statuses))
	for _, st := range statuses {
		version, there := objects[st.Source]
		delete(objects, st.Source)
		all = append(all, policyStatus{st, there && version != objectVersion(st.Generation, st.ResourceVersion)})
	}
	for key := range objects {
		st := store.Status{Name: key[strings.LastIndexByte(key, '/')+1:], Source: key, State: stateLoading, Message: cmp.Or(r.silence, "the scheduler hasn't looked at it yet")}
		all = append(all, policyStatus{st, true})
	}
	slices.SortFunc(all, func(a, b policyStatus) int { return cmp.Compare(a.Name, b.Name) })
	if len(names) == 0 {
		r.Policies = all
		return r, nil
	}
	r.Policies = []policyStatus{}
	for _, name := range names {
		i := slices.IndexFunc(all, func(p policyStatus) bool { return p.Name == name })
		if i < 0 {
			i = slices.IndexFunc(all, func(p policyStatus) bool { return p.Source == l.sourceOf(name) || p.Source == l.resourceOf(name) })
		}
		if i < 0 {
			r.missing = append(r.missing, name)
			continue
		}
		r.Policies = append(r.Policies, all[i])
	}
	return r, nil
}

// sourceOf is what the scheduler calls a ConfigMap of the policies' namespace.
func (l *liveCluster) sourceOf(configMap string) string {
	return "configmap/" + l.policyNamespace + "/" + configMap
}

// resourceOf is what the scheduler calls a custom resource of the policies' namespace.
func (l *liveCluster) resourceOf(name string) string {
	return "schedulerpolicy/" + l.policyNamespace + "/" + name
}

// policyObjects are the versions of the policies' objects, by source.
func (l *liveCluster) policyObjects(ctx context.Context) (map[string]string, error) {
	versions := map[string]string{}
	maps, err := l.objects.Resource(configMapResource).Namespace(l.policyNamespace).List(ctx, metav1.ListOptions{LabelSelector: source.Selector})
	if err != nil {
		return nil, err
	}
	for i := range maps.Items {
		versions[l.sourceOf(maps.Items[i].Name)] = objectVersion(0, maps.Items[i].ResourceVersion)
	}
	resources, err := l.objects.Resource(policy.Resource).Namespace(l.policyNamespace).List(ctx, metav1.ListOptions{})
	if noResources(err) {
		return versions, nil
	}
	if err != nil {
		return nil, err
	}
	for i := range resources.Items {
		versions[l.resourceOf(resources.Items[i].Name)] = objectVersion(resources.Items[i].Generation, "")
	}
	return versions, nil
}

// noResources says whether a list failed because there are no custom resources to be seen:
// their CustomResourceDefinition isn't there, or the user has no right to list them.
func noResources(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) }

// objectVersion is another one when what the scheduler reads of an object changes: a
// ConfigMap has no generation, and a custom resource's version changes with its status.
func objectVersion(generation int64, resourceVersion string) string {
	if generation > 0 {
		return fmt.Sprint(generation)
	}
	return resourceVersion
}

func (r *statusReport) write(io streams, format string) error {
	if format == "json" || format == "yaml" {
		return writeAs(io.out, format, r)
	}
	if r.EmulatedVersion != "" {
		fmt.Fprintf(io.err, "The scheduler emulates Kubernetes %s.\n", r.EmulatedVersion)
	}
	if len(r.Policies)+len(r.Ignored) == 0 {
		_, err := fmt.Fprintln(io.err, cmp.Or(r.silence, "There are no policies."))
		return err
	}
	return r.writeText(io, format == "wide")
}

// writeText prints a table; wide adds where a policy comes from, and what it does.
func (r *statusReport) writeText(io streams, wide bool) error {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	row := func(cells, more []string, message string) {
		if wide {
			cells = append(cells, more...)
		}
		for i, cell := range cells {
			cells[i] = cmp.Or(clip.Printable(cell), "-")
		}
		fmt.Fprintln(w, strings.Join(append(cells, clip.Printable(message)), "\t"))
	}
	row([]string{"NAME", "STATE", "VERSION", "DIGEST", "AGE"}, []string{"REASON", "SOURCE", "WEIGHT", "POINTS"}, "MESSAGE")
	for _, p := range r.Policies {
		age := ""
		if !p.Since.IsZero() {
			age = why.Age(p.Since, time.Now())
		}
		row([]string{p.Name, p.State, p.Version, shortDigest(p.Digest), age},
			[]string{p.Reason, p.Source, fmt.Sprint(p.Weight), strings.Join(p.Points, ",")}, p.text())
	}
	for _, i := range r.Ignored {
		row([]string{i.Namespace + "/" + i.Name, "Ignored", "", "", ""}, []string{"", strings.ToLower(i.Kind) + "/" + i.Namespace + "/" + i.Name, "", ""}, i.Message)
	}
	_ = w.Flush() // a Builder takes all
	for line := range strings.Lines(b.String()) {
		if _, err := fmt.Fprintln(io.out, strings.TrimRight(line, " \n")); err != nil {
			return err
		}
	}
	return nil
}

// shortDigest is enough of a digest to tell versions apart.
func shortDigest(digest string) string {
	digest = strings.TrimPrefix(digest, "sha256:")
	return digest[:min(len(digest), 12)]
}
