// SPDX-License-Identifier: Apache-2.0

// Command signer is a guest for tests: it says which equal pods may share their
// scores.
package main

import "github.com/berth-scheduler/berth/guest-sdk/berth"

func main() {}

func init() {
	berth.Register(&berth.Policy{Name: "signer", Version: "1", Reads: []berth.Section{berth.PodLabels}, Pure: true}, &signer{})
}

type signer struct{ how string }

var (
	sink int
	hold [][]byte
)

// Config implements berth.ConfigPlugin.
func (s *signer) Config() berth.Properties {
	return berth.Properties{berth.Property("how", &s.how, berth.String()).Default("key").Doc("what SignPod does")}
}

// SignPod implements berth.SignPodPlugin.
func (s *signer) SignPod(_ *berth.Cycle, pod berth.Pod) (string, *berth.Status) {
	switch s.how {
	case "refuse":
		return "", berth.Unschedulable("told to refuse")
	case "panic":
		panic("told to panic")
	case "loop":
		for {
			sink++
		}
	case "memory":
		for {
			hold = append(hold, make([]byte, 1<<20))
		}
	case "nothing":
		return "", nil
	case "long":
		return string(make([]byte, 32<<10)), nil
	}
	return "key of " + s.how, nil
}

// Filter implements berth.FilterPlugin.
func (s *signer) Filter(_ *berth.Cycle, _ berth.Pod, _ berth.Node) *berth.Status { return nil }
