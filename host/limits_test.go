// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/args"
	"github.com/berth-scheduler/berth/host/codecache"
	"github.com/berth-scheduler/berth/host/data"
	"github.com/berth-scheduler/berth/host/deviceselector"
	"github.com/berth-scheduler/berth/host/engine"
	"github.com/berth-scheduler/berth/host/engine/wasi"
	"github.com/berth-scheduler/berth/host/evictor"
	"github.com/berth-scheduler/berth/host/fleet"
	"github.com/berth-scheduler/berth/host/fuel"
	"github.com/berth-scheduler/berth/host/guest"
	"github.com/berth-scheduler/berth/host/hosttest/reference"
	"github.com/berth-scheduler/berth/host/intern"
	"github.com/berth-scheduler/berth/host/module"
	"github.com/berth-scheduler/berth/host/pace"
	"github.com/berth-scheduler/berth/host/policy"
	"github.com/berth-scheduler/berth/host/queue"
	"github.com/berth-scheduler/berth/host/run"
	"github.com/berth-scheduler/berth/host/source"
	"github.com/berth-scheduler/berth/host/view"
	"github.com/berth-scheduler/berth/host/weave"
	"github.com/berth-scheduler/berth/host/world"
)

// limit is a row of docs/limits.md.
type limit struct {
	what    string
	most    any    // the default, or the only value
	setting string // the field of policy.yaml or of the plugin's arguments; "" is none
	metric  string
	says    string // a part of the error; the test's file has it
	test    string // FILE TestName
}

// What more than one row says.
const (
	noFault     = `berth_limits_total`
	badResult   = `berth_faults_total{cause="bad_result"}`
	trapFault   = `berth_faults_total{cause="trap"}`
	fuelFault   = `berth_faults_total{cause="fuel"}`
	refusedLoad = `berth_swaps_total{result="failed"}`

	inResults = "host/guest/result_test.go TestBadResults"
)

