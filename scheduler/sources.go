package scheduler

import (
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/discovery"
	"github.com/weirflow/weir/scheduler/split"
)

// source is the job's side of one source operator, in one attempt.
type source struct {
	a        *attempt
	s        *Scheduler
	op       *graph.Operator
	chain    *graph.Chain
	assigner *split.Assigner
	found    map[split.ID]foundSplit // not yet assigned
	// started is true once all tasks of the attempt run; nothing is assigned before, so
	// that nothing is read before all have taken up their state.
	started bool
	// looked is true once the first discovery is over: from then on a subtask that
	// gets no split is told so.
	looked        bool
	waiting       map[int]bool // subtasks that asked and got nothing
	whole, sequel bool         // see operator.Discovery
	// holdBackfill is that of operator.SourceImpl, and backfill is true while it applies.
	holdBackfill, backfill bool
	// idle are subtasks that were told that there is nothing for them; rousing are those of
	// them that were told that there is now, and have not asked again.
	idle, rousing map[int]bool
	reached       int64 // see api.NoSplitYet

	// What a snapshot needs: see checkpoint.SourceSnapshot.
	enumerator []byte              // as of the newest discovery
	done       bool                // there will be no more splits
	unreported map[string]struct{} // assigned, and the enumerator was not told of their end

	// en is the enumerator where it was restored. It belongs to discover.
	en operator.Enumerator

	finished *readSplits

	unread *time.Timer // see watchUnread
}

// foundSplit is a split with its stored form, once that was needed: each snapshot holds all splits
// that are not yet assigned.
type foundSplit struct {
	operator.Split
	saved []byte
}

func (a *attempt) addSource(c *graph.Chain) error {
	op := c.Head()
	impl, err := implOf(op)
	if err != nil {
		return err
	}
	if impl.Source == nil {
		return fmt.Errorf("operator %q (%s) has no input and is not a source", op.Name, op.ID)
	}
	policy := split.OnDemand
	if impl.Source.Assign == operator.AssignSpread {
		policy = split.Spread
	} else if impl.Source.Sequential {
		policy = split.Sequential
	}
	a.sources[op.ID] = &source{a: a, s: a.s, op: op, chain: c, assigner: split.New(policy, c.Parallelism), holdBackfill: impl.Source.HoldBackfill,
		found: map[split.ID]foundSplit{}, waiting: map[int]bool{}, idle: map[int]bool{}, rousing: map[int]bool{}, unreported: map[string]struct{}{}, finished: newReadSplits()}
	if group := impl.Source.AlignGroup; group != "" {
		al := a.aligned[group]
		if al == nil {
			al = &alignment{times: map[api.Task]flow.Time{}, reported: flow.MinTime}
			a.aligned[group] = al
		}
		for sub := range c.Parallelism {
			al.times[api.Task{Chain: string(c.ID), Subtask: sub}] = flow.MinTime
		}
	}
	return nil
}

// sourceState follows the source tasks: one that has ended holds nobody back.
func (s *Scheduler) sourceState(id flow.TaskID, st api.State) {
	if s.cur.sources[flow.OperatorID(id.Chain)] != nil && st >= api.Drained {
		s.alignTo(apiTask(id), flow.MaxTime)
		s.cur.settling.drained[id] = true
		s.settle()
		s.injectWanted()
	}
}

// begin starts to assign splits and to look for them: all tasks run.
func (src *source) begin() {
	src.started = true
	for sub := range src.chain.Parallelism {
		src.register(sub)
	}
	for sub := range src.chain.Parallelism {
		if src.waiting[sub] {
			src.do(src.assigner.Request(sub))
		}
	}
	src.tellWaiting()
	src.watchUnread()
	if !src.done {
		if impl, err := implOf(src.op); err == nil && impl.Source.Snapshot {
			src.hold(true) // The first checkpoint must cover the snapshot, however long it takes to begin.
		}
		src.a.side.Add(1)
		go src.discover(src.a.ctx)
	}
}

