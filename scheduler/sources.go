package scheduler

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/scheduler/split"
)

// source is the coordinator side of one source operator in one attempt, like Flink's SourceCoordinator. It runs the
// enumerator, assigns the splits, and checkpoints those that are unassigned.
//
// It also decides when a subtask is idle. A subtask holds back the watermark until it receives NoSplitYet. That message
// is withheld while the subtask may still get a split with older records, which would otherwise be late.
type source struct {
	a        *attempt
	s        *Scheduler
	op       *graph.Operator
	impl     *operator.SourceImpl
	chain    *graph.Chain
	assigner *split.Assigner
	found    map[split.ID]foundSplit // not yet assigned
	// started is true once all tasks of the attempt run. No split is assigned earlier, so that no record is read before
	// every task has restored its state.
	started bool
	// discoveredOnce is true once the first discovery is complete. Only then is NoSplitYet sent.
	discoveredOnce bool
	waiting        map[int]bool // subtasks with an unanswered split request
	whole, sequel  bool         // see operator.Discovery
	// backfill is true while a backfill holds back the watermark; see operator.SourceImpl.HoldBackfill.
	backfill bool
	// idle holds the subtasks that were sent NoSplitYet. reactivating holds formerly idle subtasks that were notified
	// of new splits, and have not yet confirmed that with a new request.
	idle, reactivating map[int]bool
	reached            int64 // see api.NoSplitYet

	// The state to checkpoint; see checkpoint.SourceSnapshot.
	enumerator []byte              // its snapshot after the latest discovery
	done       bool                // all splits are discovered
	unreported map[string]struct{} // assigned splits that the enumerator does not know to be finished

	// en is the restored enumerator, or nil. Once discover has started, only that goroutine uses it.
	en operator.Enumerator

	finished *finishedSplits

	unassignedTimer *time.Timer // see watchUnassigned
}

// foundSplit is an unassigned split. It caches its encoded form, because every checkpoint includes all unassigned
// splits.
type foundSplit struct {
	operator.Split
	saved []byte
}

func (a *attempt) addSource(c *graph.Chain) error {
	op := c.Head()
	impl, err := sourceOf(op)
	if err != nil {
		return err
	}
	policy := split.OnDemand
	if impl.Assign == operator.AssignSpread {
		policy = split.Spread
	} else if impl.Sequential {
		policy = split.Sequential
	}
	a.sources[op.ID] = &source{a: a, s: a.s, op: op, impl: impl, chain: c, assigner: split.New(policy, c.Parallelism),
		found: map[split.ID]foundSplit{}, waiting: map[int]bool{}, idle: map[int]bool{}, reactivating: map[int]bool{}, unreported: map[string]struct{}{}, finished: newFinishedSplits()}
	if group := impl.AlignGroup; group != "" {
		al := a.alignments[group]
		if al == nil {
			al = &alignment{times: map[api.Task]flow.Time{}, reported: flow.MinTime}
			a.alignments[group] = al
		}
		for sub := range c.Parallelism {
			al.times[api.Task{Chain: string(c.ID), Subtask: sub}] = flow.MinTime
		}
	}
	return nil
}

// sourceState handles a source task's new state. A drained task no longer delays watermark alignment, Settle or Flush.
func (s *Scheduler) sourceState(id flow.TaskID, st api.State) {
	if s.cur.sources[flow.OperatorID(id.Chain)] != nil && st >= api.Drained {
		s.updateAlignment(apiTask(id), flow.MaxTime)
		s.cur.settling.drained[id] = true
		s.settle()
		s.injectWanted()
	}
}

// begin starts split discovery and assignment. All tasks must be running.
func (src *source) begin() {
	src.started = true
	for sub := range src.chain.Parallelism {
		src.register(sub)
	}
	for sub := range src.chain.Parallelism {
		if src.waiting[sub] {
			src.send(src.assigner.Request(sub))
		}
	}
	src.markWaitingIdle()
	src.watchUnassigned()
	if !src.done {
		if src.impl.Snapshot {
			src.holdCheckpoints(true) // The first checkpoint must cover the snapshot, however long it takes to begin.
		}
		src.a.background.Add(1)
		go src.discover(src.a.ctx)
	}
}

