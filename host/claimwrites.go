// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"net/http"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/locked"
)

// In PreBind, DynamicResources adds a pod to the users of each of its claims. After a conflict it reads the claim again, and
// after the fifth the pod loses its node. A policy approves a whole gang at once, so only five pods with a shared claim would
// start. They therefore write one after the other. PreBind as a whole can't take turns: it also waits for volumes and devices.

// claimLocks has the claims that are being written. It is safe for concurrent use.
type claimLocks struct {
	byName locked.Value[map[types.NamespacedName]*claimLock]
}

type claimLock struct {
	name    types.NamespacedName
	held    chan struct{}
	writers int // also those that wait
}

func (c *claimLocks) join(name types.NamespacedName) *claimLock {
	all := c.byName.Lock()
	defer c.byName.Unlock()
	if *all == nil {
		*all = map[types.NamespacedName]*claimLock{}
	}
	l := (*all)[name]
	if l == nil {
		l = &claimLock{name: name, held: make(chan struct{}, 1)}
		(*all)[name] = l
	}
	l.writers++
	return l
}

func (c *claimLocks) leave(l *claimLock) {
	all := c.byName.Lock()
	defer c.byName.Unlock()
	if l.writers--; l.writers == 0 {
		delete(*all, l.name)
	}
}

// claimWriter is the PreBind of one pod, which writes one claim at a time. It is a value of the requests' context.
type claimWriter struct {
	locks *claimLocks
	holds *claimLock
	admit func(bytes int) error // see largeClaims
	read  int                   // bytes of earlier claims
	last  int                   // bytes of the claim that it holds
}

type claimWriterKey struct{}

// send keeps the claim from other pods, from the first request until its status is written or PreBind ends.
func (w *claimWriter) send(r *http.Request, to target, next func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	if err := w.lock(r.Context(), types.NamespacedName{Namespace: to.namespace, Name: to.name}); err != nil {
		return nil, err
	}
	answer, err := next(r)
	switch {
	case err != nil || answer.StatusCode != http.StatusOK:
	case r.Method == http.MethodGet:
		return w.measure(answer)
	case to.action == "status":
		w.unlock()
	}
	return answer, err
}

// measure fails if the claims have grown too much since Reserve. The pod would keep them while it waits for its volumes.
func (w *claimWriter) measure(answer *http.Response) (*http.Response, error) {
	body, err := buffer(answer)
	w.last = len(body)
	if err = cmp.Or(err, w.admit(w.read+w.last)); err != nil {
		return nil, err
	}
	return answer, nil
}

func (w *claimWriter) lock(ctx context.Context, name types.NamespacedName) error {
	if w.holds != nil {
		return nil
	}
	needed, stop := until(ctx, func() bool { return moot(ctx) != nil })
	defer stop()
	l := w.locks.join(name)
	select {
	case l.held <- struct{}{}:
		w.holds = l
		return nil
	case <-needed.Done():
		w.locks.leave(l)
		return cmp.Or(moot(ctx), needed.Err())
	}
}

func (w *claimWriter) unlock() {
	if w.holds != nil {
		<-w.holds.held
		w.locks.leave(w.holds)
		w.holds, w.read, w.last = nil, w.read+w.last, 0
	}
}
