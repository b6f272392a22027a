// SPDX-License-Identifier: Apache-2.0

package record

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Version is that of the file format.
const Version = 1

// What a reader takes. A record of the scheduler is far below these.
const (
	maxFile   = 4 << 30 // bytes after decompression
	maxLine   = 64 << 20
	maxScored = 100 // nodes of an attempt
)

// Header is about a whole record.
type Header struct {
	Version int `json:"version"`
	// Time is when the record was read from the scheduler.
	Time time.Time `json:"time"`
	// Lost is how many attempts are missing because the scheduler was too busy.
	Lost int64 `json:"lost,omitempty"`
}

// line is one line of a file. One field is set.
type line struct {
	Record  *Header  `json:"record,omitempty"`
	Nodes   []string `json:"nodes,omitempty"`
	Attempt *Attempt `json:"attempt,omitempty"`
	Cluster *Cluster `json:"cluster,omitempty"`
	Object  *Object  `json:"object,omitempty"`
	End     *end     `json:"end,omitempty"`
}

// Cluster is what a replay needs in addition to the attempts and the objects.
type Cluster struct {
	// Since is from when on the objects are complete.
	Since time.Time `json:"since,omitzero"`
	// Config is the scheduler's configuration.
	Config string `json:"config,omitempty"`
}

// Object is an object of the cluster. One of Pod, Node and Other is set.
type Object struct {
	// Until is when it was deleted, or replaced by a newer version. It is zero for one that is there.
	Until time.Time `json:"until,omitzero"`
	// Cut says that only the pod's node and requests were kept. A replay leaves it where it was.
	Cut   bool                       `json:"cut,omitempty"`
	Pod   *v1.Pod                    `json:"pod,omitempty"`
	Node  *v1.Node                   `json:"node,omitempty"`
	Other *unstructured.Unstructured `json:"other,omitempty"`
}

// end closes a file.
type end struct {
	Lines int `json:"lines"` // before this one
}

// Attempts are those for one pod, namespace/name, the oldest first.
func (r *Recorder) Attempts(pod string) []*Attempt { return slices.Collect(r.attempts(pod)) }

// attempts are those for one pod, or with "" all. Whoever reads them holds nobody up.
func (r *Recorder) attempts(pod string) iter.Seq[*Attempt] {
	ring := r.ring.RLock()
	defer r.ring.RUnlock()
	var list []*stored
	names := map[*roll][]string{}
	for _, a := range ring.attempts {
		if pod != "" && a.Pod != pod {
			continue
		}
		if list = append(list, a); a.roll != nil {
			names[a.roll] = a.roll.names
		}
	}
	return func(yield func(*Attempt) bool) {
		for _, a := range list {
			if !yield(a.named(names[a.roll])) {
				return
			}
		}
	}
}

// Write writes a record of the attempts for one pod, namespace/name, or with "" of all. With
// cluster it also has what a replay needs.
func (r *Recorder) Write(to io.Writer, pod string, cluster bool) error {
	w := newWriter(to)
	w.write(line{Record: &Header{Version: Version, Time: time.Now(), Lost: r.lost.Load()}})
	for a := range r.attempts(pod) {
		w.attempt(a)
	}
	if cluster && r.history != nil {
		if err := r.history.write(w); err != nil {
			return err
		}
	}
	return w.close()
}

// named is the attempt with its scores and the names of the nodes.
func (a *stored) named(names []string) *Attempt {
	of := a.Attempt
	of.Rejected = append([]Rejection(nil), a.Rejected...)
	for i := range of.Rejected {
		of.Rejected[i].Nodes = NodeSet{names: names, bits: a.nodes[i]}
	}
	of.Scores = a.best.unpack()
	return &of
}

type writer struct {
	zip   *gzip.Writer
	json  *json.Encoder
	lines int
	err   error    // the first one
	names []string // that attempts refer to
}

func newWriter(to io.Writer) *writer {
	zip, _ := gzip.NewWriterLevel(to, gzip.BestSpeed) // the level is a valid one
	return &writer{zip: zip, json: json.NewEncoder(zip)}
}

