// SPDX-License-Identifier: Apache-2.0

package world

import (
	"testing"
	"testing/synctest"
)

// Wait ends with the last task, also if another one begins at that moment.
func TestTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks Tasks
		tasks.Wait()
		tasks.Begin()
		waited := make(chan bool, 1)
		go func() {
			tasks.Wait()
			waited <- true
		}()
		tasks.Go(func() {})
		if synctest.Wait(); len(waited) > 0 {
			t.Error("want a wait for both tasks, got its end after one")
		}
		tasks.End()
		tasks.Begin()
		<-waited
	})
}