// register notes that a subtask is there.
func (src *source) register(subtask int) {
	src.do(src.assigner.Register(subtask))
	src.tellWaiting()
}

// discover runs the enumerator until it is done or the job ends.
func (src *source) discover(ctx context.Context) {
	defer src.a.side.Done()
	fail := func(what string, err error) {
		if ctx.Err() == nil {
			src.a.post(func() { src.s.failJob(src.op, what, err) })
		}
	}
	en := src.en
	if en == nil {
		var err error
		if en, err = src.newEnumerator(); err != nil {
			fail("discovering splits", err)
			return
		}
	}
	defer src.closeEnumerator(en)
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
		if err := src.finished.rest(ctx, d.After, func(ids []string) error { return src.tell(en, ids) }); err != nil {
			fail("reporting finished splits", err)
			return
		}
	}
}

// describeJob returns the context in which a source discovers its splits, or a sink's committer recovers.
func describeJob(ctx context.Context, o *Options, op *graph.Operator) context.Context {
	return discovery.With(ctx, discovery.Context{Job: o.Job, Operator: op.ID, Durable: o.Storage != nil, Graph: o.Plan.Graph, Log: o.Log})
}

func (src *source) newEnumerator() (en operator.Enumerator, err error) {
	impl, err := implOf(src.op)
	if err != nil {
		return nil, err
	}
	err = guard(func() (err error) { en, err = impl.Source.Enumerator(); return err })
	return en, err
}

func (src *source) closeEnumerator(en operator.Enumerator) {
	if err := guard(en.Close); err != nil {
		src.s.opt.Log.Warn("closing enumerator", "operator", src.op.Name, "err", err)
	}
}

// save asks the enumerator for its snapshot, where one is wanted.
func (src *source) save(en operator.Enumerator) (data []byte, err error) {
	if src.s.opt.Storage == nil {
		return nil, nil
	}
	err = guard(func() (err error) { data, err = en.Snapshot(); return err })
	if err == nil && data == nil {
		data = []byte{} // it did return a snapshot
	}
	return data, err
}

// tell tells the enumerator what was read to its end.
func (src *source) tell(en operator.Enumerator, ids []string) error {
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
			src.assigner.Forget(split.ID(id)) // the enumerator knows, and does not return it again
		}
	})
	return nil
}

// discovered takes in what the enumerator found.
func (src *source) discovered(d operator.Discovery) {
	ids := make([]split.ID, 0, len(d.Splits))
	for _, sp := range d.Splits {
		id := split.ID(sp.ID)
		if src.assigner.Known(id) {
			continue // its position may be further on than the one that was found now
		}
		src.found[id] = foundSplit{Split: sp}
		ids = append(ids, id)
	}
	src.looked = src.looked || !d.Partial
	if len(ids) > 1 || len(ids) == 1 && src.sequel { // Who has held event time back for them may get none.
		src.rouse()
	}
	src.sequel, src.backfill = d.Sequel, d.Sequel && d.Backfill && src.holdBackfill
	src.do(src.assigner.Found(ids...))
	if d.Done {
		src.done = true
		src.do(src.assigner.NoMore())
	}
	src.tellWaiting()
	src.watchUnread()
	src.hold(d.Whole) // the epoch that begins then has the splits in it
}

// hold has no epoch begin while a source reads what must be kept as a whole.
func (src *source) hold(whole bool) {
	if whole == src.whole {
		return
	}
	src.whole = whole
	held := false
	for _, other := range src.a.sources {
		held = held || other.whole
	}
	src.s.do(src.a.epochs.Hold(held, src.s.opt.Now()))
}

