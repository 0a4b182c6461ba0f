package base

import (
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/operator/window"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// EventTime holds the watermark and the event-time timers of an operator. The watermark is part of each checkpoint, so
// a row that was late before a restart is still late after it, and cannot reopen a window that has been emitted.
type EventTime struct {
	CurrentWatermark flow.Time
	Timers           *state.Timers[string, struct{}] // by key; nil until OpenEventTime is called
	marks            *window.Marks
	ctx              *operator.Context
	remarked         bool // whether late rows have been remarked on
}

// OpenEventTime declares the state and restores the watermark.
func (c *EventTime) OpenEventTime(ctx *operator.Context) (err error) {
	c.ctx = ctx
	if c.marks, c.CurrentWatermark, err = window.OpenMarks(ctx, "clock"); err != nil {
		return err
	}
	c.Timers, err = state.NewTimers[string, struct{}](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "ends"})
	return err
}

// DropLate counts rows that had to arrive before the watermark reached a deadline.
func (c *EventTime) DropLate(rows int64, deadline flow.Time) {
	m := c.ctx.Metrics
	m.LastLateDeadline.Store(int64(deadline))
	m.LastLateWatermark.Store(int64(c.CurrentWatermark))
	m.Late.Add(rows)
}

const lateRemark = "late rows are dropped: to keep them, increase the delay in the table's WATERMARK FOR clause"

// Barrier stores the watermark. It also adds a remark about late rows, which replaces the runtime's remark that names
// options of the Go SDK.
func (c *EventTime) Barrier(flow.Barrier) ([]byte, error) {
	if c.marks == nil {
		return nil, nil
	}
	c.marks.Save(c.CurrentWatermark)
	if m := c.ctx.Metrics; !c.remarked && m.Late.Load() > 0 {
		c.remarked = true
		if m.Remark("late", lateRemark) {
			c.ctx.Log.Warn(lateRemark)
		}
	}
	return nil, nil
}

// EmitAtEnd emits the result of an operator that needs all of its input, and then the final watermark. The operator must
// have held back all watermarks, because the final one arrives before EndInput and would make the result late.
func EmitAtEnd(op operator.Operator, task operator.Task, emit func() error) error {
	if err := emit(); err != nil {
		return err
	}
	return task.Advance(op, flow.MaxTime)
}

// ClosingWatermark returns the watermark at which an encoded key is complete: the earliest one that any of its
// watermark columns implies. The key must not have the leading byte that a [RecordEncoder] adds.
func ClosingWatermark(key string, types []table.Type, by []logical.WatermarkKey) flow.Time {
	at := flow.MaxTime
	for i, t := range types {
		null := key[0] == 0
		key = key[1:]
		if null {
			continue
		}
		s := t.Kind.Store()
		if s == table.InIntegers {
			value, n := binary.Varint([]byte(key[:min(len(key), binary.MaxVarintLen64)]))
			key = key[n:]
			for _, c := range by {
				if c.Key == i {
					at = min(at, flow.Time(value).Plus(flow.Time(c.Lag)))
				}
			}
			continue
		}
		key = rowenc.SkipKey(key, s)
	}
	return at
}
