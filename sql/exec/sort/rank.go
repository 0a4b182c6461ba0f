package sort

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// WindowKeys returns the keys by which the input of a window function is sorted.
func WindowKeys(partition []int, order []logical.SortKey, types []table.Type) []Key {
	order = slices.DeleteFunc(slices.Clone(order), func(k logical.SortKey) bool { return slices.Contains(partition, k.Column) })
	return append(GroupingKeys(partition, types), KeysOf(order, types)...)
}

// rankKeys returns the keys by which the input of a ranking function is sorted.
func rankKeys(n *logical.Rank, types []table.Type) []Key {
	keys := WindowKeys(n.Partition, n.Keys, types)
	if n.Name == "row_number" {
		return withTieBreak(keys, types)
	}
	return keys
}

// ranker is the stage that appends row_number, rank or dense_rank to sorted rows, and drops those beyond the limit.
type ranker struct {
	node       *logical.Rank
	boundaries *Boundaries
	emit       Emit
	// number is the row number of the previous row, and rank its result.
	number, rank int64

	ranks    []int64
	selected []int32
	columns  []table.Vector
}

func newRanker(n *logical.Rank, emit Emit) *ranker {
	types := logical.ColumnTypes(n.Input.Columns())
	var order []Key
	if n.Name != "row_number" {
		order = KeysOf(n.Keys, types)
	}
	return &ranker{node: n, boundaries: NewBoundaries(GroupingKeys(n.Partition, types), order), emit: emit}
}

func (r *ranker) Add(c *table.Chunk) error {
	rows := eval.Selection(c)
	if len(rows) == 0 {
		return nil
	}
	r.ranks = grown(r.ranks, c.Rows)
	r.count(rows, r.boundaries.Next(c.Columns, rows))
	if limit := r.node.Limit; limit > 0 {
		r.selected = grown(r.selected, len(rows))
		n := 0
		for _, row := range rows {
			r.selected[n] = row
			n += function.Bit(r.ranks[row] <= limit)
		}
		rows = r.selected[:n]
	}
	r.columns = append(append(r.columns[:0], c.Columns...), table.Vector{Integers: r.ranks})
	return r.emit.Rows(r.columns, c.Rows, rows)
}

func (r *ranker) count(rows []int32, flags []byte) {
	dense := r.node.Name == "dense_rank"
	always := byte(function.Bit(r.node.Name == "row_number"))
	number := r.number
	rank := r.rank
	for i, flag := range flags {
		continues := -int64(function.Bit(flag != NewPartition))
		number = number&continues + 1
		if dense {
			rank = rank&continues + int64(flag&NewPeers)
		} else if flag|always != 0 {
			rank = number
		}
		r.ranks[rows[i]] = rank
	}
	r.number = number
	r.rank = rank
}

func (*ranker) Finish() error { return nil }
func (*ranker) Close() error  { return nil }
