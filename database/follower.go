package database

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

// follower computes the changes of one version of a materialized view or an index. It belongs to its worker until it has joined the
// loop, and to the loop from then on.
type follower struct {
	*worker
	layout *zset.Layout
	// job is nil for an index, and for a view that reads no stored relation.
	job       *dataflow.Job
	collector *dataflow.Collector
	// carry has the output that is not stored yet, besides that which the collector has.
	carry *zset.Buffer
	// position is the epoch up to which the inputs have been consumed.
	position uint64
	// checkpointAt is when the job's next checkpoint is due. It is zero if nothing has changed since the last one.
	checkpointAt time.Time
	// unsaved is how long the job has worked since then.
	unsaved time.Duration
	// earlierRuns are the directories with checkpoint files from which the job may still be restoring.
	earlierRuns []string
	// pushedLookup indicates that the last push was of an input that the job looks up.
	pushedLookup bool
	// stale indicates that the job has consumed an epoch that was aborted, and must be restored.
	stale bool

	// dirty indicates that the follower needs a step even if its inputs do not change.
	dirty atomic.Bool
	// announced is the position of the last checkpoint of which the standbys have been told.
	announced atomic.Uint64
	// aborted indicates that the job's last checkpoint must be requested again.
	aborted atomic.Bool
	// durable indicates that the version can recover. checkpointed is signalled when it is set.
	durable      atomic.Bool
	checkpointed chan struct{}
	// ready indicates that the version has replaced its predecessor, so that only its checkpoint limits what the logs must retain.
	ready atomic.Bool
	// joined indicates that a backfill has handed the follower to the loop. left receives the cause if the loop hands it back.
	joined atomic.Bool
	left   chan error
	// mu keeps the worker from closing the job while the loop uses it, which can happen only when the database ends.
	mu sync.Mutex
}

func newFollower(w *worker) *follower {
	l := layoutOf(w.object, w.version)
	return &follower{worker: w, layout: l, carry: zset.NewBuffer(l, w.d.dir), checkpointed: make(chan struct{}, 1), left: make(chan error, 1)}
}

func (f *follower) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeJob()
}

func (f *follower) closeJob() {
	if f.job != nil {
		f.job.Close()
	}
	f.carry.Close()
}

// changed asks the loop for a step.
func (f *follower) changed() {
	if !f.dirty.Swap(true) {
		signal(f.d.wake)
	}
}

// hasJob reports whether the version needs a job.
func (f *follower) hasJob() bool {
	return f.object.Kind == metadata.MaterializedView && len(f.version.Inputs) > 0
}

// startJob starts the job, with empty state or from its checkpoint.
func (f *follower) startJob(s *snapshot, fresh bool) error {
	job := &dataflow.Job{Ended: f.changed}
	job.Checkpointed = func(complete bool) {
		if !complete {
			f.aborted.Store(true)
			signal(f.d.wake)
			return
		}
		position, ok := job.Durable()
		f.d.standbys.checkpointed(f.name)
		f.announced.Store(position)
		f.state.Store(job.StateBytes())
		if ok && f.ready.Load() {
			f.held.Store(position)
		}
		f.durable.Store(ok)
		signal(f.checkpointed)
	}
	f.job, f.collector = job, dataflow.NewCollector(f.layout, f.d.dir, f.changed)
	n, q, err := f.d.jobResolver(s, job).storedQuery(f.version)
	if err != nil {
		return err
	}
	o := f.jobOptions(fresh)
	f.earlierRuns = f.d.runDirs(f.name)
	o.State.Copies = f.d.newRunDir(f.name)
	view := session.MaterializedQuery{Name: "view", Query: q, Sink: f.collector, FailingRows: failureReports{f.collector}}
	plan, err := n.PrepareMaterializations(f.ctx, []session.MaterializedQuery{view}, o)
	if err != nil {
		return err
	}
	return job.Start(f.ctx, f.d.server.o.Host, plan, f.monitored(n, plan, o))
}

// evaluate computes a view that reads no stored relation.
func (f *follower) evaluate(s *snapshot) error {
	r := &resolver{d: f.d, snapshot: s, catalog: s.catalog}
	n, q, err := r.storedQuery(f.version)
	if err != nil {
		return err
	}
	return r.each(f.ctx, n, q, func(c *table.Chunk) error { return f.carry.AddChunk(f.ctx, c) })
}

// push passes a block of an input on.
func (f *follower) push(input metadata.ID, block string, watermark flow.Time) error {
	f.rowsIn.Add(zset.Count(block))
	if f.job == nil {
		return f.carry.AddBlock(f.ctx, block, 1)
	} else if err := f.awaitLookups(input); err != nil {
		return err
	}
	return f.job.Push(uint32(input), block, watermark)
}

// pushLogged passes on what an epoch appends to the change log of an input. l may be nil.
func (f *follower) pushLogged(base *snapshot, input metadata.ID, l *logged) error {
	if l == nil {
		return nil
	}
	push := func(block string) error { return f.push(input, block, flow.MinTime) }
	for _, c := range l.changes {
		if err := c.Blocks(push); err != nil {
			return err
		}
	}
	var stream streamRows
	for _, p := range l.parts {
		var err error
		if p.Chunks == nil {
			stream.columns = f.job.Columns(uint32(input))
			err = base.readPart(f.ctx, input, p, &stream, push)
		} else if err = f.awaitLookups(input); err == nil {
			f.rowsIn.Add(p.Rows)
			err = f.job.PushChunks(uint32(input), p.Chunks)
		}
		if err != nil {
			return err
		}
	}
	if l.watermark == flow.MinTime {
		return nil
	}
	return f.push(input, "", l.watermark)
}

