package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/state"
)

// eventTime holds the watermark and the event-time timers of an operator. The watermark is part of each checkpoint, so
// a row that was late before a restart is still late after it, and cannot reopen a window that has been emitted.
type eventTime struct {
	now      flow.Time
	timers   *state.Timers[string, struct{}] // by key; nil until start is called
	marks    *window.Marks
	ctx      *operator.Context
	remarked bool // whether late rows have been remarked on
}

// start declares the state and restores the watermark.
func (c *eventTime) start(ctx *operator.Context) (err error) {
	c.ctx = ctx
	if c.marks, c.now, err = window.OpenMarks(ctx, "clock"); err != nil {
		return err
	}
	c.timers, err = state.NewTimers[string, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "ends"})
	return err
}

const lateRemark = "late rows are dropped: to keep them, increase the delay in the table's WATERMARK FOR clause"

// Barrier stores the watermark. It also adds a remark about late rows, which replaces the runtime's remark that names
// options of the Go SDK.
func (c *eventTime) Barrier(flow.Barrier) ([]byte, error) {
	if c.marks == nil {
		return nil, nil
	}
	c.marks.Save(c.now)
	if m := c.ctx.Metrics; !c.remarked && m.Late.Load() > 0 {
		if c.remarked = true; m.Remark("late", lateRemark) {
			c.ctx.Log.Warn(lateRemark)
		}
	}
	return nil, nil
}

// endWith emits the result of an operator that needs all of its input, and then the final watermark. The operator must
// have held back all watermarks, because the final one arrives before EndInput and would make the result late.
func endWith(op operator.Operator, task operator.Task, emit func() error) error {
	if err := emit(); err != nil {
		return err
	}
	return task.Advance(op, flow.MaxTime)
}
