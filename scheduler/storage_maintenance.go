package scheduler

import (
	"context"
	"sync/atomic"
)

// storageMaintenance copies savepoints and removes obsolete checkpoint files, without delaying checkpoints. One
// goroutine does both, so that no file is removed while it is being copied.
type storageMaintenance struct {
	s      *Scheduler
	ctx    context.Context
	cancel context.CancelFunc

	inbox[func(context.Context)]
	garbage atomic.Bool // a garbage collection is requested
	ending  atomic.Bool
	done    chan struct{}
}

func newStorageMaintenance(ctx context.Context, s *Scheduler) *storageMaintenance {
	k := &storageMaintenance{s: s, inbox: newInbox[func(context.Context)](), done: make(chan struct{})}
	k.ctx, k.cancel = context.WithCancel(ctx)
	return k
}

// collect requests a garbage collection. Requests that arrive during one are coalesced into one more.
func (k *storageMaintenance) collect() {
	k.garbage.Store(true)
	k.notify()
}

// end stops the goroutine and waits for it. If finish is true, the requested work is completed first.
func (k *storageMaintenance) end(finish bool) {
	if !finish {
		k.cancel()
	}
	k.ending.Store(true)
	k.notify()
	<-k.done
	k.cancel()
}

func (k *storageMaintenance) run() {
	defer close(k.done)
	for {
		ending := k.ending.Load() // loaded first, so that work requested before end is seen
		garbage, queue := k.garbage.Swap(false), k.take()
		for _, f := range queue {
			f(k.ctx) // runs even after ctx has ended, because a caller awaits its reply
		}
		if garbage && k.ctx.Err() == nil {
			if err := k.s.opt.Storage.Collect(k.ctx); err != nil && k.ctx.Err() == nil {
				k.s.opt.Log.Warn("removing old checkpoints", "err", err)
			}
		}
		if len(queue) > 0 || garbage {
			continue
		}
		if ending {
			return
		}
		<-k.wake
	}
}
