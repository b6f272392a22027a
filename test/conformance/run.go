// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"context"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"

	"github.com/berth-scheduler/berth/host"
)

// Engine is what a run is about: hosts whose policies run on one engine.
type Engine struct {
	Name string
	Host func(host.Options) *host.Host

	cache string // of compiled modules, shared by the run's hosts
}

type testCase struct {
	name string
	run  func(*testing.T, Engine)
}

// cases are quick, or depend on the engine.
var cases = []testCase{
	{"Idle", testIdle},
	{"Arguments", testArgs},
	{"Equal", testEqual},
	{"Gang", testGang},
	{"A group that reserves during its search", testReservedInSearch},
	{"Members that are placed in a group's search", testPlacedInSearch},
	{"A member on a node that does not exist", testStrays},
	{"A budget that is too long", testLongBudget},
	{"Members with long terms", testMemberTerms},
	{"A group evicts no bystanders", testBystanders},
	{"Sums during a group's simulation", testSimulatedSums},
	{"A rejection by the host", testUnsettled},
	{"Large pod groups", testLargeGroups},
	{"Large gang that preempts", testPreemptingGang},
	{"Half gangs", testHalfGangs},
	{"Deleted pods with nominations", testGhosts},
	{"C1 rejected the first time only", testFirstCall},
	{"C2 state of a policy that skipped", testSkippedState},
	{"C3 score out of range", testScoreRange},
	{"C4 division by zero", testDivision},
	{"C5 panic at each point", testPanic},
	{"C6 parallel", testParallel},
	{"C7 requeue", testRequeue},
	{"Labels of namespaces", testNamespaceLabels},
	{"C8 waits without end", testWaits},
	{"A large set of nodes", testLargeNodeSet},
	{"Queueing", testQueueing},
	{"A gate after a takeover", testGateAfterTakeover},
	{"Faults that hold up the queue", testQueueFaults},
	{"Permit", testPermit},
	{"Changes while a pod waits", testPremises},
	{"A wait from before a restart", testOldWait},
	{"A failure before the wait", testAbandonedWait},
	{"A waiting pod that somebody else binds", testBoundWhileWaiting},
	{"Commit of a pod group", testGroupCommit},
	{"Gang that reserves", testReservedGang},
	{"GPUs of waiting pods", testPromisedGPUs},
	{"GPUs that all differ", testUnevenGPUs},
	{"Disputed patch", testDisputedPatch},
	{"Counts of pods in a gang", testCountedGang},
	{"C10 endless calls", testEndless},
	{"C10 Go guests", testGoGuest},
	{"Fuel bounds the host's work", testFuel},
	{"Earlier versions", testEarlierVersions},
	{"Reasons of others", testReasonsOfOthers},
	{"Reasons as they were said", testReasons},
	{"C12 bad policies at start, and the start gate", testStart},
	{"C12 bad update over a restart", testRestart},
	{"C12 bad update", testBadUpdate},
	{"Rights taken back over a restart", testRevokedRestart},
	{"C12 a compile bomb", testBomb},
	{"C13 leak", testLeak},
	{"Memory of all policies", testAppetite},
	{"Memory of call stacks", testKeptStacks},
	{"Soak", testSoak},
	{"Strings without end", testStrings},
	{"Strings without end while binding", testStringsWhileBinding},
	{"Many faults", testManyFaults},
	{"Swap", testSwap},
	{"Swap in a running scheduler", testRunningSwap},
	{"C11 many swaps", testManySwaps},
	{"Eviction", testEviction},
	{"Scores after an extender", testExtenderScores},
	{"Victims that an extender checks", testExtenderVictims},
	{"Room that an extender rejects", testExtenderRoom},
	{"An extender lists a full node", testExtenderUnasked},
	{"PostFilter faults", testPostFilterFaults},
	{"Crowds that hide usage", testHiddenUsage},
	{"Large pods that may tolerate preemption", testLargeTolerating},
	{"Views", testViews},
	{"Batch", testBatch},
	{"A storm of faults", testStorm},
	{"Hostile results", testHostile},
	{"Memory that grows", testGrowing},
	{"Hostile modules", testLoad},
	{"Lower limits", testLowered},
	{"Faults of a tenant", testTenantFaults},
	{"Reads about several nodes", testReadsInChunks},
	{"Lists for several nodes", testListsInChunks},
	{"Errors about all nodes", testErrorsAreAnswers},
	{"A rejection before the last node", testRejectedInChunk},
	{"Objects on which a policy fails", testDearObjects},
	{"Large pods in the search for a cause", testExcessesInSearch},
	{"Objects that stay in view", testNothingWithheld},
	{"An endless loop at each node", testEndlessInChunks},
	{"PostFilter without PreFilter", testUnprepared},
	{"Crashes of a tenant", testIsolation},
	{"Signatures from before a policy", testOldSignatures},
	{"A ranking without an ignored policy", testIgnoredRanking},
	{"Copies in preemption", testCopies},
	{"Objects of a tenant, and preemption", testLargePreemption},
	{"State that can't be copied", testStateless},
	{"Failure policies", testFailures},
	{"Failure policies of pod groups", testGroupFailures},
	{"Blocked policies", testBlocked},
}

