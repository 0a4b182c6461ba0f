package join

import (
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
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
}

func newTemporalJoin(n *logical.TemporalJoin, rowLag, lag int64) *temporalJoin {
	return &temporalJoin{timedJoin: timedJoin{joinCore: newJoinCore(n.Join(), nil), timeColumns: n.Times},
		node: n, rowLag: flow.Time(rowLag), lag: flow.Time(lag)}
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
		rows := j.rows[side].Of(h, key)
		if side == 1 || precedesAll(&rows, at) {
			j.Timers.Add(h, key, struct{}{}, at.Plus(j.lag))
		}
		if upsert {
			j.deleteSuperseded(&rows, at)
		}
		rows.Add(j.entry(at, row), 1)
	}
	return nil
}

// deleteSuperseded deletes the versions that an upsert replaces: one with the same time, and deletions directly after it.
// These have arrived earlier, and seem later only because they have the time of their message.
func (j *temporalJoin) deleteSuperseded(versions *ordered.Set, at flow.Time) {
	for c := versions.Seek(j.entry(at, noRow)); c.Valid(); c = versions.Seek(j.entry(at, noRow)) {
		if _, timed := j.rowTime(1, c.Value()[timePrefix:]); timed && timeAt(&c) != at {
			return
		}
		versions.Add(strings.Clone(c.Value()), -c.Count())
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

// joinKey merges the due rows of a key with its versions. It then deletes those rows, and the superseded versions.
func (j *temporalJoin) joinKey(h flow.Hash, key string) error {
	rows, versions := j.rows[0].Of(h, key), j.rows[1].Of(h, key)
	due := func(c *ordered.Cursor) bool { return c.Valid() && timeAt(c).Plus(j.lag) <= j.CurrentWatermark }
	next := versions.Seek("")
	current, passed := next, 0
	r, joined := rows.Seek(""), false
	for ; due(&r); r.Next() {
		for joined = true; next.Valid() && timeAt(&next) <= timeAt(&r); next.Next() {
			current = next
			passed++
		}
		version := noRow
		if passed > 0 {
			version = j.rowAt(&current)
		} else if !j.preserved(0) {
			continue
		}
		if err := j.emit(0, j.rowAt(&r), version, r.Count()); err != nil {
			return err
		}
	}
	for ; due(&next); next.Next() {
		current = next
		passed++
	}
	if passed > 1 {
		j.deleteBefore(&versions, &current)
	}
	if !joined {
		return nil
	}
	if r.Valid() {
		j.Timers.Add(h, key, struct{}{}, timeAt(&r).Plus(j.lag))
	}
	j.deleteBefore(&rows, &r)
	return nil
}
