// SPDX-License-Identifier: Apache-2.0

package berth

import (
	"reflect"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/guest-sdk/internal/native"
)

// Exactly those methods of Node count as reading the load that read a section from NodeResources on.
// Here these sections aren't declared, so that to read one panics, as does an annotation.
func TestReadLoad(t *testing.T) {
	native.Mu.Lock()
	defer native.Mu.Unlock()
	node := Node{at(readVector(t, "node-minimal"))}
	for i := range uintptr(len(abi.NodeSections) - abi.NodeResources) {
		setU32(node.rec, abi.RecordTable+4*(abi.NodeResources+i), 0)
	}
	current.nodeReads = 1<<abi.NodeResources - 1
	for about, method := range reflect.ValueOf(node).Methods() {
		var args []reflect.Value
		for in := range method.Type().Ins() {
			switch in {
			case reflect.TypeFor[Key]():
				args = append(args, reflect.ValueOf(ID(1)))
			case reflect.TypeFor[Image]():
				args = append(args, reflect.ValueOf(Image{node.rec, node.rec}))
			default:
				args = append(args, reflect.Zero(in))
			}
		}
		readLoad = false
		panicked := func() (did bool) {
			defer func() { did = recover() != nil }()
			method.Call(args)
			return false
		}()
		if want := panicked && about.Name != "Annotation" || about.Name == "Incomplete" || about.Name == "Size"; readLoad != want {
			t.Errorf("%s: want the load read %t, got %t", about.Name, want, readLoad)
		}
	}
}
