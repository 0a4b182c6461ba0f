package join

import (
	"math"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/state/rows"
)

// intervalJoin joins rows of two append-only streams whose event times differ by a bounded amount. Each row scans only
// its time range of the other side, and is stored until the watermark shows that no match can arrive. An unmatched row
// of an outer or anti join is emitted at that point, so the output is append-only too.
//
// The rows of each span of time are a slice, which is deleted as a whole. An entry's order is its offset in the span.
type intervalJoin struct {
	timedJoin
	intervalBuffer
	bounds *logical.IntervalBounds
	width  flow.Time // of a slice
	// retention is added to the time of a row to get the watermark from which no match can arrive.
	retention [2]flow.Time
	progress  [2]sliceProgress
	// lastSlice is an upper bound of the slices in each table.
	lastSlice [2]int64
}

// matchedCount is the index of the count that is 1 if a row of a preserved side has been matched.
const matchedCount = 1

func newIntervalJoin(j *logical.Join, bounds *logical.IntervalBounds) *intervalJoin {
	none := sliceProgress{scanned: math.MinInt64, dropped: math.MinInt64}
	return &intervalJoin{
		timedJoin: timedJoin{joinCore: newJoinCore(j, bounds.Residual), timeColumns: bounds.Columns},
		bounds:    bounds,
		width:     sliceWidth(bounds),
		retention: [2]flow.Time{flow.Time(bounds.Lag[1] - bounds.Lower), flow.Time(bounds.Lag[0] + bounds.Upper)},
		progress:  [2]sliceProgress{none, none},
	}
}

// sliceWidth is part of the state's format. A short interval overlaps at most two slices, which makes a probe cheap. A
// long one overlaps about five, so that expired rows add at most a quarter to the state.
func sliceWidth(bounds *logical.IntervalBounds) flow.Time {
	span := bounds.Upper - bounds.Lower
	return flow.Time(max(2, min(span, time.Minute.Microseconds()), span/4))
}

func (j *intervalJoin) sliceOf(at flow.Time) int64 {
	if at < 0 {
		return int64(^(^at / j.width))
	}
	return int64(at / j.width)
}

func (j *intervalJoin) startOf(slice int64) flow.Time { return flow.Time(slice) * j.width }

func (j *intervalJoin) Open(ctx *operator.Context) error {
	j.task = ctx.Task
	j.memory = mempool.Reserve(ctx.Task.Context(), "the latest rows of "+ctx.Name, "")
	// In the earlier layouts, a negative count marks a row that has been matched.
	err := j.open(ctx, func(side int, k rows.Key, at flow.Time, row string, count int64) {
		j.store(side, k, at, row, max(count, -count), count < 0)
	})
	j.ExportRows(j.export)
	if err != nil {
		return err
	}
	for side, table := range j.tables {
		j.lastSlice[side] = table.LastSlice()
	}
	return nil
}

func (j *intervalJoin) Inlet(p flow.Port) any { return &streamJoinInlet{&j.joinCore, int(p), j} }

// matchRange returns the earliest and the latest time of the rows that can match a row of a side.
func (j *intervalJoin) matchRange(side int, at flow.Time) (earliest, latest flow.Time) {
	if side == 0 {
		return at.Plus(flow.Time(-j.bounds.Upper)), at.Plus(flow.Time(-j.bounds.Lower))
	}
	return at.Plus(flow.Time(j.bounds.Lower)), at.Plus(flow.Time(j.bounds.Upper))
}

// expiry returns the watermark from which no match for a row can arrive.
func (j *intervalJoin) expiry(side int, at flow.Time) flow.Time {
	return at.Plus(j.retention[side])
}

func (j *intervalJoin) process(side int, h flow.Hash, key, row string) error {
	j.busy = true
	defer func() { j.busy = false }()
	at, ok := j.rowTime(side, row)
	if ok && at.Plus(flow.Time(j.bounds.Lag[side])) <= j.CurrentWatermark {
		j.DropLate(1, at.Plus(flow.Time(j.bounds.Lag[side])))
		return nil
	}
	k := rows.Key{Hash: h, Key: key}
	matched := false
	if ok {
		var err error
		if matched, err = j.probe(side, k, row, at); err != nil {
			return err
		}
	}
	switch {
	case matched && j.kind == logical.Semi && side == 0:
		return j.emit(side, row, noRow, 1)
	case matched && j.kind == logical.Anti && side == 0:
	case ok && j.expiry(side, at) > j.CurrentWatermark:
		if j.filtering() && side == 0 || j.preserved(side) && !matched {
			j.store(side, k, at, row, 1, false)
		} else {
			j.bufferRow(side, k, at, row)
		}
	case !matched && j.preserved(side):
		return j.emit(side, row, noRow, 1)
	}
	return nil
}

func (j *intervalJoin) store(side int, k rows.Key, at flow.Time, row string, copies int64, matched bool) {
	k.Slice = j.sliceOf(at)
	counts := rows.Counts{copies}
	switch {
	case !j.preserved(side):
	case matched:
		counts[matchedCount] = 1
	case k.Slice <= j.progress[side].scanned:
		j.Timers.Add(k.Hash, k.Key, struct{}{}, j.expiry(side, at))
	}
	j.lastSlice[side] = max(j.lastSlice[side], k.Slice)
	j.cursors[side].Append(k, j.order(at-j.startOf(k.Slice)), row, counts)
}

// probe joins a row with the stored rows of the other side in its time range, and reports whether any matched.
func (j *intervalJoin) probe(side int, k rows.Key, row string, at flow.Time) (matched bool, _ error) {
	earliest, latest := j.matchRange(side, at)
	last := j.sliceOf(latest)
	for k.Slice = j.sliceOf(earliest); k.Slice <= last; k.Slice++ {
		stored, err := j.probeTable(side, k, row, earliest, latest)
		if err != nil || stored && j.filtering() && side == 0 {
			return stored, err
		}
		buffered, err := j.probeBuffer(side, k, row, earliest, latest)
		if err != nil || buffered && j.filtering() {
			return buffered, err
		}
		matched = matched || stored || buffered
		earliest = j.startOf(k.Slice + 1)
	}
	return matched, nil
}

// probeTable joins a row with the rows that the other side's table has in one slice, which contains earliest.
func (j *intervalJoin) probeTable(side int, k rows.Key, row string, earliest, latest flow.Time) (matched bool, _ error) {
	if k.Slice > j.lastSlice[1-side] {
		return false, nil
	}
	c := j.cursors[1-side]
	start := j.startOf(k.Slice)
	for ok := c.Seek(k, j.order(earliest-start)); ok && start+timeOf(c.Order()) <= latest; ok = c.Next() {
		match, err := j.joinStored(side, row)
		if err != nil || match && j.filtering() && side == 0 {
			return match, err
		}
		matched = matched || match
	}
	return matched, nil
}

// joinStored joins a row with the one at the other side's cursor, and reports whether they match.
func (j *intervalJoin) joinStored(side int, row string) (bool, error) {
	c := j.cursors[1-side]
	other := c.Row()
	counts := c.Counts()
	match, err := j.matches(side, row, other, counts[copiesCount])
	switch {
	case err != nil || !match || j.filtering() && side == 0:
		return match, err
	case j.filtering(): // The first match decides whether a left row is in the result.
		c.Delete()
		if j.kind == logical.Anti {
			return true, nil
		}
		return true, j.emit(0, other, noRow, counts[copiesCount])
	case j.preserved(1-side) && counts[matchedCount] == 0:
		counts[matchedCount] = 1
		c.SetCounts(counts)
	}
	return true, j.emit(side, row, other, counts[copiesCount])
}
