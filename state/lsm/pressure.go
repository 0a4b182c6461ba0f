package lsm

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

// heapSample describes the process after a garbage collection.
type heapSample struct {
	live, goal int64 // bytes that survived, and the heap size at which the next collection ends
	// limited reports that the memory limit determines the goal, and not GOGC.
	limited bool
	// collecting and running are the total CPU seconds of the garbage collector and of the program.
	collecting, running float64
}

// pressure decides how much of their budget the tables must leave to the rest of the process.
//
// The budget cannot account for all memory: buffers of operators, user code and fragmentation come on top. If they fill
// what is left below the memory limit, the garbage collector runs continuously, which costs more than a smaller cache.
// A full heap alone is no reason to evict, because a job that does not allocate does not collect.
type pressure struct {
	most     int64 // the limit of withheld
	withheld int64
	last     heapSample
}

const (
	// pressureWindow is the CPU time, in seconds, between two decisions. The stores need time to evict.
	pressureWindow = 0.25
	// costlyShare is the share of the CPU time from which garbage collection is a reason to evict.
	costlyShare = 0.1
	// Tables shrink while the live heap is above crowdedPercent of its goal, and grow again below roomyPercent.
	crowdedPercent, roomyPercent = 76, 70
)

// observe returns the number of bytes to withhold after a collection.
func (p *pressure) observe(s heapSample) int64 {
	collecting := s.collecting - p.last.collecting
	total := collecting + s.running - p.last.running
	if total < pressureWindow {
		return p.withheld
	}
	p.last = s
	excess := s.live - s.goal/100*crowdedPercent
	slack := s.goal/100*roomyPercent - s.live
	switch {
	case !s.limited:
		p.withheld /= 2
	case excess > 0 && collecting > costlyShare*total:
		p.withheld = min(p.withheld+excess/2, p.most)
	case slack > 0:
		p.withheld = max(p.withheld-slack/2, 0)
	}
	return p.withheld
}

// heapWatch runs a [pressure] after each garbage collection. It has no goroutine, so it costs an idle process nothing.
type heapWatch struct {
	withheld atomic.Int64
	stopped  atomic.Bool

	mu       sync.Mutex
	pressure pressure
}

func watchHeap(most int64) *heapWatch {
	w := &heapWatch{pressure: pressure{most: most, last: sampleHeap()}}
	w.arm()
	return w
}

// arm allocates an object that the next collection frees. A pointer keeps it out of the allocator's shared tiny blocks.
func (w *heapWatch) arm() { runtime.AddCleanup(new(*byte), (*heapWatch).collected, w) }

func (w *heapWatch) collected() {
	if w.stopped.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.withheld.Store(w.pressure.observe(sampleHeap()))
	w.arm()
}

func sampleHeap() heapSample {
	m := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"}, {Name: "/gc/gogc:percent"},
		{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/user:cpu-seconds"}}
	metrics.Read(m)
	live, goal := float64(m[0].Value.Uint64()), float64(m[1].Value.Uint64())
	growth := float64(m[2].Value.Uint64()) / 100 // huge with GOGC=off
	return heapSample{live: int64(live), goal: int64(goal), limited: goal-live < 0.9*growth*live,
		collecting: m[3].Value.Float64(), running: m[4].Value.Float64()}
}
