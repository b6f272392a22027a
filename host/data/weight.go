// SPDX-License-Identifier: Apache-2.0

package data

import (
	"reflect"
	"time"
)

// Go's maps have a head, and room for several entries once they have one.
const (
	mapHead    = 48 // bytes
	leastSlots = 8
)

// Weigh is about what an object takes of memory. It looks at so many parts at most, and says whether these were all.
func Weigh(object any, parts int) (bytes int, all bool) {
	s := scale{most: parts}
	s.add(reflect.ValueOf(object))
	return s.bytes, s.parts <= parts
}

type scale struct{ most, parts, bytes int }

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
		for i := 0; i < v.Len() && s.parts <= s.most && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			s.add(v.Index(i))
		}
	case reflect.Map:
		if !v.IsNil() {
			s.bytes += mapHead
		}
		if v.Len() > 0 {
			s.bytes += max(leastSlots, 2*v.Len()) * int(v.Type().Key().Size()+v.Type().Elem().Size()) // with free slots
		}
		s.addEntries(v)
	}
}

func (s *scale) addEntries(v reflect.Value) {
	const slow = 10 // an entry that is got by reflection takes as long as so many fields
	if v.CanInterface() && v.Len() <= s.most-s.parts {
		if texts, ok := reflect.TypeAssert[map[string]string](v); ok {
			for key, text := range texts {
				s.parts, s.bytes = s.parts+1, s.bytes+len(key)+len(text)
			}
			return
		}
	}
	s.parts += slow * v.Len()
	for entry := v.MapRange(); s.parts <= s.most && entry.Next(); {
		s.add(entry.Key())
		s.add(entry.Value())
	}
}
