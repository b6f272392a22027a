// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
)

// The fake API server panics if an informer is more events behind than this, by default 100.
// Some cases write a thousand pods several times.
func init() { watch.DefaultChanSize = 1 << 13 }

// NewClient is a fake API server that holds objects, and treats pods as a real one does.
func NewClient(objects ...runtime.Object) *fake.Clientset {
	client := fake.NewSimpleClientset(objects...) // managed fields would take a fifth of all cases' time
	bindOnCreate(client)
	versionOnPatch(client)
	return client
}

var versions atomic.Int64

// nextVersion is a resourceVersion that no object has had. The scheduler ignores updates of pending pods that keep theirs.
func nextVersion() string { return fmt.Sprint(1000 + versions.Add(1)) }

// versionOnPatch makes the fake API server change a pod's resourceVersion with each patch.
func versionOnPatch(client *fake.Clientset) {
	client.PrependReactor("patch", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		action := a.(clienttesting.PatchActionImpl)
		var patch any
		err := json.Unmarshal(action.Patch, &patch)
		switch content := patch.(type) {
		case []any:
			patch = append(content, map[string]any{"op": "add", "path": "/metadata/resourceVersion", "value": nextVersion()})
		case map[string]any:
			err = unstructured.SetNestedField(content, nextVersion(), "metadata", "resourceVersion")
		}
		if err == nil {
			action.Patch, err = json.Marshal(patch)
		}
		if err != nil {
			return true, nil, err
		}
		return clienttesting.ObjectReaction(fixedPods{client.Tracker()})(action)
	})
}

// fixedPods refuses patches that change a pod's UID or node. The scheduler uses these fields as preconditions.
type fixedPods struct{ clienttesting.ObjectTracker }

func (t fixedPods) Patch(pods schema.GroupVersionResource, patched runtime.Object, namespace string, options ...metav1.PatchOptions) error {
	pod := patched.(*v1.Pod)
	obj, err := t.Get(pods, namespace, pod.Name)
	if err != nil {
		return err
	}
	if old := obj.(*v1.Pod); old.UID != pod.UID || old.Spec.NodeName != pod.Spec.NodeName {
		return apierrors.NewInvalid(schema.GroupKind{Kind: "Pod"}, pod.Name, nil)
	}
	return t.ObjectTracker.Patch(pods, pod, namespace, options...)
}

// bindOnCreate makes the fake API server do what a binding asks for.
func bindOnCreate(client *fake.Clientset) {
	pods := v1.SchemeGroupVersion.WithResource("pods")
	client.PrependReactor("create", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if action.GetSubresource() != "binding" {
			return false, nil, nil
		}
		b := action.(clienttesting.CreateAction).GetObject().(*v1.Binding)
		obj, err := client.Tracker().Get(pods, b.Namespace, b.Name)
		if err != nil {
			return true, nil, err
		}
		pod := obj.(*v1.Pod).DeepCopy()
		if b.UID != "" && b.UID != pod.UID {
			return true, nil, apierrors.NewConflict(pods.GroupResource(), pod.Name, fmt.Errorf("want UID %s, got %s", b.UID, pod.UID))
		}
		if pod.Spec.NodeName != "" {
			return true, nil, fmt.Errorf("pod %s is already assigned to node %q", pod.Name, pod.Spec.NodeName)
		}
		if pod.DeletionTimestamp != nil {
			return true, nil, fmt.Errorf("pod %s is being deleted", pod.Name)
		}
		pod.Spec.NodeName = b.Target.Name
		for k, v := range b.Annotations {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, k, v)
		}
		return true, b, client.Tracker().Update(pods, pod, pod.Namespace)
	})
}

// recorder keeps events as "name: reason: note".
type recorder struct {
	mu    sync.Mutex
	lines []string
}

var _ events.EventRecorderLogger = &recorder{}

// Eventf implements events.EventRecorder.
func (r *recorder) Eventf(regarding, _ runtime.Object, _, reason, _, note string, args ...any) {
	name := "?"
	if m, err := apimeta.Accessor(regarding); err == nil {
		name = m.GetName()
	} else if ref, ok := regarding.(*v1.ObjectReference); ok {
		name = ref.Name
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, fmt.Sprintf("%s: %s: %s", name, reason, fmt.Sprintf(note, args...)))
}

// WithLogger implements events.EventRecorderLogger.
func (r *recorder) WithLogger(klog.Logger) events.EventRecorderLogger { return r }

// has says whether an event begins with a text and contains all others.
func (r *recorder) has(prefix string, parts ...string) bool { return r.count(prefix, parts...) > 0 }

// count is how many events begin with a text and contain all others.
func (r *recorder) count(prefix string, parts ...string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.lines {
		all := strings.HasPrefix(l, prefix)
		for _, p := range parts {
			all = all && strings.Contains(l, p)
		}
		if all {
			n++
		}
	}
	return n
}

func (r *recorder) all() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.lines, "\n")
}

// react adds a reactor while the scheduler makes requests: the fake client doesn't lock for that.
func (w *World) react(verb, resource string, reaction clienttesting.ReactionFunc) {
	w.Client.Lock()
	defer w.Client.Unlock()
	w.Client.PrependReactor(verb, resource, reaction)
}
