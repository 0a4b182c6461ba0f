package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/rows"
)

// temporalJoin joins each left row with the version of its key that was valid at the row's event time. A row is
// buffered until the watermark shows that no earlier version can arrive. Of the versions that the watermark has passed,
// only the latest is retained.
type temporalJoin struct {
	timedJoin
	node *logical.TemporalJoin
	// rowLag and lag are added to an event time to get the watermark from which no left row, and no row of either side,
	// can arrive with that time.
	rowLag, lag flow.Time
	// current is at the latest version that joinKey has passed.
	current *rows.Cursor
}

func newTemporalJoin(n *logical.TemporalJoin, rowLag, lag int64) *temporalJoin {
	return &temporalJoin{timedJoin: timedJoin{joinCore: newJoinCore(n.Join(), nil), timeColumns: n.Times},
		node: n, rowLag: flow.Time(rowLag), lag: flow.Time(lag)}
}

func (j *temporalJoin) Open(ctx *operator.Context) error {
	if err := j.open(ctx, j.store); err != nil {
		return err
	}
	j.current = j.tables[1].Cursor()
	j.ExportRows(exportTemporalJoin)
	return nil
}

func (j *temporalJoin) Inlet(p flow.Port) any { return &streamJoinInlet{&j.joinCore, int(p), j} }

func (j *temporalJoin) process(side int, h flow.Hash, key, row string) error {
	at, ok := j.rowTime(side, row)
	upsert := side == 1 && j.node.Upserts
	if upsert && !ok {
		at = j.CurrentWatermark
		ok = true
		if written, known := rowenc.IntegerIn(row, j.types[1], j.node.ChangeTime); known {
			at = flow.Time(written)
		}
	}
	switch {
	case !ok && j.preserved(side):
		return j.emit(side, row, noRow, 1)
	case !ok:
	case side == 0 && at.Plus(j.rowLag) <= j.CurrentWatermark:
		j.DropLate(1, at.Plus(j.rowLag))
	default:
		k := rows.Key{Hash: h, Key: key}
		// Only the earliest left row needs a timer, because each timer sets the next one when it fires.
		if side == 1 || !j.cursors[0].Seek(k, "") || at < timeOf(j.cursors[0].Order()) {
			j.Timers.Add(h, key, struct{}{}, at.Plus(j.lag))
		}
		if upsert {
			j.deleteSuperseded(k, at)
		}
		j.store(side, k, at, row, 1)
	}
	return nil
}

// store adds a left row or a version. Of the versions with one time, the greatest encoded row counts, so that the result
// does not depend on the order of their arrival.
func (j *temporalJoin) store(side int, k rows.Key, at flow.Time, row string, count int64) {
	c := j.cursors[side]
	order := j.order(at)
	if side == 0 {
		c.Append(k, order, row, rows.Counts{count})
	} else if !c.Find(k, order) || row > c.Row() {
		c.Put(k, order, row, rows.Once())
	}
}

// deleteSuperseded deletes the versions that an upsert replaces: one with the same time, and deletions directly after it.
// These have arrived earlier, and seem later only because they have the time of their message.
func (j *temporalJoin) deleteSuperseded(k rows.Key, at flow.Time) {
	c := j.cursors[1]
	for ok := c.Seek(k, j.order(at)); ok; ok = c.Next() {
		version := c.Row()
		if version == noRow { // The store has failed.
			return
		}
		if _, timed := j.rowTime(1, version); timed && timeOf(c.Order()) != at {
			return
		}
		c.Delete()
	}
}

// Watermark emits the rows whose versions are known.
func (j *temporalJoin) Watermark(t flow.Time) (flow.Time, error) {
	if j.Stopped { // some versions may not have been read
		return t, nil
	}
	j.CurrentWatermark = max(j.CurrentWatermark, t)
	return t, j.fireTimers(t, j.joinKey)
}

// joinKey merges the due rows of a key with its versions. It deletes those rows, and the superseded versions.
func (j *temporalJoin) joinKey(h flow.Hash, key string, _ flow.Time) error {
	k := rows.Key{Hash: h, Key: key}
	left := j.cursors[0]
	next := j.cursors[1]
	hasNext := next.Seek(k, "")
	hasCurrent := false
	due := func(c *rows.Cursor) bool { return timeOf(c.Order()).Plus(j.lag) <= j.CurrentWatermark }
	passVersions := func(until flow.Time) {
		for ; hasNext && due(next) && timeOf(next.Order()) <= until; hasNext = next.Next() {
			if hasCurrent {
				j.current.Delete()
			}
			hasCurrent = j.current.Find(k, next.Order())
		}
	}
	for ok := left.Seek(k, ""); ok; ok = left.Next() {
		at := timeOf(left.Order())
		if !due(left) {
			j.Timers.Add(h, key, struct{}{}, at.Plus(j.lag))
			break
		}
		passVersions(at)
		version := noRow
		if hasCurrent {
			version = j.current.Row()
		}
		if hasCurrent || j.preserved(0) {
			if err := j.emit(0, left.Row(), version, left.Counts()[copiesCount]); err != nil {
				return err
			}
		}
		left.Delete()
	}
	passVersions(flow.MaxTime)
	return nil
}
