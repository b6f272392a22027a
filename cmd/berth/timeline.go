// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/store"
	"github.com/berth-scheduler/berth/host/why"
)

// timeline is what the cluster knows about a pod's past, and since when the policies are as they
// are. The oldest comes first. What can't be read is left out, and a note says so.
func (l *liveCluster) timeline(ctx context.Context, pod *v1.Pod) (list []why.Happening, notes []string) {
	list = []why.Happening{{Time: pod.CreationTimestamp.Time, What: "pod created"}}
	events, err := l.client.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("involvedObject.uid", string(pod.UID)).String(),
	})
	if err != nil {
		notes = append(notes, "the pod's events aren't shown: "+clip.OneLine(err.Error()))
	} else {
		for i := range events.Items {
			list = append(list, ofEvent(&events.Items[i]))
		}
	}
	for _, c := range pod.Status.Conditions {
		// An event says the same, but only for an hour.
		said := slices.ContainsFunc(list, func(h why.Happening) bool { return h.Message == c.Message })
		if c.Type == v1.PodScheduled && !said {
			list = append(list, why.Happening{Time: c.LastTransitionTime.Time, What: cmp.Or(c.Reason, string(c.Type)), Message: c.Message})
		}
	}
	policies, _, err := l.statuses(ctx)
	if err != nil {
		notes = append(notes, "the policies' versions aren't shown: "+clip.OneLine(err.Error()))
	}
	for _, name := range sortedKeys(policies) {
		list = append(list, ofPolicy(policies[name]))
	}
	slices.SortStableFunc(list, func(a, b why.Happening) int { return a.Time.Compare(b.Time) })
	return list, notes
}

// ofEvent reads both kinds of events: those of client-go's old recorder, and those with a series.
func ofEvent(e *v1.Event) why.Happening {
	h := why.Happening{What: e.Reason, Message: e.Message, Count: int(e.Count), Time: e.LastTimestamp.Time, First: e.FirstTimestamp.Time}
	if h.Time.IsZero() {
		h.Time, h.First = e.EventTime.Time, e.EventTime.Time
	}
	if e.Series != nil {
		h.Time, h.Count = e.Series.LastObservedTime.Time, int(e.Series.Count)
	}
	if h.Count < 2 {
		h.Count, h.First = 0, time.Time{}
	}
	return h
}

func ofPolicy(st store.Status) why.Happening {
	h := why.Happening{Time: st.Since, What: fmt.Sprintf("policy %s is %s", st.Name, strings.ToLower(st.State)), Message: st.Message}
	if version := strings.TrimSpace(st.Version + " " + shortDigest(st.Digest)); version != "" {
		h.Message = strings.TrimSpace("version " + version + " " + h.Message)
	}
	return h
}
