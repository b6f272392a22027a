// SPDX-License-Identifier: Apache-2.0

package pace

import "time"

// Backoff is the wait after so many failures in a row before the last one: it doubles from first to most.
func Backoff(first, most time.Duration, before int) time.Duration {
	return min(first<<min(before, 10), most)
}
