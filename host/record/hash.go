// SPDX-License-Identifier: Apache-2.0

package record

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
)

// WriteHashed writes the attempts with hashes in place of the names of pods, nodes and namespaces,
// also where they are part of a text. A name has one hash in a file, and another one in the next
// file. Objects are left out: their labels and images tell names, too.
func (r *Record) WriteHashed(to io.Writer) error {
	h := hasher{key: make([]byte, 32), names: map[string]bool{}, hashed: map[*string][]string{}}
	_, _ = rand.Read(h.key) // it never fails
	for _, a := range r.Attempts {
		for _, x := range a.Rejected {
			h.learn(x.Nodes.names...)
		}
		for _, s := range a.Scores {
			h.learn(s.Node)
		}
		h.learn(a.Node, string(a.UID))
		h.learn(strings.Split(a.Pod, "/")...)
		_, object, _ := strings.Cut(a.Woken, " ")
		h.learn(strings.Split(object, "/")...)
	}
	hashed := &Record{Header: r.Header}
	for _, a := range r.Attempts {
		hashed.Attempts = append(hashed.Attempts, h.attempt(*a))
	}
	return hashed.Write(to)
}

type hasher struct {
	key    []byte
	names  map[string]bool
	hashed map[*string][]string // lists of names, by their first
}

func (h *hasher) learn(names ...string) {
	for _, name := range names {
		h.names[name] = true
	}
}

// word is what may be a name.
var word = regexp.MustCompile(`[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?`)

func (h *hasher) text(s string) string {
	return word.ReplaceAllStringFunc(s, func(name string) string {
		if !h.tells(name) {
			return name
		}
		m := hmac.New(sha256.New, h.key)
		m.Write([]byte(name))
		return "x" + hex.EncodeToString(m.Sum(nil)[:8])
	})
}

// tells reports whether a word is a name, or begins or ends with one, as the volume claims of a pod do.
func (h *hasher) tells(word string) bool {
	for i := range len(word) {
		if word[i] == '-' && (h.names[word[:i]] || h.names[word[i+1:]]) {
			return true
		}
	}
	return h.names[word]
}

func (h *hasher) attempt(a Attempt) *Attempt {
	a.Pod, a.UID, a.Node = h.text(a.Pod), types.UID(h.text(string(a.UID))), h.text(a.Node)
	a.Woken, a.PreFilter, a.Failure = h.text(a.Woken), h.text(a.PreFilter), h.text(a.Failure)
	a.Ignored = slices.Clone(a.Ignored)
	for i := range a.Ignored {
		a.Ignored[i].Why = "the reason is left out" // it may name any node
	}
	a.Scores = slices.Clone(a.Scores)
	for i := range a.Scores {
		a.Scores[i].Node = h.text(a.Scores[i].Node)
	}
	a.Rejected = slices.Clone(a.Rejected)
	for i := range a.Rejected {
		r := &a.Rejected[i]
		r.Reasons, r.Nodes.names = slices.Clone(r.Reasons), h.list(r.Nodes.names)
		for j := range r.Reasons {
			r.Reasons[j].Reason = h.text(r.Reasons[j].Reason)
		}
	}
	return &a
}

// list hashes a list of names once: many attempts share it.
func (h *hasher) list(names []string) []string {
	if len(names) == 0 {
		return nil
	}
	if len(h.hashed[&names[0]]) < len(names) {
		all := make([]string, len(names))
		for i, name := range names {
			all[i] = h.text(name)
		}
		h.hashed[&names[0]] = all
	}
	return h.hashed[&names[0]][:len(names)]
}
