package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
)

// feature is an optional part of a stage: user state and timers, side inputs, state-backed iterables, or the residuals
// of a splittable DoFn. Like the stage, it belongs to the task's goroutine.
type feature interface {
	// begin is called before a bundle attempt receives input. It discards the changes of an earlier attempt.
	begin(t *bundleAttempt)
	// serve replies to a state request of the bundle's worker, now or later. It returns false if the request is for
	// another feature. It is called between two chunks of output.
	serve(q *fnapi.StateCall) bool
	// end is called when the bundle has succeeded and its output has been emitted. It applies the bundle's changes.
	end(t *bundleAttempt) error
	// hold returns the feature's watermark hold, or flow.MaxTime if it has none.
	hold() flow.Time
	// feed puts the feature's due work into a bundle with stage.put, given the input watermark at and the processing
	// time now. It is called while no bundle is open, repeatedly until it adds nothing. Then the watermark advances.
	feed(at, now flow.Time) error
	// wake returns the processing time at which feed has work, or flow.MaxTime.
	wake() flow.Time
}

// serve dispatches a state request to the feature that handles it.
func (o *stage) serve(q *fnapi.StateCall) {
	for _, p := range o.features {
		if p.serve(q) {
			return
		}
	}
	q.Fail(fmt.Errorf("stage %q cannot serve its worker's state request for %T", o.step.Name, q.Request.GetStateKey().GetType()))
}
