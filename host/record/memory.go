// SPDX-License-Identifier: Apache-2.0

package record

import (
	"reflect"
	"time"
)

// memoryOf is about how many bytes an API object takes. Its protobuf doesn't tell: [measured] a
// pod with many volumes takes 24 times as much, an ordinary pod 3 times.
func memoryOf(object any) int { return behind(reflect.ValueOf(object)) }

// leastSlots is how many entries the smallest map has room for. Larger ones are up to half empty.
const leastSlots = 8

// behind is the memory that a value refers to.
func behind(v reflect.Value) (n int) {
	switch t := v.Type(); v.Kind() {
	case reflect.String:
		n = v.Len()
	case reflect.Pointer:
		if !v.IsNil() && t != reflect.TypeFor[*time.Location]() { // which all times share
			n = int(t.Elem().Size()) + behind(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += behind(v.Field(i))
		}
	case reflect.Slice:
		n = v.Cap() * int(t.Elem().Size())
		for i := range v.Len() {
			n += behind(v.Index(i))
		}
	case reflect.Map:
		if v.Len() > 0 {
			n = max(2*v.Len(), leastSlots) * int(t.Key().Size()+t.Elem().Size())
		}
		for entry := v.MapRange(); entry.Next(); {
			n += behind(entry.Key()) + behind(entry.Value())
		}
	}
	return n
}
