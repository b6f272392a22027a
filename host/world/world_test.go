// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	fwk "k8s.io/kube-scheduler/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/hosttest"
)

// quiet is a scheduler to which nothing happens.
type quiet struct {
	woken   []string
	follows bool // another process leads
}

func (q *quiet) Leads() bool                         { return !q.follows }
func (q *quiet) Decides(*Client) bool                { return true }
func (q *quiet) Changed(string, any, any)            {}
func (q *quiet) Wake(_, _ string, pods []string)     { q.woken = pods }
func (q *quiet) Held(string, string, int) []HeldPod  { return nil }
func (q *quiet) CountHeld(string, string) int        { return 0 }
func (q *quiet) End(string, types.UID, bool, string) {}
func (q *quiet) EndAll(string, string, bool, string) {}

// testWorld has a clock that stands still.
func testWorld(handle fwk.Handle) (*World, *quiet) {
	w, s := &World{Handle: handle}, &quiet{}
	w.Open(s)
	w.Clock = func() time.Time { return time.Unix(1000, 0) }
	return w, s
}

func testClient(t testing.TB, name, spec string) *Client {
	return &Client{Name: name, Policy: hosttest.Policy(t, name, spec), Desc: &abi.Description{}, Log: func(_ string, _ uint32, line string) { t.Log(line) }}
}
