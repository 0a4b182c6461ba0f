package exec

import (
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// sourceEventTime specifies the event time and the watermarks of a source.
type sourceEventTime struct {
	at    logical.Expr // over the source's columns
	delay time.Duration
	idle  time.Duration
	// supplied, if set, creates the generator of a source that knows its watermarks.
	supplied func() operator.WatermarkGenerator
}

// WatermarkSource is a source that replays the watermarks which were recorded with its rows.
type WatermarkSource interface {
	WatermarkGenerator() operator.WatermarkGenerator
}

// strategy returns the watermark strategy of one subtask. A bounded source whose splits are read one after another has
// none: its event time advances only at its end.
func (t *sourceEventTime) strategy(info *operator.SourceInfo) (w operator.WatermarkStrategy[table.Chunk]) {
	if t == nil || !info.Unbounded && info.Assign == operator.AssignOnDemand {
		return w
	}
	at := eval.Must(eval.Compile(t.at, false))
	w.Timestamp = func(c table.Chunk, _ flow.Time) flow.Time {
		newest := flow.MinTime
		v, err := at(&c, nil)
		if err != nil {
			return newest // The projection that computes the column reports the error.
		}
		for i, t := range v.Integers[:c.Rows] {
			if !v.Null(i) {
				newest = max(newest, flow.Time(t))
			}
		}
		return newest
	}
	w.Generator, w.Idle, w.HoldBackfill = operator.BoundedOutOfOrder(t.delay), t.idle, t.holdsBackfill()
	if logical.IsClock(t.at) {
		w.Generator = func() operator.WatermarkGenerator { return clockWatermarks(t.delay) }
	} else if t.supplied != nil {
		w.Generator = t.supplied
	}
	return w
}

// holdsBackfill reports whether the watermark waits for the end of a table's history or snapshot. t may be nil.
func (t *sourceEventTime) holdsBackfill() bool { return t != nil && !logical.IsClock(t.at) }

// clockWatermarks generates watermarks that follow processing time with a delay, even if there are no rows.
type clockWatermarks time.Duration

func (clockWatermarks) Observe([]flow.Time) {}

// Watermark returns the current time minus the delay.
func (w clockWatermarks) Watermark() flow.Time {
	return flow.Time(time.Now().Add(-time.Duration(w)).UnixMicro())
}
