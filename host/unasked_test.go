// SPDX-License-Identifier: Apache-2.0

package host

import (
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	tf "k8s.io/kubernetes/pkg/scheduler/testing/framework"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/points"
	"github.com/berth-scheduler/berth/host/run/runtest"
	"github.com/berth-scheduler/berth/host/store"
)

// The table names only gates and extension points that the scheduler has.
func TestNamesOfTheTable(t *testing.T) {
	for _, i := range points.Table() {
		missing(&config.Plugins{}, &i) // panics for an unknown gate
		for name := range strings.FieldsSeq(i.EnabledAt) {
			if _, ok := reflect.TypeFor[config.Plugins]().FieldByName(points.GoName(name)); !ok {
				t.Errorf("%s: want an extension point of a profile, got %q", i.Point, name)
			}
		}
	}
}

// A policy that the scheduler's configuration keeps from being asked says so in its
// status.
func TestUnaskedInStatus(t *testing.T) {
	h, b, _ := testHost()
	newFramework(t, tf.RegisterPluginAsExtensions(Name, made(b), "PreFilter", "Filter"))
	h.plugins = []*Berth{b}
	for name, c := range map[string]struct {
		fields string
		points []abi.Point
		want   [2]string // reason and message
	}{
		"asked":                 {"", []abi.Point{abi.PreFilter, abi.AddPod, abi.Filter}, [2]string{}},
		"no pod matches so far": {"match: {namespaces: [nope]}", []abi.Point{abi.Filter}, [2]string{}},
		"a misspelt profile":    {"match: {schedulerNames: [berht]}", []abi.Point{abi.Filter}, [2]string{store.NotAsked, "match.schedulerNames fits none of this scheduler's (berth, plain)"}},
		"a profile without us":  {"match: {schedulerNames: [plain]}", []abi.Point{abi.Filter}, [2]string{store.NotAsked, "plugin Berth isn't enabled in profile plain"}},
		"at some points":        {"", []abi.Point{abi.Filter, abi.Reserve, abi.Unreserve, abi.Bind}, [2]string{"", "reserve, unreserve: not called: plugin Berth isn't enabled at reserve; bind: not called: plugin Berth isn't enabled at bind"}},
		"at none":               {"", []abi.Point{abi.Bind}, [2]string{store.NotAsked, "bind: not called: plugin Berth isn't enabled at bind"}},
		"a gate is off":         {"", []abi.Point{abi.PodGroupPostFilter}, [2]string{store.NotAsked, "pod_group_post_filter: not called: the feature gate GenericWorkload is off"}},
	} {
		t.Run(name, func(t *testing.T) {
			h.profiles = nil
			v := runtest.Version(t, "p", c.fields, c.points...)
			status := func() [2]string {
				why, never := h.unasked(v.Policy, v.Points)
				return [2]string{map[bool]string{true: store.NotAsked}[never], why}
			}
			if diff := cmp.Diff([2]string{}, status()); diff != "" {
				t.Errorf("before the profiles are known: -want +got\n%s", diff)
			}
			h.SetProfiles([]config.KubeSchedulerProfile{{SchedulerName: "berth"}, {SchedulerName: "plain"}})
			if diff := cmp.Diff(c.want, status()); diff != "" {
				t.Errorf("-want +got\n%s", diff)
			}
		})
	}
}
