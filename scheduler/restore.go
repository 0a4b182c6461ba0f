package scheduler

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Storage is the job's checkpoint storage, as implemented by checkpoint/store.
type Storage interface {
	// Claim starts attempt at, or the next attempt if at is 0. It fences older attempts, which can then no longer
	// commit. If fresh is true, the existing checkpoints are abandoned.
	Claim(ctx context.Context, at flow.Attempt, fresh bool) (Claimed, error)
	// Commit makes m the latest manifest. After an error the attempt must end, because it is unknown whether m was
	// written. store.ErrFenced means that another attempt has started.
	Commit(ctx context.Context, m *checkpoint.Manifest) error
	// CheckClaim returns store.ErrFenced if another attempt has begun, and store.ErrNotFound if the last manifest is gone.
	CheckClaim(ctx context.Context) error
	// Savepoint copies a committed manifest and all files that it references to dest.
	Savepoint(ctx context.Context, dest string, m *checkpoint.Manifest) error
	// Collect removes the files that no manifest references.
	Collect(ctx context.Context) error
}

// Claimed is the state of the storage at the start of an attempt.
type Claimed struct {
	Attempt flow.Attempt
	// Manifest is the latest manifest, or nil.
	Manifest *checkpoint.Manifest
	// Newest is the highest epoch ever committed. Numbering continues even if the job starts from empty state: a sink
	// that stores the last committed epoch in its target would otherwise skip the new commits as duplicates.
	Newest flow.Epoch
}

// restored is the state that an attempt starts from.
type restored struct {
	epoch   flow.Epoch // 0 for empty state
	first   flow.Epoch // the attempt's first epoch
	clock   flow.Time  // the job's clock, or 0 if no source drives it
	tasks   [][]byte   // as in api.Deploy
	sources map[flow.OperatorID]*restoredSource
	// final is true if the restored checkpoint is the job's final one.
	final     bool
	manifest  *checkpoint.Manifest
	savepoint bool // the manifest is a savepoint, not the job's own checkpoint
	dropped   []checkpoint.Dropped
	resync    []string // as in api.Deploy
}

// Restored describes the checkpoint that an attempt starts from.
type Restored struct {
	Attempt flow.Attempt
	// Epoch is 0 if the job starts from empty state.
	Epoch   flow.Epoch
	Created flow.Time // when the checkpoint was written
	// Savepoint is true if the job starts from a savepoint instead of its own latest checkpoint.
	Savepoint bool
	// Finished is true if the checkpoint is the job's final one, so that no work remains.
	Finished bool
	// Sources lists the sources whose split discovery was restored.
	Sources map[flow.OperatorID]RestoredSource
}

// Read says where the state of an attempt was read from.
type Read struct {
	Attempt flow.Attempt
	Epoch   flow.Epoch
	// Local counts the bytes read from the hosts' local copies, and Storage those read from checkpoint storage.
	Local, Storage int64
}

// RestoredSource describes the remaining input of a restored source.
type RestoredSource struct {
	// Remaining is the total size of the unfinished splits.
	Remaining int64
	// Complete is true if all splits have been discovered.
	Complete bool
}

// restore prepares the attempt for deployment. It finds the latest checkpoint, repeats its commit, removes the sinks'
// uncommitted output, and distributes the state to the tasks.
func (c *committers) restore() (*restored, error) {
	s, ctx := c.s, c.ctx
	claimed := s.claimed
	if s.opt.Storage != nil && c.a.number != s.first {
		var err error
		if claimed, err = s.opt.Storage.Claim(ctx, c.a.number, false); err != nil {
			return nil, storageFailure("starting the next attempt", err)
		}
	}
	r := &restored{manifest: claimed.Manifest, sources: map[flow.OperatorID]*restoredSource{}}
	r.first = claimed.Newest + 1
	if m := r.manifest; m != nil {
		r.first = max(r.first, flow.Epoch(m.Epoch+m.Reserved)+1)
	}
	target := target(s.opt.Plan)
	var res *checkpoint.Restore
	if r.manifest == nil && s.opt.From != nil {
		var err error
		if r.manifest, err = s.opt.From(ctx); err != nil {
			return nil, storageFailure("reading the checkpoint to restore", err)
		}
		r.savepoint = true
		r.first = max(r.first, flow.Epoch(r.manifest.Epoch)+1)
		c.savepoint = &operator.Savepoint{Job: flow.JobID(r.manifest.Job), Epoch: flow.Epoch(r.manifest.Epoch),
			Created: flow.Time(r.manifest.Created)}
	}
	if r.manifest != nil {
		var last *graph.Graph
		var err error
		if res, last, err = resume(s.opt.Plan, r.manifest, s.opt.AllowDroppedState); err != nil {
			return nil, &flow.Failure{Domain: flow.DomainUser, Message: "restoring: " + err.Error(), Cause: err}
		}
		c.added = addedOperators(s.opt.Plan.Graph, last)
		r.epoch = res.Epoch
		r.dropped = res.Dropped
		r.clock = flow.Time(r.manifest.Clock)
		r.final = flow.BarrierKind(r.manifest.Kind) == flow.BarrierFinal && !r.savepoint
	}
	if s.opt.Storage != nil {
		c.books = checkpoint.NewBooks(target, r.manifest, res)
	}
	c.firstRun = r.manifest == nil && (s.opt.Storage != nil || c.a.number == s.first)
	var totals []checkpoint.SinkSnapshot
	if claimed.Manifest != nil {
		totals = claimed.Manifest.Sinks
	}
	if err := c.restoreStates(totals); err != nil {
		return nil, err
	}
	if res != nil {
		c.republish = len(res.Committables) > 0
		if err := c.publish(res.Committables); err != nil {
			return nil, fmt.Errorf("retrying the commit of the restored checkpoint %d: %w", res.Epoch, err)
		}
	}
	if r.final {
		if err := c.finalize(true); err != nil {
			return nil, fmt.Errorf("retrying the finalization of checkpoint %d: %w", res.Epoch, err)
		}
	}
	if err := c.recover(r.first - 1); err != nil {
		return nil, err
	}
	r.resync = c.resyncs()
	if res == nil || r.final {
		return r, nil
	}
	return r, c.distribute(r, res)
}

