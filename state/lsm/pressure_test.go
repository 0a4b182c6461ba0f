package lsm

import (
	"runtime"
	"testing"
)

func TestPressure(t *testing.T) {
	const mb = 1_000_000
	p := pressure{most: 30 * mb}
	now := heapSample{goal: 100 * mb}
	for i, step := range []struct {
		what                string
		liveMB              int64
		limited             bool
		collecting, running float64
		withheldMB          int64
	}{
		{"a full heap that is cheap to collect", 96, true, 0.05, 1, 0},
		{"the user has set a low GOGC", 96, false, 0.5, 0.5, 0},
		{"collection is costly", 96, true, 0.5, 0.5, 10},
		{"the stores have had no time to evict", 96, true, 0.05, 0.05, 10},
		{"they have evicted", 86, true, 0.5, 0.5, 15},
		{"between the thresholds", 73, true, 0.5, 0.5, 15},
		{"the heap is full again", 100, true, 0.5, 0.5, 27},
		{"the tables keep a part of their budget", 100, true, 0.5, 0.5, 30},
		{"memory was freed", 50, true, 0.5, 0.5, 20},
		{"the limit is far", 20, false, 0.5, 0.5, 10},
		{"all is returned", 30, true, 0.5, 0.5, 0},
	} {
		now.live, now.limited = step.liveMB*mb, step.limited
		now.collecting, now.running = now.collecting+step.collecting, now.running+step.running
		if got := p.observe(now); got != step.withheldMB*mb {
			t.Fatalf("step %d, %s: %d bytes are withheld, expected %d MB", i, step.what, got, step.withheldMB)
		}
	}
}

func TestHeapIsSampledAfterEachCollection(t *testing.T) {
	w := watchHeap(1 << 20)
	defer w.stopped.Store(true)
	for range 2 {
		w.withheld.Store(-1)
		for collections := 0; w.withheld.Load() < 0; collections++ {
			if collections == 1000 {
				t.Fatal("the heap is not sampled")
			}
			runtime.GC()
			runtime.Gosched()
		}
	}
}
