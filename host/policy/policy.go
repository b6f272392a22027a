// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/berth-scheduler/berth/abi"
)

// Values of apiVersion and kind.
const (
	APIVersion = "berth.dev/v1alpha1"
	Kind       = "SchedulerPolicy"
)

// Defaults and bounds of fields.
const (
	DefaultWeight = 1
	MaxWeight     = 100
	DefaultOrder  = 100

	DefaultMemory Bytes = 64 << 20
	MinMemory     Bytes = 1 << 20
	MaxMemory     Bytes = 512 << 20

	// A million units are about 2 ms of an endless loop in compiled code and
	// 25 ms of one that misses the cache with every load.
	DefaultFuelBase    = 5_000_000
	MaxFuelBase        = 500_000_000
	DefaultFuelPerNode = 50_000
	MaxFuelPerNode     = 5_000_000

	DefaultLog Bytes = 16 << 10
	MaxLog     Bytes = 1 << 20

	// Guards of the scheduler, which a policy can have lower: the defaults are the most.
	MaxModule        = 16 << 20
	MaxParts         = 32 // ConfigMaps of a module
	MinStack   Bytes = 64 << 10
	MaxStack   Bytes = 8 << 20
	MaxState   Bytes = abi.MaxStateBytes
	MaxRead    Bytes = abi.MaxValueBytes
	MaxTable         = 65536
	MaxReasons       = 16

	DefaultInterval = 15 // seconds between fetches of a data set
	MinInterval     = 5
	MaxInterval     = 3600
	MaxDataSets     = 16
	MaxQuery        = 4096 // bytes
)

// Policy is an effective policy.yaml. It has the form of a custom resource; its
// metadata and spec are embedded so that code reads p.Weight.
type Policy struct {
	// APIVersion is "berth.dev/v1alpha1".
	APIVersion string `json:"apiVersion"`
	// Kind is "SchedulerPolicy".
	Kind string `json:"kind"`
	// Metadata is the name and the labels of the policy.
	Metadata `json:"metadata"`
	// Spec is the settings of the policy.
	Spec `json:"spec"`

	selector          labels.Selector // of match.podSelector; nil matches all
	namespaceSelector labels.Selector // of match.namespaceSelector; nil matches all
	profiles          map[string]struct{}
	namespaces        map[string]struct{}
	onFailure         []FailurePolicy // by abi.Point
	onLoad            FailurePolicy
	effective         []byte
	hash              string
}

// Metadata is what tools expect of every Kubernetes object. Only the name changes
// what the scheduler does, so only the name is part of [Policy.Effective].
type Metadata struct {
	// Name is the name of the policy in its status, events and metrics. It must be a DNS
	// subdomain, and unique in the scheduler. The default is the name of the ConfigMap or
	// directory.
	Name string `json:"name,omitempty"`
	// Namespace is the namespace of the ConfigMap. Any other namespace is an error. It has
	// no effect in a directory.
	Namespace string `json:"namespace,omitempty"`
	// Labels are for your own tools. berth pack copies them to the ConfigMap. Labels that
	// start with berth.dev aren't allowed here, because the scheduler reads them from the
	// ConfigMap.
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations are for your own tools. The rules are those of labels.
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Spec says which module runs, for which pods, and what it may do.
type Spec struct {
	// Module is the location of the module.
	Module Module `json:"module"`
	// Suspend is whether the policy is turned off. The label berth.dev/suspend on the
	// ConfigMap also turns it off.
	Suspend bool `json:"suspend"`
	// Mode is what the policy's answers do. Enforce: they decide. Shadow: they decide nothing,
	// and the policy's status reports what they would have changed.
	Mode Mode `json:"mode"`
	// Weight is how much the policy's scores count, 0 to 100. A policy counts as much as a
	// built-in plugin of the same weight, if the weights of all policies add up to at most
	// 100. See config/README.md.
	Weight int64 `json:"weight"`
	// Order is the position of the policy. Lower numbers are called first, and equal
	// numbers in the order of their names.
	Order int64 `json:"order"`
	// FailurePolicy is what happens to a pod if the policy fails. Fail: the pod stays
	// pending. Ignore: the pod is scheduled without the policy.
	FailurePolicy FailurePolicy `json:"failurePolicy"`
	// FailurePolicies are exceptions from failurePolicy for single extension points, such
	// as {preFilter: Ignore}. The key load is for a module that can't be loaded, and
	// configure for a config that the module rejects.
	FailurePolicies map[string]FailurePolicy `json:"failurePolicies,omitempty"`
	// Match is the pods that the policy applies to. A pod must match all fields that you
	// set. Without any, the policy applies to all pods.
	Match Match `json:"match"`
	// Config is the configuration of the module. The module defines the fields.
	Config map[string]any `json:"config,omitempty"`
	// Limits are how much the module may use.
	Limits Limits `json:"limits"`
	// Permissions are what the module may read and do, in addition to reading pods and
	// nodes.
	Permissions []Permission `json:"permissions,omitempty"`
	// DataSets are the metrics that the module reads. The names must be exactly those that
	// the module declares.
	DataSets []DataSet `json:"dataSets,omitempty"`
}

// Module says where a policy's module is and which one it must be.
type Module struct {
	// File is the name of the module's file next to policy.yaml, or its key in binaryData.
	// A file that ends in ".gz" is unpacked. The default is "policy.wasm" or
	// "policy.wasm.gz", whichever exists.
	File string `json:"file,omitempty"`
	// Digest is the only module that may run, as "sha256:" and 64 hex digits. berth
	// inspect prints it. The last working version must have the same digest. The default
	// allows any module.
	Digest string `json:"digest,omitempty"`
	// ConfigMap is the place of the module if it isn't next to policy.yaml.
	ConfigMap *ModuleConfigMap `json:"configMap,omitempty"`
	// Image is the module's address in an OCI registry: HOST/REPOSITORY@sha256:DIGEST. berth
	// push prints it. A tag before the "@" has no effect.
	Image string `json:"image,omitempty"`
	// Signature is a signature of the module, in base64 or as a bundle of cosign. The
	// scheduler checks it with the signatureKeys in the plugin's arguments.
	Signature string `json:"signature,omitempty"`
}

// Admits says whether a module with a digest may run: no other is pinned.
func (m *Module) Admits(digest string) bool { return m.Digest == "" || m.Digest == digest }

// Apart reports whether the module isn't beside policy.yaml.
func (m *Module) Apart() bool { return m.ConfigMap != nil || m.Image != "" }

// ModuleConfigMap says which ConfigMaps of the policy's namespace hold a module.
type ModuleConfigMap struct {
	// Name is the name of the ConfigMap. It needs no label.
	Name string `json:"name"`
	// Key is the key of the module. A name that ends in ".gz" is unpacked. The default is
	// "policy.wasm" or "policy.wasm.gz", whichever exists.
	Key string `json:"key,omitempty"`
	// Parts is the number of ConfigMaps, 2 to 32, if the module is too large for one. Their
	// names end in "-1", "-2" and so on. berth pack splits modules in this way.
	Parts int64 `json:"parts,omitempty"`
}

// Names are the names of the ConfigMaps, in the order of their parts. Nil has none.
func (c *ModuleConfigMap) Names() []string {
	switch {
	case c == nil:
		return nil
	case c.Parts == 0:
		return []string{c.Name}
	}
	names := make([]string, c.Parts)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", c.Name, i+1)
	}
	return names
}