func (w *writer) write(l any) {
	if w.err == nil {
		w.err = w.json.Encode(l)
		w.lines++
	}
}

// attempt writes an attempt, after the names of its nodes where they are new.
func (w *writer) attempt(a *Attempt) {
	for _, r := range a.Rejected {
		if n := r.Nodes.names; len(n) > 0 && !same(n, w.names) {
			w.names = n
			w.write(line{Nodes: n})
		}
	}
	w.write(line{Attempt: a})
}

func (w *writer) close() error {
	w.write(line{End: &end{w.lines}})
	return errors.Join(w.err, w.zip.Close())
}

// Record is what a file has.
type Record struct {
	Header
	// Attempts are in the order in which the scheduler made them.
	Attempts []*Attempt
	// Cluster and Objects are there if the file was made for a replay.
	Cluster Cluster
	Objects []*Object
}

// Write writes a file.
func (r *Record) Write(to io.Writer) error {
	w := newWriter(to)
	w.write(line{Record: &r.Header})
	for _, a := range r.Attempts {
		w.attempt(a)
	}
	if len(r.Objects) > 0 {
		w.write(line{Cluster: &r.Cluster})
	}
	for _, o := range r.Objects {
		w.write(line{Object: o})
	}
	return w.close()
}

// Read reads a file, which may come from anybody. It leaves out the attempts for other pods
// than the given one, namespace/name, unless that is "".
func Read(from io.Reader, pod string) (*Record, error) {
	r := &Record{}
	var names []string
	err := eachLine(from, func(l *line) error {
		switch {
		case l.Record != nil:
			r.Header = *l.Record
		case l.Nodes != nil:
			names = l.Nodes
		case l.Attempt != nil && (pod == "" || l.Attempt.Pod == pod):
			if err := l.Attempt.among(names); err != nil {
				return err
			}
			r.Attempts = append(r.Attempts, l.Attempt)
		case l.Cluster != nil:
			r.Cluster = *l.Cluster
		case l.Object != nil:
			r.Objects = append(r.Objects, l.Object)
		}
		return nil
	})
	return r, err
}

// among gives an attempt the names of its nodes. It refuses more rejections and scores than a scheduler records.
func (a *Attempt) among(names []string) error {
	rejected := 0
	for i := range a.Rejected {
		if err := a.Rejected[i].Nodes.in(names); err != nil {
			return err
		}
		rejected += a.Rejected[i].Nodes.Len()
	}
	switch {
	case rejected > len(names):
		return fmt.Errorf("rejected: want each of %d nodes at most once, got %d", len(names), rejected)
	case len(a.Scores) > maxScored:
		return fmt.Errorf("scores: want at most %d nodes, got %d", maxScored, len(a.Scores))
	}
	return nil
}

// eachLine calls do for the lines of a whole file.
func eachLine(from io.Reader, do func(*line) error) error {
	zip, err := gzip.NewReader(from)
	if err != nil {
		return fmt.Errorf("want a record, as berth record writes it: %w", err)
	}
	text := bufio.NewScanner(io.LimitReader(zip, maxFile))
	text.Buffer(nil, maxLine)
	for n := 1; text.Scan(); n++ {
		l := &line{}
		err := json.Unmarshal(text.Bytes(), l)
		switch {
		case n == 1 && (err != nil || l.Record == nil):
			return errors.New("want a record, as berth record writes it, got another file")
		case err != nil:
		case n == 1 && (l.Record.Version < 1 || l.Record.Version > Version):
			return fmt.Errorf("want a record of version 1 to %d, got %d; use the berth command that wrote it, or a newer one", Version, l.Record.Version)
		case l.End != nil && l.End.Lines != n-1:
			err = fmt.Errorf("want the end after %d lines", l.End.Lines)
		default:
			err = do(l)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if l.End != nil {
			return nil
		}
	}
	return fmt.Errorf("want a whole record, got a part of one: %w", cmp.Or(text.Err(), io.ErrUnexpectedEOF))
}
