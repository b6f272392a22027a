// SPDX-License-Identifier: Apache-2.0

package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowForgives(t *testing.T) {
	for pause, want := range map[time.Duration]bool{11 * time.Second: false, 8 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			s, got := Slow{Most: 5 * time.Second, Share: 0.1}, false
			for range 100 {
				time.Sleep(pause + time.Second)
				got = got || s.Took("a", time.Second)
			}
			if got != want {
				t.Errorf("a second after each %s: want behind %t, got %t", pause, want, got)
			}
		})
	}
}

func TestOwedDelaysNobodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Slow{Most: time.Second}
		s.Took("a", time.Second)
		s.Owes("b", time.Minute)
		if time.Sleep(time.Second); s.Behind("a") || !s.Behind("b") {
			t.Errorf("want only b behind, got a %t and b %t", s.Behind("a"), s.Behind("b"))
		}
	})
}

func TestOwedDelaysEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Slow{Most: time.Second}
		for range 100 {
			s.Owes("a", s.Most)
		}
		time.Sleep(carried * s.Most)
		before := s.Behind("a")
		if time.Sleep(s.Most); !before || s.Behind("a") {
			t.Errorf("want it behind for %d seconds, got %t before and %t after", carried+1, before, s.Behind("a"))
		}
	})
}