// Mode says whether a policy decides.
type Mode string

// Modes.
const (
	Enforce Mode = "Enforce"
	Shadow  Mode = "Shadow"
)

// FailurePolicy says what a pod gets when a policy can't answer.
type FailurePolicy string

// Failure policies.
const (
	Fail   FailurePolicy = "Fail"
	Ignore FailurePolicy = "Ignore"
)

// Match says for which pods a policy is asked.
type Match struct {
	// SchedulerNames are values of spec.schedulerName. Each must be a profile of the
	// scheduler.
	SchedulerNames []string `json:"schedulerNames,omitempty"`
	// Namespaces are the namespaces of the pods.
	Namespaces []string `json:"namespaces,omitempty"`
	// NamespaceSelector is a selector for the labels of the pods' namespaces.
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector,omitempty"`
	// PodSelector is a selector for the labels of the pods.
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`
}

// Limits bound what a module may use.
type Limits struct {
	// Memory is the maximum memory of one instance, 1Mi to 512Mi in steps of 64Ki.
	Memory Bytes `json:"memory"`
	// Fuel is the maximum work of one call. One unit is about one instruction.
	Fuel Fuel `json:"fuel"`
	// Log is the maximum log output of one call, up to 1Mi. The rest is dropped.
	Log Bytes `json:"log"`
	// Module is the maximum size of the unpacked module, up to 16Mi.
	Module Bytes `json:"module"`
	// Table is the maximum number of entries in a WebAssembly table, up to 65536.
	Table int64 `json:"table"`
	// Stack is the maximum size of the call stack, 64Ki to 8Mi. Each nested call takes at
	// least 64 bytes.
	Stack Bytes `json:"stack"`
	// State is the maximum size of all stored values, up to 1Mi.
	State Bytes `json:"state"`
	// Read is the maximum size of one object or list that the module reads, up to 1Mi.
	Read Bytes `json:"read"`
	// Reasons is the maximum number of different reasons that a pod gets in one attempt, 1
	// to 16. Further ones become "other reasons".
	Reasons int64 `json:"reasons"`
}

// Fuel bounds the work of one call: base + perNode × the nodes of the call. One
// unit is one instruction of the module.
type Fuel struct {
	// Base is the maximum for each call, 1 to 500000000.
	Base int64 `json:"base"`
	// PerNode is added to base for each node in the call, 0 to 5000000.
	PerNode int64 `json:"perNode"`
}

// Permission allows a module one thing. Exactly one field is set.
type Permission struct {
	// Action is an action that the module may request: activate, event, patch, bind, evict
	// or reclaim.
	Action string `json:"action,omitempty"`
	// Resource is a resource that the module may read, as "group/version/resource", or
	// "version/resource" for the core group.
	Resource string `json:"resource,omitempty"`
}

// DataSet says where the host fetches a data set. Exactly one source is given.
type DataSet struct {
	// Name is the name that the module uses.
	Name string `json:"name"`
	// IntervalSeconds is the time between two requests, 5 to 3600. The default is 15.
	IntervalSeconds int64 `json:"intervalSeconds"`
	// NodeMetrics is {} to read the usage of nodes from metrics.k8s.io. The keys are
	// NODE/cpu in millicores, NODE/memory in bytes, and NODE/timestamp in Unix seconds.
	NodeMetrics *NodeMetrics `json:"nodeMetrics,omitempty"`
	// Prometheus is a query to a Prometheus server.
	Prometheus *Prometheus `json:"prometheus,omitempty"`
}

// NodeMetrics has no settings.
type NodeMetrics struct{}

// Prometheus is an instant query.
type Prometheus struct {
	// URL is the address of the server, without /api/v1/query.
	URL string `json:"url"`
	// Query is an expression that returns one value for each value of the label, or a
	// single number. The key of a single number is "scalar".
	Query string `json:"query"`
	// Label is the label whose values are the keys, such as "node". Samples without it are
	// ignored. Leave it out for a single number.
	Label string `json:"label,omitempty"`
	// BearerTokenFile is the name of a file in credentialsDir, an argument of the plugin.
	// The file holds the token.
	BearerTokenFile string `json:"bearerTokenFile,omitempty"`
	// CAFile is the name of a file in credentialsDir with the certificate authorities to
	// trust, instead of those of the system.
	CAFile string `json:"caFile,omitempty"`
}

// Load is the key of failurePolicies for everything before configure: fetching,
// checking, compiling, starting and describing a module.
const Load = "load"

// failurePoints are the other keys of failurePolicies, in the order of the table of
// points.
var failurePoints = func() (keys []string) {
	for i := range abi.Points {
		if p := abi.Points[i].Point; p != abi.Describe {
			keys = append(keys, pointKey(p))
		}
	}
	return keys
}()

// pointKey is a point's name as Kubernetes writes keys: preFilter.
func pointKey(p abi.Point) string {
	words := strings.Split(p.String(), "_")
	for i, w := range words[1:] {
		words[i+1] = strings.ToUpper(w[:1]) + w[1:]
	}
	return strings.Join(words, "")
}

// Matches reports whether the policy is asked for a pod of a profile. namespace are
// the labels of the pod's namespace. nil says that they aren't known: then the policy is
// asked, whatever its namespaceSelector, so that no pod escapes it. It doesn't allocate.
func (p *Policy) Matches(profile string, pod *v1.Pod, namespace labels.Set) bool {
	if p.profiles != nil {
		if _, ok := p.profiles[profile]; !ok {
			return false
		}
	}
	if p.namespaces != nil {
		if _, ok := p.namespaces[pod.Namespace]; !ok {
			return false
		}
	}
	if !p.MatchesNamespace(namespace) {
		return false
	}
	return p.selector == nil || p.selector.Matches(labels.Set(pod.Labels))
}

// MatchesNamespace is the part of Matches that is about the labels of the namespace.
func (p *Policy) MatchesNamespace(namespace labels.Set) bool {
	return p.namespaceSelector == nil || namespace == nil || p.namespaceSelector.Matches(namespace)
}

// SelectsNamespaces reports whether the labels of namespaces matter to Matches.
func (p *Policy) SelectsNamespaces() bool { return p != nil && p.namespaceSelector != nil }

// MatchesProfile reports whether the policy may be asked for pods of a profile
// at all.
func (p *Policy) MatchesProfile(profile string) bool {
	if p.profiles == nil {
		return true
	}
	_, ok := p.profiles[profile]
	return ok
}

// OnFailure is the failure policy at a point, or of configure.
func (p *Policy) OnFailure(point abi.Point) FailurePolicy {
	if int(point) < len(p.onFailure) {
		return p.onFailure[point]
	}
	return p.FailurePolicy
}

// OnLoadFailure is the failure policy while no version of the module could be
// loaded.
func (p *Policy) OnLoadFailure() FailurePolicy { return p.onLoad }

// Effective is the policy after defaults as one line of JSON, which [Parse]
// reads back to an equal policy. Equal policies have equal bytes. The caller
// must not change them.
func (p *Policy) Effective() []byte { return p.effective }

// Hash is "sha256:" and the hex SHA-256 of Effective.
func (p *Policy) Hash() string { return p.hash }

// Enforced is the policy in mode Enforce.
func (p *Policy) Enforced() (*Policy, error) {
	if p.Mode == Enforce {
		return p, nil
	}
	enforced := *p
	enforced.Mode = Enforce
	return &enforced, enforced.seal()
}

// Equal reports whether two policies say the same.
func (p *Policy) Equal(q *Policy) bool {
	if p == nil || q == nil {
		return p == q
	}
	return p.hash == q.hash
}
