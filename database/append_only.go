package database

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/exec"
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

// defaultMaxFuture is how far an event time may be ahead of the clock. It exceeds the offset of every time zone.
const defaultMaxFuture = 24 * time.Hour

func isAppendOnlyOption(o parse.Option) bool {
	return o.Key == rowRetentionOption || o.Key == exec.MaxFutureOption
}

// setAppendOnlyOptions applies those of some options that only an append-only table has. With reset, it restores their defaults.
func setAppendOnlyOptions(c *metadata.Catalog, o *metadata.Object, options []parse.Option, reset bool) (err error) {
	for _, option := range options {
		var value time.Duration
		if isAppendOnlyOption(option) && !reset {
			value, err = durationOption(option)
		}
		switch {
		case err != nil || !isAppendOnlyOption(option):
		case !o.AppendOnly:
			err = errorAt(option.Place, "22023", "the option '%s' requires an APPEND ONLY table", option.Key)
		case option.Key == exec.MaxFutureOption && o.EventTime == "":
			err = errorAt(option.Place, "22023", "the option '%s' requires WATERMARK FOR", option.Key)
		case option.Key == exec.MaxFutureOption:
			o.MaxFuture = value
		case reset:
			o.RowRetention = 0
		default:
			o.RowRetention = value
			err = allowReusedKeys(option.Place, c, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// shownAppendOnlyOptions returns the elements of a WITH clause.
func shownAppendOnlyOptions(o *metadata.Object) (all []string) {
	if o.RowRetention > 0 {
		all = append(all, fmt.Sprintf("'%s' = '%s'", rowRetentionOption, o.RowRetention))
	}
	if o.MaxFuture > 0 {
		all = append(all, fmt.Sprintf("'%s' = '%s'", exec.MaxFutureOption, o.MaxFuture))
	}
	return all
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
	decode := eventTimes(o)
	return times, c.Blocks(func(block string) error {
		for _, t := range decode(block) {
			times.first = min(times.first, flow.Time(t))
			times.last = max(times.last, flow.Time(t))
		}
		return context.Cause(ctx)
	})
}

// eventTimes returns a function that decodes the event times in a block of a table.
func eventTimes(o *metadata.Object) func(block string) []int64 {
	rows := zset.NewDecoder(layoutOf(o, &o.Version).Types, []int{o.Column(o.EventTime)})
	return func(block string) []int64 {
		for block != "" {
			var e zset.Entry
			e, block = zset.Cut(block)
			rows.Add(e.Row, false)
		}
		chunk := rows.Take()
		return chunk.Columns[0].Integers[:chunk.Rows]
	}
}

// watermarkBehind returns the watermark of a table whose latest row has an event time.
func watermarkBehind(o *metadata.Object, latest flow.Time) flow.Time {
	return min(latest, flow.MaxTime-1).Plus(flow.Time(-o.WatermarkDelay - 1))
}

// watermarkOf returns the watermark of a table after its stored rows, or flow.MinTime.
func (s *snapshot) watermarkOf(o *metadata.Object) flow.Time {
	if o.Kind != metadata.Table || o.EventTime == "" || s.stats.of(o.Storage).Rows == 0 && !s.hasExpiredRows(o) {
		return flow.MinTime
	}
	return s.stats.of(o.ID).Watermark
}

// watermarkAfter returns the watermark of a table after a transaction. The transactions of one epoch are concurrent, so only an earlier
// epoch makes a row late.
func (e *epoch) watermarkAfter(o *metadata.Object, times *timeRange) (flow.Time, error) {
	if times == nil {
		return flow.MinTime, nil
	}
	if err := exec.CheckFuture(times.last, e.now, cmp.Or(o.MaxFuture, defaultMaxFuture)); err != nil {
		return 0, Errorf("23514", "a new row of table %q is rejected: %v", o.Name, err).
			WithHint("correct its %s, or raise the limit with ALTER TABLE … SET ('%s' = '30 d')", o.EventTime, exec.MaxFutureOption)
	}
	watermark := e.base.watermarkOf(o)
	if times.first <= watermark {
		text := func(t flow.Time) string {
			return (&table.Vector{Integers: []int64{int64(t)}}).Text(o.Columns[o.Column(o.EventTime)].Type.Type, 0)
		}
		hint := "omit the late rows, or create the table with a greater watermark delay"
		if int64(watermark) > e.now.UnixMicro() {
			hint = "a row in the future has advanced the watermark; run ALTER TABLE … RESET WATERMARK"
		}
		return 0, Errorf("23514", "a new row of table %q is late: its %s is %s, and the watermark is at %s", o.Name, o.EventTime,
			text(times.first), text(watermark+1)).WithHint("%s", hint)
	}
	if l := e.logs[o.ID]; l != nil {
		watermark = l.watermark
	}
	return max(watermark, watermarkBehind(o, times.last)), nil
}
