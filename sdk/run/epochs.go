package run

import (
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler"
)

// EpochStats holds the duration and size of one checkpoint (epoch).
type EpochStats struct {
	Epoch uint64
	// Took is the end-to-end duration, from injecting the barrier at the sources to the commit.
	Took time.Duration
	// Acknowledged is the part of Took until all tasks had saved their snapshots.
	Acknowledged time.Duration
	// Pauses holds the synchronous snapshot time of each task, during which it processed no records.
	Pauses []time.Duration
	// Bytes is the incremental size: the bytes added to storage, excluding the manifest.
	Bytes int64
}

// watchEpochs tells f of epochs. All calls of a listener come on one goroutine.
func watchEpochs(f func(EpochStats)) scheduler.Listener {
	type epoch struct {
		began time.Time
		EpochStats
	}
	open := map[flow.Epoch]*epoch{}
	return scheduler.Listener{
		Injected: func(b flow.Barrier) {
			open[b.Epoch] = &epoch{began: time.Now(), EpochStats: EpochStats{Epoch: uint64(b.Epoch)}}
		},
		Acknowledged: func(b flow.Barrier, tasks []checkpoint.TaskSnapshot) {
			e := open[b.Epoch]
			if e == nil {
				return
			}
			e.Acknowledged = time.Since(e.began)
			for i := range tasks {
				e.Bytes += tasks[i].Bytes
				e.Pauses = append(e.Pauses, time.Duration(tasks[i].Pause)*time.Microsecond)
			}
		},
		Committed: func(b flow.Barrier) {
			if e := open[b.Epoch]; e != nil {
				delete(open, b.Epoch)
				e.Took = time.Since(e.began)
				f(e.EpochStats)
			}
		},
		Aborted: func(b flow.Barrier, _ string) { delete(open, b.Epoch) },
	}
}