// callLimits are those of a running policy.
var callLimits = []limit{
	{"work of one call, in instructions", policy.DefaultFuelBase, "spec.limits.fuel.base", fuelFault, "units", "test/conformance/hostile.go testEndless"},
	{"additional work for each node of the call. Each pod of a pod group counts as two nodes.", policy.DefaultFuelPerNode, "spec.limits.fuel.perNode", fuelFault, "units", "test/conformance/hostile.go testEndless"},
	{"size of a node's data that counts as one node, bytes", guest.PaidView, "spec.limits.fuel.perNode", fuelFault, "", "test/conformance/tenant.go testTenant"},
	{"work of one call at `pre_enqueue`, `queueing_hint`, `queue_key` and `sign_pod`", run.AsideFuel, "spec.limits.fuel.base", fuelFault, "units", "test/conformance/failures.go testFailures"},
	{"time of all calls that block the scheduling queue, at once", run.LockBurst, "", noFault + `{limit="queue"}`, "lockBurst", "host/run/aside_test.go TestLockShare"},
	{"share of the time for calls that block the scheduling queue", run.LockShare, "", noFault + `{limit="queue"}`, "lockShare", "host/run/aside_test.go TestLockShare"},
	{"time for which one call blocks the scheduling queue. The pod waits outside the queue for the rest of a longer call. At `sign_pod`, it is scheduled on its own.", queue.LockWait, "", noFault + `{limit="queue"}`, "LockWait", "host/queue/late_test.go TestQueueWalksAway"},
	{"time of one call at `pre_enqueue`, `queue_key` or `sign_pod`. After a longer call or a failure, the policy is called without blocking for a minute.", run.SlowAnswer, "", noFault + `{limit="queue"}`, "slowAnswer", "host/run/aside_test.go TestSlowAnswer"},
	{"labels, containers and other entries of a pod, for such a call", run.HeavyEntries, "", noFault + `{limit="queue"}`, "heavyEntries", "host/run/aside_test.go TestNotAtOnce"},
	{"text in these entries, except in the values of annotations, bytes", run.HeavyText, "", noFault + `{limit="queue"}`, "heavyText", "host/run/aside_test.go TestHeavyText"},
	{"size of a pod at `sign_pod`, bytes", maxSigned, "", "", "maxSigned", "host/sign_test.go TestSignLarge"},
	{"signature of a pod while a policy is installed, bytes. A pod with a longer one is scheduled on its own.", maxSignature, "", "", "maxSignature", "host/standin_test.go TestLongSignatureNotKept"},
	{"labels or annotations of an object in an event. More are left out.", queue.MaxEventEntries, "", "", "maxEventEntries", "host/queue/hearing_test.go TestHappeningEncode"},
	{"size of an object in an event, bytes. Of larger objects only `apiVersion`, `kind` and `metadata` are shown.", queue.MaxEventBytes, "", "", "a large spec", "host/queue/hearing_test.go TestHappeningEncode"},
	{"memory for the events of one namespace that wait for `queueing_hint`, bytes. With more, rejected pods are tried again one by one.", queue.MaxHeardBytes, "", "", "MaxHeardBytes", "host/queue/weight_test.go TestLargeEventsKept"},
	{"objects of one namespace with events that wait for `queueing_hint`. With more, rejected pods are tried again one by one.", queue.MaxHappenings, "", "", "maxHappenings", "host/queue/hearing_test.go TestHearing"},
	{"pods that enter the queue at once, per priority. A pod counts once per matching policy with `pre_enqueue` or `queue_key`. Other pods follow.", queue.ServedAtOnce, "", "", "ServedAtOnce", "host/queue/backlog_test.go TestBacklog"},
	{"access modes, selector keys and selector values in the unbound PersistentVolumeClaims of one pod. With more, the pod stays pending.", maxClaimTerms, "", "", "at most 512", "test/conformance/volumes.go testVolumes"},
	{"selectors in the unbound PersistentVolumeClaims of one pod, bytes. With more, the pod stays pending.", maxClaimSelectors, "", "", "at most 4096", "test/conformance/volumes.go testVolumes"},
	{"`hostIP` of a container's port, bytes. The scheduler keeps only a hash of a longer text.", view.MaxHostIP, "", "", "MaxHostIP", "host/view/addable_test.go TestLongHostIP"},
	{"required terms of a pod's affinity and anti-affinity to pods, times all placed pods. With more, a pod with over 32 terms stays pending.", maxTermMatches, "", "", "times placed pods", "host/simulator/largepods_test.go correctedTerms"},
	{"keys and values in the namespace selectors of a pod's affinity terms, times all namespaces. With more, the pod stays pending.", maxTermMatches, "", "", "times namespaces", "host/simulator/largepods_test.go correctedTerms"},
	{"namespaces that the affinity terms of a PodGroup's pods select in one attempt. Each counts per term and set of nodes. Pods that select more stay pending.", maxTermMatches, "", "", "for the whole group", "host/simulator/largepods_test.go correctedGroupTerms"},
	{"entries that kube-scheduler's queueing hints read in a pod's affinity to pods, in its spread constraints, or in its containers. Each term, key, value, container, port, request and limit is one entry. With more, the pending pod is tried again.", view.MaxHintEntries, "", "", "MaxHintEntries", "host/view/longparts_test.go TestLongParts"},
	{"bytes that kube-scheduler's queueing hints read in a pod's affinity to pods, or in its spread constraints. With more, the pending pod is tried again.", view.MaxHintText, "", "", "MaxHintText", "host/view/longparts_test.go TestLongParts"},
	{"labels, volumes and other entries of a pod that kube-scheduler's queueing hints read. With more, the pending pod is tried again.", view.MaxHintLists, "", "", "MaxHintLists", "host/view/longparts_test.go TestLongParts"},
	{"slow updates of pods' status per namespace, until its pods back off", maxSlowWrites, "", "", "maxSlowWrites", "host/statuswrites_test.go TestManySlowWrites"},
	{"time that other pods wait for one request that writes the status of a rejected pod", writeInCycle, "", "", "writeInCycle", "host/statuswrites_test.go TestStatusBesideCycle"},
	{"entries in the selector of a Service, ReplicaSet, StatefulSet or ReplicationController. With more, default spread constraints ignore the selector.", maxOwnerSelector, "", "", "correctedWorkloads", "host/simulator/corrections_test.go TestCorrections"},
	{"required terms in a pod's node affinity. With more, the pod stays pending.", maxNodeTerms, "", "", "at most 5000 required terms", "host/simulator/corrections_test.go TestCorrections"},
	{"bytes of a pod's inline cloud disk, such as `awsElasticBlockStore`. With more, the pod's attempt fails at a node that has a CSINode. A placed pod's longer disk doesn't count as attached.", maxDiskBytes, "", "", "want at most 1024 bytes", "host/simulator/corrections_test.go TestCorrections"},
	{"requests for extended resources of DeviceClasses in all containers of one pod. With more, the pod stays pending.", maxExtendedRequests, "", "", "at most 64 requests", "host/simulator/corrections_test.go TestCorrections"},
	{"requests, alternatives and capacities in the unallocated ResourceClaims of one pod. A selector counts once per 64 bytes, and a claim at least once. With more, the pod stays pending.", maxDeviceRequests, "", "", "at most 512 requests", "host/simulator/corrections_test.go TestCorrections"},
	{"bytes of reasons that list the resources that one node lacks for a pod. With more, one reason replaces the list.", maxFitReasons, "", "", "too many to list", "host/simulator/largepods_test.go correctedReasons"},
	{"processor time for one device selector of a ResourceClaim and one device, including its compiling. With more, the attempt fails.", deviceselector.MaxTime, "", "", "needs at most 1s", "host/simulator/corrections_test.go TestCorrections"},
	{"memory that the process for these selectors can take after its start, bytes. With more, the attempt fails. This limit applies only on Linux.", deviceselector.MaxMemory, "", "", "MaxMemory", "host/deviceselector/runner_test.go TestMemoryLimited"},
	{"cached answers of these selectors, each for the values that a selector reads of a device. With more, the namespace with the most answers loses all its answers.", deviceselector.MaxAnswers, "", "", "MaxAnswers", "host/deviceselector/runner_test.go TestAnswersShared"},
	{"time that the queue spends in a row on finding unloaded policies. For further pods, a policy starts just before the attempt.", rouseBurst, "", "", "rouseBurst", "host/rouse_test.go TestRousingBounded"},
	{"time of kube-scheduler's queueing hints for the pods of one namespace, in a burst. After that, they get 20 seconds per minute. All namespaces together get 3 seconds, and then 40 seconds per minute. Beyond this, pods are tried again.", hintTime, "", "", "hintShare", "host/sieve_test.go TestShareOfHints"},
	{"resource claims of a pod that the queue checks. If a later claim in the list is missing, the pod's attempt fails.", maxGated, "", "", "gates", "host/simulator/corrections_test.go TestCorrections"},
	{"bytes of all reasons of an answer with the code `error`, or of a rejection in `pre_bind` or `generate_placements`. The rest is cut off.", run.MaxErrorText, "", "", "MaxErrorText", "host/run/cyclepolicy_test.go TestErrorText"},
	{"time for which new pods wait behind the events of one namespace, in a burst. After that, it is 6 seconds per minute. All namespaces together get 0.3 seconds, and then 12 seconds per minute. Further events are handled in the background.", eventTime, "", "", "eventShare", "host/flood_test.go TestFlood"},
	{"pods of a PodGroup, above which it is large. Other pods don't wait for the statuses of a large group's pods.", largeGroup, "", "", "largeGroup", "host/statuswrites_test.go TestStatusesOfLargeGroup"},
	{"time for which changes to the PodGroups of one namespace lock the queue, in a burst. After that, it is 6 seconds per minute. Beyond this, a group that changes isn't tried for a second or more.", eventTime, "", "", "eventTime", "host/churn_test.go TestChurn"},
	{"`FailedScheduling` events for new or changed pods, in a burst. After that, their rate is an eighth of `clientConnection.qps`. Each namespace also has its own reserve: a tenth of this burst and of this rate.", failureBurst, "", "", "failureBurst", "host/requests_test.go TestFailureEvents"},
	{"new events that wait to be written, and as many updates of repeated events. A namespace can have as many as stay free, so at most half. Its further ones are dropped. A repeated event can then show too low a count, or expire early.", eventsWaiting, "", "berth_events_dropped_total", "eventsWaiting", "host/eventsink_test.go TestNewEventsTakeTurns"},
	{"waiting new events, and waiting updates, that each namespace can have, even if other namespaces have reached the limit for all", eventsReserve, "", "berth_events_dropped_total", "eventsReserve", "host/eventsink_test.go TestNewEventsTakeTurns"},
	{"resources of one pod in `/metrics/resources`, in addition to its overhead. `cpu` and `memory` come first, and then those with a request above 0.", maxReported, "", "", "maxReported", "host/resourcemetrics_test.go TestResourceMetrics"},
	{"time for the queueing hints about events that are handled together in the background. The remaining pods are tried again.", roundTime, "", "", "roundTime", "host/flood_test.go TestRoundTime"},
	{"pods with a lower `queue_key` that can skip their back-off and then fail or wait, before the first pod of the queue is tried. All but one of them count as returning early.", mostAhead, "", "", "mostAhead", "host/precedence_test.go TestPrecedence"},
	{"longest wait for late answers of `queue_key`, each time a pod is taken from the queue", queue.KeysWait, "", "", "KeysWait", "host/queue/keyed_test.go TestAwaitKeys"},
	{"time of these waits for the pods of one namespace, in a burst. After that, it is 3 seconds per minute. All namespaces together get 0.75 seconds, and then 6 seconds per minute.", queue.KeysBurst, "", "", "KeysBurst", "host/queue/keyed_test.go TestAwaitKeys"},
	{"longest time for which the next attempt waits for the pods that an event returns to the queue", headStart, "", "", "headStart", "host/sieve_test.go TestHeadStart"},
	{"events during a failed attempt that the queue checks. After more, the pod is tried again as after an error.", replayedEvents, "", "", "replayedEvents", "host/replay_test.go TestReplay"},
	{"time for the queueing hints about the events during a failed attempt. After that, the pod is tried again.", replayTime, "", "", "replayTime", "host/replay_test.go TestReplay"},
	{"queueing hints about the events during a failed attempt that always run, however long they take", replayedHints, "", "", "replayedHints", "host/replay_test.go TestReplay"},
	{"pods that an event moves before it unlocks the queue for a moment. A PodGroup moves as a whole.", movedAtOnce, "", "", "movedAtOnce", "host/sieve_test.go TestBatches"},
	{"pods that one event returns to the queue at once, if policies have rejected them. Others follow. Events that happen at the same time can return more.", queue.MaxMoved, "", "", "maxMoved", "host/hints_test.go TestMoves"},
	{"pods that an event returns at once if over 256 pods wait only for policies. Each namespace has an equal part. If a namespace exceeds its part, all its pods return a moment later.", queue.MaxWalked, "", "", "maxWalked", "host/passover_test.go TestPassedOver"},
	{"time for `queueing_hint` to answer these events, including waits. The remaining pods are tried again one by one.", queue.HearingMost, "", "", "hearingMost", "host/queue/tenant_test.go TestHearingGivesUp"},
	{"pods that a policy returns to the queue early, at once. Large pods and groups never return early. Pods that go first because of their `queue_key` have a separate limit of this size.", queue.EarlyBurst, "", "", "early.burst", "host/queue/hearing_test.go TestTryAgain"},
	{"pods that a policy returns to the queue early, per second", queue.EarlySecond, "", "", "early.perSecond", "host/queue/hearing_test.go TestTryAgain"},
	{"time to start new instances after failures, at once and per namespace. All namespaces together have three times as much.", run.RestartBurst, "", fuelFault, "started within 3s", "host/run/restarts_test.go TestRestarts"},
	{"work of one whole `post_filter`, except for reading large nodes, in multiples of `limits.fuel.base`", run.StepFuel, "spec.limits.fuel.base", fuelFault, "in all steps", "test/conformance/postfilter.go testPostFilterFaults"},
	{"work of the start function", weave.DefaultLimits().StartFuel, "", refusedLoad, "unreachable", "test/conformance/hostile.go testLoad"},
	{"work to start a module, including `configure`, and work of each `gc`", module.LifeFuel, "", refusedLoad, "fuel", "test/conformance/hostile.go testLoad"},
	{"work of `alloc`, in addition to one instruction per byte", guest.AllocFuel, "", fuelFault, "units", "host/guest/heap_test.go TestAllocFuel"},
	{"instructions after which Go's garbage collector can run", weave.SliceUnits, "", "", "the collector waited", "host/weave/run_test.go TestCollectorGetsIn"},
	{"memory of one instance, bytes", int64(policy.DefaultMemory), "spec.limits.memory", trapFault, "out of memory", "test/conformance/faults.go testLeak"},
	{"memory that wazero keeps for all call stacks of one instance, bytes", engine.KeptStacks, "", trapFault, "ReasonStack", "host/weave/frames_test.go TestKeptStacks"},
	{"part of these call stacks that doesn't count as memory of the instance, bytes. A memory limit below 48 MiB counts as 48 MiB for this.", engine.FreeStacks, "", trapFault, "ReasonStack", "host/weave/frames_test.go TestStacksCountAsMemory"},
	{"memory and call stacks of all instances of all policies. Above it, [the largest policy restarts](engines.md#memory).", "half of the container's memory limit", "--berth-policy-memory", `berth_limits_total{limit="memory"}`, "want at most 64 MiB for all policies", "test/conformance/appetite.go testAppetite"},
	{"instances of a policy's replaced versions that stay for waiting pods, usually one per version. The newest always stays. Pods of older versions are tried again.", fleet.MaxEarlier, "", "", "updated too often", "test/conformance/earlier.go testEarlierVersions"},
	{"compiled code of a policy's replaced versions, without the newest, bytes. Pods of older versions are tried again.", fleet.MaxEarlierCode, "", "", "MaxEarlierCode", "host/fleet/earlier_test.go TestRemains"},
	{"call stack of one instance, bytes", weave.StackBytes, "spec.limits.stack", trapFault, "call stack", "test/conformance/hostile.go testEndless"},
	{"log output of one call, bytes", int64(policy.DefaultLog), "spec.limits.log", noFault + `{limit="log"}`, "output dropped: want at most", "host/guest/imports_test.go TestLog"},
	{"length of a log line, bytes", abi.MaxLogBytes, "", noFault + `{limit="log"}`, "[cut]", "host/guest/imports_test.go TestLog"},
	{"length of a printed line, bytes", wasi.MaxLineBytes, "", noFault + `{limit="log"}`, "[cut]", "host/engine/wasi/output_test.go TestLines"},
	{"printed output of one call, bytes", wasi.MaxCallBytes, "", noFault + `{limit="log"}`, "bytes printed in one call, the rest is dropped", "host/engine/wasi/output_test.go TestLines"},
	{"reasons in one answer", abi.MaxReasons, "", badResult, "reasons: want at most 8, got 9", inResults},
	{"length of a reason, bytes", abi.MaxReasonBytes, "", badResult, "got 1025", inResults},
	{"different reasons that a policy gives a pod in one attempt", policy.MaxReasons, "spec.limits.reasons", noFault + `{limit="reasons"}`, "other reasons", "host/run/filter_test.go TestReasonsBounded"},
	{"nodes in an answer of `pre_filter`", abi.MaxListLen, "", badResult, "got 100001", inResults},
	{"length of a node's name in that answer, bytes. Longer names are ignored.", abi.MaxNameBytes, "", "", "MaxNameBytes", "host/guest/result_test.go TestImpossibleNames"},
	{"size of an answer, bytes", abi.MaxPayloadBytes, "", badResult, "payload: want at most 1048576 bytes", inResults},
	{"requested actions of one call", abi.MaxIntents, "", badResult, "intents: want at most", "host/guest/result_test.go TestPayloads"},
	{"questions of one `post_filter`", abi.MaxSteps, "", badResult, "ask without end", "test/conformance/postfilter.go testPostFilterFaults"},
	{"reasons of other plugins that a policy sees in one answer", world.ShownReasons, "", "", "shownReason", "host/dryrun_test.go TestStatusTree"},
	{"length of such a reason, bytes", world.ShownReason, "", "", "shownReason", "host/dryrun_test.go TestStatusTree"},
	{"nominated pods of a node that a policy sees", abi.MaxNominated, "", "", "MaxNominated", "host/evict_test.go TestNominated"},
	{"simulations in one question", abi.MaxDryRuns, "", badResult, "dry_run: want at most 256 questions, got 257", "host/dryrun_test.go TestDryRunsBounded"},
	{"time of one `post_filter`, with all simulations", run.StepTime, "", fuelFault, "within 10s", "host/dryrun_test.go TestDryRunsBounded"},
	{"time of the simulations of one `post_filter`, after which it gets no further candidates", searchTime, "", "", "no time to look for victims", "host/dryrun_test.go TestSlowVictims"},
	{"time of a policy to look at nodes for one ordinary pod, of all its instances together and in addition to 20 µs per node and KiB. Its time to bind pods of the same namespace meanwhile also counts.", run.LargeTime, "", "", "too much time", "host/run/large_test.go TestSlowAttempt"},
	{"time of a policy to look at nodes in one attempt, for pods with over 8 KiB of data or in simulations of preemption", run.LargeTime, "", "", "too much time", "host/run/large_test.go TestLargePodsShare"},
	{"share of the time for such pods, for each policy and namespace. Each policy that looks for victims has this share and this time again for its simulations.", run.LargeShare, "", "", "too much time", "host/run/large_test.go TestLargePodsShare"},
	{"time of a policy in one attempt of a pod group. If the policy proposes several sets of nodes, all time for trying them counts. It has the same time again to score them.", run.GroupTime, "", "", "too much time", "host/run/grouptime_test.go TestGroupTime"},
	{"additional time of a policy for each pod of the group that was tried", run.MemberTime, "", "", "MemberTime", "host/run/grouptime_test.go TestGroupTime"},
	{"time of a policy for `reserve`, `permit` and `unreserve` in one attempt of a pod group, with twice the additional time per pod. After that, the policy restarts, and `failurePolicy` decides about the remaining pods. The scheduler doesn't call `unreserve` for them, so give stored reservations a time to live.", 2 * run.GroupTime, "", "", "for this pod group within", "host/run/grouptime_test.go TestLateCalls"},
	{"time of a policy to free its states of one attempt of a pod group, with the same additional time per pod. After that, the policy restarts.", run.GroupTime, "", "", "cycle_end", "host/run/grouptime_test.go TestSlowEnds"},
	{"bytes of a policy's reasons about the pods of a group in one attempt, outside `filter`. Further rejections have one short reason.", run.GroupReasonBytes, "", "", "GroupReasonBytes", "host/run/groupmemory_test.go TestReasonsOfGroup"},
	{"topology domains in the `pod.counts` that all simulated pods of a group keep. Further pods see the current counts after their simulation.", run.MaxGroupDomains, "", "", "MaxGroupDomains", "host/run/groupmemory_test.go TestCountsOfGroup"},
	{"pods that get a node in all sets that a policy proposes for a group. In a set that fits, a rejected pod also counts, and again for every 64 nodes. The remaining sets are rejected.", run.MaxPlaced, "", "", "too long to try", "host/run/grouptime_test.go TestProposedSets"},
	{"nodes that extenders can reject in a policy's search for victims. After one more, the policy evicts nobody in this attempt. The pod's next attempt goes on without these nodes.", maxAvoided, "", "", "maxAvoided", "host/extenders_test.go TestNextAttemptSkipsRejectedNodes"},
	{"time for trying a group's sets of nodes, such as topology domains, plus 0.1 seconds per pod. After this time, no further set is tried.", timeOfGroup(0), "", "", "a set of nodes for the group within", "host/groupsets_test.go TestTimeOfSets"},
	{"estimated memory for the sets of nodes that fit a group, bytes. Beyond it, the scheduler keeps a set only if it places more pods than all earlier sets.", maxSetBytes, "", "", "maxSetBytes", "host/groupsets_test.go TestFittingSets"},
	{"estimated memory for the sets of nodes that fit a group, after which no further set is tried, bytes", maxBetterBytes, "", "", "maxBetterBytes", "host/groupsets_test.go TestFittingSets"},
	{"time of an attempt that doesn't count as slow, with [exceptions](failures.md#slow-attempts)", ordinaryAttempt, "", "", "ordinaryAttempt", "host/giveway_test.go TestGiveWay"},
	{"time by which an attempt must be slow before it counts, if no policy matches the pod", stallingAttempt, "", "", "stallingAttempt", "host/giveway_test.go TestGiveWay"},
	{"additional time that doesn't count as slow, for each pod that gets a node and keeps it", ordinaryPlacing, "", "", "ordinaryPlacing", "host/giveway_test.go TestAttemptTime"},
	{"time that doesn't count as slow, for all waiting pods of a namespace that then lose their nodes. Six seconds come back per minute. All namespaces together have three times as much, which comes back twice as fast.", mostWasted, "", "", "in each round", "host/giveway_test.go TestRejectedTogether"},
	{"time after a waiting pod has lost its node, in which the time wasted by all namespaces can make waiting pods of its namespace count as slow", wasterKept, "", "", "wasterKept", "host/giveway_test.go TestWastedByOthers"},
	{"size of a pod or PodGroup, in bytes. After the status of a larger one, slow status updates in its namespace count as slow attempts for a minute. This also holds if no policy matches.", bulkyObject, "", "", "bulkyObject", "host/statuswrites_test.go TestBulkyStatus"},
	{"additional time that doesn't count as slow, in which the API server updates the status of a rejected pod", ordinaryWrite, "", "", "ordinaryWrite", "host/giveway_test.go TestSlowStatus"},
	{"time without an attempt after which a pod that can't enter the queue loses its nomination, if a policy is installed", nominationLease, "", "", "nominationLease", "host/nominations_test.go TestNominationLapses"},
	{"time after a policy's pending pod has lost its node or nomination, in which repeated attempts of all pods count in full", vacatedFor, "", "", "vacatedFor", "host/vacated_test.go TestVacatedRoom"},
	{"time of slow attempts in one namespace, after which [other pods go first](failures.md#slow-attempts)", slowAttempts, "", noFault + `{limit="attempts"}`, "other pods go first", "host/giveway_test.go TestGiveWay"},
	{"volume claims of a pod that isn't [large](failures.md#large-pods)", fewClaims, "", "", "fewClaims", "host/largepods_test.go TestDeadlineOfLargePods"},
	{"time of an attempt with a [large pod](failures.md#large-pods). A pod group gets 10 more seconds, plus 0.1 seconds per pod. Such attempts of one namespace can take this time at once, and then a tenth of the time.", largeAttempt, "", "", "want its attempt within", "host/largepods_test.go TestDeadlineOfLargePods"},
	{"time of kube-scheduler's search for a PodGroup's victims, plus 0.1 seconds per pod of the group. After that, the attempt fails and nobody is evicted.", largeAttempt + run.GroupTime, "", "", "victims within", "test/conformance/disturbed.go testLateSearch"},
	{"resource claims and unbound volume claims of a PodGroup, counted for each pod and set of nodes, bytes. With more, the rest of the group's attempt can take 20 seconds, plus 0.1 seconds per pod.", maxCopied, "", "", "large claims within", "host/largepods_test.go TestDeadlineOfLargeClaims"},
	{"pods of such a namespace in a row that keep their places in the queue", keptPlaces, "", "", "keptPlaces", "host/giveway_test.go TestKeptPlacesBounded"},
	{"time of a version's calls after `permit` and in a pod group's attempt, once its policy is suspended, deleted, renamed or set to mode Shadow. Further calls are [left out](failures.md#last-calls).", run.OffTime, "", "", "OffTime", "host/run/bindings_test.go TestOffTime"},
	{"deleted pods that are still being cleaned up, per namespace and set of policies. At this limit, other pods of that namespace with the same policies wait.", maxLeftovers, "", "", "still being cleaned up", "host/leftovers_test.go TestLeftovers"},
	{"share of the time for which slow attempts of a namespace are forgiven", slowShare, "", "", "Share", "host/pace/slow_test.go TestSlowForgives"},
	{"share of the time for `post_filter`, for the pods of one namespace, whichever policies match them", run.MakingShare, "", "", "makingShare", "host/making_test.go TestMakesRoomLater"},
	{"time for which pods that had to wait for `post_filter` go first in their namespace. They go before pods with other policies that recently used over twice as much time.", pace.CohortTime, "", "", "CohortTime", "host/pace/cohorts_test.go TestCohortStaysAway"},
	{"sets of policies in one namespace whose time for `post_filter` is counted separately. Further sets count as one set.", pace.MaxCohorts, "", "", "MaxCohorts", "host/pace/cohorts_test.go TestCohortsShare"},
	{"entries in all long selectors of one namespace's PodDisruptionBudgets, for kube-scheduler's own preemption. A selector with over 8 entries or 256 bytes is long, and counts as at least 8. With more, the namespace's pods count as protected.", evictor.MaxLongEntries, "", "", "MaxLongEntries", "host/evictor/quickbudgets_test.go TestTooLongProtectsOwnPods"},
	{"possible victims of one node and namespace, times the PodDisruptionBudgets that they could violate. A group that is evicted together counts in full. Above this limit, kube-scheduler's preemption for a single pod treats the namespace's pods as protected. Eight such budgets are always allowed.", evictor.MaxNodeChecks, "", "", "MaxNodeChecks", "host/evictor/quickbudgets_test.go TestManyBudgetsOfGang"},
	{"length of an error that ends the search for a pod's node, bytes. A longer error is cut in the log and in the pod's status.", maxErrorBytes, "", "", "maxErrorBytes", "host/longerrors_test.go TestLongErrorsCut"},
	{"comparisons in one check of PodDisruptionBudgets. Half is divided among the namespaces, and half among the pods to evict. Counting ready pods can take as many again.", evictor.MaxComparisons, "", "", "MaxComparisons", "host/evictor/budget_test.go TestBudgetBounded"},
	{"ResourceClaims and unbound PersistentVolumeClaims of a pod together, bytes. In each namespace, only one pod above this size can wait for approval or binding.", maxClaimBytes, "", "", "maxClaimBytes", "host/claimwrites_test.go TestGrownClaims"},
	{"PodDisruptionBudgets that select one pod to evict. With more, the pod counts as protected.", evictor.MaxTakes, "", "", "MaxTakes", "host/evictor/budget_test.go TestManyBudgetsOfOneVictim"},
	{"time in which evictions must begin. After that, the policy chooses again.", evictor.ChoiceLasts, "", "", "ChoiceLasts", "host/evictor/calls_test.go TestChoiceEnds"},
	{"unfinished evictions in one namespace for the pending pods of one namespace. At this number, their line is full.", evictor.MaxUnderWay, "", "", "MaxUnderWay", "host/evictor/many_test.go TestFullLine"},
	{"chosen pods of one preemption that can still enter full lines. With more, the preemption is postponed.", evictor.FewVictims, "", "", "FewVictims", "host/evictor/many_test.go TestFullLine"},
	{"chosen pods that a pod or a pod group waits for, if they are terminating already. Those on its nominated node come first.", evictor.MaxEnding, "", "", "MaxEnding", "host/evictor/many_test.go TestFewEnding"},
	{"time that a pod waits for evicted pods", evictor.LongestWait, "", "", "held for longer", "host/evictor/evictor_test.go TestHoldBounded"},
	{"nodes in one call", run.MaxChunk, "", badResult, "nodes: want at most 64, got 65", "test/conformance/postfilter.go testPostFilterFaults"},
	{"sets of nodes for one pod group", maxPlacements, "", badResult, "placements: want at most 256, got 257", "host/placement_test.go TestReadPlacements"},
	{"sets of nodes for a group within other groups, in addition to one per node. The remaining sets of the outer groups are rejected.", maxNested, "", "", "too many sets of nodes", "test/conformance/placement.go testNestedPlacements"},
	{"logged failures and log lines of a policy, at once", fleet.LogBurst, "", "berth_faults_total", "logBurst", "host/fleet/log_test.go TestLogStorm"},
	{"logged failures and log lines of a policy, per second", fleet.LogsSecond, "", "berth_faults_total", "Policy fault", "host/fleet/log_test.go TestLogStorm"},
	{"events that a policy causes, at once", world.EventBurst, "", "berth_policy_events_total", "eventBurst", "host/world/event_test.go TestEventsOfAll"},
	{"events that a policy causes, per second", world.EventsSecond, "", "berth_policy_events_total", "eventBurst", "host/world/event_test.go TestEventsOfAll"},
	{"one part in so many of these events, logged failures and early pods stays free for each namespace. All these parts together are at most the limit itself.", pace.OwnPart, "", "", "ownPart", "host/pace/rates_test.go TestRatesOfNamespaces"},
	{"sums and counts of pods that a module declares", abi.MaxCounted, "", refusedLoad, "want at most 8 together", "abi/describe_test.go TestParseDescriptionErrors"},
	{"events of all policies and of Berth itself about pods, except for preemption, as a multiple of one policy's limits. The parts of the namespaces add at most as much again.", world.AllEvents, "", "berth_policy_events_total", "AllEvents", "host/world/event_test.go TestEventsOfAll"},
	{"events that the queue keeps for all pods that wait after `reserve`, if a policy matches them. If one is rejected after they were dropped, it is tried again as after an error.", keptEvents, "", "", "got in flight", "host/inflight_test.go TestKeptEvents"},
	{"time for one background check of cached answers. The remaining answers aren't checked.", run.AuditTime, "", "", "auditSamples", "host/run/memo_test.go TestAuditGoesOn"},
	{"metrics that a policy defines. Further names are dropped. The next policy update then deletes all these metrics.", abi.MaxMetrics, "", noFault + `{limit="metrics"}`, "want at most 32", "host/world/actions_test.go TestOwnMetrics"},
	{"size of all stored values of a policy, bytes", abi.MaxStateBytes, "spec.limits.state", noFault + `{limit="state"}`, "want at most 1048576 bytes in all", "host/world/state_test.go TestStateFull"},
	{"key of a stored value, bytes. A value with a longer key is logged and not stored.", abi.MaxStateKeyBytes, "", "", "want 1 to 512 bytes", "host/world/state_test.go TestKeepState"},
	{"size of one object or list that a policy reads, bytes", abi.MaxValueBytes, "spec.limits.read", noFault + `{limit="read"}`, "ReadTooLarge", "host/world/read_test.go TestReadTooLarge"},
	{"work to show an object in an event. If an object needs more, the event shows only its name.", view.MaxTreeWork, "", "", "slow numbers", "host/queue/hearing_test.go TestHappeningEncode"},
	{"work to find out whether the declared fields of an object have changed. If that isn't enough, they count as changed.", data.MaxCompareWork, "", "", "MaxCompareWork", "host/data/set_test.go TestCompareBounded"},
	{"memory for objects that policies read, for each resource with its selector and fields, bytes. Objects without room are shown by name only.", data.MaxBytes, "", "", "whole", "host/data/room_test.go TestRoom"},
	{"reserve of each namespace for these objects, bytes. Reserves can add 16 MiB to that memory.", data.Reserve, "", "", "Reserve", "host/data/room_test.go TestRoomReserve"},
	{"length of a string for `intern`, bytes", abi.MaxInternBytes, "", trapFault, "5000", "test/conformance/hostile.go testEndless"},
	{"strings in the table of one instance", intern.MaxCount, "", trapFault, "full", "host/guest/imports_test.go TestIntern"},
	{"size of this table, bytes", intern.MaxBytes, "", trapFault, "full", "host/guest/imports_test.go TestIntern"},
	{"size of a pod's or node's data, bytes", view.MaxRecordBytes, "", noFault + `{limit="view"}`, "want at most 1048576 bytes", "host/view/encoder_test.go TestEncoderErrors"},
	{"init containers of a pod that a policy sees, times the resource names of its sidecars. `cpu` and `memory` don't count.", view.MaxSidecarProduct, "", noFault + `{limit="view"}`, "want at most 16384", "host/simulator/largepods_test.go correctedRequests"},
	{"labels, containers and other entries of a pod that a policy sees", view.MaxEntries, "", noFault + `{limit="view"}`, "want at most", "test/conformance/tenant.go testTenant"},
	{"entries of a placed member of a PodGroup in `add_pod` and `remove_pod`. With more, its lists are [incomplete](failures.md#while-a-policy-decides).", view.MaxMemberEntries, "", "", "MaxMemberEntries", "host/view/otherpod_test.go TestOtherPodOfGroup"},
	{"size of one list of a placed PodGroup member in `add_pod` and `remove_pod`, bytes. A longer list is incomplete. It keeps the entries that the node shows, and the shortest declared annotations that fit.", view.MaxMemberBytes, "", "", "MaxMemberBytes", "host/view/otherpod_test.go TestOtherPodOfGroup"},
	{"labels of a pod on a node. Pods with more are shown without labels.", view.MaxPodLabels, "", "", "", "host/view/fit_test.go TestIncompletePodOnNode"},
	{"time that a pod can wait for approval, seconds", args.DefaultPermitWait, "maxPermitWaitSeconds", noFault + `{limit="wait"}`, "timed out after 3s", "test/conformance/permit.go testWaits"},
	{"labels and annotations that a policy patches in `reserve`", abi.MaxReservedKeys, "", badResult, "want at most 16 keys", "host/world/actions_test.go TestPromised"},
	{"size of the keys and values that a policy patches in `reserve`, bytes", abi.MaxReservedBytes, "", badResult, "and 2048 bytes", "host/world/actions_test.go TestPromised"},
	{"labels and annotations that a policy writes in `pre_bind`, or in `bind`", abi.MaxPatchKeys, "", badResult, "want at most 64 keys", "host/world/actions_test.go TestWritten"},
	{"size of the keys and values that a policy writes in `pre_bind`, or in `bind`, bytes", abi.MaxPatchBytes, "", badResult, "and 16384 bytes", "host/world/actions_test.go TestWritten"},
	{"tolerations that a pod has in its attempt, if a policy patches the pod. With more, the pod's attempt fails.", world.MaxTolerations, "", "", "MaxTolerations", "host/world/actions_test.go TestManyTolerationsNotPatched"},
	{"length of the name of a wait, bytes", abi.MaxHoldBytes, "", badResult, "hold: want at most 512 bytes", "host/permit_test.go TestHoldRefused"},
	{"waiting pods in one list", world.MaxWaiting, "", "", "pods listed", "host/world/approval_test.go TestWaitingFits"},
	{"labels of a pod in a pod group. Pods with more are shown without labels.", abi.MaxPodLabels, "", "", "incomplete", "host/world/grouparg_test.go TestGroupPods"},
	{"failures in one attempt, after which the policy isn't called again", run.MaxFaults, "", "berth_faults_total", "want", "test/conformance/soak.go testManyFaults"},
}

