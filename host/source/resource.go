// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"

	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/policy"
)

// NewResources returns the source of the custom resources in namespace. The client may
// list and watch them there. It begins when the API server serves them.
func NewResources(client dynamic.Interface, server discovery.ServerResourcesInterface, namespace string) *Objects {
	resources := client.Resource(policy.Resource).Namespace(namespace)
	return newObjects(kind{
		name:  policy.Kind,
		where: policy.Resource.Resource + " in " + namespace,
		served: func(context.Context) (bool, error) {
			l, err := server.ServerResourcesForGroupVersion(policy.APIVersion)
			if apierrors.IsNotFound(err) {
				return false, nil
			}
			return err == nil && slices.ContainsFunc(l.APIResources, func(r metav1.APIResource) bool { return r.Name == policy.Resource.Resource }), err
		},
		list: func(ctx context.Context) ([]metav1.Object, string, error) {
			l, err := resources.List(ctx, metav1.ListOptions{})
			if err != nil {
				return nil, "", err
			}
			objects := make([]metav1.Object, len(l.Items))
			for i := range l.Items {
				objects[i] = &l.Items[i]
			}
			return objects, l.GetResourceVersion(), nil
		},
		get: func(ctx context.Context, name string) (metav1.Object, error) {
			return resources.Get(ctx, name, metav1.GetOptions{})
		},
		document: func(obj metav1.Object) Document { return FromResource(obj.(*unstructured.Unstructured)) },
		content: func(obj metav1.Object) string { // a status that the scheduler writes is no news
			return fmt.Sprint(obj.GetGeneration(), obj.GetLabels(), obj.GetAnnotations())
		},
	}, data.NewCustomInformer(client, policy.Resource, namespace, "", func(whole any) (any, error) { return whole, nil }))
}

// FromResource makes the document of a custom resource. Its module is always Away.
func FromResource(obj *unstructured.Unstructured) Document {
	d := Document{Name: obj.GetName(), Generation: obj.GetGeneration()}
	d.from(policy.Resource.GroupVersion().WithKind(policy.Kind), obj)
	d.Policy, d.PolicyYAML, d.Err = policy.ParseResource(obj.GetName(), obj.Object["spec"])
	return d
}
