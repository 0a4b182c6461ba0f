package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// packedOut is embedded by operators that emit encoded records. They append each key and row to buf, and its end to
// ends.
type packedOut struct {
	step[rowenc.Encoded]
	batch flow.Batch[rowenc.Encoded]
	buf   []byte
	ends  []int
}

// send emits the collected records.
func (o *packedOut) send() error {
	o.batch.Values = splitRecords(o.batch.Values[:0], o.buf, o.ends)
	if o.buf, o.ends = o.buf[:0], o.ends[:0]; len(o.batch.Values) == 0 {
		return nil
	}
	return o.out.Send(&o.batch)
}

// splitRecords appends the records whose keys and rows end at the given offsets. They share one copy of buf.
func splitRecords(to []rowenc.Encoded, buf []byte, ends []int) []rowenc.Encoded {
	memory, from := string(buf), 0
	for i := 0; i < len(ends); i += 2 {
		to = append(to, rowenc.Encoded{Key: memory[from:ends[i]], Row: memory[ends[i]:ends[i+1]]})
		from = ends[i+1]
	}
	return to
}

// The first byte of an encoded key is matchingKey, unless the key contains NULL. The caller chooses the byte for that
// case. With dropNullKey, the row is dropped.
const (
	dropNullKey byte = iota
	matchingKey
)

// nullKeyMark returns the byte for the keys with NULL on one side of a join. It differs from that of the other side.
func nullKeyMark(kind logical.JoinKind, side int) byte {
	if emitsAlone(kind, side, false) {
		return byte(2 + side)
	}
	return dropNullKey
}

// recordEncoder encodes the rows of chunks with their keys.
type recordEncoder struct {
	types   []table.Type
	keys    *index // only to encode keys
	nullKey byte

	columns []*table.Vector
	buf     []byte
	ends    []int
	records []rowenc.Encoded
}

func newRecordEncoder(types, keyTypes []table.Type, nullKey byte) recordEncoder {
	return recordEncoder{types: types, keys: newIndex(keyTypes), nullKey: nullKey, columns: make([]*table.Vector, len(types))}
}

func typesOfKey(key []logical.Expr) []table.Type {
	types := make([]table.Type, len(key))
	for i, k := range key {
		types[i] = k.Type()
	}
	return types
}

// encode returns the records of the selected rows. The slice is valid until the next call, but its strings are not
// reused.
func (e *recordEncoder) encode(c *table.Chunk, key []*table.Vector) []rowenc.Encoded {
	for i := range e.columns {
		e.columns[i] = &c.Columns[i]
	}
	b, ends := e.buf[:0], e.ends[:0]
	for _, row := range eval.Selection(c) {
		i, mark := int(row), matchingKey
		for _, k := range key {
			if k.Null(i) {
				mark = e.nullKey
			}
		}
		if mark == dropNullKey {
			continue
		}
		b = e.keys.pack(append(b, mark), key, i)
		ends = append(ends, len(b))
		if c.Back(i) {
			b = append(b, retractionPrefix...)
		}
		b = rowenc.AppendRow(b, e.types, e.columns, i)
		ends = append(ends, len(b))
	}
	clear(e.columns)
	e.buf, e.ends, e.records = b, ends, splitRecords(e.records[:0], b, ends)
	return e.records
}

// decodeRows returns the rows of records, none of which is a retraction, as a chunk.
func decodeRows(b *rowenc.Builder, records []rowenc.Encoded) table.Chunk {
	for i := range records {
		b.Read(records[i].Row, 0, len(b.Types))
		b.Rows++
	}
	return b.Take()
}

// packer is the operator that encodes rows for a hash exchange.
type packer struct {
	step[rowenc.Encoded]
	keys    []eval.Program
	encoder recordEncoder
	records flow.Batch[rowenc.Encoded]
}

func newPacker(columns []table.Column, key []logical.Expr, nullKey byte) (*packer, error) {
	keys, err := eval.CompileAll(key)
	return &packer{keys: keys, encoder: newRecordEncoder(typesOf(columns), typesOfKey(key), nullKey)}, err
}

func (p *packer) Inlet(flow.Port) any { return p }

func (p *packer) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		p.count(c)
		key, err := eval.EvaluateAll(p.keys, c)
		if err != nil {
			return err
		}
		if p.records.Values = p.encoder.encode(c, key); len(p.records.Values) > 0 {
			if err := p.out.Send(&p.records); err != nil {
				return err
			}
		}
	}
	return nil
}
