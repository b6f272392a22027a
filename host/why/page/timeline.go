// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berth-scheduler/berth/host/clip"
)

// Happening is an entry of the time line.
type Happening struct {
	Time    time.Time `json:"time"`
	What    string    `json:"what"`
	Message string    `json:"message"`
	Count   int       `json:"count"` // since First
	First   time.Time `json:"first"`
}

// Attempt is a turn of the scheduler for the pod, from its record.
type Attempt struct {
	Time     time.Time `json:"time"`
	Number   int       `json:"number"`
	Woken    string    `json:"woken"`
	Decision struct {
		Policies []struct {
			Policy  string `json:"policy"`
			Version string `json:"version"`
			Digest  string `json:"digest"`
		} `json:"policies"`
		Node    string `json:"node"`
		Message string `json:"message"`
	} `json:"decision"`
}

// happened is the time line with the attempts, the oldest first.
func (e *Explanation) happened() []Happening {
	list := slices.Clone(e.Timeline)
	for i := range e.Attempts {
		list = append(list, e.Attempts[i].happening())
	}
	slices.SortStableFunc(list, func(a, b Happening) int { return a.Time.Compare(b.Time) })
	return list
}

func (a *Attempt) happening() Happening {
	h := Happening{Time: a.Time, What: fmt.Sprintf("attempt %d: no node", a.Number)}
	if a.Decision.Node != "" {
		h.What = fmt.Sprintf("attempt %d: node %s", a.Number, a.Decision.Node)
	}
	var lines []string
	if a.Woken != "" {
		lines = append(lines, "after "+a.Woken)
	}
	if a.Decision.Message != "" {
		lines = append(lines, a.Decision.Message)
	}
	for _, p := range a.Decision.Policies {
		digest := strings.TrimPrefix(p.Digest, "sha256:")
		lines = append(lines, clip.OneLine("policy "+p.Policy+" "+p.Version+" "+digest[:min(len(digest), 12)]))
	}
	h.Message = strings.Join(lines, "\n")
	return h
}
