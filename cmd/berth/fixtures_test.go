// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	st "k8s.io/kubernetes/pkg/scheduler/testing"

	"github.com/berth-scheduler/berth/host/record"
)

// A pod of which the record has only a part would get another decision, so it becomes no test case.
func TestCutPodIsNoFixture(t *testing.T) {
	r := &record.Record{Objects: []*record.Object{{Node: st.MakeNode().Name("n").Obj()}}}
	for _, name := range []string{"whole", "cut"} {
		pod := st.MakePod().Namespace("default").Name(name).UID(name).Obj()
		r.Objects = append(r.Objects, &record.Object{Pod: pod, Cut: name == "cut"})
		r.Attempts = append(r.Attempts, &record.Attempt{Pod: "default/" + name, UID: pod.UID, Node: "n", Policies: []record.Deciding{{Policy: "p"}}})
	}
	objects, err := asFixtures(r, "", "p")
	if err != nil {
		t.Fatal(err)
	}
	if got := objects[len(objects)-1].(*v1.Pod).Name; got != "whole" {
		t.Errorf("want the last pod that is whole, got %s", got)
	}
	r.Attempts = r.Attempts[1:] // as if read for this pod
	if _, err := asFixtures(r, "default/cut", "p"); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("want the pod refused as too large, got %v", err)
	}
}
