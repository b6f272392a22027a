// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sync"

	fwk "k8s.io/kube-scheduler/framework"
)

// Scale is what the framework multiplies the scores of the plugins Berth and
// BerthScoreRemainder by: their weights in the profile. One that isn't enabled has 0.
type Scale struct{ Plugin, Remainder int64 }

// Scales are a profile's, for nodes and for placements.
type Scales struct{ Nodes, Placements Scale }

// Exact says whether the two plugins can give each whole number of points.
func (s Scale) Exact() bool { return s.Remainder == 1 && s.Plugin <= fwk.MaxNodeScore+1 }

// split turns Σ weight·score of the policies into the scores of the two plugins. weights
// is the sum of the policies' weights; what is above Berth's own they share.
func (s Scale) split(sum, weights int64) (score, remainder int64) {
	weight := max(s.Plugin, 1)
	if s.Remainder == 0 {
		over := max(weight, weights)
		return (sum + over/2) / over, 0
	}
	if weights > weight {
		sum = (sum*weight + weights/2) / weights
	}
	score = min(sum/weight, fwk.MaxNodeScore)
	return score, min((sum-score*weight+s.Remainder/2)/s.Remainder, fwk.MaxNodeScore)
}

// points is what the framework makes of the two scores.
func (s Scale) points(score, remainder int64) int64 {
	return score*max(s.Plugin, 1) + remainder*s.Remainder
}

// mixed splits sums, and explains them.
func (s Scale) mixed(sum []int64, weights int64, why *scoreExplanation) *Mixed {
	both := make([]uint8, 2*len(sum))
	m := &Mixed{Scores: both[:len(sum)], Remainders: both[len(sum):]}
	for i := range sum {
		score, remainder := s.split(sum[i], weights)
		m.Scores[i], m.Remainders[i] = uint8(score), uint8(remainder)
	}
	why.mixed(sum, s, m)
	return m
}

// Mixed are the scores of the two plugins, by node or placement.
type Mixed struct {
	Scores, Remainders []uint8
	Status             *fwk.Status // why there are none
}

// mixture is what the policies' scores were mixed to last. Both plugins ask for the same
// mix, at the same time: the first makes it, the second takes it. K is what the scores
// are known by.
type mixture[K comparable] struct {
	mu   sync.Mutex
	keys []K
	last *Mixed
}

// of returns the mix of n scores. It makes one unless that is what the other plugin did
// last.
func (m *mixture[K]) of(n int, key func(i int) K, mix func() *Mixed) *Mixed {
	m.mu.Lock()
	defer m.mu.Unlock()
	if last := m.last; last != nil && m.made(n, key) {
		m.last, m.keys = nil, nil // a pod that waits for long must not hold them
		return last
	}
	m.keys = make([]K, n)
	for i := range m.keys {
		m.keys[i] = key(i)
	}
	m.last = mix()
	return m.last
}

func (m *mixture[K]) made(n int, key func(i int) K) bool {
	if len(m.keys) != n {
		return false
	}
	for i := range m.keys {
		if m.keys[i] != key(i) {
			return false
		}
	}
	return true
}
