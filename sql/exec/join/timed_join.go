package join

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
)

// timedJoin is what interval and temporal joins have in common: the rows of both sides are stored by key in event-time
// order. An entry is the time, as 8 big-endian bytes with the sign bit inverted, followed by the encoded row.
type timedJoin struct {
	joinCore
	timeColumns [2]int
	rows        [2]multisets
	buffer      []byte
}

const timePrefix = 8

// timedJoinStates returns the states of a [timedJoin].
func timedJoinStates() []graph.State {
	return slices.Concat(multisetStates("left rows"), multisetStates("right rows"), []graph.State{opgraph.TimerState})
}

func (j *timedJoin) Open(ctx *operator.Context) error {
	if err := j.Operator.Open(ctx); err != nil {
		return err
	}
	// Legacy entries have the time in two's complement.
	convert := func(legacy string) string { return string([]byte{legacy[0] ^ 0x80}) + legacy[1:] }
	for side := range j.rows {
		if err := j.rows[side].open(ctx, sideNames[side]+" rows", convert); err != nil {
			return err
		}
	}
	return j.EventTime.OpenEventTime(ctx)
}

func (j *timedJoin) prefetch(hashes []flow.Hash) {
	j.rows[0].Prefetch(hashes)
	j.rows[1].Prefetch(hashes)
}

// rowTime returns the event time of an input row, or false if it is NULL.
func (j *timedJoin) rowTime(side int, row string) (flow.Time, bool) {
	at, ok := rowenc.IntegerIn(row, j.types[side], j.timeColumns[side])
	return flow.Time(at), ok
}

// entry encodes a row, or with [noRow] a lower bound for the rows of a time. It is valid until the next call.
func (j *timedJoin) entry(at flow.Time, row string) string {
	j.buffer = append(binary.BigEndian.AppendUint64(j.buffer[:0], uint64(at)^1<<63), row...)
	return rowenc.Lent(j.buffer)
}

// timeAt returns the time of the entry at a cursor.
func timeAt(c *ordered.Cursor) flow.Time {
	return flow.Time(binary.BigEndian.Uint64([]byte(c.Value()[:timePrefix])) ^ 1<<63)
}

// rowAt returns the row at a cursor in a form that the output may reference.
func (j *timedJoin) rowAt(c *ordered.Cursor) string { return j.output.Retain(c.Value()[timePrefix:]) }

// precedesAll reports whether a time is earlier than that of all stored rows. Only the earliest row of a side needs a
// timer, because each timer sets the next one when it fires.
func precedesAll(rows *ordered.Set, at flow.Time) bool {
	c := rows.Seek("")
	return !c.Valid() || at < timeAt(&c)
}

// deleteBefore deletes the rows that precede a cursor.
func (j *timedJoin) deleteBefore(rows *ordered.Set, c *ordered.Cursor) {
	if !c.Valid() {
		rows.Clear()
		return
	}
	j.buffer = append(j.buffer[:0], c.Value()...)
	rows.DeleteBefore(rowenc.Lent(j.buffer))
}