// loadLimits are those of what is loaded, beside the module's shape.
var loadLimits = []limit{
	{"size of the unpacked module, bytes", source.MaxModuleBytes, "spec.limits.module", refusedLoad, "want at most", "host/source/assemble_test.go TestFromConfigMap"},
	{"name of an import, an export or a section of the module, bytes", weave.MaxNameBytes, "", refusedLoad, "name: want at most 1024 bytes", "host/weave/checks_test.go TestRefused"},
	{"size of policy.yaml, bytes", policy.MaxBytes, "", refusedLoad, "want at most", "host/policy/parse_test.go TestParseRefuses"},
	{"lines of comments in policy.yaml", policy.MaxCommentLines, "", refusedLoad, "want at most", "host/policy/parse_test.go TestCommentLines"},
	{"values in `config`", policy.MaxConfigValues, "", refusedLoad, "values", "host/policy/schema_test.go TestCheckConfig"},
	{"levels in `config`, and in every object that a policy reads", abi.MaxValueDepth, "", refusedLoad, "nested deeper than 64", "host/policy/parse_test.go TestParseRefuses"},
	{"schemas in a config schema", policy.MaxSchemas, "", refusedLoad, "schemas within schemas", "host/policy/schema_test.go TestCheckSchema"},
	{"values of an `enum` in a config schema", policy.MaxEnum, "", refusedLoad, "allowed values", "host/policy/schema_test.go TestCheckSchema"},
	{"name or allowed text in a config schema, bytes", policy.MaxSchemaName, "", refusedLoad, "want printable text", "host/policy/schema_test.go TestCheckSchema"},
	{"levels of `allOf`, `anyOf`, `oneOf` and `not` in a config schema", policy.MaxAlternativeDepth, "", refusedLoad, "levels of alternatives", "host/policy/schema_test.go TestCheckSchema"},
	{"alternatives and missing fields when `config` is checked", policy.MaxExtraChecks, "", refusedLoad, "missing fields to check", "host/policy/schema_test.go TestChecksBounded"},
	{"complexity of all patterns in a config schema", policy.MaxPatternSteps, "", refusedLoad, "steps in all", "host/policy/schema_test.go TestCheckSchema"},
	{"errors in `config`, squared, times their depth. Long paths count more. Each value under `oneOf` or `not` counts as an error.", policy.MaxMerging, "", refusedLoad, "steps to collect errors", "host/policy/schema_test.go TestErrorsBounded"},
	{"fields of the schema times the objects in `config` that it describes. Long paths count more.", policy.MaxNamesSought, "", refusedLoad, "fields of the schema to look for", "host/policy/schema_test.go TestNamesBounded"},
	{"complexity of a pattern times the bytes that it checks, summed over `config`", policy.MaxMatching, "", refusedLoad, "steps to match texts", "host/policy/schema_test.go TestMatchingBounded"},
	{"size of the module's description, bytes", abi.MaxDescribeBytes, "", refusedLoad, "got 262145", "test/conformance/hostile.go testLoad"},
	{"selector of a resource that a module declares, bytes", world.MaxSelector, "", refusedLoad, "selector: want at most", "host/world/read_test.go TestWatchResourcesRefuses"},
	{"requirements of a selector in `match`", policy.MaxRequirements, "", refusedLoad, "want at most 64 requirements", "host/policy/parse_test.go TestLongMatch"},
	{"values of a selector in `match`, and names of each list", policy.MaxMatched, "", refusedLoad, "want at most 1000 values", "host/policy/parse_test.go TestLongMatch"},
	{"data sets", policy.MaxDataSets, "", refusedLoad, "want at most", "host/policy/dataset_test.go TestDataSets"},
	{"processor time for compiling one module", codecache.DefaultTime, "--berth-compile-time", `berth_module_loads_total{result="time"}`, "compile: processor time: want at most", "host/codecache/bomb_test.go TestBombs"},
	{"memory for checking and compiling modules, all together, bytes. In a smaller container, half of its memory.", codecache.DefaultMemoryBytes, "--berth-compile-memory", `berth_module_loads_total{result="memory"}`, "compile: memory: want at most", "host/codecache/bomb_test.go TestBombs"},
	{"compiled code of all modules, bytes", codecache.DefaultMaxBytes, "--berth-cache-size", "berth_code_cache_bytes", "Evicted", "host/codecache/cache_test.go TestTrim"},
	{"compiled code of one module, bytes: a quarter of that", codecache.DefaultMaxBytes / 4, "--berth-cache-size", `berth_module_loads_total{result="refused"}`, "code", "host/codecache/bomb_test.go TestCodeSize"},
	{"time that pods wait for the first policies after a start, seconds", args.DefaultStartDeadline, "startDeadlineSeconds", "berth_start_gate_pods", "startDeadlineSeconds", "host/args/args_test.go TestParseArgs"},
}

