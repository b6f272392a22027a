// SPDX-License-Identifier: Apache-2.0

package abi

import "unsafe"

// WebAssembly is little-endian and reads at any address, but the compiler doesn't
// merge accesses of bytes for it: encoding/binary would take a guest four times the
// work, and 80 KB with what it brings along. A read checks only its last byte: it is inlined
// in many places, and so would be the checks of a slice.

func getU32(b []byte, at uint32) uint32 {
	return *(*uint32)(unsafe.Add(unsafe.Pointer(&b[uint64(at)+3]), -3))
}

func getU64(b []byte, at uint32) uint64 {
	return *(*uint64)(unsafe.Add(unsafe.Pointer(&b[uint64(at)+7]), -7))
}

func putU32(b []byte, v uint32) {
	_ = b[3]
	*(*uint32)(unsafe.Pointer(unsafe.SliceData(b))) = v
}

func putU64(b []byte, v uint64) {
	_ = b[7]
	*(*uint64)(unsafe.Pointer(unsafe.SliceData(b))) = v
}
