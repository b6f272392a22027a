// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/run/runtest"
)

func TestKeyed(t *testing.T) {
	h, _ := testHost(runtest.Entry(runtest.Version(t, "p", "", abi.QueueKey)))
	pods := podsOf("a", 6)
	for i, pod := range pods {
		h.desk.Keyed(pod, int64(-i))
	}
	h.desk.Keyed(pods[5], 1)
	h.desk.BeginAttempt(pods[4])
	h.desk.Bound(pods[2])
	if got, want := h.desk.LetInBelow(nil, 0, len(pods), true), []types.UID{pods[3].UID, pods[1].UID}; !slices.Equal(got, want) {
		t.Errorf("want %v let in, got %v", want, got)
	}
}

// A late key counts as soon as it is there. A namespace with many late keys delays only some attempts, and doesn't use up the waits for others.
func TestAwaitKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.QueueKey)
		h, _ := testHost(runtest.Entry(v))
		h.answerEvery(time.Millisecond, v, abi.QueueKey, Answer{Key: 1}, podsOf("many", 1000))
		begun := time.Now()
		for range 100 {
			h.desk.LetInBelow(v, 0, 2, true)
		}
		if took := time.Since(begun); took < KeysBurst || took > KeysBurst+KeysWait {
			t.Errorf("want attempts delayed by about %s, got %s", KeysBurst, took)
		}
		h.answerEvery(time.Millisecond, v, abi.QueueKey, Answer{Key: -1}, podsOf("other", 1))
		if len(h.desk.LetInBelow(v, 0, 2, true)) != 1 {
			t.Error("want the pod with the late key let in, got none")
		}
		time.Sleep(2 * time.Minute)
	})
}
