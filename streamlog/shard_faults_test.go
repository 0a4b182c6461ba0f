package streamlog

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

// deposableStore belongs to an owner that may have been replaced without knowing it.
type deposableStore struct {
	journal.Dir
	deposed *atomic.Bool
}

func (s deposableStore) Confirm(context.Context) error {
	if s.deposed.Load() {
		return journal.ErrUnreachable
	}
	return nil
}

func deposable(t *testing.T, shard Shard, deposed *atomic.Bool) func(*Options) {
	return func(o *Options) {
		if o.Shard != shard {
			return
		}
		if err := o.FS.MkdirAll(o.Dir, 0o700); err != nil {
			t.Error(err)
		}
		o.Store = deposableStore{journal.Dir{FS: o.FS, Path: o.Dir}, deposed}
	}
}

func TestDeposedRootFencesNoProducer(t *testing.T) {
	var deposed atomic.Bool
	withCommitRig(t, nil, deposable(t, Root, &deposed), func(r *commitRig) {
		p := r.newProducer(true)
		b := build(batch.Producer{ID: p.ID, Epoch: p.Epoch + 1}, "a").InTransaction()
		r.fails(r.produce(p.TxnProducer, 1, b), ErrProducerFenced)
		deposed.Store(true) // The producer may have its epoch from the next root.
		r.fails(r.produce(p.TxnProducer, 1, b), ErrUnavailable)
	})
}

func TestDeposedShardRevokesNoTicket(t *testing.T) {
	var deposed atomic.Bool
	withCommitRig(t, nil, deposable(t, 1, &deposed), func(r *commitRig) {
		deposed.Store(true)
		_, err := revokeMethod.Call(r.t.Context(), r.Root(), 1, ticket{Number: 1})
		r.fails(err, ErrNotLeader)
	})
}

// diskTime is how long an operation takes on a slowDisk.
const diskTime = time.Millisecond

func slowDisk(t *testing.T, kind errorfs.OpKind) func(*Options) {
	return func(o *Options) {
		o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind {
				_ = retry.Sleep(t.Context(), diskTime) // It ends early only after the test.
			}
			return nil
		}))
	}
}

func TestChangesOfSettingsStarveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const settings = "group settings"
		c := &commitRig{t: t, testShards: newTestShards(t, 1, slowDisk(t, errorfs.OpFileSyncData))}
		root := c.Root()
		var client sync.WaitGroup
		defer client.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 500*diskTime)
		defer cancel()
		client.Go(func() {
			for i := 0; retry.Sleep(ctx, diskTime/3) == nil; i++ {
				_, _ = root.PutValues(ctx, settings, map[string][]byte{strconv.Itoa(i): {1}}) // It fails only when ctx ends.
			}
		})
		st, err := root.Create(ctx, Stream{Name: "s", Partitions: 1}, false)
		c.must(err)
		for range 2 {
			_, err = root.AppendRecords(ctx, st, map[int32][]batch.Record{0: {{}}})
			c.must(err)
			c.Add()
		}
		c.must(ctx.Err())
		cancel()
		client.Wait()
		c.Settle()
		if got := len(c.Log(2).Values(settings)); got != len(root.Values(settings)) {
			t.Errorf("a shard that has joined meanwhile has %d of %d values", got, len(root.Values(settings)))
		}
	})
}

func TestPartitionsAreSearchedInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 32
		c := &commitRig{t: t, testShards: newTestShards(t, 1, slowDisk(t, errorfs.OpFileReadAt))}
		_, err := c.Root().Create(t.Context(), Stream{Name: "s", Partitions: partitions}, false)
		c.must(err)
		for i := range int32(partitions) {
			c.write(i, "a")
		}
		started := time.Now()
		found, err := c.Root().FirstAtAll(t.Context(), partitionNames("s", partitions), 0)
		c.must(err)
		if reads := time.Since(started) / diskTime; reads == 0 || reads > partitions/2 || found[partitions-1].Offset != 0 {
			t.Errorf("the search has found %v in the time of %d reads", found, reads)
		}
	})
}
