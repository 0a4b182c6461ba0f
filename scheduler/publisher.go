package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// publisher commits the output that sink tasks have pre-committed. It owns the sinks' committers, which only one
// goroutine may call. It commits each sink's output in checkpoint order, and retries transient errors.
type publisher struct {
	opt    *Options
	number flow.Attempt
	impl   map[flow.OperatorID]*operator.SinkImpl
	name   map[flow.OperatorID]string
	open   map[flow.OperatorID]operator.Committer
	// contexts holds the context of each open committer.
	contexts map[flow.OperatorID]*operator.CommitterContext
	// savepoint is set, before the first committer is created, if the attempt starts from one.
	savepoint *operator.Savepoint
	// added has the operators that the program of the restored checkpoint lacked.
	added map[flow.OperatorID]bool
	// firstRun is true if the job starts from empty state, and ephemeral if it cannot resume after a crash. Both are
	// set before the first committer is created.
	firstRun, ephemeral bool
	ctx                 context.Context // passed to the committers
	cancel              context.CancelFunc
}

func newPublisher(opt *Options, number flow.Attempt) (*publisher, error) {
	c := &publisher{opt: opt, number: number, impl: map[flow.OperatorID]*operator.SinkImpl{}, name: map[flow.OperatorID]string{},
		open: map[flow.OperatorID]operator.Committer{}, contexts: map[flow.OperatorID]*operator.CommitterContext{}}
	for _, o := range opt.Plan.Graph.Operators {
		impl, err := implOf(o)
		if err != nil {
			return nil, err
		}
		if impl.Sink != nil {
			c.impl[o.ID] = impl.Sink
			c.name[o.ID] = o.Name
		}
	}
	return c, nil
}

// stop abandons the commits in progress. It may be called from any goroutine.
func (c *publisher) stop() { c.cancel() }

// publish commits each operator's pre-committed output, in checkpoint order.
func (c *publisher) publish(ops []checkpoint.OperatorCommit) error {
	published := map[string]bool{}
	for _, o := range ops {
		k, err := c.committer(o.Operator)
		if err == nil && k == nil {
			err = fmt.Errorf("operator %q has pre-committed output but has no committer", o.Operator)
		}
		if err != nil {
			return c.failure(o.Operator, err)
		}
		if member, ok := k.(commitgroup.Committer); ok {
			if group := member.CommitGroup(); !published[group] {
				published[group] = true
				if err := c.publishGroup(group, o.Operator, ops); err != nil {
					return err
				}
			}
			continue
		}
		atomic, _ := k.(operator.AtomicCommitter)
		for cs := o.Committables; len(cs) > 0; {
			n := 1
			for n < len(cs) && (atomic != nil || cs[n].Epoch == cs[0].Epoch) {
				n++
			}
			e, some := cs[n-1].Epoch, cs[:n]
			cs = cs[n:]
			err := c.withRetries(fmt.Sprintf("committing checkpoint %d of operator %q", e, c.name[o.Operator]), func() error {
				return guard(func() error {
					if atomic != nil {
						return atomic.CommitAll(c.ctx, byEpoch(some))
					}
					return k.Commit(c.ctx, e, prepared(some))
				})
			})
			if err != nil {
				return c.failure(o.Operator, err)
			}
		}
	}
	return nil
}

// publishGroup commits the output of all sinks in a group at once. op is one of them that has output.
func (c *publisher) publishGroup(group string, op flow.OperatorID, ops []checkpoint.OperatorCommit) error {
	ids, members, err := c.members(group)
	if err != nil {
		return err
	}
	for _, o := range ops {
		if i := slices.Index(ids, o.Operator); i >= 0 {
			members[i].Committables = byEpoch(o.Committables)
		}
	}
	err = c.withRetries("committing to "+group, func() error {
		return guard(func() error { return members[0].Committer.CommitTogether(c.ctx, members) })
	})
	if err != nil {
		return c.failure(ids[commitgroup.IndexOf(err, slices.Index(ids, op))], err)
	}
	return nil
}

