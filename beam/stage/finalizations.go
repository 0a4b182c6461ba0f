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

// maxFinalizations is how many bundles of a subtask may wait for their commit. Finalisation is
// best effort in Beam's model: with epochs that take too long the oldest are forgotten.
const maxFinalizations = 10_000

// finalWait is how long the last epoch of a job waits for workers to finalise: they end with
// the job.
const finalWait = 5 * time.Second

// finalizations are the bundles whose workers want to hear that their output is committed.
type finalizations struct {
	// open are those since the last barrier, sealed those of epochs that are not committed.
	open   []*fnapi.Bundle
	sealed []committing
	warned bool // that some were forgotten
	last   bool // the last barrier was the job's last
	// answers are those that workers still owe, of earlier epochs too.
	answers sync.WaitGroup
}

type committing struct {
	epoch flow.Epoch
	b     *fnapi.Bundle
}

// add notes a bundle of the epoch that is under way.
func (f *finalizations) add(b *fnapi.Bundle, log *slog.Logger) {
	f.open = append(f.open, b)
	if len(f.open)+len(f.sealed) <= maxFinalizations {
		return
	}
	if !f.warned {
		f.warned = true
		log.Warn("too many bundles are waiting for their checkpoint to complete: the oldest will not be finalised; use a shorter checkpoint interval", "bundles", maxFinalizations)
	}
	if len(f.sealed) > 0 {
		f.sealed = slices.Delete(f.sealed, 0, 1)
	} else {
		f.open = slices.Delete(f.open, 0, 1)
	}
}

// barrier ends the epoch.
func (f *finalizations) barrier(b flow.Barrier) {
	f.last = b.Kind == flow.BarrierFinal
	for _, o := range f.open {
		f.sealed = append(f.sealed, committing{b.Epoch, o})
	}
	clear(f.open)
	f.open = f.open[:0]
}

// committed tells the workers of all bundles up to the epoch. tell gets what they answer, from
// any goroutine.
func (f *finalizations) committed(ctx context.Context, e flow.Epoch, tell func(error)) {
	f.sealed = slices.DeleteFunc(f.sealed, func(s committing) bool {
		if s.epoch > e {
			return false
		}
		f.answers.Add(1)
		s.b.Finalize(func(err error) {
			tell(err)
			f.answers.Done()
		})
		return true
	})
	if !f.last || len(f.sealed) > 0 {
		return
	}
	over := make(chan struct{})
	go func() {
		// Each question is answered, at the latest when its worker has ended.
		f.answers.Wait()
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
