// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/view"
)

// nested is JSON of so many levels. Go encodes and decodes 10,000.
func nested(levels int) string {
	return strings.Repeat(`{"f:a":`, levels-1) + "{}" + strings.Repeat("}", levels-1)
}

// ancient is a time that can't be read from JSON.
var ancient = metav1.Date(-1, 1, 1, 0, 0, 0, 0, time.UTC)

func protobufClient() kubernetes.Interface {
	config := rest.CopyConfig(cluster.Config)
	config.ContentType = runtime.ContentTypeProtobuf
	return kubernetes.NewForConfigOrDie(config)
}

// unreadable creates ReplicaSets that the API server takes as protobuf, and that break its JSON lists or their readers.
func (w *world) unreadable() {
	w.t.Helper()
	api := protobufClient().AppsV1().ReplicaSets(w.name)
	managed := func(fields string) []metav1.ManagedFieldsEntry {
		return []metav1.ManagedFieldsEntry{{Manager: "m", Operation: "Update", APIVersion: "apps/v1", FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(fields)}}
	}
	for name, change := range map[string]func(own, template *metav1.ObjectMeta){
		"deep":            func(own, _ *metav1.ObjectMeta) { own.ManagedFields = managed(nested(10_000)) },
		"deep-template":   func(_, template *metav1.ObjectMeta) { template.ManagedFields = managed(nested(9_994)) },
		"deeper-template": func(_, template *metav1.ObjectMeta) { template.ManagedFields = managed(nested(9_999)) },
		"slow": func(_, template *metav1.ObjectMeta) {
			template.ManagedFields = managed(`{"a":[` + strings.Repeat("5e-324,", 1000) + `0]}`)
		},
		"ancient": func(_, template *metav1.ObjectMeta) { template.CreationTimestamp = ancient },
	} {
		set := &appsv1.ReplicaSet{Name: name}
		set.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
		set.Spec.Template.Labels = set.Spec.Selector.MatchLabels
		set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "a", Image: "a"}}
		change(&set.ObjectMeta, &set.Spec.Template.ObjectMeta)
		_, err := api.Create(w.ctx, set, metav1.CreateOptions{})
		w.check(err)
		w.t.Cleanup(func() { w.check(api.Delete(context.Background(), name, metav1.DeleteOptions{})) })
	}
}

// Such objects break no list and no watch of what policies read.
func TestUnreadableObjects(t *testing.T) {
	w := newWorld(t)
	client, err := data.NewClient(cluster.Config)
	w.check(err)
	api := client.Resource(appsv1.SchemeGroupVersion.WithResource("replicasets")).Namespace(w.name)
	events, err := api.Watch(w.ctx, metav1.ListOptions{})
	w.check(err)
	defer events.Stop()
	w.unreadable()
	list, err := api.List(w.ctx, metav1.ListOptions{})
	w.check(err)

	var listed, watched []string
	for _, o := range list.Items {
		event := <-events.ResultChan()
		if event.Type != watch.Added {
			t.Fatalf("want an added object, got %v", event)
		}
		listed, watched = append(listed, app(&o)), append(watched, app(event.Object.(*unstructured.Unstructured)))
	}
	slices.Sort(watched)
	slices.Sort(listed)
	want := []string{"", "", "", "deep", "deep-template"} // the ancient, the deeper and the slow one have only their names
	if diff := cmp.Diff(want, listed) + cmp.Diff(want, watched); diff != "" {
		t.Errorf("labels of the objects' templates (-want +got):\n%s", diff)
	}

	// For policies nothing is converted, so they get the declared fields of all.
	const sets = "apps/v1/replicasets"
	lease, err := data.NewInformers(w.ctx, client, nil).Acquire(w.ctx, []abi.Resource{{Name: sets, Fields: []string{"spec.template.metadata.labels"}}}, func(string, *data.Object, *data.Object) {})
	w.check(err)
	defer lease.Release()
	var read []string
	for _, o := range lease.List(sets, w.name) {
		tree, err := view.Tree(o.Object)
		w.check(err)
		read = append(read, app(&unstructured.Unstructured{Object: tree.(map[string]any)}))
	}
	if diff := cmp.Diff([]string{"ancient", "deep", "deep-template", "deeper-template", "slow"}, read); diff != "" {
		t.Errorf("labels that a policy reads (-want +got):\n%s", diff)
	}
}

// An object without room is read again when there is room. It isn't converted, which would leave only its name.
func TestIncompleteObjectReturns(t *testing.T) {
	w := newWorld(t)
	client, err := data.NewClient(cluster.Config)
	w.check(err)
	const sets = "apps/v1/replicasets"
	lease, err := data.NewInformers(w.ctx, client, nil).Acquire(w.ctx, []abi.Resource{{Name: sets}}, func(string, *data.Object, *data.Object) {})
	w.check(err)
	defer lease.Release()
	api := protobufClient().AppsV1().ReplicaSets(w.name)
	t.Cleanup(func() {
		w.check(api.DeleteCollection(context.Background(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	})

	set := &appsv1.ReplicaSet{}
	set.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "large"}}
	set.Spec.Template.Labels = set.Spec.Selector.MatchLabels
	set.Spec.Template.CreationTimestamp = ancient
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "a", Image: "a", Args: make([]string, 400_000)}} // 6 MiB of memory
	shown := func() *data.Object { return lease.Get(sets, w.name, set.Name) }
	for i := 0; i == 0 || !data.IsIncomplete(shown().Value); i++ {
		set.Name = fmt.Sprint("large-", i)
		_, err := api.Create(w.ctx, set, metav1.CreateOptions{})
		w.check(err)
		w.until(set.Name+" to be shown", func() bool { return shown() != nil })
	}
	w.check(api.Delete(w.ctx, "large-0", metav1.DeleteOptions{}))
	w.until(set.Name+" to be complete", func() bool {
		whole, ok := shown().Value.(*appsv1.ReplicaSet)
		return ok && cmp.Equal(whole.Spec.Template.Labels, set.Spec.Template.Labels)
	})
}

func app(set *unstructured.Unstructured) string {
	label, _, _ := unstructured.NestedString(set.Object, "spec", "template", "metadata", "labels", "app")
	return label
}

// A JSON patch makes such an annotation too long.
func TestNominationWithInvalidText(t *testing.T) {
	w := newWorld(t)
	client := protobufClient()
	api, pod := client.CoreV1().Pods(w.name), w.pod("p", "a")
	pod.Annotations = map[string]string{"a": strings.Repeat("\xff", 100_000)}
	pod, err := api.Create(w.ctx, pod, metav1.CreateOptions{})
	w.check(err)
	pod.Status.NominatedNodeName = "n"
	_, err = api.UpdateStatus(w.ctx, pod, metav1.UpdateOptions{})
	w.check(err)
	for _, c := range []struct{ clear, want string }{{"other", "n"}, {"n", ""}} {
		w.check(evictor.ClearNomination(w.ctx, &hosttest.Handle{Client: client}, pod, c.clear))
		now, err := api.Get(w.ctx, pod.Name, metav1.GetOptions{})
		if w.check(err); now.Status.NominatedNodeName != c.want {
			t.Errorf("without node %s: want the nomination %q, got %q", c.clear, c.want, now.Status.NominatedNodeName)
		}
	}
}
