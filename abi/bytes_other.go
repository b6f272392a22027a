// SPDX-License-Identifier: Apache-2.0

//go:build !wasm

package abi

import "encoding/binary"

func getU32(b []byte, at uint32) uint32 { return binary.LittleEndian.Uint32(b[at:]) }

func getU64(b []byte, at uint32) uint64 { return binary.LittleEndian.Uint64(b[at:]) }

func putU32(b []byte, v uint32) { binary.LittleEndian.PutUint32(b, v) }

func putU64(b []byte, v uint64) { binary.LittleEndian.PutUint64(b, v) }