// register makes a subtask eligible for splits.
func (src *source) register(subtask int) {
	src.send(src.assigner.Register(subtask))
	src.markWaitingIdle()
}

// discover runs the enumerator until it is done or the job ends.
func (src *source) discover(ctx context.Context) {
	defer src.a.background.Done()
	fail := func(what string, err error) {
		if ctx.Err() == nil {
			src.a.post(func() { src.s.failJob(src.op, what, err) })
		}
	}
	en := src.en
	if en == nil {
		var err error
		if en, err = newEnumerator(src.impl); err != nil {
			fail("discovering splits", err)
			return
		}
	}
	defer closeEnumerator(src.s.opt.Log, src.op, en)
	ctx = describeJob(ctx, &src.s.opt, src.op)
	for {
		var d operator.Discovery
		err := guard(func() (err error) { d, err = en.Discover(ctx); return err })
		if err != nil {
			fail("discovering splits", err)
			return
		}
		at, err := src.save(en)
		if err != nil {
			fail("saving the split enumerator's state", err)
			return
		}
		src.a.post(func() {
			src.enumerator = at
			src.discovered(d)
		})
		if d.Done {
			return
		}
		if err := src.finished.wait(ctx, d.After, func(ids []string) error { return src.reportFinished(en, ids) }); err != nil {
			fail("reporting finished splits", err)
			return
		}
	}
}

// describeJob returns the context in which a source discovers its splits, or a sink's committer recovers.
func describeJob(ctx context.Context, o *Options, op *graph.Operator) context.Context {
	return discovery.With(ctx, discovery.Context{Job: o.Job, Operator: op.ID, Durable: o.Storage != nil, Graph: o.Plan.Graph, Log: o.Log})
}

// sourceOf returns the implementation of an operator without inputs.
func sourceOf(op *graph.Operator) (*operator.SourceImpl, error) {
	impl, err := implOf(op)
	if err != nil {
		return nil, err
	}
	if impl.Source == nil {
		return nil, fmt.Errorf("operator %q (%s) has no input and is not a source", op.Name, op.ID)
	}
	return impl.Source, nil
}

func newEnumerator(impl *operator.SourceImpl) (en operator.Enumerator, err error) {
	err = guard(func() (err error) { en, err = impl.Enumerator(); return err })
	return en, err
}

func closeEnumerator(log *slog.Logger, op *graph.Operator, en operator.Enumerator) {
	if err := guard(en.Close); err != nil {
		log.Warn("closing enumerator", "operator", op.Name, "err", err)
	}
}

// save returns the enumerator's snapshot, or nil if the job stores no checkpoints.
func (src *source) save(en operator.Enumerator) (data []byte, err error) {
	if src.s.opt.Storage == nil {
		return nil, nil
	}
	err = guard(func() (err error) { data, err = en.Snapshot(); return err })
	if err == nil && data == nil {
		data = []byte{} // an empty snapshot is still a snapshot
	}
	return data, err
}

// reportFinished passes finished splits to the enumerator, and takes its new snapshot.
func (src *source) reportFinished(en operator.Enumerator, ids []string) error {
	if err := guard(func() error { en.Finished(ids); return nil }); err != nil {
		return err
	}
	at, err := src.save(en)
	if err != nil {
		return err
	}
	src.a.post(func() {
		src.enumerator = at
		for _, id := range ids {
			delete(src.unreported, id)
			src.assigner.Forget(split.ID(id)) // the enumerator will not return this split again
		}
	})
	return nil
}

// discovered adds the splits that the enumerator found.
func (src *source) discovered(d operator.Discovery) {
	ids := make([]split.ID, 0, len(d.Splits))
	for _, sp := range d.Splits {
		id := split.ID(sp.ID)
		if src.assigner.Known(id) {
			continue // keep the known position, which may be further ahead
		}
		src.found[id] = foundSplit{Split: sp}
		ids = append(ids, id)
	}
	src.discoveredOnce = src.discoveredOnce || !d.Partial
	if len(ids) > 1 || len(ids) == 1 && src.sequel { // The subtask that held back the watermark may get none.
		src.reactivate()
	}
	src.sequel, src.backfill = d.Sequel, d.Sequel && d.Backfill && src.impl.HoldBackfill
	src.send(src.assigner.Found(ids...))
	if d.Done {
		src.done = true
		src.send(src.assigner.NoMore())
	}
	src.markWaitingIdle()
	src.watchUnassigned()
	src.holdCheckpoints(d.Whole) // a checkpoint that this triggers must include the new splits
	src.reportSplits()
}

