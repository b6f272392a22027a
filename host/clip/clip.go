// SPDX-License-Identifier: Apache-2.0

// Package clip makes texts of modules, tenants and servers fit for a message.
package clip

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Head is the beginning of a text, of at most so many bytes and without a broken letter at the end.
func Head(text string, most int) string {
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most]
}

// Dotted is Head, followed by "..." if anything is missing.
func Dotted(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return Head(text, most) + "..."
}

// Join is strings.Join in at most so many bytes, so that no text hides another. The longest texts are cut
// to one length, and end in "...". Separators and dots stay even if there is no room for them.
func Join(texts []string, sep string, most int) string {
	lengths := make([]int, len(texts))
	for i, text := range texts {
		lengths[i] = len(text)
	}
	slices.Sort(lengths)
	room := most - len(sep)*(len(texts)-1)
	for len(lengths) > 0 && lengths[0] <= room/len(lengths) {
		room, lengths = room-lengths[0], lengths[1:]
	}
	if len(lengths) == 0 {
		return strings.Join(texts, sep)
	}
	share, cut := room/len(lengths), slices.Clone(texts)
	for i, text := range texts {
		if len(text) > share {
			cut[i] = Dotted(text, max(share-len("..."), 0))
		}
	}
	return strings.Join(cut, sep)
}

// Printable has "?" for each character that a terminal might obey, and for each byte that isn't UTF-8.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !strconv.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

// OneLine has one space for each run of white space, and none at the ends.
func OneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