// rouse makes all subtasks hold back event time again that had nothing to read, before any of them
// gets one of several splits: the first to read would else take event time past the records of the others.
func (src *source) rouse() {
	for sub := range src.idle {
		delete(src.idle, sub)
		src.rousing[sub] = true
		src.assigner.Hold()
		src.s.worker.AddSplits(&api.AddSplits{Attempt: src.a.id(), Task: src.task(sub), Operator: string(src.op.ID)})
	}
}

// roused notes that a subtask holds back event time again.
func (src *source) roused(subtask int) {
	if !src.rousing[subtask] {
		return
	}
	delete(src.rousing, subtask)
	if len(src.rousing) == 0 {
		src.do(src.assigner.Release())
	}
}

func (src *source) task(subtask int) api.Task {
	return api.Task{Chain: string(src.chain.ID), Subtask: subtask}
}

// do tells the subtasks what the assigner says: first all splits, with one message
// for each subtask that gets any.
func (src *source) do(acts []split.Action) {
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

// tellWaiting tells the subtasks that asked for a split that there is none now.
// While found splits wait for subtasks that are not there yet, nobody is told:
// whoever hears it no longer holds back the event time of the others, and may be
// the one that gets the oldest records. Nor is anybody told between splits and their sequel,
// or during a backfill.
func (src *source) tellWaiting() {
	if found, finished := src.assigner.Progress(); !src.looked || src.assigner.Waits() || src.backfill || src.sequel && found == finished {
		return
	}
	for sub := range src.waiting {
		delete(src.waiting, sub)
		if len(src.assigner.Owned(sub)) > 0 {
			continue // Its question has crossed its splits on the way. Taken for idle, it would be roused, and never answer.
		}
		src.s.worker.NoSplitYet(&api.NoSplitYet{Attempt: src.a.id(), Task: src.task(sub), Operator: string(src.op.ID), Reached: src.reached})
		src.idle[sub] = true
	}
}

// source is the current attempt's source of that operator, nil where there is none.
func (s *Scheduler) source(attempt uint64, op string) *source {
	if !s.current(attempt) {
		return nil
	}
	return s.cur.sources[flow.OperatorID(op)]
}

// RequestSplit gives a subtask one more split, when there is one.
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
		src.roused(m.Task.Subtask)
		src.do(src.assigner.Request(m.Task.Subtask))
		src.tellWaiting()
	})
}

// FinishedSplit notes that a split was read to its end.
func (s *Scheduler) FinishedSplit(m *api.FinishedSplit) {
	s.post(func() {
		src := s.source(m.Attempt, m.Operator)
		if src == nil {
			return
		}
		src.finished.post(m.Split)
		src.do(src.assigner.Finished(m.Task.Subtask, split.ID(m.Split)))
	})
}

// snapshot is what a later attempt needs to go on from this instant.
func (src *source) snapshot() checkpoint.SourceSnapshot {
	out := checkpoint.SourceSnapshot{Operator: string(src.op.ID), Done: src.done}
	var assigned []split.ID
	if src.done {
		// An enumerator that has found everything is not asked again.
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

// restoredSource is what a source starts from.
type restoredSource struct {
	checkpoint.SourceRestore
	src    *source
	splits []operator.Split
	en     operator.Enumerator // nil where everything is found
}

// drop lets go of a source that will not be restored after all.
func (r *restoredSource) drop() {
	if r.en != nil {
		r.src.closeEnumerator(r.en)
	}
}

// restore takes in what an earlier attempt left. Nothing is assigned yet: no
// subtask is there.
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
	src.do(src.assigner.Found(ids...))
	if r.Done {
		src.looked = true
		src.do(src.assigner.NoMore())
	}
}

// restoreSource makes the enumerator of a source that was restored, and tells it
// what its readers have finished. It runs beside the loop.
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
	en, err := src.newEnumerator()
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
		return src.choose(out, en)
	})
	var at []byte
	if err == nil {
		at, err = src.save(en)
	}
	if err != nil {
		src.closeEnumerator(en)
		return nil, err
	}
	out.Enumerator = at
	out.en = en
	return out, nil
}
