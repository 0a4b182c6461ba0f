package sort

import (
	"encoding/binary"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Frames are not a stored format. In a job with checkpoints, the blocks of a run therefore have the entries of package
// extsort, which every release reads: a key of package sortkey, and the encoded columns that are emitted.

// asEntries returns a function that encodes sorted rows as such blocks. A block is valid only during the call.
func (s *sortSpec) asEntries(to func(block []byte) error) Emit {
	var flat vector.ChunkBuffer
	var data, key, value []byte
	columns := make([]*table.Vector, s.visible)
	return func(c *table.Chunk) error {
		c = flat.Flat(c)
		for i := range columns {
			columns[i] = &c.Columns[i]
		}
		rows := eval.Selection(c)
		for n, row := range rows {
			key = key[:0]
			for i := range s.keys {
				key = s.keys[i].Append(key, &c.Columns[s.keys[i].Index], int(row))
			}
			value = rowenc.AppendRow(value[:0], s.types, columns, int(row))
			data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(len(key))), uint64(len(value)))
			data = append(append(data, key...), value...)
			if len(data) < extsort.DefaultBlockSize && n < len(rows)-1 {
				continue
			}
			if err := to(data); err != nil {
				return err
			}
			data = data[:0]
		}
		return nil
	}
}

// mergeStored emits the rows of the runs in the state, and removes them.
func (o *mergeSort) mergeStored() error {
	builder := rowenc.NewBuilder(o.spec.types[:o.spec.visible])
	var arena vector.Arena
	size := 0
	err := o.stored.Emit(func(e *extsort.Entry) (more bool, err error) {
		builder.Read(arena.Clone(vector.String(e.Value)), 0, o.spec.visible)
		builder.Rows++
		size += len(e.Value)
		if builder.Rows == eval.RowsPerChunk || size >= base.BytesPerChunk {
			err = o.emit(new(builder.Lend()))
			arena.Reset()
			size = 0
		}
		return o.read < o.spec.limit, err
	})
	if err != nil {
		return err
	}
	return o.emit(new(builder.Lend()))
}