// prices are what the host's work costs, of package fuel.
var prices = []struct {
	what  string
	units int64
}{
	{"a call to the scheduler", fuel.Call},
	{"a log line, even if it is dropped", fuel.Line},
	{"a byte of text for a log, an event or a pod, or of text in an object that isn't UTF-8", fuel.Clean},
	{"a string for intern", fuel.Intern},
	{"a byte of this string", fuel.InternByte},
	{"a read", fuel.Read},
	{"a byte of the key that is read", fuel.KeyByte},
	{"a value that is read, in addition to its bytes", fuel.Value},
	{"a value in a map of an object, in addition to that, unless all its values are texts", fuel.Copy},
	{"a byte of text in an object that isn't ASCII", fuel.Wide},
	{"a byte of binary data in an object", fuel.Binary},
	{"a map or a structure that is read, such as a container", fuel.Struct},
	{"a field of a structure in a built-in object, even if it is empty", fuel.Field},
	{"a field in a built-in object that isn't empty, in addition to the price of each field", fuel.Set},
	{"a time or a quantity", fuel.Convert},
	{"a quantity that needs arithmetic beyond 64 bits, such as 100Ti", fuel.Digits},
	{"a byte of JSON within a built-in object, such as the parameters of a claim", fuel.Raw},
	{"each power of ten in the exponent of a number in JSON within a built-in object", fuel.Power},
	{"a byte of CBOR within a built-in object", fuel.CBOR},
	{"an object that the scheduler checks for a read", fuel.Look},
	{"each doubling of one namespace's objects, in a list of all namespaces", fuel.Doubling},
	{"a requirement of a label selector", fuel.Selector},
	{"checking this requirement for one object", fuel.Compare},
	{"a pod of a pod group, or its node", fuel.Given},
	{"a label of this pod", fuel.GivenLabel},
	{"a byte of this label", fuel.GivenByte},
	{"a node in an answer of `pre_filter`", fuel.Name},
	{"a byte of an answer", fuel.Payload},
	{"a requested action", fuel.Intent},
	{"a label or annotation that an action changes", fuel.Change},
	{"a pod to activate", fuel.Wake},
	{"a pod to evict, or to remove in a dry run", fuel.Victim},
}

