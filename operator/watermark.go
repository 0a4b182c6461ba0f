package operator

import (
	"time"

	"github.com/weirflow/weir/flow"
)

// WatermarkStrategy defines how a source's records get their event time and how the watermark of each split advances.
// With the zero value, records keep the timestamps from the source, and no watermark is emitted before the end of the
// input.
type WatermarkStrategy[T any] struct {
	// Timestamp extracts the event time of a record; given is the timestamp from the source, or flow.MinTime. If
	// Timestamp is nil, the timestamp from the source is used.
	Timestamp func(v T, given flow.Time) flow.Time
	// Generator creates the watermark generator of one split. If it is nil, no watermarks are generated.
	Generator func() WatermarkGenerator
	// Idle is the idle timeout: a split without records for this long no longer holds back the watermark. 0 means that
	// splits are never marked idle.
	Idle time.Duration
	// Timeless marks the source as always idle, so that it never holds back the watermark. Generator must be nil.
	Timeless bool
	// BySplit determines lateness only from the earlier records of the same split: a record is late if it is at or
	// before the split's watermark, which is updated after each record. Late records are emitted on the outlet
	// [LateRecords], and the source's watermark waits for all other records.
	BySplit bool
	// AtEnd suppresses watermarks until the source's input ends.
	AtEnd bool
	// HoldBackfill suppresses the watermarks of backfill splits (see [BackfillReader]), so that none of their records is
	// late. The watermark advances with the splits that follow, and reaches the end of the backfill when they have no
	// backlog.
	HoldBackfill bool
	// AlignGroup names a watermark alignment group: no source in it reads more than AlignDrift ahead of the slowest one
	// in event time. "" disables alignment.
	AlignGroup string
	AlignDrift time.Duration
}

// timed reports whether the source announces how far it has come.
func (w *WatermarkStrategy[T]) timed() bool { return w.Generator != nil && !w.AtEnd }

func (w *WatermarkStrategy[T]) generator() WatermarkGenerator {
	if w.Generator == nil {
		return nil
	}
	return w.Generator()
}

// WatermarkGenerator generates the watermarks of one split.
type WatermarkGenerator interface {
	// Observe receives the event times of records, in record order. The slice is valid only during the call.
	Observe(times []flow.Time)
	// Watermark returns the time at or before which no more records are expected, or flow.MinTime if that is not known
	// yet. It is called after each batch of records, and when the source has polled and found none.
	Watermark() flow.Time
}

// BoundedOutOfOrder returns a factory of generators for records whose event time is at most d earlier than the latest
// event time before them. Use d = 0 for ascending timestamps.
func BoundedOutOfOrder(d time.Duration) func() WatermarkGenerator {
	return func() WatermarkGenerator {
		return &boundedOutOfOrder{bound: flow.Span(d), newest: flow.MinTime}
	}
}

type boundedOutOfOrder struct{ bound, newest flow.Time }

func (g *boundedOutOfOrder) Observe(times []flow.Time) {
	newest := g.newest
	for _, t := range times {
		newest = max(newest, t)
	}
	g.newest = newest
}

// Watermark is just before the oldest record that may still come: one with the
// newest time itself is in time.
func (g *boundedOutOfOrder) Watermark() flow.Time { return g.newest.Plus(-g.bound - 1) }
