// SPDX-License-Identifier: Apache-2.0

package abi

// maxQuoted is how much a message repeats of a text from the other side.
const maxQuoted = 64

// quoted is a text from the other side as a message has it, in printable ASCII:
// messages come to logs, Events, the conditions of pods, and terminals.
func quoted(s string) string {
	b := []byte{'"'}
	for i := range min(len(s), maxQuoted) {
		c := s[i]
		if c < ' ' || c > '~' {
			c = '?'
		}
		b = append(b, c)
	}
	if len(s) > maxQuoted {
		b = append(b, "..."...)
	}
	return string(append(b, '"'))
}
