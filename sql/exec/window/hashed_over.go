package window

import (
	"errors"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/grouptable"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// newBoundedOver returns the stage that evaluates an Over over a bounded input.
func newBoundedOver(ctx *operator.Context, op *physical.Operator, emit sort.Emit) (sort.Stage, error) {
	n := op.Node.(*logical.Over)
	over := newSortedOver(ctx, n, op.Inputs[0].From, emit)
	if op.Presorted() {
		return over, nil
	}
	sorted := sort.Sorted(ctx, over.types, sort.WindowKeys(n.Partition, n.Keys, over.types), over)
	h := &hashedOver{node: n, emit: emit, sorted: sorted, distinct: make([]*grouptable.Table, len(n.Functions))}
	var calls []*logical.AggregateCall
	for i, f := range n.Functions {
		if len(n.Keys) > 0 || f.Aggregate == nil || !f.Frame.From.Unbounded || !f.Frame.To.Unbounded {
			return sorted, nil
		}
		calls = append(calls, f.Aggregate)
		if f.Aggregate.Distinct {
			h.distinct[i] = grouptable.New([]table.Type{table.Int64.Of(), f.Aggregate.Arg.Type()})
		}
	}
	var err error
	if h.sums, err = newAccumulators(ctx, calls); err != nil {
		return nil, err
	}
	h.groups = sort.NewPartitionTable(n.Partition, over.types)
	h.results = block.New(logical.ColumnTypes(n.Columns())[len(over.types):])
	h.memory = sort.Reserve(ctx)
	h.frames = sort.NewSpool(ctx)
	h.encoder = block.NewEncoder(over.types)
	h.decoder = block.NewDecoder(over.types)
	return h, nil
}

func newAccumulators(ctx *operator.Context, calls []*logical.AggregateCall) (*accumulator.Set, error) {
	return accumulator.New(calls, accumulator.Options{Context: ctx.Task.Context(), Dir: sort.SpillDir(ctx)})
}

// update adds some rows to the accumulators of their groups.
func update(sums *accumulator.Set, c *table.Chunk, rows, ids []int32) error {
	inputs, err := sums.Inputs(c, rows)
	if err != nil {
		return err
	}
	return sums.Update(inputs, rows, ids)
}

// hashedOver is the stage for aggregates over whole partitions, which need no sort. It aggregates the rows in a hash table
// while it spools them, and then looks up the results of each row. If the table does not fit in memory, it sorts after all.
type hashedOver struct {
	node   *logical.Over
	emit   sort.Emit
	sorted sort.Stage

	groups   *grouptable.Table // nil once the rows go to sorted
	sums     *accumulator.Set
	distinct []*grouptable.Table // the partitions and values of each DISTINCT aggregate
	results  *block.Block
	memory   *mempool.Reservation

	frames  *sort.Spool
	encoder *block.Encoder
	decoder *block.Decoder
	encoded []byte

	keys                    []*table.Vector
	ids, valueIDs, selected []int32
	added                   []bool // for each new value
	partitions              table.Vector
}

func (h *hashedOver) Add(c *table.Chunk) error {
	if h.groups == nil {
		return h.sorted.Add(c)
	}
	for rows := range sort.Pieces(c.Columns, eval.Selection(c), base.BytesPerChunk) {
		h.encoded = h.encoder.Append(h.encoded[:0], c.Columns, rows)
		if err := h.frames.Append(string(h.encoded)); err != nil {
			return err
		}
	}
	return h.aggregate(c)
}

// AddFrame implements [sort.FrameStage].
func (h *hashedOver) AddFrame(c *table.Chunk, frame string) error {
	if h.groups == nil {
		return h.sorted.Add(c)
	}
	if err := h.frames.Append(frame); err != nil {
		return err
	}
	return h.aggregate(c)
}

// findPartitions sets h.ids for the rows of a chunk.
func (h *hashedOver) findPartitions(c *table.Chunk) {
	h.keys = h.keys[:0]
	for _, column := range h.node.Partition {
		h.keys = append(h.keys, &c.Columns[column])
	}
	h.ids = h.groups.Find(h.keys, eval.Selection(c), h.ids)
}

func (h *hashedOver) aggregate(c *table.Chunk) error {
	if c.Len() == 0 {
		return nil
	}
	h.findPartitions(c)
	h.sums.Grow(h.groups.Len())
	err := update(h.sums, c, eval.Selection(c), h.ids)
	for call := 0; call < len(h.distinct) && err == nil; call++ {
		if h.distinct[call] != nil {
			err = h.aggregateDistinct(call, c)
		}
	}
	if err != nil {
		return err
	}
	return h.reserve()
}

// aggregateDistinct adds the values that are new in their partitions.
func (h *hashedOver) aggregateDistinct(call int, c *table.Chunk) error {
	a := h.node.Functions[call].Aggregate
	values := &c.Columns[columnOf(a.Arg)]
	filter := columnOf(a.Filter)
	h.partitions.Integers = eval.Sized(h.partitions.Integers, c.Rows)
	h.selected = h.selected[:0]
	for i, row := range eval.Selection(c) {
		if filter < 0 || isTrue(&c.Columns[filter], int(row)) {
			h.partitions.Integers[row] = int64(h.ids[i])
			h.selected = append(h.selected, row)
		}
	}
	if len(h.selected) == 0 {
		return nil
	}
	known := h.distinct[call].Len()
	h.valueIDs = h.distinct[call].Find([]*table.Vector{&h.partitions, values}, h.selected, h.valueIDs)
	h.added = append(h.added[:0], make([]bool, h.distinct[call].Len()-known)...)
	n := 0
	for i, id := range h.valueIDs {
		if int(id) >= known && !h.added[int(id)-known] {
			h.added[int(id)-known] = true
			h.selected[n] = h.selected[i]
			h.valueIDs[n] = int32(h.partitions.Integers[h.selected[i]])
			n++
		}
	}
	return h.sums.UpdateDistinct(call, values, h.selected[:n], h.valueIDs[:n])
}

// reserve moves the rows to the sort if the memory of the tables is refused.
func (h *hashedOver) reserve() error {
	size := h.groups.Size() + h.sums.Bytes() + h.results.Bytes()
	for _, values := range h.distinct {
		if values != nil {
			size += values.Size()
		}
	}
	if h.memory.TryResize(size) {
		return nil
	}
	h.free()
	return h.replay(h.sorted.Add)
}

// replay passes the spooled rows on, and discards them.
func (h *hashedOver) replay(to sort.Emit) error {
	for i := range h.frames.Len() {
		frame, err := h.frames.Take(i, &h.encoded)
		if err != nil {
			return err
		}
		c, _ := h.decoder.Decode(frame)
		if err := to(&c); err != nil {
			return err
		}
	}
	return h.frames.Close()
}

func (h *hashedOver) Finish() error {
	var columns []table.Vector
	for h.groups != nil && h.results.Len() < h.sums.Len() {
		results, n, err := h.sums.Finish(h.results.Len())
		if err != nil {
			return err
		}
		columns = columns[:0]
		for _, v := range results {
			columns = append(columns, *v)
		}
		h.results.Append(columns, eval.FirstRows[:n])
		if err := h.reserve(); err != nil {
			return err
		}
	}
	if h.groups == nil {
		return h.sorted.Finish()
	}
	var gathered block.Buffers
	return h.replay(func(c *table.Chunk) error {
		h.findPartitions(c)
		columns = append(append(columns[:0], c.Columns...), h.results.Gather(&gathered, h.ids).Columns...)
		return h.emit.Rows(columns, c.Rows, eval.Selection(c))
	})
}

func (h *hashedOver) free() {
	h.groups = nil
	h.distinct = nil
	h.sums.Free()
	h.results.Reset()
	h.memory.Free()
}

func (h *hashedOver) Close() error {
	h.free()
	return errors.Join(h.frames.Close(), h.sorted.Close())
}
