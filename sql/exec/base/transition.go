package base

import (
	"encoding/binary"
	"errors"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/operator"
)

// transition runs an action once after the query was edited: an operator with retractions re-emits its result, and the
// upsert materializer starts to reconcile the sink. The plan gives the operator a generation, and the operator stores it
// in each checkpoint. The action is due if the restored checkpoint has another one, so it is repeated exactly if the
// job fails before its next checkpoint.
type transition struct {
	generation, restored int
	action               func() error
}

// Replayer is an operator that has a transition.
type Replayer interface {
	// Replay runs the transition. An operator with retractions emits its current result as insertions.
	Replay() error
}

// Edited reports whether the restored checkpoint precedes an edit that requires the operator's transition.
func (t *transition) Edited() bool { return t.restored != t.generation }

func (t *transition) setTransition(generation int, action func() error) {
	t.generation = generation
	t.action = action
}

// WithTransition gives the instances of an operator their generation.
func WithTransition(impl *operator.Impl, generation int) {
	instance := impl.New
	impl.New = func() operator.Operator {
		o, action := instance(), func() error {
			return errors.New("the plan requires this operator to re-emit its result, which it cannot")
		}
		if r, ok := o.(Replayer); ok {
			action = r.Replay
		}
		if t, ok := o.(interface{ setTransition(int, func() error) }); ok {
			t.setTransition(generation, action)
		}
		return o
	}
}

// schedule has the action run after the state is restored, and before any record or barrier.
func (t *transition) schedule(task operator.Task) {
	if t.generation == 0 {
		return
	}
	task.Mail(func() error {
		if !t.Edited() {
			return nil
		}
		return t.action()
	})
}

// Keep implements [operator.Keeper].
func (t *transition) Keep() ([]checkpoint.OperatorState, error) {
	if t.generation == 0 {
		return nil, nil
	}
	item := binary.AppendUvarint(nil, uint64(t.generation))
	return []checkpoint.OperatorState{{Name: "generation", Mode: checkpoint.Broadcast, Items: [][]byte{item}}}, nil
}

// Restore implements [operator.Keeper].
func (t *transition) Restore(states []checkpoint.OperatorState) error {
	for _, s := range states {
		if s.Name != "generation" || len(s.Items) != 1 {
			return errors.New("the operator state is not that of this SQL operator")
		}
		generation, n := binary.Uvarint(s.Items[0])
		if n <= 0 {
			return errors.New("the stored generation is invalid")
		}
		t.restored = int(generation)
	}
	return nil
}
