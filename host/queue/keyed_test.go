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
	if got, want := h.desk.LetInBelow(0, len(pods)), []types.UID{pods[3].UID, pods[1].UID}; !slices.Equal(got, want) {
		t.Errorf("want %v let in, got %v", want, got)
	}
}

// A late key counts as soon as it is there. A namespace whose keys don't come delays only some attempts, and no others' keys.
func TestAwaitKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := runtest.Version(t, "p", "", abi.QueueKey)
		h, _ := testHost(runtest.Entry(v))
		askLate := func(namespace string, takes time.Duration) {
			answer := make(chan Answer, 1)
			time.AfterFunc(takes, func() { answer <- Answer{Key: -1} })
			h.desk.AskLate(Question{V: v, point: abi.QueueKey, pod: podsOf(namespace, 1)[0], coming: answer})
		}
		askLate("slow", time.Minute)
		begun := time.Now()
		for range 100 {
			h.desk.AwaitKeys(v)
		}
		if took := time.Since(begun); took < KeysBurst || took > KeysBurst+KeysWait {
			t.Errorf("want attempts delayed by about %s, got %s", KeysBurst, took)
		}
		askLate("other", KeysWait/2)
		if h.desk.AwaitKeys(v); len(h.desk.LetInBelow(0, 2)) != 1 {
			t.Error("want the pod with the late key let in, got none")
		}
		time.Sleep(2 * time.Minute)
	})
}
