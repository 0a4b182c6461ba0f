package database

import (
	"context"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// An append-only table is stored like any other, but jobs read it as a stream. If it has a watermark, a transaction with a late row
// fails. Dropping the row would lose an acknowledged write, and storing it would make the result of a view depend on whether it was
// backfilled before or after that.

// defineAppendOnly applies APPEND ONLY and WATERMARK FOR to a table that has its columns.
func defineAppendOnly(o *metadata.Object, s *parse.CreateTable) error {
	w := s.Watermark
	o.AppendOnly = s.AppendOnly
	if w == nil {
		return nil
	} else if !s.AppendOnly {
		return errorAt(w.Place, "0A000", "a table whose rows can be updated has no watermark").Instead("add APPEND ONLY after its columns")
	}
	column, delay, err := bind.WatermarkOf(w, o.TableColumns())
	if err == nil {
		o.EventTime = o.Columns[column].Name
		o.WatermarkDelay = delay
		o.Columns[column].NotNull = true
	}
	return err
}

// shownWatermark returns the WATERMARK FOR clause of a table, if it has one.
func shownWatermark(o *metadata.Object) []string {
	if o.EventTime == "" {
		return nil
	}
	name := parse.QuoteName(o.EventTime)
	return []string{"WATERMARK FOR " + name + " AS " + name + " - INTERVAL '" + table.Span{Micros: o.WatermarkDelay}.String() + "'"}
}

// checkAppends returns an error if a statement may retract rows of an append-only table.
func checkAppends(o *metadata.Object, s *parse.Modify) error {
	if o.AppendOnly && (s.Verb != "insert" || s.Conflict != nil && s.Conflict.Set != nil) {
		return errorAt(s.Target.Place, "42809", "the rows of the append-only table %q cannot be updated or deleted", o.Name).
			Instead("create the table without APPEND ONLY")
	}
	return nil
}

// timeRange is the earliest and the latest event time of some rows.
type timeRange struct{ first, last flow.Time }

// timesOf returns the range of the event times of new rows, or nil if their table has no watermark.
func timesOf(ctx context.Context, o *metadata.Object, c *zset.Changes) (*timeRange, error) {
	if o.EventTime == "" {
		return nil, nil //nolint:nilnil // There is no range.
	}
	times := &timeRange{flow.MaxTime, flow.MinTime}
	rows := zset.NewDecoder(layoutOf(o, &o.Version).Types, []int{o.Column(o.EventTime)})
	return times, c.Blocks(func(block string) error {
		for block != "" {
			var e zset.Entry
			e, block = zset.Cut(block)
			rows.Add(e.Row, false)
		}
		chunk := rows.Take()
		for _, t := range chunk.Columns[0].Integers[:chunk.Rows] {
			times.first = min(times.first, flow.Time(t))
			times.last = max(times.last, flow.Time(t))
		}
		return context.Cause(ctx)
	})
}

// watermarkOf returns the watermark of a table after its stored rows, or flow.MinTime.
func (s *snapshot) watermarkOf(o *metadata.Object) flow.Time {
	if o.Kind != metadata.Table || o.EventTime == "" || s.stats[o.Storage].Rows == 0 {
		return flow.MinTime
	}
	return s.stats[o.ID].Watermark
}

// watermarkAfter returns the watermark of a table after a transaction. The transactions of one epoch are concurrent, so only an earlier
// epoch makes a row late.
func (e *epoch) watermarkAfter(o *metadata.Object, times *timeRange) (flow.Time, error) {
	if times == nil {
		return flow.MinTime, nil
	}
	watermark := e.base.watermarkOf(o)
	if times.first <= watermark {
		text := func(t flow.Time) string {
			return (&table.Vector{Integers: []int64{int64(t)}}).Text(o.Columns[o.Column(o.EventTime)].Type.Type, 0)
		}
		return 0, Errorf("23514", "a new row of table %q is late: its %s is %s, and the watermark is at %s", o.Name, o.EventTime,
			text(times.first), text(watermark+1)).WithHint("omit the late rows, or create the table with a greater watermark delay")
	}
	if l := e.logs[o.ID]; l != nil {
		watermark = l.watermark
	}
	return max(watermark, min(times.last, flow.MaxTime-1).Plus(flow.Time(-o.WatermarkDelay-1))), nil
}
