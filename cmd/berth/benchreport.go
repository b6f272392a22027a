// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/clip"
)

// benchReport is what berth bench prints as JSON and YAML. Fields are only
// added. Counts are those of one round over all pods; times are of rounds after
// the first.
type benchReport struct {
	Policy  string       `json:"policy"`
	Version string       `json:"version,omitempty"`
	Digest  string       `json:"digest"`
	Pure    bool         `json:"pure"`
	Engine  string       `json:"engine"`
	Cluster benchCluster `json:"cluster"`
	Rounds  int          `json:"rounds"`
	Cycle   benchCycle   `json:"cycle"`
	Points  []*benchRow  `json:"points"`
	Memo    *benchMemo   `json:"memo"` // null: the policy isn't pure
	Memory  benchMemory  `json:"memory"`

	cycles []int64 // ns
}

type benchCluster struct {
	From      string `json:"from"`
	Nodes     int    `json:"nodes"`
	Running   int    `json:"running"`   // pods on the nodes
	Asked     int    `json:"asked"`     // pods asked about
	Copies    int    `json:"copies"`    // of these, those that stand for a running one
	Unmatched int    `json:"unmatched"` // of these, those that the policy isn't asked about
}

// benchCycle is one pod's way through all points.
type benchCycle struct {
	FirstNs int64  `json:"firstNs"` // the very first: the nodes' records are made
	Ns      spread `json:"ns"`
}

// spread is the median, and between what four fifths of the runs are.
type spread struct {
	Median float64 `json:"median"`
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
}

// benchMemo is a cycle of a pure policy with the host's memo, after one in which
// the memo learnt all.
type benchMemo struct {
	Ns    spread `json:"ns"`
	Nodes int    `json:"nodes"` // asked about at filter and score in a round
	Known int    `json:"known"` // of these, those that no call was about
}

// take takes what a round brought.
func (m *benchMemo) take(g *rig, o *observer) {
	m.Nodes, m.Known = 0, 0
	for _, p := range []abi.Point{abi.Filter, abi.Score} {
		asked := g.points[p].asked
		m.Nodes += asked
		m.Known += max(asked-o.at(p).nodes, 0)
	}
}

type benchRow struct {
	Point           string         `json:"point"`
	Asked           int            `json:"asked"`
	Calls           int            `json:"calls"`
	Nodes           int            `json:"nodes"` // in these calls
	Hits            int            `json:"hits"`  // asked, and answered without a call
	Results         map[string]int `json:"results"`
	NsPerAsked      spread         `json:"nsPerAsked"`      // all of it
	GuestNsPerAsked spread         `json:"guestNsPerAsked"` // the guest's part
	GuestNsPerCall  spread         `json:"guestNsPerCall"`
	FuelPerCall     float64        `json:"fuelPerCall"`
	FuelPerNode     *float64       `json:"fuelPerNode"`      // of the nodes in calls; null: calls have none
	FuelLimit       float64        `json:"fuelLimitPercent"` // of the largest call
	BytesPerCall    *float64       `json:"bytesPerCall"`     // allocated in the guest; null: can't be counted
	ObjectsPerCall  *float64       `json:"objectsPerCall"`

	point                       abi.Point
	perAsked, perGuest, perCall []float64
	time                        time.Duration // in the guest, all rounds
	fuel                        int64         // all rounds
}

type benchMemory struct {
	Bytes      uint32 `json:"bytes"` // of an instance's linear memory, at the end
	LimitBytes int64  `json:"limitBytes"`
	Instances  int    `json:"instances"`
}

func newBenchReport(b *bench, o *observer) benchReport {
	r := benchReport{
		Policy: b.policy.Name, Version: b.desc.Version, Digest: b.module.Digest, Pure: b.desc.Pure,
		Engine:  o.Name() + " " + o.Version(),
		Cluster: benchCluster{From: b.cluster.from, Nodes: len(b.cluster.nodes), Running: len(b.cluster.running), Asked: len(b.cluster.asked), Copies: b.cluster.copies},
		Memory:  benchMemory{LimitBytes: int64(b.policy.Limits.Memory)},
	}
	for _, p := range b.cluster.asked {
		if !b.matches(p) {
			r.Cluster.Unmatched++
		}
	}
	for _, p := range benchPoints {
		if slices.Contains(b.desc.Points, p.String()) {
			r.Points = append(r.Points, &benchRow{Point: p.String(), point: p, Results: map[string]int{}})
		}
	}
	return r
}

// add takes what a round brought.
func (r *benchReport) add(times []time.Duration, g *rig, o *observer) {
	r.Rounds++
	for _, t := range times {
		r.cycles = append(r.cycles, t.Nanoseconds())
	}
	for _, row := range r.Points {
		a, c := g.points[row.point], o.at(row.point)
		row.Asked, row.Calls, row.Nodes, row.Hits, row.Results = a.asked, c.calls, c.nodes, max(a.asked-c.calls, 0), a.codes
		row.FuelLimit = max(row.FuelLimit, 100*c.ofLimit)
		row.time += c.time
		row.fuel += c.fuel
		if a.asked > 0 {
			row.perAsked = append(row.perAsked, float64(a.time.Nanoseconds())/float64(a.asked))
			row.perGuest = append(row.perGuest, float64(c.time.Nanoseconds())/float64(a.asked))
		}
		if c.calls > 0 {
			row.perCall = append(row.perCall, float64(c.time.Nanoseconds())/float64(c.calls))
			row.FuelPerCall = float64(c.fuel) / float64(c.calls)
		}
		if c.nodes > 0 {
			n := float64(c.fuel) / float64(c.nodes)
			row.FuelPerNode = &n
		}
	}
}

