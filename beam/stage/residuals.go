package stage

import (
	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// residual is unprocessed input of a splittable DoFn.
type residual struct {
	// Data holds Count whole elements of the stage's input.
	Data  []byte `msgpack:"d"`
	Count int32  `msgpack:"n"`
	// Hold is the watermark hold until the residual is processed.
	Hold flow.Time `msgpack:"h"`
	// Truncated says that its restrictions were truncated because the job is draining.
	Truncated bool `msgpack:"t"`
}

// residuals holds a subtask's residuals, each with the processing time at which it may resume. They are in keyed state,
// so they can be numerous, and a checkpoint writes only those that changed. A residual's key is a number that hashes
// into the task's key groups, so rescaling redistributes residuals like any other keys.
type residuals struct {
	ctx   *operator.Context
	last  uint64 // the last key that was tried
	cells *state.Cells[uint64, struct{}, residual]
	due   *state.Timers[uint64, struct{}]
	holds window.Holds
}

var hashOf = func() func(uint64) flow.Hash {
	h, err := keyhash.For[uint64]()
	if err != nil {
		panic("stage: numbers have no hash: " + err.Error())
	}
	return h
}()

// open declares the states, and rebuilds the holds of restored residuals.
func (r *residuals) open(ctx *operator.Context) (err error) {
	r.ctx = ctx
	if r.cells, err = state.NewCells[uint64, struct{}, residual](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "rests"}); err != nil {
		return err
	}
	if r.due, err = state.NewTimers[uint64, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "due"}); err != nil {
		return err
	}
	r.cells.Each(func(_ flow.Hash, _ uint64, _ struct{}, x *residual) bool {
		r.holds.Add(coder.MillisOf(x.Hold))
		return true
	})
	return nil
}

// add stores x until it is due.
func (r *residuals) add(x residual, due flow.Time) {
	for {
		r.last++
		h := hashOf(r.last)
		if !r.ctx.KeyGroups.Contains(flow.KeyGroupOf(h, r.ctx.MaxParallelism)) || r.cells.Find(h, r.last, struct{}{}) != nil {
			continue
		}
		r.cells.Put(h, r.last, struct{}{}, x)
		r.due.Add(h, r.last, struct{}{}, due)
		r.holds.Add(coder.MillisOf(x.Hold))
		return
	}
}

// next removes and returns the earliest residual, if it is due.
func (r *residuals) next(now flow.Time) (x residual, ok bool) {
	h, k, _, _, ok := r.due.Pop(now)
	if !ok {
		return x, false
	}
	x = *r.cells.Find(h, k, struct{}{})
	r.cells.Delete(h, k, struct{}{})
	r.holds.Remove(coder.MillisOf(x.Hold))
	return x, true
}

// len returns the number of residuals.
func (r *residuals) len() int { return r.cells.Len() }

// makeAllDue makes all residuals due now.
func (r *residuals) makeAllDue(now flow.Time) {
	type entry struct {
		h  flow.Hash
		k  uint64
		at flow.Time
	}
	var later []entry
	r.due.Each(func(h flow.Hash, k uint64, _ struct{}, at flow.Time) bool {
		if at > now {
			later = append(later, entry{h, k, at})
		}
		return true
	})
	for _, e := range later {
		r.due.Delete(e.h, e.k, struct{}{}, e.at)
		r.due.Add(e.h, e.k, struct{}{}, now)
	}
}
