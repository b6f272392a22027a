// SPDX-License-Identifier: Apache-2.0

package queue

import (
	"reflect"

	"github.com/berth-scheduler/berth/host/data"
)

// maxWeighed is how many parts of an object are looked at, which may be under the queue's lock. An ordinary pod has some
// hundreds. Any further parts count as unweighed, which is more than the API server takes.
const (
	maxWeighed = 4096
	unweighed  = 2 << 20
)

// weigh is about what the object of an event takes of memory, in bytes.
func weigh(object any) int {
	if o, ok := object.(*data.Object); ok && o != nil {
		object = o.Value
	}
	var s scale
	if s.add(reflect.ValueOf(object)); s.parts > maxWeighed {
		return s.bytes + unweighed
	}
	return s.bytes
}

type scale struct{ parts, bytes int }

// add counts what a value points to.
func (s *scale) add(v reflect.Value) {
	if s.parts++; !v.IsValid() || !v.CanInterface() { // private fields are small, or shared
		return
	}
	switch v.Kind() {
	case reflect.String:
		s.bytes += v.Len()
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			s.bytes += int(v.Elem().Type().Size())
			s.add(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			s.add(v.Field(i))
		}
	case reflect.Slice:
		s.bytes += v.Len() * int(v.Type().Elem().Size())
		for i := 0; i < v.Len() && s.parts <= maxWeighed && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			s.add(v.Index(i))
		}
	case reflect.Map:
		s.bytes += 2 * v.Len() * int(v.Type().Key().Size()+v.Type().Elem().Size()) // with free slots
		s.parts += 2 * v.Len()                                                     // an entry is slow to get
		for entry := v.MapRange(); s.parts <= maxWeighed && entry.Next(); {
			s.add(entry.Key())
			s.add(entry.Value())
		}
	}
}