// members returns the sinks of a commit group, in the order of the graph.
func (c *publisher) members(group string) (ids []flow.OperatorID, members []commitgroup.Member, _ error) {
	for _, o := range c.opt.Plan.Graph.Operators {
		k, err := c.committer(o.ID)
		if err != nil {
			return nil, nil, c.failure(o.ID, err)
		}
		if member, ok := k.(commitgroup.Committer); ok && member.CommitGroup() == group {
			ids = append(ids, o.ID)
			members = append(members, commitgroup.Member{Committer: member})
		}
	}
	return ids, members, nil
}

// byEpoch groups committables that are sorted by their checkpoints.
func byEpoch(cs []checkpoint.Committable) (all []operator.Committable) {
	for i, c := range cs {
		if i == 0 || c.Epoch != cs[i-1].Epoch {
			all = append(all, operator.Committable{Epoch: c.Epoch})
		}
		last := &all[len(all)-1]
		last.Prepared = append(last.Prepared, c.Data)
	}
	return all
}

// withRetries retries f for up to Options.Patience while it fails with a transient error, such as one of the network or
// a disk. A restart of the job would retry it too, but at a much higher cost.
func (c *publisher) withRetries(what string, f func() error) error {
	until := c.opt.Now().Add(c.opt.Patience)
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second}
	for {
		err := f()
		wait := backoff.Next()
		if err == nil || !transient(err) || c.ctx.Err() != nil || c.opt.Now().Add(wait) > until {
			return err
		}
		c.opt.Log.Warn(what+" failed; retrying", "after", wait, "err", err)
		if retry.Sleep(c.ctx, wait) != nil {
			return err
		}
	}
}

// transient reports whether a retry may succeed. An error that the connector has not classified counts as transient.
func transient(err error) bool {
	if errors.Is(err, store.ErrFenced) || errors.Is(err, context.Canceled) {
		return false
	}
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		return f.Retryable
	}
	return true
}

func (c *publisher) failure(op flow.OperatorID, err error) error {
	if f, ok := errors.AsType[*flow.Failure](err); ok {
		if f.Operator != "" {
			return err
		}
		g := *flow.FailureOf(err)
		g.Operator = op
		g.Name = c.name[op]
		return &g
	}
	return &flow.Failure{Operator: op, Name: c.name[op], Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
}

// committer returns the operator's committer, which it creates on first use, or nil if the operator has none.
func (c *publisher) committer(op flow.OperatorID) (operator.Committer, error) {
	if k, ok := c.open[op]; ok {
		return k, nil
	}
	impl := c.impl[op]
	if impl == nil || impl.Committer == nil {
		return nil, nil
	}
	ctx := &operator.CommitterContext{Job: c.opt.Job, Attempt: c.number, Operator: op, Name: c.name[op], Log: c.opt.Log,
		Anew: c.firstRun, Forgets: c.ephemeral, Bounded: bounded(c.opt.Plan.Graph), Replace: c.opt.Replace,
		Added: c.added[op], Savepoint: c.savepoint, Snapshot: readsSnapshots(c.opt.Plan.Graph, op),
		Tell: func(text string) { c.notice(op, text) }}
	if c.opt.Staging != nil {
		ctx.Staging = c.opt.Staging(c.number)
	}
	var k operator.Committer
	err := guard(func() (err error) { k, err = impl.Committer(ctx); return err })
	if err != nil {
		return nil, err
	}
	c.open[op] = k
	c.contexts[op] = ctx
	return k, nil
}

// bounded reports whether all sources of a job are bounded.
func bounded(g *graph.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(o *graph.Operator) bool { return o.Unbounded })
}

// notice logs and reports a sink's remark on its results.
func (c *publisher) notice(op flow.OperatorID, text string) {
	c.opt.Log.Info("results", "sink", c.name[op], "about", text)
	c.opt.Listener.Told(op, text)
}

