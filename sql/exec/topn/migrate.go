package topn

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// Earlier releases stored a partition as an unsorted list of rows, or as a multiset of sort keys with their rows. A
// dense_rank could have a second multiset, of the sort keys alone. All of them break ties as a [ranking] does.
const formerLists, formerRanking, formerPeers = "rows", "ranking", "peers"

// hadPeers reports whether release 0.3.0 has that second multiset.
func (s *topNSpec) hadPeers() bool {
	return s.Name == "dense_rank" && (s.Limit > 16 || s.Limit == 0 && s.incremental())
}

// formerStates returns the states that migrate deletes. A checkpoint is refused if it has states that are not declared.
func (s *topNSpec) formerStates() []graph.State {
	states := append(ordered.States(formerRanking), opgraph.ValueState(formerLists, "[]string"))
	if s.hadPeers() {
		states = append(states, ordered.States(formerPeers)...)
	}
	return states
}

// migrate moves the rows that an earlier release has stored into the table.
func (t *topN) migrate(ctx *operator.Context) error {
	err := ordered.Migrate(ctx.State, ctx.Operator, formerRanking, func(k rows.Key, value string, count int64) {
		t.enter(k)
		sortKey, row := sortkey.SplitEntry(value)
		t.current.add(rankChange{value[:len(sortKey)+len(row)], row, count}, true)
	})
	if err != nil {
		return err
	}
	if err := ordered.Migrate(ctx.State, ctx.Operator, formerPeers, func(rows.Key, string, int64) {}); err != nil {
		return err
	}
	return rows.Migrate(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: formerLists}, t.migrateList)
}

func (t *topN) migrateList(k rows.Key, _ struct{}, list []string) {
	t.enter(k)
	for _, row := range list {
		t.scratch = t.appendSortKey(t.scratch[:0], t.sortValues, row)
		t.current.add(t.finishChange(0, row, 1), true)
	}
	t.truncate()
}

// migrateMember is the [base.MemberConverter] from a value of the former multiset to the order of its row.
func (t *topN) migrateMember(k rows.Key, former string) (member string, ok bool) {
	if former == base.WholeKey {
		return former, true
	}
	sortKey, row := sortkey.SplitEntry(former)
	c := t.current.cursor
	if !c.Seek(k, former[:len(sortKey)+len(row)]) || !c.HasRow(row) {
		return "", false
	}
	return c.Order(), true
}

// appendSortKey appends the sort key of one encoded row.
func (t *topN) appendSortKey(dst []byte, decoder *rowenc.Builder, row string) []byte {
	decoder.ReadSome(row, t.sortColumns)
	decoder.Rows++
	values := decoder.Lend()
	return sortkey.Append(dst, t.order, &values, 0)
}

// export is the reverse of migrate: see [rows.Exporter].
func (t *topN) export(to state.Store, op flow.OperatorID, table func(name string) *rows.Table) error {
	entries, err := ordered.Open(to, op, formerRanking)
	var peers *ordered.Multisets
	if err == nil && t.spec.hadPeers() {
		peers, err = ordered.Open(to, op, formerPeers)
	}
	if err != nil {
		return err
	}
	decoder := rowenc.NewBuilder(t.sortValues.Types)
	var entry []byte
	c := table(inputState).Cursor()
	for ok := c.Scan(0); ok; ok = c.Next() {
		k := c.Key()
		row := c.Row()
		if row == "" && len(t.order) > 0 { // It could not be read, which fails the snapshot.
			break
		}
		entry = t.appendSortKey(entry[:0], decoder, row)
		if peers != nil {
			set := peers.Of(k.Hash, k.Key)
			set.Add(rowenc.Lent(entry), 1-set.Count(rowenc.Lent(entry)))
		}
		entry = sortkey.FinishEntry(entry, len(entry), row)
		set := entries.Of(k.Hash, k.Key)
		set.Add(rowenc.Lent(entry), c.Counts()[copiesCount])
	}
	return nil
}
