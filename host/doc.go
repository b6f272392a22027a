// SPDX-License-Identifier: Apache-2.0

// Package host is Berth's part of a scheduler: the plugins that the scheduling framework
// calls. A file per extension point has the framework's method and what is special to it. What
// they share is in the packages below, and arrows point downwards only:
//
//	host        the framework's plugins, and the start gate
//	  queue     which policy turned a pod down, and what brings the pod back
//	  hold      pods that wait in Permit for a policy
//	  evictor   evicts the pods that a policy names
//	  fleet     policies come and go: ConfigMap → module → version → the active set
//	    shadow  what policies that decide nothing would have changed
//	    run     a cycle asks its policies: which, on which instance, what a fault means
//	      world what policies read beside the pod and its nodes, and what they may do
//	        answers  what a policy has said of nodes    view    pods and nodes as bytes
//	        guest    one call of an instance            module  a compiled .wasm
//	        policy   policy.yaml, with its limits       pace    rates and shares of time
//	        points   a row per extension point          data    objects that policies read
//	        nodes    a node's slot                      intern  strings as numbers
//	        index    one tenant's objects, found without a look at others
//
// Fleet gets documents from source and writes statuses to store. A module runs on an engine, with
// the instruction counter of weave; codecache compiles it. Three packages depend on host. Package record keeps who
// rejected which node in each attempt, simulator asks the same plugins again, and why prints both for berth explain.
//
// Every call that decides anything goes through Version.invoke in run/talk.go; a known answer needs
// none. Only checks of a policy call it directly: run/audit.go, run/neighbours.go and module/admit.go.
// A pod group is a cycle, too: run/group.go. Where else to look:
//
//   - Failures: guest/fault.go has their causes, run/faults.go what they mean for the pod, run/health.go
//     the quarantine, run/neighbours.go whose pods are to blame, and run/withheld.go whose objects.
//     run/reprieve.go keeps failures from making needless victims, and run/unsettled.go from parking a pod.
//   - Why a node was rejected: the first policy that rejects it wins, in run/filter.go. Once another node
//     fits, a known rejection comes before those of other plugins: framework.go. PreFilter may have left
//     it out: run/narrowing.go. With failurePolicy Fail, a policy that can't be asked rejects all nodes: pin
//     in run/cycle.go. record/watch.go notes all this, and why/explanation.go and why/text.go show it.
//   - Limits: those of policy.yaml have field, default and range in policy/policy.go, parse.go and check.go.
//     Others are constants beside their use. The rows in limits_test.go make docs/limits.md.
//     run/memory.go bounds the memory of all instances together.
//   - Time for calls: run/aside.go and queue/late.go bound it under the queue's lock, and run/large.go for large
//     pods and trials. A call is refused without blaming the policy by Unfit of guest/fault.go, which is
//     reported as too large. Rates of events and logs: pace/rates.go.
//   - Time for attempts: run/grouptime.go bounds that of a pod group, and giveway.go lets others go first after slow ones.
//     groupsets.go bounds the time and memory of a group's sets of nodes.
//     handback.go keeps the places of those that give way. run/bindings.go shares an instance with pods past Permit.
//     rouse.go starts policies that rest beside the attempts. precedence.go lets pods with lower keys out of their back-off.
//   - What no plugin can do: framework.go wraps the profiles, inflight.go, passover.go, released.go, wholegroup.go and nominations.go the queue,
//     and requests.go the client. statuswrites.go writes statuses beside the attempts. recalls.go ends the wait of a pod whose requests or claims change.
//     sieve.go asks the hints of all plugins without the queue's lock, and flood.go gives the events of each namespace a share of the time.
//     podevents.go has namespaces take turns at the handler of pod events, and joins the waiting events of a pod.
//     flush.go returns many pods whose wait is over in batches, and replay.go bounds the look at the events during a failed attempt.
//     standin.go keeps the queue from going through a pending pod's long lists under that lock, and churn.go through a large group for each member.
//     nominated.go lets attempts share the nominated pods, which the queue would copy for each. localstorage.go indexes volumes by node.
//     claims.go keeps pods from holding devices that they can't use, and allocations.go and ownclaims.go from taking those of others.
//     searchdata.go frees what other plugins keep for a pod that waits, and largeclaims.go bounds the rest.
//     premises.go keeps a pod from being bound with a volume claim that its attempt didn't see.
//     claimwrites.go has pods take turns at a shared claim. corrections.go lists the parts of kube-scheduler whose errors Berth corrects.
//     eventsink.go has namespaces take turns at writing Events, without the broadcaster's lock.
//     resourcemetrics.go bounds what a pod adds to /metrics/resources.
//     Package deviceselector runs the selectors of claims in another process.
//
// The life of a pod, and the function to open for each step:
//
//  1. The queue asks whether it may be tried. Berth.PreEnqueue; queue: Desk.AskQueued
//  2. PreFilter begins a cycle, which pins the matching policies' versions. run: Cycles.Begin
//  3. A policy that has pre_filter is asked, and may narrow the nodes. run: Cycles.PreFilter
//  4. Filter asks node by node. What is known (run/memo.go, run/joint.go) is looked up. run: CycleState.Filter
//  5. What isn't is asked for a chunk of nodes in one call. run: CycleState.filterBy; run: Talk.filterChunk
//  6. Score keeps each policy's scores; NormalizeScore mixes them. run: Cycles.Score; run: Cycles.Mix
//  7. Reserve, Permit, PreBind and PostBind ask the policies in order. run: CycleState.Reserve; Berth.Permit; run: Part.ask
//  8. If no node fits, a policy may make room. Berth.PostFilter; room.make; askExtenders
//  9. Who rejected each node is recorded. record: watched.RunFilterPluginsWithNominatedPods
//  10. The queue learns who rejected the pod, and what may help it. queue: Desk.TurnedDown; queue: Desk.Hear
//
// The life of a policy's ConfigMap:
//
//  1. A source reads it as a document. source: FromConfigMap
//  2. The manager puts it in line; two policies load at once. fleet: Manager.Set
//  3. Its rights are cut at once, whatever becomes of its module. fleet: policies.told
//  4. The module is compiled, by another process, and describes itself. fleet: moduleCache.get
//  5. A first instance is configured and probed. fleet: Manager.build
//  6. The new version takes the place of the old one, or the old one stays. fleet: policies.loaded
//  7. What follows is done: the active set is swapped as one pointer. fleet: Manager.change
//  8. Pods that the old version turned down are tried again. around.TryOutdated
//  9. The status says what became of it. fleet: Manager.Status
//  10. The last cycle that has the old version lets it go. run: Version.Release
package host
