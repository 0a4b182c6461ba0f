package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
)

// intervalJoin joins rows of two append-only streams whose event times differ by a bounded amount. Each row scans only
// its time range of the other side, and is stored until the watermark shows that no match can arrive. An unmatched row
// of an outer or anti join is emitted at that point, so the output is append-only too.
//
// On a preserved side, a negative count marks a row that has been matched.
type intervalJoin struct {
	timedJoin
	bounds *logical.IntervalBounds
	// granularity is the multiple to which timers are rounded up if they only delete state.
	granularity flow.Time
}

func newIntervalJoin(j *logical.Join, bounds *logical.IntervalBounds) *intervalJoin {
	return &intervalJoin{timedJoin: timedJoin{joinCore: newJoinCore(j, bounds.Residual), timeColumns: bounds.Columns},
		bounds: bounds, granularity: flow.Time(bounds.Upper-bounds.Lower) / 8}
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
	_, latest := j.matchRange(side, at)
	return latest.Plus(flow.Time(j.bounds.Lag[1-side]))
}

func (j *intervalJoin) process(side int, h flow.Hash, key, row string) error {
	at, ok := j.rowTime(side, row)
	if ok && at.Plus(flow.Time(j.bounds.Lag[side])) <= j.CurrentWatermark {
		j.DropLate(1, at.Plus(flow.Time(j.bounds.Lag[side])))
		return nil
	}
	matched := false
	if ok {
		var err error
		if matched, err = j.probe(side, h, key, row, at); err != nil {
			return err
		}
	}
	switch {
	case matched && j.kind == logical.Semi && side == 0:
		return j.emit(side, row, noRow, 1)
	case matched && j.kind == logical.Anti && side == 0:
	case ok && j.expiry(side, at) > j.CurrentWatermark:
		j.store(side, h, key, row, at, matched)
	case !matched && j.preserved(side):
		return j.emit(side, row, noRow, 1)
	}
	return nil
}

func (j *intervalJoin) store(side int, h flow.Hash, key, row string, at flow.Time, matched bool) {
	rows := j.rows[side].Of(h, key)
	if precedesAll(&rows, at) {
		j.scheduleExpiry(side, h, key, at)
	}
	entry, n := j.entry(at, row), int64(1)
	if matched && j.preserved(side) {
		n = -1
	}
	if previous := rows.Add(entry, n); previous*n < 0 {
		rows.Add(entry, -2*previous) // equal rows share one mark
	}
}

func (j *intervalJoin) scheduleExpiry(side int, h flow.Hash, key string, at flow.Time) {
	expiry, g := j.expiry(side, at), j.granularity
	if !j.preserved(side) && g > 0 && expiry < flow.MaxTime-g {
		expiry += g - 1 - (expiry%g+g-1)%g
	}
	j.Timers.Add(h, key, struct{}{}, expiry)
}

// probe joins a row with the stored rows of the other side in its time range, and reports whether any matched.
func (j *intervalJoin) probe(side int, h flow.Hash, key, row string, at flow.Time) (matched bool, err error) {
	earliest, latest := j.matchRange(side, at)
	others := j.rows[1-side].Of(h, key)
	for c := others.Seek(j.entry(earliest, noRow)); c.Valid() && timeAt(&c) <= latest; {
		match, err := j.matches(side, row, c.Value()[timePrefix:], max(c.Count(), -c.Count()))
		if err != nil || match && j.filtering() && side == 0 {
			return match, err
		}
		if !match {
			c.Next()
			continue
		}
		matched = true
		count := c.Count()
		switch {
		case !j.filtering():
			err = j.emit(side, row, j.rowAt(&c), max(count, -count))
		case j.kind == logical.Semi:
			err = j.emit(0, j.rowAt(&c), noRow, count)
		}
		switch {
		case err != nil:
			return true, err
		case j.filtering(): // the first match decides the fate of a left row
			j.adjust(&others, &c, -count)
		case j.preserved(1-side) && count > 0:
			j.adjust(&others, &c, -2*count)
		default:
			c.Next()
		}
	}
	return matched, nil
}

// adjust adds n to the count of the entry at a cursor, and moves the cursor to the next entry.
func (j *intervalJoin) adjust(rows *ordered.Set, c *ordered.Cursor, n int64) {
	j.buffer = append(append(j.buffer[:0], c.Value()...), ordered.Successor...)
	next := rowenc.Lent(j.buffer)
	rows.Add(next[:len(next)-len(ordered.Successor)], n)
	*c = rows.Seek(next)
}

// Watermark deletes the rows that have expired, and emits those of preserved sides that were never matched.
func (j *intervalJoin) Watermark(t flow.Time) (flow.Time, error) {
	j.CurrentWatermark = max(j.CurrentWatermark, t)
	return t, j.fireTimers(t, j.expire)
}

func (j *intervalJoin) expire(h flow.Hash, key string) error {
	for side := range j.rows {
		rows := j.rows[side].Of(h, key)
		c, expired := rows.Seek(""), false
		for ; c.Valid() && j.expiry(side, timeAt(&c)) <= j.CurrentWatermark; c.Next() {
			expired = true
			if j.preserved(side) && c.Count() > 0 {
				if err := j.emit(side, j.rowAt(&c), noRow, c.Count()); err != nil {
					return err
				}
			}
		}
		if c.Valid() { // even if nothing has expired: a match may have deleted the row that had the timer
			j.scheduleExpiry(side, h, key, timeAt(&c))
		}
		if expired {
			j.deleteBefore(&rows, &c)
		}
	}
	return nil
}
