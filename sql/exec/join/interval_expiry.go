package join

import (
	"math"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/rows"
)

// scanStep is the number of entries after which a scan lets the store enforce its memory budget.
const scanStep = 1024

// sliceProgress records how far the slices of one side have expired. It is not stored, because repeating the work after a
// restore has no effect.
type sliceProgress struct {
	// scanned is the last slice whose unmatched rows have been emitted or have timers.
	scanned int64
	// dropped is the last slice that has been deleted.
	dropped int64
}

// Watermark emits the expired rows of preserved sides that were never matched, and deletes the expired slices.
//
// An unmatched row must precede the watermark at which it expires, or it would be late downstream. A slice is therefore
// scanned when its first time expires. Only the rows that are unmatched then, and expire later, need a timer.
func (j *intervalJoin) Watermark(t flow.Time) (flow.Time, error) {
	j.busy = true
	defer func() { j.busy = false }()
	j.CurrentWatermark = max(j.CurrentWatermark, t)
	if err := j.fireTimers(t, j.expireKey); err != nil {
		return t, err
	}
	for side := range j.tables {
		j.dropBuffered(side)
		if err := j.expireSlices(side); err != nil {
			return t, err
		}
	}
	return t, j.flush()
}

func (j *intervalJoin) expireSlices(side int) error {
	p := &j.progress[side]
	expired := j.CurrentWatermark.Plus(-j.retention[side])
	if expired == flow.MinTime {
		return nil
	}
	reached := sliceProgress{scanned: j.sliceOf(expired), dropped: j.sliceOf(expired.Plus(1)) - 1}
	if j.CurrentWatermark == flow.MaxTime {
		reached = sliceProgress{scanned: math.MaxInt64, dropped: math.MaxInt64}
		p.scanned = p.dropped // A timer at the end of time does not identify its rows.
	}
	if j.preserved(side) && reached.scanned > p.scanned {
		if err := j.scanUnmatched(side, p.scanned+1, reached.scanned); err != nil {
			return err
		}
	}
	if reached.dropped > p.dropped && !j.tables[side].Empty() {
		j.tables[side].DropSlices(reached.dropped, func() { j.State.Step() })
	}
	*p = reached
	return nil
}

func (j *intervalJoin) scanUnmatched(side int, first, last int64) error {
	c := j.cursors[side]
	visited := 0
	for order := range c.Slices(first, last) {
		if c.Counts()[matchedCount] == 0 {
			k := c.Key()
			expiry := j.expiry(side, j.startOf(k.Slice)+timeOf(order))
			if expiry > j.CurrentWatermark {
				j.Timers.Add(k.Hash, k.Key, struct{}{}, expiry)
			} else if err := j.emitUnmatched(side); err != nil {
				return err
			}
		}
		visited++
		if visited%scanStep == 0 {
			j.State.Step()
		}
	}
	return nil
}

// expireKey emits the unmatched rows of a key that expire at a timer's time.
func (j *intervalJoin) expireKey(h flow.Hash, key string, expiry flow.Time) error {
	for side, c := range j.cursors {
		if !j.preserved(side) {
			continue
		}
		at := expiry.Plus(-j.retention[side])
		k := rows.Key{Hash: h, Key: key, Slice: j.sliceOf(at)}
		offset := at - j.startOf(k.Slice)
		for ok := c.Seek(k, j.order(offset)); ok && timeOf(c.Order()) == offset; ok = c.Next() {
			if c.Counts()[matchedCount] != 0 {
				continue
			}
			if err := j.emitUnmatched(side); err != nil {
				return err
			}
		}
	}
	return nil
}

// emitUnmatched emits and deletes the row at the cursor of a side.
func (j *intervalJoin) emitUnmatched(side int) error {
	c := j.cursors[side]
	err := j.emit(side, c.Row(), noRow, c.Counts()[copiesCount])
	c.Delete()
	return err
}
