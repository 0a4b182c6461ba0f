package join

import (
	"encoding/binary"
	"errors"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// timedJoin is what interval and temporal joins have in common: the rows of both sides are stored by key in event-time
// order.
type timedJoin struct {
	joinCore
	timeColumns [2]int
	tables      [2]*rows.Table
	cursors     [2]*rows.Cursor
	buffer      []byte
}

// timedJoinStates returns the states of a [timedJoin], including those that it migrates.
func timedJoinStates() (states []graph.State) {
	for _, side := range sideNames {
		states = append(states, opgraph.RowsState(side+" input"), opgraph.MultisetState(side+" rows"))
		states = append(states, ordered.States(side+" rows")...)
	}
	return append(states, opgraph.TimerState)
}

// timedRowStorer stores count copies of a row.
type timedRowStorer func(side int, k rows.Key, at flow.Time, row string, count int64)

// open declares the state, and passes the rows in the layouts of earlier releases to store.
func (j *timedJoin) open(ctx *operator.Context, store timedRowStorer) (err error) {
	if err := errors.Join(j.Operator.Open(ctx), j.OpenEventTime(ctx)); err != nil {
		return err
	}
	for side, name := range sideNames {
		j.tables[side], err = rows.Open(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name + " input"})
		if err != nil {
			return err
		}
		j.cursors[side] = j.tables[side].Cursor()
		if err := migrateTimedSide(ctx, side, store); err != nil {
			return err
		}
	}
	return nil
}

// migrateTimedSide reads a map state and multisets. In both, a row follows its time in 8 big-endian bytes; the multisets
// have the sign bit inverted.
func migrateTimedSide(ctx *operator.Context, side int, store timedRowStorer) error {
	entries := func(inverted uint64) func(rows.Key, string, int64) {
		return func(k rows.Key, entry string, count int64) {
			store(side, k, flow.Time(binary.BigEndian.Uint64([]byte(entry[:8]))^inverted), entry[8:], count)
		}
	}
	name := sideNames[side] + " rows"
	if err := rows.Migrate(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: name}, entries(0)); err != nil {
		return err
	}
	return ordered.Migrate(ctx.State, ctx.Operator, name, entries(1<<63))
}

// rowTime returns the event time of an input row, or false if it is NULL.
func (j *timedJoin) rowTime(side int, row string) (flow.Time, bool) {
	at, ok := rowenc.IntegerIn(row, j.types[side], j.timeColumns[side])
	return flow.Time(at), ok
}

// order encodes a time as the start of an entry's order. It is valid until the next call.
func (j *timedJoin) order(at flow.Time) string {
	j.buffer = rows.AppendInteger(j.buffer[:0], int64(at))
	return rowenc.Lent(j.buffer)
}

// timeOf decodes what [timedJoin.order] has encoded.
func timeOf(order string) flow.Time {
	at, _ := rows.CutInteger(order)
	return flow.Time(at)
}
