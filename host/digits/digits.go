// SPDX-License-Identifier: Apache-2.0

// Package digits finds quantities that take long to print.
package digits

import (
	"math"
	"reflect"

	"k8s.io/apimachinery/pkg/api/resource"
)

// Many says whether an API object has a quantity beyond the range of a float. [measured] It
// takes seconds to print 1234567890123456789012e99999, and an object's Size prints all.
func Many(object any) bool { return many(reflect.ValueOf(object)) }

func many(v reflect.Value) (found bool) {
	if !v.IsValid() || !v.CanInterface() {
		return false
	}
	switch v.Kind() {
	case reflect.Pointer:
		return many(v.Elem())
	case reflect.Struct:
		if q, ok := reflect.TypeAssert[resource.Quantity](v); ok {
			return math.IsInf(q.AsApproximateFloat64(), 0)
		}
		for i := 0; i < v.NumField() && !found; i++ {
			found = many(v.Field(i))
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && !found; i++ {
			found = many(v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); !found && entry.Next(); {
			found = many(entry.Value())
		}
	}
	return found
}
