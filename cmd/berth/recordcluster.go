// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/pager"
	"sigs.k8s.io/yaml"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/record"
)

// readByPlugins are what the scheduler's plugins read in addition to pods and nodes, and what
// has the policies.
var readByPlugins = []struct {
	schema.GroupVersionResource
	policies bool // only in the policies' namespace
}{
	{schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}, true},
	{schema.GroupVersionResource{Group: "berth.dev", Version: "v1alpha1", Resource: "schedulerpolicies"}, true},
	{schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}, false},
	{schema.GroupVersionResource{Version: "v1", Resource: "services"}, false},
	{schema.GroupVersionResource{Version: "v1", Resource: "replicationcontrollers"}, false},
	{schema.GroupVersionResource{Version: "v1", Resource: "persistentvolumes"}, false},
	{schema.GroupVersionResource{Version: "v1", Resource: "persistentvolumeclaims"}, false},
	{schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "replicasets"}, false},
	{schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "statefulsets"}, false},
	{schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1", Resource: "storageclasses"}, false},
	{schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1", Resource: "csinodes"}, false},
	{schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1", Resource: "csidrivers"}, false},
	{schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1", Resource: "csistoragecapacities"}, false},
	{schema.GroupVersionResource{Group: "resource.k8s.io", Version: "v1", Resource: "resourceclaims"}, false},
	{schema.GroupVersionResource{Group: "resource.k8s.io", Version: "v1", Resource: "resourceslices"}, false},
	{schema.GroupVersionResource{Group: "resource.k8s.io", Version: "v1", Resource: "deviceclasses"}, false},
}

// complete adds to a record what a replay needs and the scheduler doesn't give away: it is read
// with the user's own rights. What these don't allow is left out, and said.
func (l *liveCluster) complete(ctx context.Context, r *record.Record, config string, io streams) error {
	cfg, _, err := l.configText(ctx, config)
	if err != nil {
		return err
	}
	r.Cluster.Config = string(cfg)
	for _, kind := range readByPlugins {
		namespace := ""
		if kind.policies {
			namespace = policiesOf(cfg)
		}
		lists := pager.New(func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return l.resources.Resource(kind.GroupVersionResource).Namespace(namespace).List(ctx, o)
		})
		var broken []string
		err := lists.EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
			u := o.(*unstructured.Unstructured)
			if data.IsIncomplete(u) {
				broken = append(broken, cache.MetaObjectToName(u).String())
				return nil
			}
			record.Trim(u)
			r.Objects = append(r.Objects, &record.Object{Other: u})
			return nil
		})
		switch {
		case apierrors.IsNotFound(err): // the cluster has no such kind
		case apierrors.IsForbidden(err):
			fmt.Fprintf(io.err, "left out %s, which you have no permission to list: a replay does without\n", resourceName(kind.GroupVersionResource))
		case err != nil:
			return fmt.Errorf("list %s: %w", resourceName(kind.GroupVersionResource), err)
		case len(broken) > 0:
			fmt.Fprintf(io.err, "left out %d of the %s, such as %s, because a replay can't read them\n", len(broken), resourceName(kind.GroupVersionResource), broken[0])
		}
	}
	return nil
}

// policiesOf is the namespace that a configuration has the scheduler take policies from.
func policiesOf(config []byte) string {
	var c struct {
		Profiles []struct {
			PluginConfig []struct {
				Args struct {
					PolicyNamespace string `json:"policyNamespace"`
				} `json:"args"`
			} `json:"pluginConfig"`
		} `json:"profiles"`
	}
	_ = yaml.Unmarshal(config, &c) // it was parsed before
	for _, p := range c.Profiles {
		for _, plugin := range p.PluginConfig {
			if plugin.Args.PolicyNamespace != "" {
				return plugin.Args.PolicyNamespace
			}
		}
	}
	return policyNamespace
}