// longCases take over four seconds each, and are about the host. go test -short leaves them out.
var longCases = []testCase{
	{"Placement", testPlacement},
	{"A scheduler that stops", testStopping},
	{"Group preemption", testGroupPreemption},
	{"A preemptor that others disturb", testDisturbedPreemptor},
	{"A filter that changes its answer", testUnsteadyFilter},
	{"Counts of pods in a group's search", testGroupCounts},
	{"A group's search that takes too long", testLateSearch},
	{"Large gang", testLargeGang},
	{"Large gang as a pod group", testLargePodGroup},
	{"Bystander of gangs", testGangsBystander},
	{"Several", testSeveral},
	{"Mixing", testMixing},
	{"C4 C5 events of faults", testFaultEvents},
	{"C9 an ignorable bind", testBinder},
	{"Queueing events of large objects", testLargeEvents},
	{"Queueing events without end", testManyEvents},
	{"Volumes and devices", testClaims},
	{"Volumes of others", testVolumes},
	{"Devices of others", testDevices},
	{"Memory of waiting pods", testWaitingMemory},
	{"Binding", testBinding},
	{"Counts of pods", testCounts},
	{"Slow attempts", testSlowAttempts},
	{"Slow placements", testSlowPlacements},
	{"Group after suspension", testGroupAfterSuspension},
	{"Start gate", testGate},
	{"C12 bad config, and nothing before", testConfigFailure},
	{"Rights taken back", testRevoked},
	{"PostFilter", testPostFilter},
	{"An error in PostFilter", testPostFilterAgain},
	{"PostFilter in a running scheduler", testRunningPostFilter},
	{"Strict budgets", testStrictBudgets},
	{"Budgets of others", testBudgetsOfOthers},
	{"A thousand budgets", testThousandBudgets},
	{"Loans that others want", testLoans},
	{"Loans of pod groups", testGroupLoans},
	{"Loans of shared GPUs", testGPULoans},
	{"Crowds of pods", testCrowds},
	{"Names and reports", testNames},
	{"Batching", testBatching},
	{"Quarantine", testQuarantine},
	{"Objects of a tenant", testTenant},
	{"A flood of labels, and fair shares", testFairShareFlood},
	{"Fair shares of freed room", testFairShareOfFreedRoom},
	{"Fair shares after a takeover", testKeysAfterTakeover},
	{"An urgent pod after a takeover", testUrgentAfterTakeover},
	{"Any tenant", testAnyTenant},
	{"Any mix", testAnyMix},
}

// Run runs the cases on an engine.
func Run(t *testing.T, e Engine) {
	// Preemption evicts before it answers, so that a test sees its victims.
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.SchedulerAsyncPreemption, false)
	e.cache = t.TempDir()
	if err := os.Chmod(e.cache, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { noneLeft(t, "berth-scheduler/berth/host") })
	all := cases
	if !testing.Short() {
		all = slices.Concat(cases, longCases)
	}
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) { c.run(t, e) })
	}
}

// noneLeft waits until no goroutine runs in a package or function any more: the worlds are closed.
func noneLeft(t *testing.T, in string) {
	var stacks string
	err := wait.PollUntilContextTimeout(context.Background(), 10*time.Millisecond, patience, true, func(context.Context) (bool, error) {
		var b bytes.Buffer
		_ = pprof.Lookup("goroutine").WriteTo(&b, 2)
		for stack := range strings.SplitSeq(b.String(), "\n\n") {
			if strings.Contains(stack, in) && !strings.Contains(stack, "conformance.noneLeft") {
				stacks = stack
				return false, nil
			}
		}
		return true, nil
	})
	if err != nil {
		t.Errorf("a goroutine of a closed host runs on:\n%s", stacks)
	}
}
