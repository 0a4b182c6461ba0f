package stage

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
)

// maxFinalizations limits the bundles of a subtask that await a commit. Finalization is best effort in Beam's model, so
// the oldest are dropped if checkpoints take too long.
const maxFinalizations = 10_000

// finalWait is how long the final checkpoint waits for workers to finalise, because they stop with the job.
const finalWait = 5 * time.Second

// finalizations tracks the bundles that have requested finalization.
type finalizations struct {
	// open has the bundles since the last barrier, and uncommitted those of checkpoints that have not completed.
	open        []*fnapi.Bundle
	uncommitted []committing
	warned      bool // a warning about dropped bundles was logged
	last        bool // the last barrier was the final one
	// responses counts the outstanding finalize requests of all checkpoints.
	responses sync.WaitGroup
}

type committing struct {
	epoch flow.Epoch
	b     *fnapi.Bundle
}

// add adds a bundle to the current checkpoint interval.
func (f *finalizations) add(b *fnapi.Bundle, log *slog.Logger) {
	f.open = append(f.open, b)
	if len(f.open)+len(f.uncommitted) <= maxFinalizations {
		return
	}
	if !f.warned {
		f.warned = true
		log.Warn("too many bundles are waiting for their checkpoint to complete: the oldest will not be finalised; use a shorter checkpoint interval", "bundles", maxFinalizations)
	}
	if len(f.uncommitted) > 0 {
		f.uncommitted = slices.Delete(f.uncommitted, 0, 1)
	} else {
		f.open = slices.Delete(f.open, 0, 1)
	}
}

// barrier assigns the open bundles to the barrier's checkpoint.
func (f *finalizations) barrier(b flow.Barrier) {
	f.last = b.Kind == flow.BarrierFinal
	for _, o := range f.open {
		f.uncommitted = append(f.uncommitted, committing{b.Epoch, o})
	}
	clear(f.open)
	f.open = f.open[:0]
}

// committed finalises the bundles of all checkpoints up to e. report receives each outcome, from any goroutine.
func (f *finalizations) committed(ctx context.Context, e flow.Epoch, report func(error)) {
	f.uncommitted = slices.DeleteFunc(f.uncommitted, func(s committing) bool {
		if s.epoch > e {
			return false
		}
		f.responses.Add(1)
		s.b.Finalize(func(err error) {
			report(err)
			f.responses.Done()
		})
		return true
	})
	if !f.last || len(f.uncommitted) > 0 {
		return
	}
	over := make(chan struct{})
	go func() {
		// Every request completes, at the latest when its worker ends.
		f.responses.Wait()
		close(over)
	}()
	timer := time.NewTimer(finalWait)
	defer timer.Stop()
	select {
	case <-over:
	case <-timer.C:
	case <-ctx.Done():
	}
}
