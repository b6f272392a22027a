// SPDX-License-Identifier: Apache-2.0

// Package deviceselector runs the CEL selectors of ResourceClaims in a child process, with limits on time and memory.
// Any tenant can write one, and within CEL's own cost limit it can take hours in a step that nothing interrupts.
//
//	allocator ── Search.Compile's program ── answer known? ── no ── child: Kubernetes' own compiler and DeviceMatches
//
// The child starts with the first question, and ends after a minute without one. It is the same program under another
// name, and never gets past this package's init.
package deviceselector
