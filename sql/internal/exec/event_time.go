package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/state"
)

// eventTime has an operator wait for event time. How far that has come is kept with the timers: a row that was late before a restart is late after it, and a window
// that was sent is not sent again with that row alone.
type eventTime struct {
	now    flow.Time
	timers *state.Timers[string, struct{}] // of keys; nil where none is waited for
	marks  *window.Marks
}

func (c *eventTime) start(ctx *operator.Context) (err error) {
	if c.marks, c.now, err = window.OpenMarks(ctx, "clock"); err != nil {
		return err
	}
	c.timers, err = state.NewTimers[string, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "ends"})
	return err
}

// Barrier keeps the time.
func (c *eventTime) Barrier(flow.Barrier) ([]byte, error) {
	if c.marks != nil {
		c.marks.Save(c.now)
	}
	return nil, nil
}
