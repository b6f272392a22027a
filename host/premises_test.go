// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	pluginnames "k8s.io/kubernetes/pkg/scheduler/framework/plugins/names"
)

// requesting is a framework that sends one request in PreBind, and one in Bind.
type requesting struct {
	claiming
	factory informers.SharedInformerFactory
}

func (r requesting) SharedInformerFactory() informers.SharedInformerFactory { return r.factory }

func (r requesting) RunBindPlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, node string) *fwk.Status {
	if err := r.RunPreBindPlugins(ctx, state, pod, node).AsError(); err != nil {
		return fwk.AsStatus(fmt.Errorf("the words of client-go and the framework: %w", err))
	}
	return nil
}

// A pod's volume claim changes while its request waits for a minute.
func TestRequestsEndWithVolumeClaim(t *testing.T) {
	type claim = v1.PersistentVolumeClaim
	const withoutPlugin = "no plugin needs it"
	seen := &claim{Namespace: "a", Name: "c", UID: "seen"}
	for name, c := range map[string]struct {
		before, after *claim
		want          error
	}{
		"it is edited":           {seen, &claim{Namespace: "a", Name: "c", UID: "seen", Generation: 1}, nil},
		"it is replaced":         {seen, &claim{Namespace: "a", Name: "c", UID: "another"}, errClaimGone},
		"it is being deleted":    {seen, &claim{Namespace: "a", Name: "c", UID: "seen", DeletionTimestamp: &metav1.Time{}}, errClaimGone},
		"it is gone":             {seen, &claim{}, errClaimGone},
		"it was missing before":  {&claim{}, seen, errClaimGone},
		"only the plugin saw it": {&claim{}, &claim{}, errClaimGone},
		withoutPlugin:            {&claim{}, &claim{}, nil},
	} {
		for point, run := range map[string]func(*wrapped, context.Context, fwk.CycleState, *v1.Pod, string) *fwk.Status{
			"PreBind": (*wrapped).RunPreBindPlugins, "Bind": (*wrapped).RunBindPlugins,
		} {
			inBubble(t, name+" in "+point, func(t *testing.T) {
				l := newStreet(t, "a")
				j, pod, state := l.limited(), l.pods[0], framework.NewCycleState()
				for range 60 {
					go func() { _, _, _ = j.send(http.MethodPut, "/apis/g/v/namespaces/a/resourceclaims/c/status") }()
				}
				synctest.Wait()
				pod.Spec.Volumes = []v1.Volume{{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "c"}}}
				claims := l.handle.Factory.Core().V1().PersistentVolumeClaims().Informer().GetStore()
				l.must(claims.Add(c.before))
				state.Write(premisesKey, findPremises(l.handle, pod, nil))
				if name != withoutPlugin {
					state.Write(pluginnames.VolumeBinding, &spreadState{})
				}
				time.AfterFunc(time.Millisecond, func() { _ = claims.Replace([]any{c.after}, "") })
				f, begun := &wrapped{Framework: requesting{claiming{jammed: j}, l.handle.Factory}, requests: j.requests}, time.Now()
				err := run(f, j.ctx, state, pod, "n").AsError()
				if took := time.Since(begun); fmt.Sprint(err) != fmt.Sprint(c.want) || err != nil && took > reviewEvery {
					t.Errorf("want %v, got %v after %s", c.want, err, took)
				}
			})
		}
	}
}
