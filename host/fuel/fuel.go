// SPDX-License-Identifier: Apache-2.0

// Package fuel has the prices of what the host does for a guest.
//
// A guest pays a unit for about one instruction of its own. What it makes the
// host do it pays for in the same units, by time: so a call at its limit takes
// about as long whatever it does. The prices are here, all of them, and what
// pays goes through a Purse or weave.Meter, before the work where its size is
// known and else piece by piece. They depend on what is asked for alone, never on
// the clock or on what the host happens to have ready: the same call costs the
// same.
//
// How the prices were measured, and that there is no way around them, is
// BenchmarkWorst of package run, which searches for the call that takes longest
// for its fuel.
package fuel

import (
	"math"
	"math/bits"
)

// Prices of host functions and of what a guest answers. A nanosecond of a plain loop
// is about 12 units. [measured on the machine of docs/performance.md]
const (
	Call       = 3000  // from the guest to the host and back; on wasmtime, which takes longer for it
	Byte       = 1     // to copy into the guest
	Clean      = 80    // a byte of text that must be fit for a log, an event or a terminal
	Line       = 15000 // of a log, taken or not
	Vector     = 400   // a buffer of WASI
	Random     = 8     // a random byte
	Intern     = 3000  // a string that is looked up or kept
	InternByte = 100   // of it
	Read       = 6000  // a read, without what is read
	KeyByte    = 15    // of its key
	Given      = 10000 // a pod of a group that is read, or where it would go
	GivenLabel = 900   // of it
	GivenByte  = 4     // of that
	Status     = 6000  // of a node that is read, whatever its reasons are: others give them
	Missing    = 6000  // of an object that isn't there
	Refusal    = 50000 // of a read, which the log says
	Reason     = 1500  // of a verdict
	Name       = 700   // of a node that pre_filter lists
	NameByte   = 4     // of it
	Payload    = 25    // a byte of an answer's payload
	Intent     = 8000  // what is asked for in it
	Change     = 2000  // a label or annotation that this changes
	Wake       = 1500  // a pod that is named to be activated
	Victim     = 2500  // a pod that is named to be evicted, or left out of a dry run
)

// Prices of a value record that is written for a guest.
const (
	Struct  = 500   // a Go struct or a map, without its contents
	Field   = 120   // of a struct, whether it is left out or not
	Set     = 400   // more for a field that isn't left out
	Value   = 200   // one that is written
	Copy    = 200   // more for one of a Go map, unless it is a text: reflection copies it
	Convert = 2500  // a time or a quantity
	Digits  = 25000 // a quantity that needs arithmetic beyond 64 bits
	Wide    = 20    // a byte of a text that isn't ASCII
	Binary  = 8     // a byte that is written as base64
	Raw     = 500   // a byte of JSON within an object
	Power   = 1000  // of ten, in the exponent of a number there
	CBOR    = 50000 // a byte of CBOR in place of that JSON. Nine bytes can be 5e-324.
	entry   = 300   // of a map, and for each doubling of their number
)

// Prices of looking for what is read.
const (
	Look         = 1000  // an object
	Doubling     = 300   // of a namespace's objects, to find its end in a list of all
	Compare      = 1000  // a requirement of a selector with its labels
	Selector     = 15000 // a requirement that is parsed
	SelectorByte = 400   // of it
)

// Entries is the price of bringing the keys of a map into order.
func Entries(n int) int64 { return int64(n) * entry * int64(bits.Len(uint(n))+1) }

// Exponents is the price of the exponents in JSON. [measured] 5e-324 takes 400 times as long to parse as 5e-004.
func Exponents(text []byte) (units int64) {
	const most = 400 // no float has more
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case 'e', 'E':
			var exponent int64
			if i+1 < len(text) && (text[i+1] == '-' || text[i+1] == '+') {
				i++
			}
			for ; i+1 < len(text) && '0' <= text[i+1] && text[i+1] <= '9'; i++ {
				exponent = min(10*exponent+int64(text[i+1]-'0'), most)
			}
			units += exponent * Power
		}
	}
	return units
}

// Purse is what a piece of work may take. The zero value has no end. It is for one
// goroutine.
type Purse struct {
	ends        bool
	left, spent int64
}

// NewPurse holds so many units.
func NewPurse(units int64) Purse { return Purse{ends: true, left: max(units, 0)} }

// Pay takes units, and says whether there were as many. If not, all that was left
// is gone, and the work must not be done.
func (p *Purse) Pay(units int64) bool {
	units = max(units, 0)
	if p.ends && units > p.left {
		p.spent, p.left = p.spent+p.left, 0
		return false
	}
	p.left, p.spent = p.left-units, p.spent+units
	return true
}

// Left is how many there are.
func (p *Purse) Left() int64 {
	if !p.ends {
		return math.MaxInt64
	}
	return p.left
}

// Spent is how many were taken.
func (p *Purse) Spent() int64 { return p.spent }
