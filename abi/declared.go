// SPDX-License-Identifier: Apache-2.0

package abi

// Declared is what a policy reads of nodes and pods: reads of its document. An
// entry is the name of a section, or names a part of one behind a slash:
//
//	node.annotations/KEY       one annotation of nodes
//	pod.annotations/KEY        one annotation of the pod
//	node.pods/KEY              node.pods, with one annotation of each pod
//	pod.counts/SCOPE,LABEL,BY  a count of pods: see PodCount
type Declared struct {
	Node, Pod       uint32   // bit i: section i of such records; the meta sections always
	NodeAnnotations []string // keys; nil is all of them
	PodAnnotations  []string // the same of the pod
	OnNode          []string // keys of the annotations of pods on a node
	Counts          []PodCount
}

// PodCount counts the pods on nodes that have the scheduled pod's value of a label, by
// the values of a label of their nodes: the domains.
type PodCount struct {
	Cluster bool   // in all namespaces, not only in the pod's
	Label   string // of pods
	By      string // label of nodes
}

// Scopes of a PodCount.
const (
	countNamespace = "namespace"
	countCluster   = "cluster"
)

// String is the count as reads name it behind pod.counts.
func (c PodCount) String() string {
	scope := countNamespace
	if c.Cluster {
		scope = countCluster
	}
	return scope + "," + c.Label + "," + c.By
}

func parsePodCount(s string) (c PodCount, ok bool) {
	scope, rest, _ := cutAt(s, ',')
	c.Label, c.By, _ = cutAt(rest, ',')
	c.Cluster = scope == countCluster
	return c, (c.Cluster || scope == countNamespace) && isKey(c.Label) && isKey(c.By) && count(c.By, ',') == 0
}

// isKey says whether a text has the length of a label's or annotation's key.
func isKey(s string) bool { return s != "" && len(s) <= MaxNamePartBytes }

// cutAt is strings.Cut at a byte.
func cutAt(s string, at byte) (before, after string, found bool) {
	for i := range len(s) {
		if s[i] == at {
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

// sectionOf finds the section of an entry of reads, and its part.
func sectionOf(read string) (s Section, part string, ok bool) {
	name, part, parted := cutAt(read, '/')
	if s, ok = SectionByName(name); !ok {
		return s, part, false
	}
	switch {
	case name == PodSections[PodCounts].Name:
		_, ok = parsePodCount(part)
	case !parted:
	case name == NodeSections[NodeAnnotations].Name, name == PodSections[PodAnnotations].Name, name == NodeSections[NodePods].Name:
		ok = isKey(part)
	default:
		ok = false
	}
	return s, part, ok
}

// SectionOf is the name of the section of an entry of reads.
func SectionOf(read string) string {
	name, _, _ := cutAt(read, '/')
	return name
}

// ParseReads reads the reads of a document, which must be known.
func ParseReads(reads []string) *Declared {
	d := &Declared{Node: 1 << NodeMeta, Pod: 1 << PodMeta, NodeAnnotations: []string{}, PodAnnotations: []string{}}
	for _, read := range reads {
		s, part, _ := sectionOf(read)
		ofNode := len(read) > 5 && read[:5] == "node."
		if ofNode {
			d.Node |= 1 << s.Index
		} else {
			d.Pod |= 1 << s.Index
		}
		switch {
		case ofNode && s.Index == NodeAnnotations:
			d.NodeAnnotations = addKey(d.NodeAnnotations, part)
		case ofNode && s.Index == NodePods && part != "":
			d.OnNode = append(d.OnNode, part)
		case !ofNode && s.Index == PodAnnotations:
			d.PodAnnotations = addKey(d.PodAnnotations, part)
		case !ofNode && s.Index == PodCounts:
			if c, ok := parsePodCount(part); ok {
				d.Counts = append(d.Counts, c)
			}
		}
	}
	return d
}

// addKey adds a key to a list, nil being all keys; an empty one is all, too.
func addKey(keys []string, key string) []string {
	if key == "" || keys == nil {
		return nil
	}
	return append(keys, key)
}
