package join

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// This file converts between the tables of a [streamJoin] and the states of releases up to 0.3.0, which
// docs/format/sql-state.md describes.

const formerLookups = "lookups"

// lastBlock is the last block of a list, whose rows are each prefixed by their length.
type lastBlock struct {
	Rows   []byte
	Number int64
}

// formerMultisets returns, for each count of a side's rows, the name of the multiset that had it, or "".
func (s *streamJoin) formerMultisets(side int) (names [len(rows.Counts{})]string) {
	names[copiesCount] = sideNames[side] + " rows"
	if s.countsPairs(side) {
		names[pairsCount] = sideNames[side] + " pairs"
	}
	if s.HasTTL() && emitsRowsAlone(s.kind, side) {
		names[orphansCount] = sideNames[side] + " orphans"
	}
	return names
}

// formerStates returns the states that migrate reads. A restore requires that the operator still declares them.
func (s *streamJoin) formerStates(side int) []graph.State {
	if s.strategy.BuildSide == 1-side {
		return ordered.States(formerLookups)
	}
	name := sideNames[side]
	states := []graph.State{opgraph.MultisetState(name + " rows"), opgraph.ValueState(name+" last", "exec.lastBlock"),
		opgraph.ValueState(name+" full", "[]uint8")}
	for _, multiset := range s.formerMultisets(side) {
		if multiset != "" {
			states = append(states, ordered.States(multiset)...)
		}
	}
	return states
}

// migrate moves the restored rows of a side into its table.
func (s *streamJoin) migrate(ctx *operator.Context, side int) error {
	if s.strategy.BuildSide == 1-side {
		return ordered.Migrate(ctx.State, ctx.Operator, formerLookups, s.migrateLookup)
	}
	to := s.sides[side]
	if s.HasTTL() || s.countsPairs(side) { // Other states refer to the rows, which must be cheap to find.
		defer func(input joinInput) { to.input = input }(to.input)
		to.input.appendOnly = false
	}
	named := func(suffix string) state.Descriptor {
		return state.Descriptor{Operator: ctx.Operator, Name: sideNames[side] + suffix}
	}
	addBlock := func(k rows.Key, _ int64, block []byte) {
		for rest := rowenc.Lent(block); rest != ""; {
			var row string
			row, rest = rowenc.CutText(rest)
			to.add(k, row, 1)
		}
	}
	err := errors.Join(
		rows.Migrate(ctx.State, named(" full"), addBlock),
		rows.Migrate(ctx.State, named(" last"), func(k rows.Key, _ struct{}, b lastBlock) { addBlock(k, b.Number, b.Rows) }),
		rows.Migrate(ctx.State, named(" rows"), func(k rows.Key, row string, n int64) { to.add(k, row, n) }))
	for count, name := range s.formerMultisets(side) {
		if name == "" || err != nil {
			continue
		}
		err = ordered.Migrate(ctx.State, ctx.Operator, name, func(k rows.Key, row string, n int64) {
			if count == copiesCount {
				to.add(k, row, n)
			} else if to.find(k, row) {
				counts := to.own.Counts()
				counts[count] = n
				to.own.SetCounts(counts)
			}
		})
	}
	return err
}

// orderOf converts a member of the former state TTL.
func (s *joinSide) orderOf(k rows.Key, row string) (order string, ok bool) {
	if !s.find(k, row) {
		return "", false
	}
	return s.own.Order(), true
}

// migrateLookup adds a probe row or one of its matches, which may come first.
func (s *streamJoin) migrateLookup(k rows.Key, value string, n int64) {
	probes := s.sides[0]
	row, match := rowenc.CutText(value)
	if !probes.find(k, row) {
		probes.insertHashed(k, row, 0)
	}
	if match == "" {
		probes.adjust(n)
		return
	}
	s.prefix = appendMatchPrefix(s.prefix[:0], probes.own.Order(), int64(binary.BigEndian.Uint64([]byte(match[:8]))))
	s.lookups.Append(k, rowenc.Lent(s.prefix), match[8:], rows.Counts{copiesCount: n})
}

// export is the reverse of migrate: see [rows.Exporter].
func (s *streamJoin) export(to state.Store, op flow.OperatorID, table func(name string) *rows.Table) (err error) {
	for side := 0; side < len(s.inputs) && err == nil; side++ {
		switch {
		case !s.stores(side):
		case s.strategy.BuildSide == 1-side:
			err = exportLookups(to, op, table(inputState(side)).Cursor(), table(matchesState).Cursor())
		case s.inputs[side].listed && !s.HasTTL():
			err = exportLists(to, op, sideNames[side], table(inputState(side)).Cursor())
		default:
			err = s.exportMultisets(to, op, side, table(inputState(side)).Cursor())
		}
	}
	return err
}

func (s *streamJoin) exportMultisets(to state.Store, op flow.OperatorID, side int, c *rows.Cursor) error {
	for count, name := range s.formerMultisets(side) {
		if name == "" {
			continue
		}
		sets, err := ordered.Open(to, op, name)
		if err != nil {
			return err
		}
		for ok := c.Scan(0); ok; ok = c.Next() {
			if n := c.Counts()[count]; n != 0 {
				k := c.Key()
				set := sets.Of(k.Hash, k.Key)
				set.Add(c.Row(), n)
			}
		}
	}
	return nil
}

func exportLists(to state.Store, op flow.OperatorID, name string, c *rows.Cursor) error {
	const blockBytes = 8 << 10
	last, err := state.NewCells[string, struct{}, lastBlock](to, state.Descriptor{Operator: op, Name: name + " last"})
	if err != nil {
		return err
	}
	full, err := state.NewCells[string, int64, []byte](to, state.Descriptor{Operator: op, Name: name + " full"})
	if err != nil {
		return err
	}
	for ok := c.Scan(0); ok; ok = c.Next() {
		k := c.Key()
		row := c.Row()
		b, _ := last.Ref(k.Hash, k.Key, struct{}{})
		for range c.Counts()[copiesCount] {
			if len(b.Rows) >= blockBytes {
				full.Put(k.Hash, k.Key, b.Number, b.Rows)
				*b = lastBlock{Number: b.Number + 1}
			}
			b.Rows = rowenc.AppendText(b.Rows, row)
		}
	}
	return nil
}

func exportLookups(to state.Store, op flow.OperatorID, probes, matches *rows.Cursor) error {
	sets, err := ordered.Open(to, op, formerLookups)
	if err != nil {
		return err
	}
	for ok := probes.Scan(0); ok; ok = probes.Next() {
		k := probes.Key()
		set := sets.Of(k.Hash, k.Key)
		row := slices.Clip(rowenc.AppendText(nil, probes.Row()))
		set.Add(string(row), probes.Counts()[copiesCount])
		prefix := string(rowenc.AppendText(nil, probes.Order()))
		for ok := matches.Seek(k, prefix); ok && strings.HasPrefix(matches.Order(), prefix); ok = matches.Next() {
			number, _ := rows.CutInteger(matches.Order()[len(prefix):])
			set.Add(string(binary.BigEndian.AppendUint64(row, uint64(number)))+matches.Row(), matches.Counts()[copiesCount])
		}
	}
	return nil
}
