// SPDX-License-Identifier: Apache-2.0

package wasi

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	noteLine = " [cut]"
	noteCall = "[more than %d bytes printed in one call, the rest is dropped]"
)

// print takes what a guest writes to a stream.
func (s *State) print(to Stream, data []byte) {
	s.keepTail(data)
	for len(data) > 0 && !s.cut {
		if s.printed >= MaxCallBytes {
			s.cut = true
			s.dropped()
			s.flush()
			s.emit(to, fmt.Sprintf(noteCall, MaxCallBytes))
			return
		}
		part := data[:min(len(data), MaxCallBytes-s.printed)]
		end := bytes.IndexByte(part, '\n')
		if end >= 0 {
			part = part[:end]
		}
		line := &s.partial[to-1]
		// One byte more than fits says that the line is to be cut.
		room := MaxLineBytes + 1 - len(*line)
		*line = append(*line, part[:min(len(part), max(room, 0))]...)
		if end >= 0 {
			s.end(to)
			part = data[:end+1]
		}
		s.printed += len(part)
		data = data[len(part):]
	}
}

// end emits a stream's current line.
func (s *State) end(to Stream) {
	line := s.partial[to-1]
	s.partial[to-1] = line[:0]
	note := ""
	if len(line) > MaxLineBytes {
		line, note = line[:MaxLineBytes], noteLine
		s.dropped()
	}
	s.emit(to, Clean(line, "")+note)
}

// flush ends the lines that the guest left open.
func (s *State) flush() {
	for _, to := range []Stream{Stdout, Stderr} {
		if len(s.partial[to-1]) > 0 {
			s.end(to)
		}
	}
}

func (s *State) emit(to Stream, line string) {
	if s.line != nil {
		s.line(to, line)
	}
}

func (s *State) dropped() {
	if s.onCut != nil {
		s.onCut()
	}
}

// Clean makes text of a guest fit for a log and a terminal: what isn't UTF-8 is
// replaced, and of what can't be printed only the runes in but stay.
func Clean(text []byte, but string) string {
	plain := 0
	for plain < len(text) && ' ' <= text[plain] && text[plain] < utf8.RuneSelf-1 {
		plain++
	}
	if plain == len(text) { // as nearly all lines are
		return string(text)
	}
	out := append(make([]byte, 0, len(text)+utf8.UTFMax), text[:plain]...)
	invalid := false // of several invalid bytes in a row one mark is left
	for text = text[plain:]; len(text) > 0; {
		r, n := utf8.DecodeRune(text)
		text = text[n:]
		before := invalid
		if invalid = r == utf8.RuneError && n == 1; invalid && before {
			continue
		}
		if !strconv.IsPrint(r) && !strings.ContainsRune(but, r) { // searches one table, where unicode.IsPrint searches five
			r = ' '
		}
		out = utf8.AppendRune(out, r)
	}
	return string(out)
}

// keepTail keeps the last bytes, whatever the limits say: when a guest fails,
// the reason is there.
func (s *State) keepTail(data []byte) {
	if len(data) > TailBytes {
		data = data[len(data)-TailBytes:]
	}
	s.tail = append(s.tail, data...)
	if n := len(s.tail); n > 2*TailBytes {
		s.tail = append(s.tail[:0], s.tail[n-TailBytes:]...)
	}
}

// Tail returns the end of what the guest printed since SetClock, to either
// stream: several lines of valid UTF-8, at most TailBytes.
//
// A log may write several lines as they are, so that there is nothing else in them
// that a terminal obeys.
func (s *State) Tail() string {
	return Clean(bytes.ToValidUTF8(s.tail[max(0, len(s.tail)-TailBytes):], []byte("?")), "\n\t")
}
