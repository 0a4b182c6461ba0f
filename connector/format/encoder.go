package format

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Encoder converts rows into messages. It belongs to one goroutine.
type Encoder struct {
	mapping    *Mapping
	key, value partEncoder
	change     changeWriter // replaces the encoder of the values in a changelog
	metadata   []metadataWriter
	scratch    []byte
	memory     []byte // the unused part of a block that many messages share
}

type partEncoder struct {
	encode  encodeFunc
	columns []int
	vectors []table.Vector
}

// of returns the vectors that the part encodes.
func (p *partEncoder) of(c *table.Chunk) []table.Vector {
	if len(p.columns) == len(c.Columns) && slices.IsSorted(p.columns) {
		return c.Columns
	}
	p.vectors = project(p.vectors, c.Columns, p.columns)
	return p.vectors
}

// NewEncoder returns an encoder of all columns. It registers its schemas when it encodes the first row.
func (m *Mapping) NewEncoder() (_ *Encoder, err error) {
	e := &Encoder{mapping: m, key: partEncoder{columns: m.key.columns}, value: partEncoder{columns: m.value.columns}}
	for i, c := range m.schema.Columns {
		if key := m.layout.Metadata[c.Name]; key != "" {
			write, err := newMetadataWriter(c, i, key)
			e.metadata = append(e.metadata, write)
			if err != nil {
				return nil, err
			}
		}
	}
	if _, isJSON := m.key.codec.(*jsonCodec); m.key.fields == nil && !isJSON {
		return nil, invalid("key.format", "is set, but the table has no key: add a PRIMARY KEY or 'key.fields' = 'column'")
	}
	if m.key.fields != nil {
		if e.key.encode, err = m.key.codec.encoder(m.key.fields); err != nil {
			return nil, err
		}
	}
	if m.envelope != nil {
		e.change, err = m.envelope.writer(m.value.fields)
	} else {
		e.value.encode, err = m.value.codec.encoder(m.value.fields)
	}
	return e, err
}

// Encode returns the message of a row. Unless the format is a changelog, the retraction of a row with a primary key is a
// tombstone.
func (e *Encoder) Encode(c *table.Chunk, row int) (m connector.Message, err error) {
	keyed := len(e.mapping.schema.Key) > 0
	if e.key.encode != nil {
		m.Key, err = e.keep(e.key.encode(e.scratch, e.key.of(c), row))
		if errors.Is(err, errNoBytes) && keyed {
			return m, fmt.Errorf("the key %q is NULL, which the key format raw cannot represent: filter out such rows", e.mapping.keyFields[0])
		} else if err != nil && !errors.Is(err, errNoBytes) {
			return m, err
		}
	}
	for _, write := range e.metadata {
		if err := write(&m, c, row); err != nil {
			return m, err
		}
	}
	if c.Back(row) {
		m.Change = flow.Deleted
	}
	switch {
	case e.change != nil:
		m.Value, err = e.keep(e.change(e.scratch, e.value.of(c), row, c.Back(row)))
	case !c.Back(row) || !keyed:
		m.Value, err = e.keep(e.value.encode(e.scratch, e.value.of(c), row))
	}
	if errors.Is(err, errNoBytes) {
		return m, nil
	}
	return m, err
}

const blockSize = 16 << 10

// keep returns a copy of what was appended to the scratch buffer. It is not nil even if it is empty.
func (e *Encoder) keep(b []byte, err error) (kept []byte, _ error) {
	if err != nil {
		return nil, err
	}
	e.scratch = b[:0]
	if len(b) >= len(e.memory) {
		e.memory = make([]byte, max(len(b), blockSize))
	}
	n := copy(e.memory, b)
	kept, e.memory = e.memory[:n:n], e.memory[n:]
	return kept, nil
}
