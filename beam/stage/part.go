package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/flow"
)

// part is what a stage has beside the elements that pass through: state and timers of keys,
// side inputs, the rest of large groups, what a splittable function has left to do. Parts
// belong to the task, like the stage.
type part interface {
	// begin is called before a try of a bundle gets its input. What an earlier try of the
	// same bundle has changed is forgotten.
	begin(t *try)
	// answer replies to a question of the bundle's worker, now or later. It reports false
	// where the question is for another part. It comes between two pieces of output.
	answer(q *fnapi.StateCall) bool
	// end is called when the bundle has ended well and its output has left: what it has
	// changed is kept.
	end(t *try) error
	// hold is what the stage's watermark may not pass, flow.MaxTime if anything.
	hold() flow.Time
	// feed puts into a bundle, with stage.put, what the part itself has that is due: the
	// input's watermark is at, processing time now. It is called when no bundle is open,
	// again and again until it puts in nothing; then the watermark goes on.
	feed(at, now flow.Time) error
	// wake is the processing time at which feed has something to do, flow.MaxTime if none.
	wake() flow.Time
}

// answer finds whom a question is for.
func (o *stage) answer(q *fnapi.StateCall) {
	for _, p := range o.parts {
		if p.answer(q) {
			return
		}
	}
	q.Fail(fmt.Errorf("stage %q cannot serve its worker's state request for %T", o.step.Name, q.Request.GetStateKey().GetType()))
}
