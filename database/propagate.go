package database

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
)

// step is the work of one follower in an epoch.
type step struct {
	follower *follower
	// upstream has the steps of its inputs.
	upstream map[metadata.ID]*step
	// downstream has the steps that read it, and waiting counts those of upstream that are not complete.
	downstream []*step
	waiting    atomic.Int32
	update     *zset.Update // nil after a failure
	correction *correction
	err        error
}

// propagate passes the epoch's changes through the views and indexes that they affect. Each runs as soon as its inputs are complete.
func (e *epoch) propagate() error {
	steps := map[*follower]*step{} // nil for a follower that is not affected
	var plan func(f *follower) *step
	plan = func(f *follower) *step {
		if s, planned := steps[f]; planned || f == nil {
			return s
		}
		if !hasVersion(e.catalog, f.object.ID, f.version.Storage) {
			return nil
		}
		// The changes of a replacement are computed for an epoch in which no timer takes effect.
		affected := !e.alone && f.dirty.Load()
		var upstream map[metadata.ID]*step
		for _, id := range f.version.Inputs {
			if s := plan(e.d.followers[e.catalog.Get(id).Storage]); s != nil {
				if upstream == nil {
					upstream = map[metadata.ID]*step{}
				}
				upstream[id] = s
			}
			affected = affected || e.logs[id] != nil || upstream[id] != nil
		}
		steps[f] = nil
		if affected {
			steps[f] = &step{follower: f, upstream: upstream}
			steps[f].waiting.Store(int32(len(upstream)))
			for _, up := range upstream {
				up.downstream = append(up.downstream, steps[f])
			}
		}
		return steps[f]
	}
	var affected []*step
	for _, f := range e.d.followers {
		if s := plan(f); s != nil {
			affected = append(affected, s)
		}
	}
	// A version that is being built may have no checkpoint to return to.
	e.abortable.Store(!slices.ContainsFunc(affected, func(s *step) bool { return !s.follower.ready.Load() }))
	var running sync.WaitGroup
	e.runSteps(slices.DeleteFunc(slices.Clone(affected), func(s *step) bool { return s.upstream != nil }), &running)
	running.Wait()
	if e.d.ctx.Err() != nil {
		return context.Cause(e.d.ctx)
	}
	if e.aborted.Err() != nil {
		for _, s := range affected {
			s.discard()
		}
		return errEpochAborted
	}
	for _, s := range affected {
		if err := s.record(e); err != nil {
			return err
		}
	}
	return nil
}

// runSteps runs some steps whose inputs are complete, and those that follow them. Only a branch gets a goroutine, so that a chain of views
// wakes no other thread and grows no new stack.
func (e *epoch) runSteps(ready []*step, running *sync.WaitGroup) {
	for len(ready) > 0 {
		for _, s := range ready[1:] {
			running.Go(func() { e.runSteps([]*step{s}, running) })
		}
		s := ready[0]
		s.run(e)
		ready = ready[:0]
		for _, next := range s.downstream {
			if next.waiting.Add(-1) == 0 {
				ready = append(ready, next)
			}
		}
	}
}

func (s *step) run(e *epoch) {
	f, inputs := s.follower, map[metadata.ID]*logged{}
	for _, id := range f.version.Inputs {
		if up := s.upstream[id]; up != nil {
			if up.err == nil && !up.update.Empty() {
				inputs[id] = &logged{changes: []*zset.Changes{up.update.Changes}, watermark: flow.MinTime}
			}
		} else if l := e.logs[id]; l != nil {
			inputs[id] = l
		}
	}
	if len(inputs) == 0 && !f.dirty.Load() {
		s.update = &zset.Update{}
		return
	}
	s.update, s.correction, s.err = f.advance(e, inputs)
}

// record adds the outcome of a step to its epoch.
func (s *step) record(e *epoch) error {
	f := s.follower
	if mayPass(s.err) && !f.ready.Load() && f.ctx.Err() == nil {
		f.leave(s.err)
		return nil
	} else if s.err != nil {
		return e.edit(f.failure(s.err))
	}
	e.store(f.version.Storage, s.update)
	switch o := e.catalog.Get(f.object.ID); {
	case o.Kind == metadata.Index:
	case o.Storage == f.version.Storage && o.Ready:
		e.publish(o.ID, s.update.Changes, flow.MinTime)
	default: // Nobody reads the version yet, but its recovery will need these changes.
		e.publish(f.version.Storage, s.update.Changes, flow.MinTime)
	}
	if s.correction != nil {
		if err := e.supersede(f.version.Storage, s.correction); err != nil {
			return err
		}
	}
	if err := f.recordCaughtUp(e); err != nil {
		return err
	}
	return f.recordFailingRows(e)
}
