package database

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
)

// testOptions make rare events frequent.
type testOptions struct {
	storage            func(store.Storage) store.Storage
	checkpointInterval time.Duration
	baseEntries        uint64
	partBytes          int
	fileBytes          int
	sliceBytes         int64
	holdPrefix         string
	stallPatience      time.Duration
	feedBytes          int
	clockOffset        *atomic.Int64

	lease, primaryPatience, standbyGrace, reportInterval time.Duration
}

// database is one database of a server during one term, or else the reader of its copy, which uses only ctx, retrying and workers.
type database struct {
	*localCopy
	term  *term
	claim claimChecks
	// unique tells the database from all others, in the names that it gives to replication slots.
	unique string

	ctx     context.Context
	stop    context.CancelCauseFunc
	running sync.WaitGroup

	requests chan *request
	// wake makes the loop look at the views, one of which has output or has ended.
	wake chan struct{}
	// committing is when the loop began its current epoch, in microseconds since 1970, or 0.
	committing atomic.Int64
	// retrying counts the workers whose jobs are failing.
	retrying atomic.Int64
	locks    lockTable
	// restored is the epoch at which the database was opened, and checkedSinks has the names of the sinks that have started since.
	restored     uint64
	checkedSinks sync.Map
	// resumedSinks has the names of those that may start although their targets are ahead.
	resumedSinks sync.Map

	// followers are the views and indexes in the loop, by their storage. They belong to the loop.
	followers map[metadata.ID]*follower

	mu struct {
		sync.Mutex
		// workers are written only by the loop.
		workers map[string]*worker
		// deleting has a channel for each job whose checkpoints are being deleted, which is closed after that.
		deleting  map[string]chan struct{}
		sequences map[metadata.ID]int64
	}
}

// lead claims the store, and starts the loop of a term.
func (c *localCopy) lead(ctx context.Context, t *term) (*database, error) {
	if err := c.awaitDirectory(ctx); err != nil {
		return nil, err
	} else if err := c.store.Claim(ctx); err != nil {
		return nil, err
	}
	if err := c.checkNewClaim(ctx); err != nil {
		c.store.Resign()
		return nil, err
	}
	d := &database{localCopy: c, term: t, requests: make(chan *request, maxBatch), wake: make(chan struct{}, 1), followers: map[metadata.ID]*follower{}}
	d.claim.origin = time.Now()
	d.claim.wake = make(chan struct{}, 1)
	d.mu.workers = map[string]*worker{}
	d.mu.deleting = map[string]chan struct{}{}
	d.mu.sequences = map[metadata.ID]int64{}
	d.ctx, d.stop = context.WithCancelCause(t.ctx)
	if err := d.open(ctx); err != nil {
		d.stop(err)
		c.store.Resign()
		return nil, fmt.Errorf("opening database %s: %w", c.name, err)
	}
	d.running.Go(d.checkClaims)
	d.running.Go(func() {
		err := d.run()
		if errors.Is(err, storage.ErrFenced) {
			t.end(errDeposed)
		} else if d.ctx.Err() == nil {
			d.log.Error("the database has failed", "err", err)
			d.server.fail(&Error{Severity: "FATAL", Code: "57P02", Message: err.Error(), Hint: "connect again"})
		}
	})
	c.writer.Store(d)
	c.upstream.confirmations.take().finish(nil)
	return d, nil
}

// open publishes the state of a store that has just been claimed.
func (d *database) open(ctx context.Context) error {
	s, h, err := d.load()
	if err != nil {
		return err
	}
	if previous := d.peek(); s.epoch > 0 && (previous == nil || previous.epoch < s.epoch) { // The predecessor may not show it yet.
		if err := d.outlastLease(ctx); err != nil {
			s.release()
			return err
		}
	}
	d.publish(s)
	d.unique = cmp.Or(h.Unique, strings.ToLower(rand.Text()[:8]))
	d.restored = s.epoch
	d.useFormat(h.Version)
	d.files.forget()
	d.standbys.open(d)
	d.sweepEarlierFiles()
	return errors.Join(d.deleteUnusedJobs(ctx), removeExcept(d.jobFilesDir(""), viewJobs(s.catalog)...), d.raiseFormat(s, d.server.allowedFormat()))
}

// newID returns an unused id. It becomes durable with the next epoch, before which nothing is stored under it.
func (d *database) newID() metadata.ID { return metadata.ID(d.nextID.Add(1) - 1) }

// await returns the first snapshot for which done is true, or the first error.
func (d *database) await(ctx context.Context, done func(*snapshot) (bool, error)) (*snapshot, error) {
	for {
		s := d.acquire()
		ok, err := done(s)
		if ok && err == nil {
			return s, nil
		}
		s.release()
		if err != nil {
			return nil, err
		}
		select {
		case <-s.superseded:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-d.ctx.Done():
			return nil, context.Cause(d.ctx)
		}
	}
}

// nextValues reserves n values of a table's identity columns, and returns the first.
func (d *database) nextValues(table metadata.ID, n int) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, used := d.mu.sequences[table]
	if !used {
		last = d.peek().stats.of(table).Sequence
	}
	d.mu.sequences[table] = last + int64(n)
	return last + 1
}

// setSequence sets the last value of a table's identity columns.
func (d *database) setSequence(table metadata.ID, last int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.sequences[table] = last
}

// stall is an error that keeps the loop from committing, and that it retries.
type stall struct {
	since time.Time
	err   error
}

// stalled records the error that the loop is retrying, or that there is none.
func (c *localCopy) stalled(err error) {
	switch previous := c.stall.Load(); {
	case err == nil:
		c.stall.Store(nil)
	case previous == nil:
		c.log.Error("the database cannot commit, and keeps trying", "err", err)
		c.stall.Store(&stall{time.Now(), err})
	default:
		c.stall.Store(&stall{previous.since, err})
	}
}

// signal sends to a channel with a buffer of one, unless that is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
