// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/policy"
)

// maxQueries is how many selectors a version keeps.
const maxQueries = 16

// query is a selector that a guest asks by.
type query struct {
	labels.Selector
	look int64 // fuel of an object that is looked at
}

// anyObject asks for all.
var anyObject = query{labels.Everything(), fuel.Look}

// queries are the selectors that a policy asked by, ready for the next time. They
// are safe for concurrent use.
type queries struct {
	mu sync.Mutex
	by map[string]query
}

// query parses a selector, at the same price each time.
func (r *Reading) query(text string) (query, error) {
	if text == "" {
		return anyObject, nil
	}
	parts := strings.Count(text, ",") + 1
	if err := r.pay(1, int64(max(parts, strings.Count(text, "(")))*fuel.Selector+int64(len(text))*fuel.SelectorByte); err != nil {
		return query{}, err
	}
	x := &r.Client.queries
	x.mu.Lock()
	defer x.mu.Unlock()
	if q, ok := x.by[text]; ok {
		return q, nil
	}
	selector, err := policy.ParseSelector(text)
	if err != nil {
		return query{}, err
	}
	q := query{selector, fuel.Look + int64(parts)*fuel.Compare}
	if x.by == nil || len(x.by) >= maxQueries {
		x.by = map[string]query{}
	}
	x.by[text] = q
	return q, nil
}
