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

// committers restore one attempt and commit its epochs in order, on a goroutine of
// their own: sinks' committers are called by no other.
type committers struct {
	*publisher
	a *attempt
	s *Scheduler
	// books are the attempt's; nil where there are no snapshots to balance.
	books *checkpoint.Books
	// pending is how many commits are under way. It belongs to the scheduler's goroutine.
	pending int
	queue   inbox[pendingCommit]
	// unpublished says that an epoch may be committed that sinks have not published. It
	// belongs to run.
	unpublished bool
	// republish says that the next start will commit the newest epoch once more. It belongs to run.
	republish bool
	// idle belongs to run.
	idle idleDetector
}

// pendingCommit is an epoch to be committed.
type pendingCommit struct {
	checkpoint.Commit
	sources []checkpoint.SourceSnapshot
	// last says that the job ends with it.
	last bool
}

func newCommitters(a *attempt) (*committers, error) {
	p, err := newPublisher(&a.s.opt, a.number)
	if err != nil {
		return nil, err
	}
	p.forgets = a.s.opt.Storage == nil
	return &committers{publisher: p, a: a, s: a.s, queue: newInbox[pendingCommit]()}, nil
}

// put queues a commit; the coordinator bounds how many are under way.
func (c *committers) put(e pendingCommit) {
	c.pending++
	c.queue.post(e)
}

// run restores the attempt, and then commits until the attempt is over.
func (c *committers) run() {
	a := c.a
	defer a.side.Done()
	defer c.close()
	c.ctx, c.cancel = context.WithCancel(a.ctx)
	defer c.cancel()
	c.unpublished = true
	r, err := c.restore()
	c.unpublished = err != nil
	if err == nil && !r.final && c.s.opt.Await != nil {
		err = c.s.opt.Await(c.ctx)
	}
	a.post(func() { a.restored(r, err) })
	for {
		for _, next := range c.queue.take() {
			m, err := c.commit(next)
			a.post(func() { c.outcome(next.Barrier, m, err) })
		}
		select {
		case <-a.ctx.Done():
			c.tidy()
			return
		case <-c.queue.wake:
		}
	}
}

// tidy clears up where the job is over and nothing is left to publish.
func (c *committers) tidy() {
	if !c.a.final.Load() || c.unpublished {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.a.ctx), commitGrace)
	defer cancel()
	c.ctx = ctx
	c.clear(c.republish)
}

// outcome tells the coordinator how a commit went.
func (c *committers) outcome(b flow.Barrier, m *checkpoint.Manifest, err error) {
	s := c.s
	var acts []checkpoint.Action
	var refused error
	if err != nil {
		acts, refused = c.a.epochs.CommitFailed(b.Epoch, s.opt.Now(), err)
	} else {
		acts, refused = c.a.epochs.Committed(b.Epoch, s.opt.Now())
		if m != nil {
			s.keep(b, m)
		}
	}
	c.pending--
	s.warn(refused)
	s.do(acts)
	c.a.committed()
}

// commit balances the books of an epoch, writes its manifest, which is the commit,
// and has the sinks publish what they prepared. It returns a nil manifest if it wrote none.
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
		if err := c.end(e.Barrier.Kind == flow.BarrierFinal); err != nil {
			return nil, err
		}
	}
	c.unpublished = false
	c.republish = m != nil && len(m.Committables) > 0
	if c.republish && e.last {
		// What the sinks have published may be carried away while the job does not run, so
		// that a repeat would look for it in vain.
		m = published(m)
		m.Epoch++
		var err error
		if m.Sinks, err = c.totals(); err == nil {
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

// audit compares the books of all tasks.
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
	m.Sinks, err = c.totals()
	return m, err
}

// persist puts the manifest into the job's log.
func (c *committers) persist(b flow.Barrier, m *checkpoint.Manifest) error {
	if len(m.Tasks) != len(c.s.tasks) {
		return &flow.Failure{Message: fmt.Sprintf("%s: %d of %d tasks have acknowledged it with a snapshot", b, len(m.Tasks), len(c.s.tasks))}
	}
	// The storage has tried as often as it is of use.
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
