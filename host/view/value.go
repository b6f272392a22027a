// SPDX-License-Identifier: Apache-2.0

package view

import (
	"errors"
	"reflect"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// ValueOf writes a value record of v: an Object, a runtime.Object, or a tree as
// abi.EncodeValue takes it.
func ValueOf(v any) ([]byte, error) {
	return new(Writer).Write(v, abi.MaxValueBytes, new(fuel.Purse))
}

// MaxTreeWork is the fuel that a Tree may take, for about 20 ms. No policy pays for it.
const MaxTreeWork = 250_000_000

// Tree is the value record of an Object or a runtime.Object as a tree for
// abi.EncodeValue.
func Tree(obj any) (any, error) {
	if v := reflect.ValueOf(obj); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil, errors.New("value of an object: want one, got none")
	}
	purse := fuel.NewPurse(MaxTreeWork)
	record, err := new(Writer).Write(obj, abi.MaxValueBytes, &purse)
	if err != nil {
		return nil, err
	}
	return abi.TrustValue(record).Tree(), nil
}
