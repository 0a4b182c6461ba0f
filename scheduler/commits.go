package scheduler

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// committers restores one attempt and then commits its checkpoints in order, on one goroutine. No other goroutine calls
// the sinks' committers.
//
// This is the second phase of a two-phase commit, which makes sink output exactly-once. Tasks pre-commit their output
// at the barrier. Writing the manifest, which lists that output, is the commit point, and only then do sinks publish.
// After a crash before the write, the next attempt discards the output and replays the input. After a crash that
// follows it, the next attempt publishes the manifest's output again, so a sink's commit must be idempotent.
type committers struct {
	*publisher
	a *attempt
	s *Scheduler
	// books reconciles the attempt's record counts. It is nil if the job takes no snapshots.
	books *checkpoint.Books
	// pending counts the commits that are queued or in progress. Only the event loop uses it.
	pending int
	queue   inbox[pendingCommit]
	// unpublished is true if a manifest may be written whose output the sinks have not published. Only run uses it.
	unpublished bool
	// republish is true if the next restore will repeat the latest checkpoint's commit. Only run uses it.
	republish bool
	// Only run uses idle.
	idle idleDetector
}

// pendingCommit is a checkpoint that all tasks have acknowledged.
type pendingCommit struct {
	checkpoint.Commit
	sources []checkpoint.SourceSnapshot
	// last is true if the job ends with this checkpoint.
	last bool
}

func newCommitters(a *attempt) (*committers, error) {
	p, err := newPublisher(&a.s.opt, a.number)
	if err != nil {
		return nil, err
	}
	p.ephemeral = a.s.opt.Storage == nil
	return &committers{publisher: p, a: a, s: a.s, queue: newInbox[pendingCommit]()}, nil
}

// put queues a commit. The checkpoint coordinator bounds the length of the queue.
func (c *committers) put(e pendingCommit) {
	c.pending++
	c.queue.post(e)
}

// run restores the attempt, and then commits checkpoints until the attempt ends.
func (c *committers) run() {
	a := c.a
	defer a.background.Done()
	defer c.close()
	c.ctx, c.cancel = context.WithCancel(a.ctx)
	defer c.cancel()
	c.unpublished = true
	r, err := c.restore()
	c.unpublished = err != nil
	if err == nil && !r.final && c.s.opt.Await != nil {
		err = c.s.opt.Await(c.ctx)
	}
	a.post(func() { a.onRestored(r, err) })
	for {
		for _, next := range c.queue.take() {
			m, err := c.commit(next)
			a.post(func() { c.reportOutcome(next.Barrier, m, err) })
		}
		select {
		case <-a.ctx.Done():
			c.cleanUp()
			return
		case <-c.queue.wake:
		}
	}
}

// cleanUp removes the sinks' uncommitted output if the job has ended and all committed output is published.
func (c *committers) cleanUp() {
	if !c.a.jobEnded.Load() || c.unpublished {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.a.ctx), commitGrace)
	defer cancel()
	c.ctx = ctx
	c.discardUncommitted(c.republish)
}

// reportOutcome passes the result of a commit to the checkpoint coordinator.
func (c *committers) reportOutcome(b flow.Barrier, m *checkpoint.Manifest, err error) {
	s := c.s
	var acts []checkpoint.Action
	var refused error
	if err != nil {
		acts, refused = c.a.epochs.CommitFailed(b.Epoch, s.opt.Now(), err)
	} else {
		acts, refused = c.a.epochs.Committed(b.Epoch, s.opt.Now())
		if m != nil {
			s.afterCommit(b, m)
		}
	}
	c.pending--
	s.warn(refused)
	s.applyEpochActions(acts)
	c.a.releaseDeferredEnds()
}

// commit reconciles a checkpoint's record counts, writes its manifest, which is the commit point, and publishes the
// sinks' pre-committed output. It returns a nil manifest if it wrote none.
func (c *committers) commit(e pendingCommit) (*checkpoint.Manifest, error) {
	now := c.s.opt.Now()
	step := c.idle.next(e, now)
	switch step {
	case skipManifest:
		return nil, nil
	case checkClaim:
		if stored, err := c.checkClaim(); stored || err != nil {
			return nil, err
		}
	case writeManifest, writeReservation:
	}
	if err := c.audit(e); err != nil {
		return nil, err
	}
	var m *checkpoint.Manifest
	if c.s.opt.Storage != nil {
		var err error
		if m, err = c.manifest(e); err != nil {
			return nil, err
		}
		if step == writeReservation {
			m.Reserved = reservedCheckpoints
		}
		c.unpublished = true
		if err := c.persist(e.Barrier, m); err != nil {
			return nil, err
		}
		c.idle.stored(m, now)
	}
	if err := c.publish(e.Operators); err != nil {
		return nil, err
	}
	if e.last {
		if err := c.finalize(e.Barrier.Kind == flow.BarrierFinal); err != nil {
			return nil, err
		}
	}
	c.unpublished = false
	c.republish = m != nil && len(m.Committables) > 0
	if c.republish && e.last {
		// Write another manifest without committables. The published output may be moved while the job is stopped, and
		// a repeated commit would then fail to find it.
		m = published(m)
		m.Epoch++
		var err error
		if m.Sinks, err = c.committerStates(); err == nil {
			err = c.s.opt.Storage.Commit(c.ctx, m)
		}
		c.republish = err != nil
		if err != nil {
			c.s.opt.Log.Warn("recording that all output is committed", "epoch", e.Barrier.Epoch, "err", err)
		}
	}
	return m, nil
}