// holdCheckpoints suspends checkpointing while any source reads input that a checkpoint must cover completely.
func (src *source) holdCheckpoints(whole bool) {
	if whole == src.whole {
		return
	}
	src.whole = whole
	held := false
	for _, other := range src.a.sources {
		held = held || other.whole
	}
	src.s.applyEpochActions(src.a.epochs.Hold(held, src.s.opt.Now()))
}

// reactivate makes all idle subtasks hold back the watermark again, and pauses assignment until each has confirmed.
// Otherwise the first subtask to get one of several new splits would advance the watermark past the records of the
// others.
func (src *source) reactivate() {
	for sub := range src.idle {
		delete(src.idle, sub)
		src.reactivating[sub] = true
		src.assigner.Hold()
		src.s.worker.AddSplits(&api.AddSplits{Attempt: src.a.id(), Task: src.task(sub), Operator: string(src.op.ID)})
	}
}

// confirmActive records that a reactivated subtask holds back the watermark. The last confirmation resumes assignment.
func (src *source) confirmActive(subtask int) {
	if !src.reactivating[subtask] {
		return
	}
	delete(src.reactivating, subtask)
	if len(src.reactivating) == 0 {
		src.send(src.assigner.Release())
	}
}

func (src *source) task(subtask int) api.Task {
	return api.Task{Chain: string(src.chain.ID), Subtask: subtask}
}

// send sends the assigner's actions to the subtasks: first the splits, in one message per subtask, then NoMoreSplits.
func (src *source) send(acts []split.Action) {
	s := src.s
	var adds []*api.AddSplits
	to := map[int]*api.AddSplits{}
	for _, a := range acts {
		a, ok := a.(split.Assign)
		if !ok {
			continue
		}
		delete(src.waiting, a.Subtask)
		delete(src.idle, a.Subtask)
		sp := src.found[a.Split]
		delete(src.found, a.Split)
		m := to[a.Subtask]
		if m == nil {
			m = &api.AddSplits{Attempt: src.a.id(), Task: src.task(a.Subtask), Operator: string(src.op.ID)}
			to[a.Subtask] = m
			adds = append(adds, m)
		}
		src.unreported[sp.ID] = struct{}{}
		m.Splits = append(m.Splits, api.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size, Reached: int64(sp.Reached)})
	}
	for _, m := range adds {
		s.worker.AddSplits(m)
	}
	for _, a := range acts {
		if a, ok := a.(split.NoMore); ok {
			delete(src.waiting, a.Subtask)
			s.worker.NoMoreSplits(&api.NoMoreSplits{Attempt: src.a.id(), Task: src.task(a.Subtask), Operator: string(src.op.ID)})
		}
	}
}

// markWaitingIdle sends NoSplitYet to the subtasks with an unanswered request. It sends nothing while splits are queued
// for subtasks that have not registered: an idle subtask no longer holds back the watermark, but may get the oldest
// records. Nor does it send anything between finished splits and their successors, or during a backfill.
func (src *source) markWaitingIdle() {
	if found, finished := src.assigner.Progress(); !src.discoveredOnce || src.assigner.HasQueued() || src.backfill || src.sequel && found == finished {
		return
	}
	for sub := range src.waiting {
		delete(src.waiting, sub)
		if len(src.assigner.Owned(sub)) > 0 {
			continue // The request crossed an assignment. If marked idle, the subtask would never confirm a reactivation.
		}
		src.s.worker.NoSplitYet(&api.NoSplitYet{Attempt: src.a.id(), Task: src.task(sub), Operator: string(src.op.ID), Reached: src.reached})
		src.idle[sub] = true
	}
}

// source returns the source of an operator, or nil if there is none or the attempt is not the current one.
func (s *Scheduler) source(attempt uint64, op string) *source {
	if !s.current(attempt) {
		return nil
	}
	return s.cur.sources[flow.OperatorID(op)]
}

