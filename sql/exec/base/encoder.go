package base

import (
	"unsafe"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/internal/base/vector"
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

	flat     vector.ChunkBuffer
	flatKeys []vector.Buffer
	key      []*table.Vector
	columns  []*table.Vector
	buf      []byte
	ends     []int
	records  []rowenc.Encoded
	lines    []unsafe.Pointer
}

// NewRecordEncoder returns an encoder for rows and keys of some types. nullKey is the first byte of a key with NULL.
func NewRecordEncoder(types, keyTypes []table.Type, nullKey byte) RecordEncoder {
	return RecordEncoder{types: types, keyTypes: keyTypes, nullKey: nullKey, columns: make([]*table.Vector, len(types))}
}

// Encode returns the records of the selected rows. The slice is valid until the next call, but its strings are not
// reused. The chunk and the key may be lent and encoded.
func (e *RecordEncoder) Encode(c *table.Chunk, key []*table.Vector) []rowenc.Encoded {
	c = e.flat.Flat(c)
	e.flatKeys = eval.Sized(e.flatKeys, len(key))
	e.key = eval.Sized(e.key, len(key))
	for i, k := range key {
		e.key[i] = e.flatKeys[i].Flat(k, c.Chosen, c.Rows)
	}
	key = e.key
	for i := range e.columns {
		e.columns[i] = &c.Columns[i]
	}
	b, ends := e.buf[:0], e.ends[:0]
	rows := eval.Selection(c)
	for n, row := range rows {
		if n%prefetchRows == 0 {
			e.prefetchTexts(rows[n:min(n+prefetchRows, len(rows))])
		}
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
	clear(e.key)
	e.buf, e.ends, e.records = b, ends, rowenc.SplitRecords(e.records[:0], b, ends)
	return e.records
}

// prefetchRows is the number of rows whose strings are loaded together.
const prefetchRows = 16

// prefetchTexts starts to load the long strings of some rows. Those from a dictionary or from state are scattered, so
// copying them would otherwise wait for memory once for each.
func (e *RecordEncoder) prefetchTexts(rows []int32) {
	const shortText = 32
	lines := e.lines[:0]
	for _, v := range e.columns {
		if len(v.Texts) == 0 {
			continue
		}
		for _, row := range rows {
			if int(row) < len(v.Texts) && len(v.Texts[row]) > shortText {
				text := v.Texts[row]
				start := unsafe.Pointer(unsafe.StringData(text))
				lines = append(lines, start, unsafe.Add(start, len(text)/2), unsafe.Add(start, len(text)-1))
			}
		}
	}
	if len(lines) > 0 {
		prefetch.Lines(&lines[0], len(lines))
	}
	clear(lines)
	e.lines = lines
}
