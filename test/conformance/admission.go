// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install" // into the scheme
	"k8s.io/kubernetes/plugin/pkg/admission/serviceaccount"
)

// admitted is a pod as a cluster stores it: the API server's own admission plugin has
// added a volume with a random name, and its mounts, for the service account's token.
func admitted(t testing.TB, pod *v1.Pod) *v1.Pod {
	t.Helper()
	factory := informers.NewSharedInformerFactory(fake.NewClientset(), 0)
	account := &v1.ServiceAccount{Namespace: pod.Namespace, Name: serviceaccount.DefaultServiceAccountName}
	if err := factory.Core().V1().ServiceAccounts().Informer().GetStore().Add(account); err != nil {
		t.Fatal(err)
	}
	plugin := serviceaccount.NewServiceAccount()
	plugin.SetExternalKubeInformerFactory(factory)
	plugin.SetReadyFunc(func() bool { return true })

	var internal core.Pod
	if err := legacyscheme.Scheme.Convert(pod, &internal, nil); err != nil {
		t.Fatal(err)
	}
	request := admission.NewAttributesRecord(&internal, nil, core.Kind("Pod").WithVersion("v1"), pod.Namespace, pod.Name,
		core.Resource("pods").WithVersion("v1"), "", admission.Create, &metav1.CreateOptions{}, false, nil)
	if err := plugin.Admit(context.Background(), request, nil); err != nil {
		t.Fatal(err)
	}
	var stored v1.Pod
	if err := legacyscheme.Scheme.Convert(&internal, &stored, nil); err != nil {
		t.Fatal(err)
	}
	if len(stored.Spec.Volumes) != len(pod.Spec.Volumes)+1 {
		t.Fatalf("want a volume with a token added, got %v", stored.Spec.Volumes)
	}
	return &stored
}
