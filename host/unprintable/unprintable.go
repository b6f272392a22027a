// SPDX-License-Identifier: Apache-2.0

// Package unprintable finds quantities that take long to print, and times that can't be read once they are printed.
package unprintable

import (
	"math"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
)

// MaxQuantity is far above any real amount. [measured] It takes seconds to print 1234567890123456789012e99999, or
// 30,000 such numbers that end in e276. An object's Size prints all.
const MaxQuantity = 1e30

// In says whether an API object has a quantity beyond MaxQuantity, or a year that RFC 3339 doesn't have.
func In(object any) bool { return in(reflect.ValueOf(object)) }

func in(v reflect.Value) (found bool) {
	if !v.IsValid() || !v.CanInterface() {
		return false
	}
	switch v.Kind() {
	case reflect.Pointer:
		return in(v.Elem())
	case reflect.Struct:
		if q, ok := reflect.TypeAssert[resource.Quantity](v); ok {
			return math.Abs(q.AsApproximateFloat64()) > MaxQuantity
		}
		if t, ok := reflect.TypeAssert[time.Time](v); ok {
			return t.UTC().Year() < 0 || t.UTC().Year() > 9999
		}
		for i := 0; i < v.NumField() && !found; i++ {
			found = in(v.Field(i))
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && !found && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			found = in(v.Index(i))
		}
	case reflect.Map:
		for entry := v.MapRange(); !found && entry.Next(); {
			found = in(entry.Value())
		}
	}
	return found
}