func priceTable() string {
	var b strings.Builder
	b.WriteString("| Work | Units |\n|---|---|\n")
	for _, p := range prices {
		fmt.Fprintf(&b, "| %s | %d |\n", p.what, p.units)
	}
	return b.String()
}

// TestLimits compares docs/limits.md with the code: the values, the settings,
// the metrics, and that the tests named there exist and speak of the error.
func TestLimits(t *testing.T) {
	root := ".."
	sources := map[string]string{}
	text := func(path string) string {
		if _, ok := sources[path]; !ok {
			b, err := os.ReadFile(filepath.Join(root, path))
			if err != nil {
				t.Fatal(err)
			}
			sources[path] = string(b)
		}
		return sources[path]
	}
	settings := text("docs/policy-yaml.md") + text("host/args/args.go") + text("docs/engines.md")
	metrics := text("docs/metrics.md")
	for _, l := range append(append([]limit(nil), callLimits...), loadLimits...) {
		file, test, _ := strings.Cut(l.test, " ")
		if s := text(file); !strings.Contains(s, "func "+test+"(") || !strings.Contains(strings.ToLower(s), strings.ToLower(l.says)) {
			t.Errorf("%s: want %s in %s, and there %q", l.what, test, file, l.says)
		}
		if l.setting != "" && !strings.Contains(settings, "`"+l.setting+"`") && !strings.Contains(settings, `json:"`+l.setting+`,`) {
			t.Errorf("%s: there is no setting %s", l.what, l.setting)
		}
		if name, _, _ := strings.Cut(l.metric, "{"); name != "" && !strings.Contains(metrics, "`"+name+"`") {
			t.Errorf("%s: there is no metric %s", l.what, name)
		}
	}
	tables := map[string]string{"calls": table(callLimits), "load": table(loadLimits), "prices": priceTable(), "shape": shapeTable(t, text("host/weave/checks_test.go"))}
	for name, content := range tables {
		reference.Compare(t, filepath.Join(root, "docs/limits.md"), name, content)
	}
}

