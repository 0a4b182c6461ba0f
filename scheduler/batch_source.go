package scheduler

import (
	"context"
	"errors"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler/batch"
)

// batchSource is the coordinator side of one source operator in batch mode.
type batchSource struct {
	s      *Batch
	op     *graph.Operator
	impl   *operator.SourceImpl
	splits *batch.Splits
	// newSplits returns an empty split assignment.
	newSplits      func() *batch.Splits
	found          map[string]operator.Split
	order          []string             // the keys of found, in discovery order
	attempts       map[int]flow.Attempt // the running attempt of each subtask
	reported       map[string]bool      // finished splits that were queued for the enumerator
	discoveredOnce bool
	stopped        bool
	complete       bool // an earlier run discovered all splits

	finished *finishedSplits
}

func newBatchSource(s *Batch, c *graph.Chain) (*batchSource, error) {
	op := c.Head()
	impl, err := sourceOf(op)
	if err != nil {
		return nil, err
	}
	src := &batchSource{s: s, op: op, impl: impl, newSplits: func() *batch.Splits {
		return batch.NewSplits(c.Parallelism, impl.Assign == operator.AssignSpread)
	},
		found: map[string]operator.Split{}, attempts: map[int]flow.Attempt{}, reported: map[string]bool{}, finished: newFinishedSplits()}
	src.splits = src.newSplits()
	return src, nil
}

// send sends assignments to the subtasks, and NoSplitYet to those that still have to wait.
func (src *batchSource) send(assignments []batch.Assignment) {
	for _, d := range assignments {
		at := src.attempts[d.Subtask]
		run, ok := src.s.runs[at]
		if !ok {
			continue
		}
		e := src.s.executors[run.On]
		if e == nil {
			continue
		}
		if d.End {
			e.w.NoMoreSplits(&api.NoMoreSplits{Attempt: uint64(at), Task: apiTask(run.Unit), Operator: string(src.op.ID)})
			continue
		}
		m := &api.AddSplits{Attempt: uint64(at), Task: apiTask(run.Unit), Operator: string(src.op.ID)}
		for _, id := range d.Splits {
			sp := src.found[id]
			m.Splits = append(m.Splits, api.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size})
		}
		e.w.AddSplits(m)
	}
	if !src.discoveredOnce {
		return
	}
	for subtask, at := range src.attempts {
		run, ok := src.s.runs[at]
		if e := src.s.executors[run.On]; ok && e != nil && src.splits.Starved(subtask) {
			e.w.NoSplitYet(&api.NoSplitYet{Attempt: uint64(at), Task: apiTask(run.Unit), Operator: string(src.op.ID)})
		}
	}
}

// begin registers a new attempt of a subtask, which starts with the subtask's first split.
func (src *batchSource) begin(subtask int, at flow.Attempt) {
	src.attempts[subtask] = at
	src.send(src.splits.Begin(subtask))
}

// end unregisters an attempt of a subtask.
func (src *batchSource) end(subtask int, at flow.Attempt, finished bool) {
	if src.attempts[subtask] == at {
		delete(src.attempts, subtask)
		src.splits.Ended(subtask, finished && src.s.machine.Current(at))
	}
}

func (src *batchSource) request(subtask int) { src.send(src.splits.Request(subtask)) }

// stop ends the source before the end of its input.
func (src *batchSource) stop() {
	src.stopped = true
	for _, at := range src.attempts {
		if run, ok := src.s.runs[at]; ok && src.s.executors[run.On] != nil {
			src.s.executors[run.On].w.StopSources(&api.StopSources{Attempt: uint64(at)})
		}
	}
	src.send(src.splits.Stop())
}

// splitFinished queues a finished split for the enumerator, once.
func (src *batchSource) splitFinished(id string) {
	if src.reported[id] {
		return
	}
	src.reported[id] = true
	src.finished.post(id)
}

// discovered adds the splits that the enumerator found.
func (src *batchSource) discovered(d operator.Discovery) {
	if src.stopped {
		return
	}
	ids := make([]string, 0, len(d.Splits))
	for _, sp := range d.Splits {
		if _, known := src.found[sp.ID]; !known {
			src.found[sp.ID] = sp
			ids = append(ids, sp.ID)
		}
	}
	src.discoveredOnce = true
	src.order = append(src.order, ids...)
	src.send(src.splits.Found(ids...))
	if d.Done {
		src.s.record(batch.Entry{Found: src.input()})
		src.send(src.splits.NoMore())
	}
}

// discover runs the enumerator until it is done or the job ends.
func (src *batchSource) discover() {
	s, ctx := src.s, src.s.ctx
	if err := src.enumerate(describeJob(ctx, &src.s.opt.Options, src.op)); err != nil && ctx.Err() == nil {
		f := *flow.FailureOf(err).WithContext("discovering splits: ", "")
		if _, given := errors.AsType[*flow.Failure](err); !given {
			f.Domain = flow.DomainExternal
			f.Cause = err
		}
		f.Operator = src.op.ID
		f.Name = src.op.Name
		s.post(func() { s.failJob(&f) })
	}
}

func (src *batchSource) enumerate(ctx context.Context) error {
	en, err := newEnumerator(src.impl)
	if err != nil {
		return err
	}
	defer closeEnumerator(src.s.opt.Log, src.op, en)
	for {
		var d operator.Discovery
		if err := guard(func() (err error) { d, err = en.Discover(ctx); return err }); err != nil {
			return err
		}
		src.s.post(func() { src.discovered(d) })
		if d.Done {
			return nil
		}
		err := src.finished.wait(ctx, d.After, func(ids []string) error {
			return guard(func() error { en.Finished(ids); return nil })
		})
		if err != nil {
			return err
		}
	}
}
