package sort

import (
	"errors"
	"math"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/table"
)

// buffer sorts rows in memory.
type buffer struct {
	keys     []Key
	rows     *block.Block
	order    ordering
	rowBytes int64 // of order
	key      table.Vector
	keyOf    []*block.Buffer // by column, once it has been used as a key
	gathered block.Buffers
}

func newBuffer(types []table.Type, keys []Key) *buffer {
	return &buffer{keys: keys, rows: block.New(types), rowBytes: orderingBytes(keys), keyOf: make([]*block.Buffer, len(types))}
}

// size returns the memory for holding and sorting the rows.
func (b *buffer) size() int64 { return b.rows.Bytes() + b.rowBytes*int64(b.rows.Len()) }

func (b *buffer) gather(column int, rows []int32) *table.Vector {
	if b.keyOf[column] == nil {
		b.keyOf[column] = new(block.Buffer)
	}
	b.key = b.rows.Columns[column].Gather(b.keyOf[column], rows)
	return &b.key
}

// noLimit is the limit that selects all rows.
const noLimit = math.MaxInt64

// drain emits the first rows in order, and removes all.
func (b *buffer) drain(limit int64, emit Emit) error {
	defer b.rows.Reset()
	b.order.sort(b.keys, b.rows.Len(), b.gather)
	n := int(min(int64(b.rows.Len()), limit))
	step := rowsWithin(base.BytesPerChunk, len(b.rows.Columns))
	for from := 0; from < n; from += step {
		c := b.rows.Gather(&b.gathered, b.order.sorted(from, min(from+step, n)))
		if err := emit.Rows(c.Columns, c.Rows, eval.Selection(&c)); err != nil {
			return err
		}
	}
	return nil
}

// shrink reserves the memory that an empty buffer retains for its next sort, or else releases it.
func (b *buffer) shrink(memory *mempool.Reservation) {
	if !memory.TryResize(b.rowBytes * int64(len(b.order.words))) {
		b.free()
		memory.TryResize(0)
	}
}

func (b *buffer) free() {
	b.rows.Reset()
	b.order = ordering{}
	b.gathered = block.Buffers{}
}

// Stage is a step in the processing of a bounded input.
type Stage interface {
	// Add borrows a chunk.
	Add(c *table.Chunk) error
	// Finish ends the input, and emits the remaining rows.
	Finish() error
	// Close releases the memory and the files. It may be called repeatedly.
	Close() error
}

// maxBufferedRows bounds the time for which a sort cannot be cancelled, and the bits of a row's index.
const maxBufferedRows = 1 << 25

// sorter is an external sort within one task.
type sorter struct {
	buffer *buffer
	runs   *runs
	memory *mempool.Reservation
	next   Stage
}

// Sorted returns a stage that sorts its input for another one, which it also finishes and closes. It can then
// sort another input.
func Sorted(ctx *operator.Context, types []table.Type, keys []Key, next Stage) Stage {
	if len(keys) == 0 {
		return next
	}
	return &sorter{buffer: newBuffer(types, keys), runs: newRuns(ctx, types, keys), memory: Reserve(ctx), next: next}
}

func (s *sorter) Add(c *table.Chunk) error {
	s.buffer.rows.Append(c.Columns, eval.Selection(c))
	if s.buffer.rows.Len() < maxBufferedRows && s.memory.TryResize(s.buffer.size()) {
		return nil
	}
	defer s.buffer.shrink(s.memory)
	return s.buffer.drain(noLimit, s.runs.writer())
}

func (s *sorter) Finish() error {
	emit := s.next.Add
	if len(s.runs.all) > 0 {
		emit = s.runs.writer()
	}
	if err := s.buffer.drain(noLimit, emit); err != nil {
		return err
	}
	s.buffer.free()
	s.memory.Free()
	if err := s.runs.merge(s.next.Add); err != nil {
		return err
	}
	return s.next.Finish()
}

func (s *sorter) Close() error {
	s.buffer.free()
	s.memory.Free()
	return errors.Join(s.runs.close(), s.next.Close())
}
