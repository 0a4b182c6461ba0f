package sort

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/internal/engine/sortop"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// sortSpec describes a parallel sort: a partialSort in each input task, followed by one mergeSort.
//
// An entry's key is the normalised sort key, and its value is the encoded row. If the rows are ranked, the row is
// appended to the key instead, and the value is the length of the sort key. Ties are then broken by content and not by
// arrival, so a subquery that is evaluated twice selects the same rows both times.
type sortSpec struct {
	keys  []sortkey.Column
	types []table.Type // of the columns that are emitted, which are the first of the input
	// limit is the number of rows to read from the sorted input, including the offset; -1 for all.
	limit, offset int64
	ranking       string // row_number, rank or dense_rank; empty for ORDER BY
}

// sortSpecOf describes the sort for a Sort, or for a Rank without partitions.
func sortSpecOf(n logical.Node) *sortSpec {
	s := &sortSpec{limit: -1}
	switch n := n.(type) {
	case *logical.Sort:
		s.keys = sortColumnsOf(n.Keys, n.Input.Columns())
		s.types = logical.ColumnTypes(n.Columns())
		s.offset = n.Offset
		if n.Limit >= 0 {
			s.limit = n.Limit + n.Offset
		}
	case *logical.Rank:
		s.keys = sortColumnsOf(n.Keys, n.Input.Columns())
		s.types = logical.ColumnTypes(n.Input.Columns())
		s.ranking = n.Name
		if n.Limit > 0 {
			s.limit = n.Limit
		}
	}
	return s
}

func sortColumnsOf(keys []logical.SortKey, input []table.Column) []sortkey.Column {
	columns := make([]sortkey.Column, len(keys))
	for i, k := range keys {
		columns[i] = sortkey.Column{Index: k.Column, Type: input[k.Column].Type, Descending: k.Descending, NullsFirst: k.NullsFirst}
	}
	return columns
}

// partialSort sorts the rows of one task into runs. With a limit, it is a top-N that drops most rows after computing
// only their key.
type partialSort struct {
	base.Operator[sortop.Block]
	spec       *sortSpec
	runs       sortop.Producer
	columns    []*table.Vector
	key, value []byte
}

func (o *partialSort) Open(ctx *operator.Context) error {
	o.runs.Limit = o.spec.limit
	o.runs.Open(ctx)
	return o.Operator.Open(ctx)
}

func (o *partialSort) Inlet(flow.Port) any                  { return o }
func (o *partialSort) Outlet(flow.Outlet) operator.Attacher { return &o.runs.Out }
func (o *partialSort) Barrier(flow.Barrier) ([]byte, error) { return nil, o.runs.Flush() }
func (o *partialSort) EndInput(flow.Port) error             { return o.runs.EndInput() }

func (o *partialSort) Close() error {
	o.runs.Close()
	return nil
}

func (o *partialSort) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		o.Count(c)
		if o.spec.limit == 0 {
			continue
		}
		if err := o.add(c); err != nil {
			return err
		}
	}
	return o.runs.EndBatch()
}

func (o *partialSort) add(c *table.Chunk) error {
	o.columns = o.columns[:0]
	for i := range o.spec.types {
		o.columns = append(o.columns, &c.Columns[i])
	}
	for _, row := range eval.Selection(c) {
		if o.key = sortkey.Append(o.key[:0], o.spec.keys, c, int(row)); o.runs.Discards(o.key) {
			continue
		}
		if o.spec.ranking == "" {
			o.value = rowenc.AppendRow(o.value[:0], o.spec.types, o.columns, int(row))
		} else {
			o.value = binary.AppendUvarint(o.value[:0], uint64(len(o.key)))
			o.key = rowenc.AppendRow(o.key, o.spec.types, o.columns, int(row))
		}
		if err := o.runs.Add(o.key, o.value); err != nil {
			return err
		}
	}
	return nil
}

// mergeSort merges the runs of all tasks when its input ends, and emits the rows in order.
type mergeSort struct {
	base.Operator[table.Chunk]
	spec         *sortSpec
	checkpointed bool
	runs         sortop.Merger
}

func (o *mergeSort) Open(ctx *operator.Context) error {
	if err := o.Operator.Open(ctx); err != nil {
		return err
	}
	return o.runs.Open(ctx, o.checkpointed)
}

func (o *mergeSort) Inlet(flow.Port) any { return &o.runs }
func (o *mergeSort) Close() error        { return o.runs.Close() }

// Watermark holds back event time until the result has been emitted.
func (o *mergeSort) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (o *mergeSort) EndInput(flow.Port) error { return base.EmitAtEnd(o, o.Task, o.emitResult) }

// emitResult emits the rows. If the job was stopped before the end of its input, the runs stay in the state.
func (o *mergeSort) emitResult() error {
	if o.Stopped {
		return nil
	}
	spec, read := o.spec, int64(0)
	ranks, output := rankCounter{function: spec.ranking}, newSortOutput(spec.types, spec.ranking != "", o.Send)
	err := o.runs.Emit(func(e *extsort.Entry) (more bool, err error) {
		read++
		switch {
		case spec.ranking != "":
			keyLen, _ := binary.Uvarint(e.Value)
			err = output.add(e.Key[keyLen:], ranks.next(e.Key[:keyLen]))
		case read > spec.offset:
			err = output.add(e.Value, 0)
		}
		return read != spec.limit, err
	})
	if err != nil {
		return err
	}
	return output.flush()
}

// sortOutput decodes sorted rows into chunks.
type sortOutput struct {
	builder *rowenc.Builder
	width   int  // of an encoded row
	ranked  bool // the rank follows the other columns
	emit    func(table.Chunk) error
	strings rowenc.Arena
	bytes   int // of the rows in build
}

func newSortOutput(types []table.Type, ranked bool, emit func(table.Chunk) error) *sortOutput {
	o := &sortOutput{width: len(types), ranked: ranked, emit: emit}
	if ranked {
		types = append(slices.Clip(types), table.Int64.Of())
	}
	o.builder = rowenc.NewBuilder(types)
	return o
}

// add appends a row, which it does not retain.
func (o *sortOutput) add(row []byte, rank int64) error {
	o.builder.Read(o.strings.Copy(row), 0, o.width)
	if o.ranked {
		ranks := &o.builder.Columns[o.width]
		ranks.Integers = append(ranks.Integers, rank)
	}
	o.builder.Rows++
	o.bytes += len(row)
	if o.builder.Rows == eval.RowsPerChunk || o.bytes >= base.BytesPerChunk {
		return o.flush()
	}
	return nil
}

func (o *sortOutput) flush() error {
	o.bytes = 0
	return o.emit(o.builder.Take())
}
