// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"strings"
	"testing"
	"time"
)

// A letter is put into the line for that party, and a dot takes the next one. A capital takes three times as long.
func TestTimedLine(t *testing.T) {
	for name, c := range map[string]struct{ steps, want string }{
		"equal work":           {"aaabb.....", "ababa"},
		"long work":            {"AAAbbbbb........", "AbbbAbbA"},
		"no time is saved":     {"aaaaa...bbb.....", "aaababab"},
		"a pause repays none":  {"Abbbb..A....", "AbbbAb"},
		"an empty line is new": {"A..Ab..", "AAb"},
	} {
		var l TimedLine[rune]
		got := ""
		for _, step := range c.steps {
			if step != '.' {
				l.Put(strings.ToLower(string(step)), step)
			} else if x, ok := l.Take(); ok {
				got += string(x)
				l.Took(map[bool]time.Duration{true: 3, false: 1}[x < 'a'])
			}
		}
		if _, more := l.Take(); got != c.want || more || len(l.byName) > 0 {
			t.Errorf("%s: want %s and an empty line, got %s and %d parties", name, c.want, got, len(l.byName))
		}
	}
}