// checkClaim ends an idle attempt that another one has replaced, and reports whether the last manifest may still be stored.
// An unreachable storage is no reason to restart a job that has nothing to store.
func (c *committers) checkClaim() (stored bool, _ error) {
	err := c.s.opt.Storage.CheckClaim(c.ctx)
	if errors.Is(err, store.ErrFenced) {
		return false, storageFailure("reading the commit log", err)
	}
	if err != nil && c.ctx.Err() == nil {
		c.s.opt.Log.Warn("checking the commit log", "err", err)
	}
	return !errors.Is(err, store.ErrNotFound), nil
}

// audit reconciles the record counts of all tasks with each other and with the sinks' pre-committed output.
func (c *committers) audit(e pendingCommit) error {
	if c.books == nil || c.s.opt.Audit == AuditOff {
		return nil
	}
	found := map[flow.OperatorID]int64{}
	for _, o := range e.Operators {
		k, err := c.committer(o.Operator)
		if err != nil {
			return c.failure(o.Operator, err)
		}
		auditor, ok := k.(operator.Auditor)
		if !ok {
			continue
		}
		err = guard(func() error {
			n, err := auditor.Records(prepared(o.Committables))
			found[o.Operator] = n
			return err
		})
		if err != nil {
			return c.failure(o.Operator, fmt.Errorf("counting pre-committed records: %w", err))
		}
	}
	err := c.books.Balance(e.Commit, found)
	if err == nil {
		return nil
	}
	if c.s.opt.Audit == AuditWarn {
		c.s.opt.Log.Error("the record counts do not match", "epoch", e.Barrier.Epoch, "err", err)
		return nil
	}
	f := &flow.Failure{Domain: flow.DomainInternal, Cause: err, Message: "the record counts do not match: " + err.Error() +
		"; no output of this checkpoint was committed (--audit warn continues despite a mismatch)"}
	return f
}

func prepared(cs []checkpoint.Committable) [][]byte {
	data := make([][]byte, len(cs))
	for i := range cs {
		data[i] = cs[i].Data
	}
	return data
}

func (c *committers) manifest(e pendingCommit) (*checkpoint.Manifest, error) {
	s := c.s
	m := &checkpoint.Manifest{
		Job: string(s.opt.Job), Attempt: c.a.id(), Epoch: uint64(e.Barrier.Epoch), Kind: uint8(e.Barrier.Kind), Clock: int64(e.Barrier.Clock),
		Created: int64(s.opt.Now()), Engine: s.opt.Engine, MaxParallelism: s.opt.Plan.MaxParallelism, Graph: s.opt.Graph,
		Tasks: e.Snapshots, Sources: e.sources,
	}
	for _, o := range e.Operators {
		m.Committables = append(m.Committables, o.Committables...)
	}
	if c.books != nil {
		m.Totals = c.books.Totals()
	}
	var err error
	m.Sinks, err = c.committerStates()
	return m, err
}

// persist appends the manifest to the job's commit log.
func (c *committers) persist(b flow.Barrier, m *checkpoint.Manifest) error {
	if len(m.Tasks) != len(c.s.tasks) {
		return &flow.Failure{Message: fmt.Sprintf("%s: %d of %d tasks have acknowledged it with a snapshot", b, len(m.Tasks), len(c.s.tasks))}
	}
	// The storage does its own retries.
	return storageFailure("writing the manifest", c.s.opt.Storage.Commit(c.ctx, m))
}

// storageFailure classifies an error of checkpoint storage.
func storageFailure(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrFenced):
		return &flow.Failure{Domain: flow.DomainExternal, Cause: err, Message: what +
			": another process has taken over this job and is running it: " + err.Error()}
	}
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: err, Message: what + ": " + err.Error()}
}