// absorb moves the results of all that was pushed to carry.
func (f *follower) absorb() error {
	if f.job == nil {
		return nil
	}
	changes, err := f.job.Flush(f.collector)
	if err != nil {
		return err
	}
	defer changes.Close()
	return f.carry.AddChanges(f.ctx, changes)
}

// take returns all output that is not stored yet.
func (f *follower) take() (*zset.Changes, error) {
	if f.job != nil && f.carry.Bytes() == 0 {
		return f.job.Flush(f.collector)
	}
	if err := f.absorb(); err != nil {
		return nil, err
	}
	sealed := f.carry
	if f.layout.Append { // Only a recovery needs to consolidate.
		f.carry = zset.NewBuffer(f.layout, f.d.dir)
	}
	return sealed.Seal(f.ctx)
}

// catchUp consumes the change logs of the inputs up to a snapshot. The job sees the same epochs as in the loop, so that it passes
// through no state of its inputs that has never existed.
func (f *follower) catchUp(s *snapshot) error {
	if f.position >= s.epoch {
		return nil
	}
	err := s.replayFor(f.ctx, f.job, f.version.Inputs, f.position, f.push, f.absorb)
	f.position = s.epoch
	return err
}

// restore starts the job from its checkpoint, and brings it to a snapshot.
//
// What the job emits again has been stored before, so the changes that the view has logged since are subtracted. For a deterministic
// query nothing remains. Otherwise the remainder corrects the stored rows, so that they agree with the job's state.
func (f *follower) restore(s *snapshot) error {
	f.dirty.Store(true)
	f.position = s.epoch
	if !f.hasJob() {
		f.held.Store(math.MaxUint64)
		return nil
	}
	f.closeJob()
	if err := f.startJob(s, false); err != nil {
		return err
	}
	from, ok := f.job.Durable()
	if !ok || from > s.epoch {
		return errNoCheckpoint
	}
	f.durable.Store(true)
	f.announced.Store(from)
	f.position = from
	defer f.collector.Restored.Close()
	if _, v := s.catalog.Stored(f.version.Storage); v.Ready {
		f.held.Store(from)
	}
	f.carry = zset.NewBuffer(f.layout.Consolidated(), f.d.dir)
	if err := errors.Join(f.carry.AddChanges(f.ctx, f.collector.Restored), f.addLogged(f.carry, s, from, -1)); err != nil {
		return err
	}
	if s.changedSince(f.logs, from) {
		f.checkpointAt = time.Now()
	}
	return f.catchUp(s)
}

// addLogged adds the changes that the version has logged after a position to a buffer, with their weights multiplied by sign.
func (f *follower) addLogged(to *zset.Buffer, s *snapshot, after uint64, sign int64) error {
	add := func(_ metadata.ID, block string, _ flow.Time) error { return to.AddBlock(f.ctx, block, sign) }
	err := s.replay(f.ctx, []metadata.ID{f.version.Storage}, after, add, nil)
	if _, v := s.catalog.Stored(f.version.Storage); err == nil && v.Ready {
		err = s.replay(f.ctx, []metadata.ID{f.object.ID}, max(after, v.Since), add, nil)
	}
	return err
}

// advance returns the changes of the version in an epoch, and the correction that they need.
func (f *follower) advance(e *epoch, inputs map[metadata.ID]*logged) (u *zset.Update, c *correction, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	base := e.base
	start := time.Now()
	f.dirty.Store(true) // The output of this step need not wake the loop.
	err := f.persist(func(again bool) (err error) {
		defer recoverAs(&err)
		if f.ctx.Err() != nil {
			return context.Cause(f.ctx)
		} else if e.aborted.Err() != nil {
			return errEpochAborted
		} else if again || f.stale {
			f.stale = false
			f.carry.Close()
			err = f.restore(base)
		} else {
			err = f.catchUp(base)
		}
		if f.job != nil {
			defer context.AfterFunc(e.aborted, f.job.Stop)()
		}
		for _, id := range f.version.Inputs {
			if err == nil {
				err = f.pushLogged(base, id, inputs[id])
			}
		}
		if err != nil {
			return err
		}
		changes, err := f.take()
		if err == nil {
			u, err = base.check(f.version.Storage, f.layout, changes)
		}
		if err == nil {
			c, err = f.correct(base, changes)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	f.dirty.Store(false)
	if f.job != nil && (f.collector.Pending() || f.job.Err() != nil) {
		f.changed()
	}
	if !u.Empty() {
		f.rowsOut.Add(u.Entries)
	}
	if f.job != nil && f.checkpointAt.IsZero() && (len(inputs) > 0 || !u.Empty()) {
		f.checkpointAt = start.Add(cmp.Or(f.d.server.o.testing.checkpointInterval, checkpointInterval))
	}
	f.unsaved += time.Since(start)
	if f.unsaved > takeoverReplay && !f.checkpointAt.IsZero() && f.d.standbys.connected.Load() > 0 {
		f.checkpointAt = start
	}
	f.removeEarlierRuns()
	return u, c, nil
}

// checkpoint starts the job's checkpoint between two epochs. It returns when to try again, if it must.
func (f *follower) checkpoint(now time.Time) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stale || f.job.Checkpointing() || f.carry.Bytes() > 0 {
		f.checkpointAt = now.Add(time.Second)
	} else {
		f.checkpointAt = (time.Time{})
		f.unsaved = 0
		if f.job.Checkpoint(f.position) != nil {
			f.changed() // Its next step reports the error.
		}
	}
	return f.checkpointAt
}
