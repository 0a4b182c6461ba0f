package base

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// The first byte of an encoded key is MatchingKey, unless the key contains NULL. The caller chooses the byte for that
// case. With DropNullKey, the row is dropped.
const (
	DropNullKey byte = iota
	MatchingKey
)

// RecordEncoder encodes the rows of chunks with their keys.
type RecordEncoder struct {
	types    []table.Type
	keyTypes []table.Type
	nullKey  byte

	columns []*table.Vector
	buf     []byte
	ends    []int
	records []rowenc.Encoded
}

// NewRecordEncoder returns an encoder for rows and keys of some types. nullKey is the first byte of a key with NULL.
func NewRecordEncoder(types, keyTypes []table.Type, nullKey byte) RecordEncoder {
	return RecordEncoder{types: types, keyTypes: keyTypes, nullKey: nullKey, columns: make([]*table.Vector, len(types))}
}

// Encode returns the records of the selected rows. The slice is valid until the next call, but its strings are not
// reused.
func (e *RecordEncoder) Encode(c *table.Chunk, key []*table.Vector) []rowenc.Encoded {
	for i := range e.columns {
		e.columns[i] = &c.Columns[i]
	}
	b, ends := e.buf[:0], e.ends[:0]
	for _, row := range eval.Selection(c) {
		i, mark := int(row), MatchingKey
		for _, k := range key {
			if k.Null(i) {
				mark = e.nullKey
			}
		}
		if mark == DropNullKey {
			continue
		}
		b = rowenc.AppendKeys(append(b, mark), e.keyTypes, key, i)
		ends = append(ends, len(b))
		if c.Back(i) {
			b = append(b, rowenc.RetractionPrefix...)
		}
		b = rowenc.AppendRow(b, e.types, e.columns, i)
		ends = append(ends, len(b))
	}
	clear(e.columns)
	e.buf, e.ends, e.records = b, ends, rowenc.SplitRecords(e.records[:0], b, ends)
	return e.records
}
