package topn

import (
	"bytes"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// rankSorted computes rank or dense_rank over rows that arrive in sort order, and never retracts a row.
type rankSorted struct {
	base.Operator[table.Chunk]
	node   *logical.Rank
	order  []sortkey.Column
	last   *state.Cells[string, struct{}, lastRank]
	input  *base.ChangeBuilder
	output *rowenc.Builder
	hashes []flow.Hash
	key    []byte
}

// lastRank describes the latest row of a partition. The names of its fields are part of the state format.
type lastRank struct {
	Rows, Rank int64
	Key        []byte
}

func newRankSorted(n *logical.Rank) *rankSorted {
	types := logical.ColumnTypes(n.Input.Columns())
	r := &rankSorted{node: n, input: base.NewChangeBuilder(types), output: rowenc.NewBuilder(logical.ColumnTypes(n.Columns()))}
	for _, k := range n.Keys {
		r.order = append(r.order, sortkey.Column{Index: k.Column, Type: types[k.Column]})
	}
	return r
}

func (r *rankSorted) Open(ctx *operator.Context) (err error) {
	if err = r.Operator.Open(ctx); err == nil {
		r.last, err = state.NewCells[string, struct{}, lastRank](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "last rank"})
	}
	return err
}

func (r *rankSorted) Inlet(flow.Port) any { return r }

func (r *rankSorted) Receive(b *flow.Batch[rowenc.Encoded]) error {
	r.Metrics.RecordsIn.Add(int64(len(b.Values)))
	rows := r.input.Decode(b.Values)
	width := len(r.input.Types)
	hashes := operator.HashesOf(b, base.HashRecords, r.hashes[:0])
	for i, in := range b.Values {
		last, _ := r.last.Next(i, hashes, in.Key, struct{}{})
		r.key = sortkey.Append(r.key[:0], r.order, &rows, i)
		last.Rows++
		if !bytes.Equal(r.key, last.Key) {
			last.Key = append(last.Key[:0], r.key...)
			last.Rank++
			if r.node.Name == "rank" {
				last.Rank = last.Rows
			}
		}
		if r.node.Limit == 0 || last.Rank <= r.node.Limit {
			r.output.Read(in.Row, 0, width)
			ranks := &r.output.Columns[width]
			ranks.Integers = append(ranks.Integers, last.Rank)
			r.output.Rows++
		}
	}
	return r.Send(r.output.Take())
}
