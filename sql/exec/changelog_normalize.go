package exec

import (
	"cmp"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

func (b *build) changelogNormalize(n *logical.ChangelogNormalize) ([]graph.Edge, error) {
	bounded := !b.Op.Unbounded
	types := logical.ColumnTypes(n.Columns())
	wanted := make([]bool, len(types))
	wanted[n.Deleted] = true
	return opgraph.PartitionedOperator(b.Builder, "upserts", func() (*changelogNormalize, error) {
		return &changelogNormalize{node: n, bounded: bounded, output: base.NewChangeBuilder(types), flags: rowenc.NewBuilder(types), wanted: wanted}, nil
	}, opgraph.ValueState("current", "string"))
}

// changelogNormalize stores the current row of each key. Over a stream it emits each change, and over a bounded input the
// final rows.
type changelogNormalize struct {
	base.Operator[table.Chunk]
	node    *logical.ChangelogNormalize
	bounded bool
	current *state.Cells[string, struct{}, string]
	output  *base.ChangeBuilder
	flags   *rowenc.Builder // decodes the wanted column, which marks deletions
	wanted  []bool
	hashes  []flow.Hash
}

func (c *changelogNormalize) Open(ctx *operator.Context) (err error) {
	if err := c.Operator.Open(ctx); err != nil {
		return err
	}
	c.current, err = state.NewCells[string, struct{}, string](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "current"})
	return err
}

func (c *changelogNormalize) Inlet(flow.Port) any { return c }

func (c *changelogNormalize) Receive(b *flow.Batch[rowenc.Encoded]) error {
	c.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, in := range b.Values {
		c.flags.ReadSome(in.Row, c.wanted)
		c.flags.Rows++
	}
	hashes := operator.HashesOf(b, base.HashRecords, c.hashes[:0])
	deleted := c.flags.Lend().Columns[c.node.Deleted].Bools
	for i, in := range b.Values {
		row, fresh := c.current.Ref(hashes[i], in.Key, struct{}{})
		if !fresh && c.supersedes(*row, in.Row) {
			continue
		}
		if !fresh && !c.bounded {
			c.add(*row, true)
		}
		if deleted[i] {
			c.current.Delete(hashes[i], in.Key, struct{}{})
		} else {
			*row = strings.Clone(in.Row)
			if !c.bounded {
				c.add(*row, false)
			}
		}
		if err := c.sendIfFull(); err != nil {
			return err
		}
	}
	return c.Send(c.output.Take())
}

// supersedes reports whether the stored row of a key is newer than one that has arrived after it.
func (c *changelogNormalize) supersedes(stored, arrived string) bool {
	order := func(column int) int {
		a, _ := rowenc.IntegerIn(stored, c.output.Types, column)
		b, _ := rowenc.IntegerIn(arrived, c.output.Types, column)
		return cmp.Compare(a, b)
	}
	return order(c.node.Partition) != 0 && order(c.node.Time) > 0
}

func (c *changelogNormalize) add(row string, retracted bool) {
	c.output.Read(row, 0, len(c.output.Types))
	c.output.EndRow(retracted)
}

// sendIfFull leaves room for both halves of an update.
func (c *changelogNormalize) sendIfFull() error {
	if c.output.Rows < eval.RowsPerChunk-1 {
		return nil
	}
	return c.Send(c.output.Take())
}

// Replay implements [base.Replayer]. Over a bounded input it also deletes the rows.
func (c *changelogNormalize) Replay() error {
	for _, k := range base.KeysOf(c.current) {
		c.add(*c.current.Find(k.Hash, k.Key, struct{}{}), false)
		if c.bounded {
			c.current.Delete(k.Hash, k.Key, struct{}{})
		}
		if err := c.sendIfFull(); err != nil {
			return err
		}
		c.State.Step() // stay within the memory budget
	}
	return c.Send(c.output.Take())
}

// Watermark holds back event time while the rows of a bounded input are not final.
func (c *changelogNormalize) Watermark(t flow.Time) (flow.Time, error) {
	if c.bounded {
		return flow.MinTime, nil
	}
	return t, nil
}

func (c *changelogNormalize) EndInput(flow.Port) error {
	if c.bounded && !c.Stopped {
		if err := c.Replay(); err != nil {
			return err
		}
		return c.Task.Advance(c, flow.MaxTime)
	}
	return nil
}