// distribute encodes each task's state, and restores the split enumerators.
func (c *committers) distribute(r *restored, res *checkpoint.Restore) error {
	for _, id := range c.s.tasks {
		var b []byte
		if t := res.Tasks[id]; t != nil {
			b = checkpoint.AppendTaskRestore(nil, t)
		}
		r.tasks = append(r.tasks, b)
	}
	for op, sr := range res.Sources {
		src := c.a.sources[op]
		if src == nil {
			return &flow.Failure{Operator: op, Message: "the snapshot was assigned to a source that is not in the plan"}
		}
		rs, err := src.restoreSource(sr)
		if err != nil {
			for _, other := range r.sources {
				other.close()
			}
			f := *flow.FailureOf(err).WithContext("restoring the split enumerator: ", "")
			f.Operator = op
			f.Name = src.op.Name
			f.Cause = err
			return &f
		}
		r.sources[op] = rs
	}
	return nil
}

// reportRestored logs and reports the checkpoint that the attempt starts from.
func (s *Scheduler) reportRestored(r *restored) {
	t := Restored{Attempt: s.cur.number, Epoch: r.epoch, Finished: r.final, Sources: map[flow.OperatorID]RestoredSource{}}
	if r.manifest != nil {
		t.Created = flow.Time(r.manifest.Created)
		t.Savepoint = r.savepoint
		s.opt.Log.Info("restored", "epoch", r.epoch, "attempt", s.cur.number, "written", t.Created.Std(), "savepoint", t.Savepoint)
	}
	for _, d := range r.dropped {
		s.opt.Log.Warn("dropping state", "operator", d.Operator, "what", d.What)
	}
	for op, rs := range r.sources {
		left := RestoredSource{Complete: rs.Done}
		for i := range rs.splits {
			left.Remaining += rs.splits[i].Size
		}
		t.Sources[op] = left
	}
	s.cur.stateRead.Attempt = t.Attempt
	s.cur.stateRead.Epoch = t.Epoch
	s.opt.Listener.Restored(t)
}

// reportStateRead logs and reports where the attempt's state was read from. All tasks must be running.
func (s *Scheduler) reportStateRead() {
	r := s.cur.stateRead
	if r.Local+r.Storage == 0 {
		return
	}
	s.opt.Log.Info("state loaded", "epoch", r.Epoch, "attempt", r.Attempt, "local bytes", r.Local, "storage bytes", r.Storage)
	s.opt.Listener.Read(r)
}

// target converts a plan to the form that package checkpoint needs.
func target(p *graph.Plan) checkpoint.Target {
	t := checkpoint.Target{MaxParallelism: p.MaxParallelism}
	for i := range p.Chains {
		c := &p.Chains[i]
		tc := checkpoint.TargetChain{ID: c.ID, Parallelism: c.Parallelism}
		for n, o := range c.Operators {
			to := checkpoint.TargetOperator{ID: o.ID, Name: o.Name, Source: o.Kind == graph.KindSource}
			if n == 0 {
				for _, in := range c.Inputs {
					to.Inputs = append(to.Inputs, checkpoint.TargetInput{Port: in.Port, Index: in.Edge.Index, From: in.From,
						Outlet: in.Output, Exchange: checkpoint.Exchange(in.Exchange.Kind)})
				}
			} else {
				l := c.Links[n-1]
				to.Inputs = []checkpoint.TargetInput{{Port: l.Port, From: l.From, Outlet: l.Output}}
			}
			tc.Operators = append(tc.Operators, to)
		}
		t.Chains = append(t.Chains, tc)
	}
	return t
}
