package join

import (
	"encoding/binary"
	"math"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// This file converts the tables of a [timedJoin] to the states of release 0.3.0: see [rows.Exporter].

// exportTimedSides calls add for each entry of both sides, with the multiset of its key. A key's entries are in time order.
func exportTimedSides(to state.Store, op flow.OperatorID, table func(string) *rows.Table,
	add func(side int, set *ordered.Set, c *rows.Cursor, order string),
) error {
	for side, name := range sideNames {
		sets, err := ordered.Open(to, op, name+" rows")
		if err != nil {
			return err
		}
		c := table(inputState(side)).Cursor()
		for order := range c.Slices(math.MinInt64, math.MaxInt64) {
			k := c.Key()
			set := sets.Of(k.Hash, k.Key)
			add(side, &set, c, order)
		}
	}
	return nil
}

func formerTimedValue(at flow.Time, row string) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(at)^1<<63)) + row
}

// export also replaces the timers, because that release needs one for the earliest row of each key and side.
func (j *intervalJoin) export(to state.Store, op flow.OperatorID, table func(string) *rows.Table) error {
	timers, err := state.NewTimers[string, struct{}](to, state.Descriptor{Operator: op, Name: opgraph.TimerState.Name})
	if err != nil {
		return err
	}
	return exportTimedSides(to, op, table, func(side int, set *ordered.Set, c *rows.Cursor, order string) {
		k := c.Key()
		at := j.startOf(k.Slice) + timeOf(order)
		if set.Empty() {
			timers.Add(k.Hash, k.Key, struct{}{}, j.expiry(side, at))
		}
		value := formerTimedValue(at, c.Row())
		previous := set.Count(value)
		count := max(previous, -previous) + c.Counts()[copiesCount]
		if previous < 0 || c.Counts()[matchedCount] != 0 {
			count = -count
		}
		set.Add(value, count-previous)
	})
}

func exportTemporalJoin(to state.Store, op flow.OperatorID, table func(string) *rows.Table) error {
	return exportTimedSides(to, op, table, func(_ int, set *ordered.Set, c *rows.Cursor, order string) {
		set.Add(formerTimedValue(timeOf(order), c.Row()), c.Counts()[copiesCount])
	})
}