// finalize notifies the sinks that this run has no further checkpoint.
func (c *publisher) finalize(finished bool) error {
	for _, o := range c.opt.Plan.Graph.Operators {
		if c.impl[o.ID] == nil {
			continue
		}
		k, err := c.committer(o.ID)
		if e, ok := k.(operator.Ender); ok && err == nil {
			err = c.withRetries(fmt.Sprintf("finalizing the output of operator %q", o.Name), func() error {
				return guard(func() error { return e.End(c.ctx, finished) })
			})
		}
		if err != nil {
			return c.failure(o.ID, err)
		}
	}
	return nil
}

// committerStates returns the checkpointed state of the committers that have one.
func (c *publisher) committerStates() ([]checkpoint.SinkSnapshot, error) {
	var all []checkpoint.SinkSnapshot
	for _, o := range c.opt.Plan.Graph.Operators {
		k, ok := c.open[o.ID].(operator.Totaler)
		if !ok {
			continue
		}
		var total []byte
		err := guard(func() (err error) { total, err = k.Total(); return err })
		if err != nil {
			return nil, c.failure(o.ID, fmt.Errorf("saving the committer's state: %w", err))
		}
		if total != nil {
			all = append(all, checkpoint.SinkSnapshot{Operator: string(o.ID), Total: total})
		}
	}
	return all, nil
}

// restoreStates restores the committers' state. It must precede all commits.
func (c *publisher) restoreStates(totals []checkpoint.SinkSnapshot) error {
	of := map[flow.OperatorID][]byte{}
	for _, t := range totals {
		of[flow.OperatorID(t.Operator)] = t.Total
	}
	for _, o := range c.opt.Plan.Graph.Operators {
		k, err := c.committer(o.ID)
		if t, ok := k.(operator.Totaler); ok && err == nil {
			err = guard(func() error { return t.Resume(of[o.ID]) })
		}
		if err != nil {
			return c.failure(o.ID, fmt.Errorf("restoring the committer's state: %w", err))
		}
	}
	return nil
}

func (c *publisher) close() {
	for op, k := range c.open {
		if k == nil {
			continue
		}
		if err := guard(k.Close); err != nil {
			c.opt.Log.Warn("closing committer", "operator", c.name[op], "err", err)
		}
	}
}

// discardUncommitted removes the sinks' uncommitted output after the job has ended. republish is true if the latest
// manifest has committables, which the next start will commit again.
func (c *publisher) discardUncommitted(republish bool) {
	for _, o := range c.opt.Plan.Graph.Operators {
		if c.impl[o.ID] == nil {
			continue
		}
		k, err := c.committer(o.ID)
		if cl, ok := k.(operator.Clearer); ok && err == nil {
			err = guard(func() error { return cl.Clear(c.ctx, republish) })
		}
		if err != nil {
			c.opt.Log.Warn("cleaning up an operator's uncommitted output", "operator", o.Name, "err", err)
		}
	}
}

// recover removes the uncommitted output of earlier attempts.
func (c *publisher) recover(epoch flow.Epoch) error {
	recovered := map[flow.OperatorID]bool{}
	for _, o := range c.opt.Plan.Graph.Operators {
		if c.impl[o.ID] == nil || recovered[o.ID] {
			continue
		}
		k, err := c.committer(o.ID)
		if err != nil {
			return c.failure(o.ID, err)
		}
		rec, ok := k.(operator.Recoverer)
		if !ok {
			continue
		}
		ctx := describeJob(c.ctx, c.opt, o)
		ids := []flow.OperatorID{o.ID}
		run := func() error { return rec.Recover(ctx, epoch) }
		if first, ok := k.(commitgroup.Recoverer); ok {
			var members []commitgroup.Member
			if ids, members, err = c.members(first.CommitGroup()); err != nil {
				return err
			}
			run = func() error { return first.RecoverTogether(ctx, members, epoch) }
		}
		err = c.withRetries(fmt.Sprintf("cleaning up the uncommitted output of operator %q", o.Name), func() error { return guard(run) })
		if err != nil && transient(err) { // A sink that rejects its target gives its own explanation.
			err = fmt.Errorf("cleaning up the uncommitted output of earlier attempts: %w", err)
		}
		if err != nil {
			return c.failure(ids[commitgroup.IndexOf(err, 0)], err)
		}
		for _, id := range ids {
			recovered[id] = true
		}
	}
	return nil
}
