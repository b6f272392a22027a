// SPDX-License-Identifier: Apache-2.0

package abi

// Read is what the import read asks for, its first parameter.
type Read uint32

// Reads.
const (
	ReadPod Read = iota
	ReadNode
	ReadPodOnNode
	ReadObject
	ReadObjects
	ReadState
	ReadDataSet
	ReadAggregate
	ReadWaiting
	ReadGroup
	ReadNominated
	ReadNodeStatus
	ReadHeld
	ReadGroupPods
	ReadAssignments
	ReadGroupSize
	ReadVictims
)

// ReadInfo is a row of the table of reads.
type ReadInfo struct {
	Read  Read
	Name  string // wire name
	Key   string // what the key holds; its parts are joined by a NUL
	Cycle bool   // read from the scheduler's snapshot: not at points outside a cycle
	Doc   string
}

// ReadTable is the table of reads, indexed by Read. (It is a function so that
// guests, which don't call it, don't hold the table.)
func ReadTable() []ReadInfo {
	return []ReadInfo{
		{ReadPod, "pod", "empty", false, "the whole pod of the call"},
		{ReadNode, "node", "name", true, "the whole node"},
		{ReadPodOnNode, "pod_on_node", "node, UID", true, "a whole pod that is on a node or assumed there"},
		{ReadObject, "object", "resource, namespace, name", false, "an object of a declared resource; the resource as in the document, the namespace empty where it has none"},
		{ReadObjects, "objects", "resource, namespace, label selector", false, "a list of the objects of a declared resource, by namespace and name; an empty namespace is all, an empty selector everything. An entry with nothing but metadata and incomplete, which is true, stands for objects that don't fit or on which the guest has failed: others of its namespace, or the one that it names"},
		{ReadState, "state", "key", false, "what an intent state kept"},
		{ReadDataSet, "data_set", "name, key", false, "a map: value, a float, and age_ns, how old it is; with an empty key values, a map of all, and age_ns"},
		{ReadAggregate, "aggregate", "name, value", false, "a map: pods, how many assigned pods have the value, and requests, the sum of what they ask for by resource"},
		{ReadWaiting, "waiting", "hold", false, "a list of the pods that this policy holds in permit under that name, at most 1,000, by since_ns: maps of uid, namespace, name, node, since_ns"},
		{ReadGroup, "group", "namespace, name", true, "a pod group: a map of name, namespace, spec, and lists of UIDs: all, unscheduled, assumed, assigned"},
		{ReadNominated, "nominated", "node, namespace", true, "a list of the pods nominated to a node, the most important first and at most max_nominated: maps of uid, namespace, name, priority. The namespace is optional; with it, only its pods are listed"},
		{ReadNodeStatus, "node_status", "node", true, "post_filter: a map of code and reasons, why the node was rejected; at most 4 reasons, each cut at 128 bytes"},
		{ReadHeld, "held", "hold", false, "how many pods this policy holds in permit under that name, an int"},
		{ReadGroupPods, "group_pods", "place", true, "points of a pod group: a list of its unscheduled pods from this place on, at most 32: maps of uid, namespace, name, priority, labels, and incomplete, true for a pod that has more than max_pod_labels and is shown without any"},
		{ReadAssignments, "assignments", "place", true, "score_placement: a list of the nodes that the group's pods found, from this place on, at most 32: maps of uid and node"},
		{ReadGroupSize, "group_size", "namespace, name", true, "a pod group without its lists, at the same price for any size: a map of spec, pods, how many it has, and placed, how many of them are assumed or assigned"},
		{ReadVictims, "victims", "namespace", true, "post_filter: the pods of a namespace that this policy is evicting for other namespaces, until they are shown as being deleted. Absent if there are none. In the map, pods has the node for each UID, and requests the sum by resource. Each pod adds at most what its node offers, and 1 to the resource pods. A pod that is tried again after a failed eviction is only in requests"},
	}
}

// Negative answers of the import read.
const (
	ReadAbsent   = -1 // there is no such thing
	ReadNotReady = -2 // the host hasn't fetched it yet
	ReadRefused  = -3 // not declared, not granted, or not at this point
	ReadTooLarge = -4 // broken JSON within the object, more than a value record may hold, or more than half of the fuel that is left or the share of other namespaces pays: ask for less, or declare fields. Also for objects of a namespace on which the guest has failed
)
