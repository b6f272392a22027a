// SPDX-License-Identifier: Apache-2.0

// Package child has a program start itself under another name, for work that only the end of a process can stop.
package child
