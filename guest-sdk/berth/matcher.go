// SPDX-License-Identifier: Apache-2.0

package berth

// selectorTerm is a requirement of a label selector in an object. It has texts, not IDs:
// selectors may name any text, and must not fill the host's table of strings.
type selectorTerm struct {
	key    string
	values []string // without any, the key is enough
	not    bool
}

// selectorTerms reads a label selector. size counts keys and values; above most, reading has stopped.
func selectorTerms(selector Object, most int) (terms []selectorTerm, size int) {
	labels, expressions := selector.Get("matchLabels"), selector.Get("matchExpressions")
	if size = 2*labels.Len() + expressions.Len(); size > most {
		return nil, size
	}
	terms = make([]selectorTerm, 0, labels.Len()+expressions.Len())
	for i := range labels.Len() {
		terms = append(terms, selectorTerm{key: labels.Key(i), values: []string{labels.At(i).Text()}})
	}
	for i := range expressions.Len() {
		e := expressions.At(i)
		values, op := e.Get("values"), e.Get("operator").Text()
		if size += values.Len(); size > most {
			return nil, size
		}
		t := selectorTerm{e.Get("key").Text(), make([]string, values.Len()), op == "NotIn" || op == "DoesNotExist"}
		for k := range t.values {
			t.values[k] = values.At(k).Text()
		}
		terms = append(terms, t)
	}
	return terms, size
}

// matcher matches selectors with one pod's labels, and estimates the fuel that it takes.
type matcher struct {
	labels Labels
	keys   []string
	fuel   int // what is left; below 0 the answers mean nothing
}

func (m *matcher) begin(labels Labels) {
	m.labels, m.keys = labels, m.keys[:0]
	for l := range labels.All() {
		m.keys = append(m.keys, l.Key().String())
	}
}

func (m *matcher) pay(fuel int) bool {
	m.fuel -= fuel
	return m.fuel >= 0
}

// compareFuel is the most that it takes to compare a text with another.
func compareFuel(text string) int { return 100 + 20*len(text) }

// index is the place of a text in a list, or -1.
func (m *matcher) index(list []string, text string) int {
	if !m.pay(450 + 35*len(list)) {
		return -1
	}
	for i, s := range list {
		if len(s) == len(text) && m.pay(compareFuel(s)) && s == text {
			return i
		}
	}
	return -1
}

func (m *matcher) label(key string) (string, bool) {
	i := m.index(m.keys, key)
	if i < 0 {
		return "", false
	}
	return m.labels.At(i).Value().String(), true
}

func (m *matcher) selects(terms []selectorTerm) bool {
	for i := range terms {
		t := &terms[i]
		value, ok := m.label(t.key)
		if ok && len(t.values) > 0 {
			ok = m.index(t.values, value) >= 0
		}
		if ok == t.not || m.fuel < 0 {
			return false
		}
	}
	return true
}
