// SPDX-License-Identifier: Apache-2.0

// Package metrics is what Berth adds to the scheduler's /metrics. Labels are
// names of policies and extension points, words from fixed lists, and a bounded number of
// names of each policy's own, so the number of series is bounded by the number of
// policies.
package metrics

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
)

const subsystem = "berth"

func counter(name, help string, labels ...string) *metrics.CounterVec {
	return metrics.NewCounterVec(&metrics.CounterOpts{Subsystem: subsystem, Name: name, Help: help, StabilityLevel: metrics.ALPHA}, labels)
}

func gauge(name, help string, labels ...string) *metrics.GaugeVec {
	return metrics.NewGaugeVec(&metrics.GaugeOpts{Subsystem: subsystem, Name: name, Help: help, StabilityLevel: metrics.ALPHA}, labels)
}

// The metrics. All are of the process: two schedulers in one process share
// them.
var (
	Calls            = counter("calls_total", "Calls of a policy's module, by policy and extension point.", "policy", "extension_point")
	CallSeconds      = metrics.NewHistogramVec(&metrics.HistogramOpts{Subsystem: subsystem, Name: "call_duration_seconds", Help: "Duration of a call of a policy's module, by policy and extension point.", Buckets: metrics.ExponentialBuckets(0.00001, 4, 10), StabilityLevel: metrics.ALPHA}, []string{"policy", "extension_point"})
	Fuel             = counter("fuel_total", "Work that a policy's module did, by policy and extension point. One unit is about one WebAssembly instruction.", "policy", "extension_point")
	Verdicts         = counter("verdicts_total", "Nodes that a policy decided about, by policy, extension point and status.", "policy", "extension_point", "status")
	CacheHits        = counter("cache_hits_total", "Nodes for which an answer of the policy was already known, by policy and extension point.", "policy", "extension_point")
	MemoMisses       = counter("memo_misses_total", "Nodes for which the answer cache of a pure policy had no answer, by policy and extension point.", "policy", "extension_point")
	MemoBytes        = gauge("memo_bytes", "Memory that the answer cache of a pure policy uses.", "policy")
	MemoEvictions    = counter("memo_evictions_total", "Pod specs whose answers were removed from the answer cache to make room, by policy.", "policy")
	MemoAudits       = counter("memo_audits_total", "Cached answers that were checked by asking the policy again, by policy and result (same, different).", "policy", "result")
	Faults           = counter("faults_total", "Failed calls by policy, extension point and cause. One attempt can have several.", "policy", "extension_point", "cause")
	Quarantines      = counter("quarantines_total", "Quarantines that began, for one namespace or for all, by policy.", "policy")
	Swaps            = counter("swaps_total", "New versions of a policy, by policy and result (active, failed).", "policy", "result")
	Instances        = counter("instances_total", "Module instances that were started, by policy.", "policy")
	LiveVersions     = gauge("live_versions", "Loaded versions of a policy: the active one, and older ones that some pods still need.", "policy")
	GuestMemory      = gauge("guest_memory_bytes", "Memory of all running copies of a policy's module, in all its versions. It is 0 while the policy is idle and unloaded.", "policy")
	ViewsEncoded     = counter("views_encoded_total", "Changes of the node data that a policy reads, by policy.", "policy")
	ViewBytes        = counter("view_bytes_total", "Bytes of node data that were copied into a policy's module, by policy.", "policy")
	State            = gauge("policy_state", "1 for the current state of the policy (Loading, Active, Outdated, Failed, Quarantined, Suspended). Outdated: the newest version was rejected, and the last working version is active. Failed: no version works.", "policy", "state")
	Evictions        = counter("evictions_total", "Pods that a policy chose to evict, by policy and result (evicted, cancelled: returned to the queue before they were bound, gone: already deleted, failed, dropped: not tried, because the choice was outdated, too many evictions were under way or another eviction failed).", "policy", "result")
	BudgetViolations = counter("budget_violations_total", "Pods that were evicted in violation of a PodDisruptionBudget or without a check of their budgets, by policy.", "policy")
	DataSetAge       = gauge("data_set_age_seconds", "Age of a data set at the last attempt to fetch it, by policy and name. It also grows while all samples lack the label or are histograms.", "policy", "name")
	PolicyEvents     = counter("policy_events_total", "Events that a policy requested, by policy and result (written, dropped).", "policy", "result")
	Count            = counter("custom_total", "Counters that authors define in their policies, by policy and name.", "policy", "name")
	Gauge            = gauge("custom_value", "Gauges that authors define in their policies, by policy and name.", "policy", "name")
	BoundWithout     = counter("pods_bound_without_total", "Pods that were scheduled without a policy because it had failed or an object was too large for it, by policy.", "policy")
	ShadowPods       = counter("shadow_pods_total", "Pods that got a node, by policy in mode Shadow and what it would have changed (same: nothing, without_node: the pod would have got no node, lost_node: not this node, not_compared).", "policy", "result")
	Limits           = counter("limits_total", "Times that a policy reached a limit, by policy and limit (log, state, read, reasons, metrics, wait, queue, view, attempts, memory). These aren't failures. Queue: an answer was delayed to keep the scheduling queue free. View: an object was too large for the policy. Attempts: other pods go first, because attempts for the policy's pods in a namespace were slow. Memory: the policy was restarted, because all policies together exceeded --berth-policy-memory.", "policy", "limit")
	QueueWait        = counter("queue_wait_seconds_total", "Time for which the scheduling queue was blocked while it waited for answers, by policy.", "policy")
	ModuleLoads      = counter("module_loads_total", "Loaded modules by result. Hit: from the cache. Compiled. Rebuilt: the cached code was damaged. Time, memory: compiling exceeded the limit. Refused.", "result")
	CompileSeconds   = metrics.NewHistogram(&metrics.HistogramOpts{Subsystem: subsystem, Name: "compile_cpu_seconds", Help: "Processor time for compiling one module.", Buckets: metrics.ExponentialBuckets(0.125, 2, 10), StabilityLevel: metrics.ALPHA})
	CompileMemory    = metrics.NewHistogram(&metrics.HistogramOpts{Subsystem: subsystem, Name: "compile_memory_bytes", Help: "Peak memory for compiling one module.", Buckets: metrics.ExponentialBuckets(32<<20, 2, 8), StabilityLevel: metrics.ALPHA})
	PolicyMemory     = metrics.NewGauge(&metrics.GaugeOpts{Subsystem: subsystem, Name: "policy_memory_bytes", Help: "Memory of all running copies of all policies' modules, except for copies that are about to be restarted. --berth-policy-memory limits it.", StabilityLevel: metrics.ALPHA})
	CodeBytes        = metrics.NewGauge(&metrics.GaugeOpts{Subsystem: subsystem, Name: "code_cache_bytes", Help: "Disk space that compiled modules use in the cache.", StabilityLevel: metrics.ALPHA})
	CodeEvicted      = metrics.NewCounter(&metrics.CounterOpts{Subsystem: subsystem, Name: "code_cache_evicted_total", Help: "Compiled modules that were removed from the cache to make room.", StabilityLevel: metrics.ALPHA})
	SwapWait         = metrics.NewHistogram(&metrics.HistogramOpts{Subsystem: subsystem, Name: "swap_wait_seconds", Help: "Delay of the first scheduling attempt after a policy changed.", Buckets: metrics.ExponentialBuckets(0.000001, 4, 12), StabilityLevel: metrics.ALPHA})
	LostPlacements   = counter("lost_placements_total", "Pods that were scheduled in vain, by reason: AlreadyBound (another scheduler was first), or the reason with which the node rejected the pod.", "reason")
	EventsDropped    = counter("events_dropped_total", "Events that weren't written because there were too many, by reason. FailedScheduling and Berth's own events about pods count by their reason if they exceed their rate. WaitingForApproval is then tried again, and counts each time. If too many of a namespace wait to be written, any new event counts as Backlog, and the update of a repeated event as Repeated.", "reason")
	Waiting          = gauge("start_gate_pods", "Pods that wait until the first policies are loaded.")
)

