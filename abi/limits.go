// SPDX-License-Identifier: Apache-2.0

package abi

// Limits that both sides know. The host refuses what exceeds them with the
// limit's name, what it wanted and what it got. A name that is too long
// names nothing.
const (
	MaxReasons       = 8         // reasons of one verdict
	MaxReasonBytes   = 1024      // bytes of one reason
	MaxListLen       = 100_000   // names in a result's list
	MaxNameBytes     = 253       // bytes of a node's name
	MaxDescribeBytes = 256 << 10 // bytes of a describe document
	MaxPayloadBytes  = 1 << 20   // bytes of another payload: 5,000 nodes by name take 0.3 MB
	MaxValueBytes    = 1 << 20   // bytes of a value record
	MaxValueDepth    = 64        // nesting in a value record
	MaxLogBytes      = 4096      // bytes of one log line
	MaxInternBytes   = 4096      // bytes of one interned string
	MaxReadKeyBytes  = 4096      // bytes of a key of the import read
	MaxIntents       = 256       // intents of one call
	MaxVictims       = 4096      // pods that one call evicts: a gang goes as a whole
	MaxBudgets       = 16        // disruption budgets that select a victim: with more it counts as protected
	MaxNominated     = 100       // pods that one read nominated lists
	MaxSteps         = 4096      // steps of one post_filter
	MaxAskedNodes    = 64        // names of one question nodes
	MaxDryRuns       = 256       // questions of one dry_run
	MaxNamed         = 64        // entries of each list of a describe document
	MaxCounted       = 8         // aggregates and counts of pods of a describe document together: the host keeps each for all pods
	MaxStateKeyBytes = 512       // bytes of a key of an intent state: room for a prefix, a namespace and a name
	MaxStateBytes    = 1 << 20   // bytes of a policy's state, keys included
	MaxMetrics       = 32        // metrics of a policy's own
	MaxHoldBytes     = 512       // bytes of the name of a hold in permit
	MaxReservedKeys  = 16        // labels and annotations that a policy patches in reserve
	MaxReservedBytes = 2048      // bytes of the keys and values that a policy patches in reserve
	MaxPatchKeys     = 64        // labels and annotations that a policy writes in pre_bind, or in bind
	MaxPatchBytes    = 16384     // bytes of the keys and values that a policy writes in pre_bind, or in bind
	MaxPodLabels     = 64        // labels of a pod that is shown among others; one with more is shown without any
	MaxPodNoteBytes  = 1024      // bytes of the declared annotations of a pod that is shown among others; one with more is shown without any
	MaxNamePartBytes = 317       // bytes of a label's or annotation's key
	MinScore         = 0         // lowest normalised score
	MaxScore         = 100       // highest normalised score
)