// end takes what the last round counted.
func (r *benchReport) end(o *observer) {
	slices.Sort(r.cycles)
	ns := make([]float64, len(r.cycles))
	for i, t := range r.cycles {
		ns[i] = float64(t)
	}
	r.Cycle.Ns = spreadOf(ns)
	r.Memory.Bytes, r.Memory.Instances = o.memory()
	for _, row := range r.Points {
		row.NsPerAsked, row.GuestNsPerAsked, row.GuestNsPerCall = spreadOf(row.perAsked), spreadOf(row.perGuest), spreadOf(row.perCall)
		if row.Results == nil {
			row.Results = map[string]int{}
		}
		if c := o.at(row.point); o.counts && c.calls > 0 {
			b, n := float64(c.bytes)/float64(c.calls), float64(c.objects)/float64(c.calls)
			row.BytesPerCall, row.ObjectsPerCall = &b, &n
		}
	}
}

// spreadOf is that of values in any order; without any it is 0.
func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	slices.Sort(values)
	at := func(q float64) float64 { return values[int(q*float64(len(values)-1)+0.5)] }
	return spread{at(0.5), at(0.1), at(0.9)}
}

// nsPerUnit is how long a unit of fuel took in calls of a point, or in all where
// that isn't known.
func (r *benchReport) nsPerUnit(export string) float64 {
	var took time.Duration
	var fuel int64
	for _, row := range r.Points {
		if row.Point == export && row.fuel > 0 {
			return float64(row.time.Nanoseconds()) / float64(row.fuel)
		}
		took, fuel = took+row.time, fuel+row.fuel
	}
	return float64(took.Nanoseconds()) / float64(max(fuel, 1))
}

func (r *benchReport) write(out io.Writer, format string) error {
	if format == "json" || format == "yaml" {
		return writeAs(out, format, r)
	}
	return r.writeText(out, format == "wide")
}

func (r *benchReport) writeText(out io.Writer, wide bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	line := func(key, format string, args ...any) { fmt.Fprintf(w, key+":\t"+format+"\n", args...) }
	line("policy", "%s", clip.Printable(strings.TrimSpace(r.Policy+" "+r.Version)))
	c := r.Cluster
	line("cluster", "%s: %d nodes with %d pods", clip.Printable(c.From), c.Nodes, c.Running)
	asked := fmt.Sprintf("%d asked about", c.Asked)
	if c.Copies > 0 {
		asked += fmt.Sprintf(", %d of them as one more of a running one", c.Copies)
	}
	if c.Unmatched > 0 {
		asked += fmt.Sprintf("; %d not matched by the policy", c.Unmatched)
	}
	line("pods", "%s", asked)
	line("cycle", "%s (%s to %s), the first %s", nanoseconds(r.Cycle.Ns.Median), nanoseconds(r.Cycle.Ns.Low), nanoseconds(r.Cycle.Ns.High), nanoseconds(float64(r.Cycle.FirstNs)))
	if m := r.Memo; m != nil {
		line("memo", "cycle %s (%s to %s), %d of %d nodes known", nanoseconds(m.Ns.Median), nanoseconds(m.Ns.Low), nanoseconds(m.Ns.High), m.Known, m.Nodes)
	}
	line("memory", "%d KiB of %d KiB", r.Memory.Bytes>>10, r.Memory.LimitBytes>>10)
	if wide {
		line("rounds", "%d", r.Rounds)
		line("instances", "%d", r.Memory.Instances)
		line("engine", "%s", r.Engine)
		line("digest", "%s", r.Digest)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out)
	columns := []string{"POINT", "ASKED", "CALLS", "NODES", "NS/ASKED", "IN GUEST", "FUEL/CALL", "FUEL/NODE", "LIMIT", "B/CALL"}
	if wide {
		columns = append(columns, "OBJECTS/CALL", "NS/ASKED 10-90%", "NS/CALL", "HITS")
	}
	fmt.Fprintln(w, strings.Join(append(columns, "RESULTS"), "\t"))
	for _, row := range r.Points {
		cells := []string{
			row.Point, fmt.Sprint(row.Asked), fmt.Sprint(row.Calls), fmt.Sprint(row.Nodes),
			number(&row.NsPerAsked.Median), number(&row.GuestNsPerAsked.Median),
			number(&row.FuelPerCall), number(row.FuelPerNode), fmt.Sprintf("%.1f%%", row.FuelLimit), number(row.BytesPerCall),
		}
		if wide {
			cells = append(cells, number(row.ObjectsPerCall), fmt.Sprintf("%.0f-%.0f", row.NsPerAsked.Low, row.NsPerAsked.High), number(&row.GuestNsPerCall.Median), fmt.Sprint(row.Hits))
		}
		var results []string
		for _, code := range sortedKeys(row.Results) {
			results = append(results, fmt.Sprintf("%s %d", code, row.Results[code]))
		}
		fmt.Fprintln(w, strings.Join(append(cells, strings.Join(results, ", ")), "\t"))
	}
	return w.Flush()
}

// number prints a measurement; nil is one that there isn't.
func number(n *float64) string {
	switch {
	case n == nil:
		return "-"
	case *n > 0 && *n < 10:
		return fmt.Sprintf("%.1f", *n)
	}
	return fmt.Sprintf("%.0f", *n)
}

// nanoseconds prints a duration with three digits.
func nanoseconds(ns float64) string {
	d := time.Duration(ns)
	for unit := time.Second; unit >= time.Microsecond; unit /= 1000 {
		if d >= unit {
			return d.Round(unit / 100).String()
		}
	}
	return d.String()
}