// RequestSplit assigns another split to a subtask, as soon as one is available.
func (s *Scheduler) RequestSplit(m *api.RequestSplit) {
	s.post(func() {
		src := s.source(m.Attempt, m.Operator)
		if src == nil {
			return
		}
		src.waiting[m.Task.Subtask] = true
		if !src.started {
			return
		}
		src.confirmActive(m.Task.Subtask)
		src.send(src.assigner.Request(m.Task.Subtask))
		src.markWaitingIdle()
	})
}

// FinishedSplit records that a split was read to its end.
func (s *Scheduler) FinishedSplit(m *api.FinishedSplit) {
	s.post(func() {
		src := s.source(m.Attempt, m.Operator)
		if src == nil {
			return
		}
		src.finished.post(m.Split)
		src.send(src.assigner.Finished(m.Task.Subtask, split.ID(m.Split)))
		src.reportSplits()
	})
}

// snapshot returns the state from which a later attempt resumes discovery and assignment.
func (src *source) snapshot() checkpoint.SourceSnapshot {
	out := checkpoint.SourceSnapshot{Operator: string(src.op.ID), Done: src.done}
	var assigned []split.ID
	if src.done {
		// An enumerator that has discovered all splits is not restored.
		for sub := range src.chain.Parallelism {
			assigned = append(assigned, src.assigner.Owned(sub)...)
		}
	} else {
		out.Enumerator = src.enumerator
		for id := range src.unreported {
			assigned = append(assigned, split.ID(id))
		}
	}
	src.assigner.Sort(assigned)
	for _, id := range assigned {
		out.Assigned = append(out.Assigned, string(id))
	}
	for _, id := range src.assigner.Queued() {
		sp := src.found[id]
		if sp.saved == nil {
			sp.saved = checkpoint.AppendSplit(nil, &checkpoint.SavedSplit{ID: sp.ID, Data: sp.Data, Size: sp.Size, Reached: int64(sp.Reached)})
			src.found[id] = sp
		}
		out.Unassigned = append(out.Unassigned, sp.saved)
	}
	return out
}

// restoredSource is the state that a source starts from.
type restoredSource struct {
	checkpoint.SourceRestore
	src    *source
	splits []operator.Split
	en     operator.Enumerator // nil if all splits are discovered
}

// close releases the enumerator of a restore that is abandoned.
func (r *restoredSource) close() {
	if r.en != nil {
		closeEnumerator(r.src.s.opt.Log, r.src.op, r.en)
	}
}

// restore loads the state of an earlier attempt. It assigns nothing, because no subtask has registered yet.
func (src *source) restore(r *restoredSource) {
	src.enumerator = r.Enumerator
	src.done = r.Done
	src.en = r.en
	src.reached = r.Reached
	ids := make([]split.ID, 0, len(r.splits))
	for i, sp := range r.splits {
		src.found[split.ID(sp.ID)] = foundSplit{sp, r.Splits[i]}
		ids = append(ids, split.ID(sp.ID))
	}
	src.send(src.assigner.Found(ids...))
	if r.Done {
		src.discoveredOnce = true
		src.send(src.assigner.NoMore())
	}
}

// restoreSource restores a source's enumerator, and passes it the splits that readers have finished. It runs in the
// background.
func (src *source) restoreSource(r checkpoint.SourceRestore) (*restoredSource, error) {
	out := &restoredSource{SourceRestore: r, src: src}
	for _, b := range r.Splits {
		sp, err := checkpoint.DecodeSplit(b)
		if err != nil {
			return nil, err
		}
		out.splits = append(out.splits, operator.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size, Reached: flow.Time(sp.Reached)})
	}
	if r.Done {
		return out, nil
	}
	en, err := newEnumerator(src.impl)
	if err != nil {
		return nil, err
	}
	err = guard(func() error {
		if len(r.Enumerator) > 0 {
			if err := en.Restore(r.Enumerator); err != nil {
				return err
			}
		}
		if len(r.Finished) > 0 {
			en.Finished(r.Finished)
		}
		return src.filterSplits(out, en)
	})
	var at []byte
	if err == nil {
		at, err = src.save(en)
	}
	if err != nil {
		closeEnumerator(src.s.opt.Log, src.op, en)
		return nil, err
	}
	out.Enumerator = at
	out.en = en
	return out, nil
}
