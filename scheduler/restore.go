package scheduler

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Storage keeps what a job needs to go on after a failure: it is that of
// checkpoint/store, seen from here.
type Storage interface {
	// Claim begins attempt at, or with 0 the one after the newest. From then on older
	// attempts commit nothing more. fresh puts what was committed out of use.
	Claim(ctx context.Context, at flow.Attempt, fresh bool) (Claimed, error)
	// Commit makes m the newest manifest. After an error the attempt has to end, since
	// nobody knows whether m counts; store.ErrFenced says that another has begun.
	Commit(ctx context.Context, m *checkpoint.Manifest) error
	// CheckClaim returns store.ErrFenced if another attempt has begun, and store.ErrNotFound if the last manifest is gone.
	CheckClaim(ctx context.Context) error
	// Savepoint copies a committed manifest, with all that it names, to a place of the
	// user's.
	Savepoint(ctx context.Context, dest string, m *checkpoint.Manifest) error
	// Collect removes what no manifest needs any more.
	Collect(ctx context.Context) error
}

// Claimed is what an attempt finds in storage.
type Claimed struct {
	Attempt flow.Attempt
	// Manifest is the newest one, nil where there is none.
	Manifest *checkpoint.Manifest
	// Newest is the newest epoch that was ever committed. Numbers go on also where the
	// job starts anew: sinks that note the newest epoch with their target would take
	// those of the new job for repeats of the old ones.
	Newest flow.Epoch
}

// restored is what an attempt starts from.
type restored struct {
	epoch   flow.Epoch // 0: anew
	first   flow.Epoch // the number of the attempt's first one
	clock   flow.Time  // where the job's clock stands, 0 where it does not
	tasks   [][]byte   // as in api.Deploy
	sources map[flow.OperatorID]*restoredSource
	// final says that the epoch was the job's last.
	final     bool
	manifest  *checkpoint.Manifest
	savepoint bool // it is not the job's own
	dropped   []checkpoint.Dropped
	resync    []string // as in api.Deploy
}

// Restored tells what an attempt starts from.
type Restored struct {
	Attempt flow.Attempt
	// Epoch is 0 where the job starts anew.
	Epoch   flow.Epoch
	Created flow.Time // of the epoch
	// Savepoint says that it was one of the user's, and not the job's own newest.
	Savepoint bool
	// Finished says that the epoch was the job's last: there is nothing left to do.
	Finished bool
	// Sources are those of which something was found before.
	Sources map[flow.OperatorID]RestoredSource
}

// Read is where the state of an attempt was read from.
type Read struct {
	Attempt flow.Attempt
	Epoch   flow.Epoch
	// Local are bytes of files that hosts of tasks have kept, Storage those of the job's state
	// location.
	Local, Storage int64
}

// RestoredSource is what is left of a source.
type RestoredSource struct {
	// Remaining is the size of the splits that are not read to their end.
	Remaining int64
	// Complete says that there will be no other splits.
	Complete bool
}

// restore does all that comes before the first task of the attempt: it finds the
// newest epoch, repeats its commit, has sinks remove leftovers, and deals the
// snapshot out.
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
	if err := c.resume(totals); err != nil {
		return nil, err
	}
	if res != nil {
		c.republish = len(res.Committables) > 0
		if err := c.publish(res.Committables); err != nil {
			return nil, fmt.Errorf("retrying the commit of the restored checkpoint %d: %w", res.Epoch, err)
		}
	}
	if r.final {
		if err := c.end(true); err != nil {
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
	return r, c.deal(r, res)
}

// deal encodes what each task starts from, and restores the sources' side.
func (c *committers) deal(r *restored, res *checkpoint.Restore) error {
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
				other.drop()
			}
			f := *flow.FailureOf(err)
			f.Operator, f.Name, f.Message, f.Cause = op, src.op.Name, "restoring the split enumerator: "+f.Text(), err
			return &f
		}
		r.sources[op] = rs
	}
	return nil
}

// told tells people what the attempt starts from.
func (s *Scheduler) told(r *restored) {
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
	s.cur.read.Attempt = t.Attempt
	s.cur.read.Epoch = t.Epoch
	s.opt.Listener.Restored(t)
}

// toldRead tells people where the state of an attempt came from, once all of its tasks run.
func (s *Scheduler) toldRead() {
	r := s.cur.read
	if r.Local+r.Storage == 0 {
		return
	}
	s.opt.Log.Info("state loaded", "epoch", r.Epoch, "attempt", r.Attempt, "local bytes", r.Local, "storage bytes", r.Storage)
	s.opt.Listener.Read(r)
}

// target is what package checkpoint needs to know of a plan.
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
