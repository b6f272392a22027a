// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"runtime/debug"
	"testing"
	"time"

	"github.com/berth-scheduler/berth/host/record"
)

// BenchmarkReplay decides about pods of ten sizes in a cluster of 1,000 nodes, which fills.
func BenchmarkReplay(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(GCPercent))
	b.Run("stock", func(b *testing.B) { benchmarkReplay(b, stock) })
	b.Run("policy", func(b *testing.B) { benchmarkReplay(b, withPolicy(b, pools, pure)) })
}

func benchmarkReplay(b *testing.B, configuration string) {
	const nodes, pods = 1000, 10_000
	p := newPast()
	for i := range nodes {
		p.Objects = append(p.Objects, &record.Object{Node: node(fmt.Sprintf("node-%04d", i), "8").Label("zone", fmt.Sprint(i%3)).Label(pool, "a").Obj()})
	}
	for i := range pods {
		x := pod(fmt.Sprint("pod-", i), fmt.Sprint(1+i%10, "00m")).Label("app", fmt.Sprint(i%10)).Label(pool, "a").Obj()
		p.Objects = append(p.Objects, &record.Object{Pod: x})
		p.tried(x, "node-0000")
	}
	var took time.Duration
	runs := 0
	for b.Loop() {
		s := of(b, configuration)
		begun := time.Now()
		got, err := s.Replay(b.Context(), &p.Record, noFailure(b))
		if took += time.Since(begun); err != nil || len(got) != pods {
			b.Fatalf("want %d pods decided about, got %d, %v", pods, len(got), err)
		}
		runs++
	}
	b.ReportMetric(took.Seconds()/float64(runs)*10_000/pods, "s/10000-decisions")
}
