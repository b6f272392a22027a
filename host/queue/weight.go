// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/berth-scheduler/berth/host/data"
)

// maxWeighed is how many parts of an object are looked at, which may be under the queue's lock. An ordinary pod has some
// hundreds. Any further parts count as unweighed, which is more than the API server takes.
const (
	maxWeighed = 4096
	unweighed  = 2 << 20
)

// weights are those of recent objects: the queue repeats the events of a pod's attempt after it, for each pod.
type weights map[objectVersion]int

type objectVersion struct {
	uid     types.UID
	version string
}

const maxWeights = 4096

// of is 0 for an object without a namespace, which no tenant writes.
func (w *weights) of(object any) int {
	m := metaOf(object)
	if m == nil || m.GetNamespace() == "" {
		return 0
	}
	if o, ok := object.(*data.Object); ok { // each policy has other fields of it, and hears of it once
		return weigh(o.Value)
	}
	if *w == nil || len(*w) >= maxWeights {
		*w = weights{}
	}
	key := objectVersion{m.GetUID(), m.GetResourceVersion()}
	if (*w)[key] == 0 {
		(*w)[key] = weigh(object)
	}
	return (*w)[key]
}

// weigh is about what the object of an event takes of memory, in bytes.
func weigh(object any) int {
	var s scale
	if s.add(reflect.ValueOf(object)); s.parts > maxWeighed {
		return s.bytes + unweighed
	}
	return s.bytes
}

type scale struct{ parts, bytes int }

// add counts what a value points to.
func (s *scale) add(v reflect.Value) {
	s.parts++
	switch v.Kind() {
	case reflect.String:
		s.bytes += v.Len()
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			s.bytes += int(v.Elem().Type().Size())
			s.add(v.Elem())
		}
	case reflect.Struct:
		for i := 0; i < v.NumField() && v.Type() != reflect.TypeFor[time.Time](); i++ { // its zone is shared
			s.add(v.Field(i))
		}
	case reflect.Slice:
		s.bytes += v.Len() * int(v.Type().Elem().Size())
		for i := 0; i < v.Len() && s.parts <= maxWeighed && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			s.add(v.Index(i))
		}
	case reflect.Map:
		s.bytes += 2 * v.Len() * int(v.Type().Key().Size()+v.Type().Elem().Size()) // with free slots
		s.addEntries(v)
	}
}

func (s *scale) addEntries(v reflect.Value) {
	const slow = 10 // an entry that is got by reflection takes as long as so many fields
	if v.CanInterface() && v.Len() <= maxWeighed-s.parts {
		if texts, ok := reflect.TypeAssert[map[string]string](v); ok {
			for key, text := range texts {
				s.parts, s.bytes = s.parts+1, s.bytes+len(key)+len(text)
			}
			return
		}
	}
	s.parts += slow * v.Len()
	for entry := v.MapRange(); s.parts <= maxWeighed && entry.Next(); {
		s.add(entry.Key())
		s.add(entry.Value())
	}
}
