// SPDX-License-Identifier: Apache-2.0

package world

import (
	"hash/maphash"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/berth-scheduler/berth/host/data"
)

// Screen finds declared objects for calls that are played again and again, to learn on whose objects a policy
// fails. Each play gets what the first one got: else a tenant could change an object in between, and shift the blame.
type Screen struct {
	first, shown map[uint64][]*data.Object // by the hash of a screenKey, whose texts a policy can make long
	misses       int                       // in first. The other entries are bounded by the cluster's objects
	owners, gone sets.Set[string]
}

// maxMisses is how many reads a Screen remembers that found nothing. A policy can invent keys without end.
const maxMisses = 16 << 10

var screenSeed = maphash.MakeSeed()

type screenKey struct {
	resource, namespace, name string
	list                      bool
}

// NewScreen shows all objects.
func NewScreen() *Screen {
	return &Screen{first: map[uint64][]*data.Object{}, shown: map[uint64][]*data.Object{}, owners: sets.New[string]()}
}

// Owners are the namespaces of the objects that were found, in order.
func (s *Screen) Owners() []string { return sets.List(s.owners) }

// Without has later plays run as if these namespaces had no objects. An entry marked incomplete would prove
// nothing, because a careful policy stops there.
func (s *Screen) Without(namespaces sets.Set[string]) {
	s.gone = namespaces
	clear(s.shown)
}

// objects is what a read gets in place of those that it has found. A nil Screen changes nothing.
func (s *Screen) objects(key screenKey, found []*data.Object) []*data.Object {
	if s == nil {
		return found
	}
	k := maphash.Comparable(screenSeed, key)
	if _, ok := s.first[k]; !ok {
		if len(found) == 0 {
			if s.misses == maxMisses {
				return nil
			}
			s.misses++
		}
		s.first[k] = found
		for _, o := range found {
			s.owners.Insert(o.Namespace())
		}
	}
	if _, ok := s.shown[k]; !ok {
		s.shown[k] = slices.DeleteFunc(slices.Clone(s.first[k]), func(o *data.Object) bool { return s.gone.Has(o.Namespace()) })
	}
	return s.shown[k]
}

// object is objects for a read of one, which may have found nil.
func (s *Screen) object(k screenKey, found *data.Object) *data.Object {
	if s == nil {
		return found
	}
	var list []*data.Object
	if found != nil {
		list = append(list, found)
	}
	if list = s.objects(k, list); len(list) == 0 {
		return nil
	}
	return list[0]
}
