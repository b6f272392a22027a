// SPDX-License-Identifier: Apache-2.0

package run

import (
	"encoding/binary"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/guest"
)

// However many large objects of one namespace a call reads, it has fuel left for those of others.
func TestReadsOfOthers(t *testing.T) {
	const most = 5_000_000
	x := newArena(t, 40)
	v := x.cp.Version
	v.Policy.Limits.Fuel.Base, v.Policy.Limits.Fuel.PerNode = most, 0
	memory := make([]byte, own+ownBytes)
	for name, c := range map[string]struct {
		what abi.Read
		key  string
	}{
		"too large":   {abi.ReadObject, "v1/pods\x00a\x00labels-3"},
		"just fits":   {abi.ReadObject, "v1/pods\x00a\x00labels-2"},
		"a long text": {abi.ReadObject, "v1/pods\x00a\x00text"},
		"on a node":   {abi.ReadPodOnNode, x.keys[abi.ReadPodOnNode][3]},
		"a list":      {abi.ReadObjects, "v1/pods\x00a\x00"},
		"a group":     {abi.ReadGroup, "groups\x00of-40"},
	} {
		g := newGoGuest(t, v, memory)
		read := func(what abi.Read, key string) (int64, error) {
			stack := []uint64{uint64(what), own, uint64(copy(memory[own:], key)), own + 1<<20, 2 << 20}
			err := hostFuncs["read"].Call(g, stack)
			return int64(stack[0]), err
		}
		g.answer = func(_ *goGuest, result []byte) error {
			binary.LittleEndian.PutUint32(result[abi.ResultCode:], uint32(abi.Success))
			for range 20 {
				if _, err := read(c.what, c.key); err != nil {
					return err
				}
			}
			if n, err := read(abi.ReadObject, "v1/pods\x00ns-1\x00p-1"); err != nil || n <= 0 || g.left() < most/10 {
				t.Errorf("%s: want another object read and fuel left, got %d, %d units, %v", name, n, g.left(), err)
			}
			return nil
		}
		talk := Part{Cp: x.cp, scene: &x.cycle.Scene, state: new(uint32)}.talk(abi.Permit)
		if err := talk.call(&guest.Call{}); err != nil {
			t.Errorf("%s: want no fault, got %v", name, err)
		}
		talk.end()
	}
}
