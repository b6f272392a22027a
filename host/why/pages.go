// SPDX-License-Identifier: Apache-2.0

package why

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/why/page"
)

// Pages serves the list of pending pods at /, and the page of each at /pods/NAMESPACE/NAME. Who may
// see them is the caller's matter.
type Pages struct {
	// Pods are all that the list may have. It leaves out those that don't wait for a node.
	Pods    func(context.Context) ([]*v1.Pod, error)
	Explain func(ctx context.Context, namespace, name string) (*Explanation, error)
}

// Protect has browsers keep a page from others, and others from the page.
func Protect(h http.Header) {
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", page.ContentSecurityPolicy+"; frame-ancestors 'none'")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
}

// ServeHTTP serves the pages.
func (p *Pages) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	Protect(w.Header())
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		pods, err := p.Pods(r.Context())
		send(w, err, func(b *bytes.Buffer) error { return page.WriteList(b, time.Now(), pending(pods)) })
	})
	mux.HandleFunc("GET /pods/{namespace}/{name}", func(w http.ResponseWriter, r *http.Request) {
		e, err := p.Explain(r.Context(), r.PathValue("namespace"), r.PathValue("name"))
		send(w, err, func(b *bytes.Buffer) error { return e.WritePage(b, "../../") })
	})
	mux.ServeHTTP(w, r)
}

// send sends a page, or what is wrong, but no half page.
func send(w http.ResponseWriter, err error, write func(*bytes.Buffer) error) {
	var b bytes.Buffer
	if err == nil {
		err = write(&b)
	}
	if err != nil {
		var status apierrors.APIStatus
		code := 0
		if errors.As(err, &status) {
			code = int(status.Status().Code)
		}
		http.Error(w, clip.OneLine(err.Error()), cmp.Or(code, http.StatusInternalServerError))
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(b.Bytes()) // a reader that has gone needs no answer
}

// pending are the pods that wait for a node, the oldest first.
func pending(pods []*v1.Pod) (list []page.Pending) {
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *v1.Pod) bool { return p.Spec.NodeName != "" || p.Status.Phase != v1.PodPending })
	slices.SortFunc(pods, func(a, b *v1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	for _, p := range pods {
		why := "No scheduler has tried it yet."
		if _, c := podutil.GetPodCondition(&p.Status, v1.PodScheduled); c != nil {
			why = clip.Dotted(c.Message, shownBytes/2)
		}
		scheduler := clip.Dotted(p.Spec.SchedulerName, validation.DNS1123SubdomainMaxLength) // the API server takes any text
		list = append(list, page.Pending{Namespace: p.Namespace, Name: p.Name, Scheduler: scheduler, For: Age(p.CreationTimestamp.Time, time.Now()), Why: why})
	}
	return list
}