// EvictionResults are the values of the label result of Evictions.
var EvictionResults = []string{"evicted", "cancelled", "gone", "failed", "dropped"}

// Names of limits, the values of the label limit of Limits.
const (
	LimitLog   = "log"   // calls whose output was cut
	LimitState = "state" // times that the policy's state became full, each until it takes a value again
	LimitRead  = "read"  // objects and lists larger than a value record may be

	LimitReasons = "reasons" // attempts in which a pod didn't hear of every reason
	LimitMetrics = "metrics" // values that were dropped, since the policy has too many names
	LimitWait    = "wait"    // pods that were to wait in Permit for longer than they may
	LimitQueue   = "queue"   // answers that came late, since they would have held up the queue
	LimitView    = "view"    // pods and nodes that were too large to be shown

	LimitAttempts = "attempts" // times that a namespace with pods of the policy had to let others go first
	LimitMemory   = "memory"   // times that the policy lost its instances, because all policies together took too much
)

// AlreadyBound is the reason in LostPlacements for a pod that another scheduler bound.
const AlreadyBound = "AlreadyBound"

// RejectionReason is the reason in LostPlacements for what a kubelet gives as a pod's: the
// same word if it is a usual one. The API server lets others write this field, too.
func RejectionReason(kubelet string) string {
	switch kubelet {
	case "OutOfcpu", "OutOfmemory", "OutOfephemeral-storage", "OutOfpods",
		"NodeAffinity", "NodePorts", "TaintToleration", "TopologyAffinityError", "UnexpectedAdmissionError":
		return kubelet
	}
	if strings.HasPrefix(kubelet, "OutOf") {
		return "OutOfExtendedResources" // as the kubelet's own metric calls them
	}
	return "Other"
}

// vector is what counters, gauges and histograms have in common.
type vector interface {
	metrics.Registerable
	DeletePartialMatch(labels prometheus.Labels) int
}

// byPolicy are the metrics with a policy's name among their labels.
var byPolicy = []vector{Calls, CallSeconds, Fuel, Verdicts, CacheHits, MemoMisses, MemoBytes, MemoEvictions, MemoAudits, Faults, Quarantines, Swaps, Instances, LiveVersions, GuestMemory, ViewsEncoded, ViewBytes, State, Evictions, BudgetViolations, DataSetAge, PolicyEvents, Count, Gauge, BoundWithout, ShadowPods, Limits, QueueWait}

var register sync.Once

// Register adds the metrics to the scheduler's registry, once a process.
func Register() {
	register.Do(func() {
		for _, v := range byPolicy {
			legacyregistry.MustRegister(v)
		}
		legacyregistry.MustRegister(Waiting, LostPlacements, EventsDropped, ModuleLoads, CompileSeconds, CompileMemory, PolicyMemory, CodeBytes, CodeEvicted, SwapWait)
	})
}

// Forget drops the series of a policy that is gone.
func Forget(policy string) {
	forgetOwn(policy)
	for _, v := range byPolicy {
		v.DeletePartialMatch(prometheus.Labels{"policy": policy})
	}
}
