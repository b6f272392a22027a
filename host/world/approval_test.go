// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/hosttest"
	"github.com/berth-scheduler/berth/host/policy"
)

// holding is a scheduler with pods that wait.
type holding struct {
	quiet
	pods []HeldPod
}

func (h *holding) Held(_, _ string, most int) []HeldPod { return h.pods[:min(most, len(h.pods))] }
func (h *holding) CountHeld(string, string) int         { return len(h.pods) }

// As many pods that wait as are listed always fit a record.
func TestWaitingFits(t *testing.T) {
	s := &holding{}
	for i := range MaxWaiting + 1 {
		s.pods = append(s.pods, HeldPod{hosttest.LongPod(i, 0), strings.Repeat("n", 253), time.Unix(1000, 0)})
	}
	w := &World{}
	w.Open(s)
	r := Reading{World: w, Client: testClient(t, "a", "")}
	record, code, _ := r.Read(abi.ReadWaiting, "x")
	list, err := abi.OpenValue(record)
	if err != nil || list.Len() != MaxWaiting {
		t.Errorf("want %d pods listed, got %d, answer %d, %v", MaxWaiting, list.Len(), code, err)
	}
	r.purse = fuel.NewPurse(policy.DefaultFuelBase / 2)
	record, code = r.answer(abi.ReadWaiting, "x")
	if list, err = abi.OpenValue(record); err != nil || list.Len() < 100 || list.Len() >= MaxWaiting {
		t.Errorf("want those listed that a call can pay for, got %d, answer %d, %v", list.Len(), code, err)
	}
	if record, _, _ = r.Read(abi.ReadHeld, "x"); record == nil {
		t.Fatal("want a number")
	}
	if n, err := abi.OpenValue(record); err != nil || n.Int() != MaxWaiting+1 {
		t.Errorf("want all counted, got %d, %v", n.Int(), err)
	}
}

// The pods that wait under the name of a deleted policy are those of its successor.
func TestOrphanSeesNoWaitingPods(t *testing.T) {
	w := &World{}
	w.Open(&holding{pods: []HeldPod{{Pod: hosttest.Pod("p")}}})
	r := Reading{World: w, Client: testClient(t, "a", "")}
	r.Client.Orphan()
	list, _ := r.treeOf(t, abi.ReadWaiting, "x")
	if n, _ := r.treeOf(t, abi.ReadHeld, "x"); n != int64(0) || len(list.([]any)) > 0 {
		t.Errorf("want none, got %v: %v", n, list)
	}
}

// However many pods of others wait under a name, those that wait longest are listed.
func TestVeryManyWaiting(t *testing.T) {
	s, w := &holding{pods: slices.Repeat([]HeldPod{{Pod: hosttest.Pod("p")}}, 5000)}, &World{}
	w.Open(s)
	r := Reading{World: w, Client: testClient(t, "a", ""), purse: fuel.NewPurse(policy.DefaultFuelBase / 2)}
	record, code := r.answer(abi.ReadWaiting, "")
	if list, err := abi.OpenValue(record); err != nil || list.Len() < 100 {
		t.Errorf("want those listed that a call can pay for, got %d, answer %d", list.Len(), code)
	}
}

// What a policy may say of the holds that it ends.
func TestEndRefused(t *testing.T) {
	for _, kind := range []string{abi.IntentAllow, abi.IntentReject} {
		for _, tree := range []map[string]any{{}, {"pod": "a", "hold": "b"}} {
			if err := actions[kind].check(nil, hosttest.Value(t, tree)); err == nil || err.Error() != "want either pod or hold" {
				t.Errorf("%s %v: want it refused, got %v", kind, tree, err)
			}
		}
	}
}
