package sort

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// sortSpec describes a parallel sort: a partialSort in each input task, followed by one mergeSort.
type sortSpec struct {
	keys    []Key
	types   []table.Type // of the input
	visible int          // the number of leading columns that are emitted
	// limit is the number of rows to read from the sorted input, including the offset.
	limit, offset int64
	rank          *logical.Rank // nil for ORDER BY
	checkpointed  bool
}

// sortSpecOf describes the sort for a Sort, or for a Rank without partitions.
func sortSpecOf(n logical.Node) *sortSpec {
	s := &sortSpec{limit: noLimit, types: logical.ColumnTypes((*n.Children()[0]).Columns())}
	switch n := n.(type) {
	case *logical.Sort:
		s.keys = KeysOf(n.Keys, s.types)
		s.visible = len(n.Columns())
		s.offset = n.Offset
		if n.Limit >= 0 {
			s.limit = n.Limit + min(n.Offset, noLimit-n.Limit)
		}
	case *logical.Rank:
		s.keys = rankKeys(n, s.types)
		s.visible = len(s.types)
		s.rank = n
		s.limit = cmp.Or(n.Limit, noLimit)
	}
	return s
}

// maxRunBytes is the most memory for one run. Larger runs sort more slowly, and would keep the merger waiting.
const maxRunBytes = 64 << 20

// partialSort sorts the rows of one task into runs. It has no state, because it sends its rows before each barrier.
// With a limit, it retains about twice as many rows.
type partialSort struct {
	base.Operator[sortop.Block]
	spec   *sortSpec
	buffer *buffer
	memory *mempool.Reservation
	batch  flow.Batch[sortop.Block]

	// The remaining fields are for a limit. last has the keys of the last row within it, once there are enough rows.
	threshold        *thresholdFilter
	last             []table.Vector
	compare          rowComparator
	spare            *block.Block
	selected, picked []int32
	key              vector.Buffer
}

func newPartialSort(spec *sortSpec, threshold *Threshold) *partialSort {
	o := &partialSort{spec: spec, buffer: newBuffer(spec.types, spec.keys), compare: compareBy(spec.keys)}
	if threshold != nil {
		o.threshold = threshold.newFilter()
	}
	return o
}

func (o *partialSort) Open(ctx *operator.Context) error {
	o.memory = Reserve(ctx)
	if o.threshold != nil { // The rows of an earlier attempt prove nothing.
		o.threshold.value.Store(nil)
	}
	return o.Operator.Open(ctx)
}

// Borrows implements [base.Borrower].
func (*partialSort) Borrows() bool { return true }

func (o *partialSort) Inlet(flow.Port) any                  { return o }
func (o *partialSort) Barrier(flow.Barrier) ([]byte, error) { return nil, o.flush() }
func (o *partialSort) EndInput(flow.Port) error             { return cmp.Or(o.flush(), o.Close()) }

func (o *partialSort) Close() error {
	o.buffer.free()
	o.memory.Free()
	return nil
}

func (o *partialSort) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		o.Count(&b.Values[i])
		if err := o.add(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *partialSort) add(c *table.Chunk) error {
	if rows := o.candidates(c); len(rows) > 0 {
		o.buffer.rows.Append(c.Columns, rows)
		if int64(o.buffer.rows.Len()/2) >= o.spec.limit {
			o.truncate()
		}
	}
	most := int64(maxRunBytes)
	if o.Batch.Memory > 0 { // In batch mode, the head of the chain has the same budget.
		most = min(most, int64(o.Batch.Memory)/2)
	}
	if size := o.buffer.size(); size <= most && o.memory.TryResize(size) {
		return nil
	}
	defer o.buffer.shrink(o.memory)
	return o.flush()
}

// candidates returns the rows of a chunk that may be within the limit.
func (o *partialSort) candidates(c *table.Chunk) []int32 {
	if o.spec.limit == 0 {
		return nil
	}
	rows := eval.Selection(c)
	if o.threshold != nil {
		rows = o.threshold.within(&c.Columns[o.threshold.key.Index], rows)
	}
	if o.last != nil && len(rows) > 0 && o.compare(c.Columns, int(rows[0]), o.last, 0) >= 0 {
		// The first key seems to have many ties, which only the other keys can reject.
		o.selected = o.selected[:0]
		for _, row := range rows {
			if o.compare(c.Columns, int(row), o.last, 0) < 0 {
				o.selected = append(o.selected, row)
			}
		}
		rows = o.selected
	}
	if int64(len(rows)/4) <= o.spec.limit {
		return rows
	}
	// If the input has the opposite order, all rows pass. Sorting them in place avoids copying their other columns.
	pick := func(indexes []int32) []int32 {
		o.picked = grown(o.picked, len(indexes))
		for i, index := range indexes {
			o.picked[i] = rows[index]
		}
		return o.picked
	}
	o.buffer.order.sort(o.spec.keys, len(rows), func(column int, indexes []int32) *table.Vector {
		return o.key.Gather(&c.Columns[column], pick(indexes))
	})
	return pick(o.buffer.order.sorted(0, int(o.spec.limit)))
}

// truncate drops the rows beyond the limit.
func (o *partialSort) truncate() {
	if o.spare == nil {
		o.spare = block.New(o.spec.types)
	}
	_ = o.buffer.drain(o.spec.limit, func(c *table.Chunk) error { // The callback returns no error.
		rows := eval.Selection(c)
		o.spare.Append(c.Columns, rows)
		if int64(o.spare.Len()) == o.spec.limit {
			o.setLast(c, rows[len(rows)-1:])
		}
		return nil
	})
	o.buffer.rows, o.spare = o.spare, o.buffer.rows
}

func (o *partialSort) setLast(c *table.Chunk, row []int32) {
	o.last = eval.Sized(o.last, len(c.Columns))
	for _, k := range o.spec.keys {
		o.last[k.Index] = vector.Copy(&c.Columns[k.Index], row)
	}
	if o.threshold != nil {
		o.threshold.tighten(new(o.last[o.threshold.key.Index]))
	}
}

// flush sends the rows as a run.
func (o *partialSort) flush() error {
	if o.buffer.rows.Len() == 0 {
		return nil
	}
	next := sortop.Block{Run: rand.Uint64()}
	send := func(data []byte) error {
		next.Data = slices.Clone(data)
		o.batch.Values = append(o.batch.Values[:0], next)
		next.Index++
		return cmp.Or(o.Out.Send(&o.batch), o.Task.Context().Err())
	}
	if o.spec.checkpointed {
		return o.buffer.drain(o.spec.limit, o.spec.asEntries(send))
	}
	return o.buffer.drain(o.spec.limit, framed(o.Context, o.spec.types, send))
}
