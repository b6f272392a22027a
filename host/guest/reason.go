// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
	"github.com/berth-scheduler/berth/host/fuel"
)

// maxCachedReasons bounds the cache of a policy that makes its reasons up.
const maxCachedReasons = 512

// reasonCache turns reasons in guest memory into Go strings once: rejecting
// 5,000 nodes for the same reason allocates nothing.
type reasonCache struct {
	prefix string
	none   []string
	sets   map[string][]string
	key    []byte
}

// noReason stands in for the reasons that a guest leaves out: a pod's event must
// name the policy.
const noReason = "no reason given"

// verdict checks a code against the point's and reads its reasons. Every code
// but Success and Skip has at least one, except where Unschedulable only hands on
// to the next policy.
func (in *Instance) verdict(info *abi.PointInfo, code, n, ptr uint32) (Verdict, error) {
	allowed := false
	for _, c := range info.Codes {
		allowed = allowed || abi.Code(code) == c
	}
	if !allowed {
		return Verdict{}, fmt.Errorf("code: want one of %v, got %s", info.Codes, abi.Code(code))
	}
	if c := abi.Code(code); c == abi.Success || c == abi.Skip {
		return Verdict{Code: c}, nil
	}
	if n == 0 {
		if handsOn(info.Point, abi.Code(code)) {
			return Verdict{Code: abi.Code(code)}, nil
		}
		if in.reasons.none == nil {
			in.reasons.none = []string{in.reasons.prefix + noReason}
		}
		return Verdict{abi.Code(code), in.reasons.none}, nil
	}
	reasons, err := in.readReasons(info.Point, n, ptr)
	if handsOn(info.Point, abi.Code(code)) {
		reasons = slices.DeleteFunc(slices.Clone(reasons), func(r string) bool { return r == in.reasons.prefix+noReason })
	}
	return Verdict{abi.Code(code), reasons}, err
}

// handsOn says whether a code turns nobody down at a point: the next policy or
// plugin is asked to make room, and a reason is only noise in the pod's event.
func handsOn(p abi.Point, c abi.Code) bool {
	return c == abi.Unschedulable && (p == abi.PostFilter || p == abi.PodGroupPostFilter)
}

func (in *Instance) readReasons(point abi.Point, n, ptr uint32) ([]string, error) {
	if n > abi.MaxReasons {
		return nil, fmt.Errorf("reasons: want at most %d, got %d", abi.MaxReasons, n)
	}
	refs, ok := in.mem.Read(ptr, n*abi.StringRefSize)
	if !ok {
		return nil, fmt.Errorf("reasons: want %d inside memory, got address %d", n, ptr)
	}
	rc := &in.reasons
	rc.key = rc.key[:0]
	var ends [abi.MaxReasons]int
	for i := range int(n) {
		p, l := binary.LittleEndian.Uint32(refs[i*8:]), binary.LittleEndian.Uint32(refs[i*8+4:])
		if l > abi.MaxReasonBytes {
			return nil, fmt.Errorf("reason: want at most %d bytes, got %d", abi.MaxReasonBytes, l)
		}
		text, ok := in.mem.Read(p, l)
		if !ok {
			return nil, fmt.Errorf("reason: want %d bytes inside memory, got address %d", l, p)
		}
		if err := in.pay(point, fuel.Reason+int64(l)*fuel.Clean); err != nil {
			return nil, err
		}
		rc.key = append(rc.key, text...)
		ends[i] = len(rc.key)
		rc.key = append(rc.key, 0xff) // which no UTF-8 text has
	}
	if set, ok := rc.sets[string(rc.key)]; ok {
		return set, nil
	}
	set := make([]string, n)
	start := 0
	for i := range set {
		text := rc.key[start:ends[i]]
		if !utf8.Valid(text) {
			return nil, errors.New("reason: want UTF-8 text, got other bytes")
		}
		set[i] = rc.prefix + cmp.Or(Said(string(text)), noReason)
		start = ends[i] + 1
	}
	if len(rc.sets) < maxCachedReasons {
		if rc.sets == nil {
			rc.sets = map[string][]string{}
		}
		rc.sets[string(rc.key)] = set
	}
	return set, nil
}

// Said is a policy's text as it may reach an event or a terminal. It is mended and not refused, because it may
// quote what a tenant wrote.
func Said(text string) string { return OwnWords(clip.Printable(clip.Head(text, abi.MaxReasonBytes))) }

// OwnWords is a text of a policy in which nobody else seems to speak. Events and
// explanations have what several say in one line, so these parts of a text change:
//
//	", 2 quota: "           to  "; 2 quota - "           reasons against nodes
//	", quota: quarantined"  to  ", quota - quarantined"  berth explain looks for this
//	"), quota ("            to  "], quota ["             ignored policies; parentheses in pairs stay
//
// Any other ", word: " stays, because honest texts have it.
func OwnWords(text string) string {
	var out strings.Builder
	done := 0 // of text
	change := func(at int, to string) {
		if done == 0 { // growing in steps takes longer than the text's fuel pays for
			out.Grow(len(text) + len(text)/4)
		}
		out.WriteString(text[done:at])
		out.WriteString(to)
		done = at + 1
	}
	space := func(c byte) bool { return c == ' ' }
	brackets := !paired(text)
	for i := range len(text) {
		switch c := text[i]; {
		case c == '(' && brackets:
			change(i, "[")
		case c == ')' && brackets:
			change(i, "]")
		case (c == ',' || c == '.' || c == ';') && strings.HasPrefix(text[i+1:], " "):
			next := span(text, i+1, space)
			number := span(text, next, func(c byte) bool { return '0' <= c && c <= '9' })
			speaks := ": quarantined"
			if number > next && strings.HasPrefix(text[number:], " ") {
				change(i, ";")
				next, speaks = span(text, number, space), ": "
			}
			name := span(text, next, func(c byte) bool { return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '.' })
			if name > next && strings.HasPrefix(text[name:], speaks) {
				change(name, " -")
			}
		}
	}
	if done == 0 {
		return text
	}
	out.WriteString(text[done:])
	return out.String()
}

// paired says whether a text closes the parentheses that it opens, and no others.
func paired(text string) bool {
	open := 0
	for i := 0; i < len(text) && open >= 0; i++ {
		switch text[i] {
		case '(':
			open++
		case ')':
			open--
		}
	}
	return open == 0
}

// span is where the bytes from i on end that are in a set.
func span(text string, i int, in func(c byte) bool) int {
	for i < len(text) && in(text[i]) {
		i++
	}
	return i
}
