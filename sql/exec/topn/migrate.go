package topn

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// Earlier releases stored a partition as an unsorted list of rows, or as a multiset of sort keys with their rows. A
// dense_rank could have a second multiset, of the sort keys alone. All of them break ties as a [ranking] does.
const formerLists, formerRanking, formerPeers = "rows", "ranking", "peers"

// formerStates returns the states that migrate deletes. A checkpoint is refused if it has states that are not declared.
func (s *topNSpec) formerStates() []graph.State {
	states := append(ordered.States(formerRanking), opgraph.ValueState(formerLists, "[]string"))
	if s.Name == "dense_rank" {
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
		t.sortValues.ReadSome(row, t.sortColumns)
		t.sortValues.Rows++
		sortValues := t.sortValues.Lend()
		t.scratch = sortkey.Append(t.scratch[:0], t.order, &sortValues, 0)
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