func table(rows []limit) string {
	var b strings.Builder
	b.WriteString("| Limit | Default | Setting | Metric |\n|---|---|---|---|\n")
	code := func(s string) string {
		if s == "" {
			return ""
		}
		return "`" + s + "`"
	}
	for _, l := range rows {
		fmt.Fprintf(&b, "| %s | %v | %s | %s |\n", l.what, l.most, code(l.setting), code(l.metric))
	}
	return b.String()
}

// shapeTable has the fields of weave.Limits, of which every one is in the table
// of weave's own test of limits.
func shapeTable(t *testing.T, tests string) string {
	var b strings.Builder
	b.WriteString("| Limit | Default |\n|---|---|\n")
	v := reflect.ValueOf(weave.DefaultLimits())
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if !strings.Contains(tests, "l."+name+" =") && name != "StartFuel" { // TestStartBudget has it
			t.Errorf("weave.Limits.%s: want it in TestLimits of host/weave", name)
		}
		fmt.Fprintf(&b, "| %s | %v |\n", name, v.Field(i))
	}
	fmt.Fprintf(&b, "| places that count fuel | %d |\n", weave.DefaultLimits().Charges())
	woven := weave.DefaultLimits().Woven
	fmt.Fprintf(&b, "| size of all functions after Berth adds its code, bytes | %d plus %d per byte of the module, at most %d |\n", woven(0), woven(1)-woven(0), woven(weave.DefaultLimits().ModuleBytes))
	return b.String()
}
