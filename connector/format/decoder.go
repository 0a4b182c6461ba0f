package format

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Decoder converts batches of messages into chunks. It belongs to one goroutine.
type Decoder struct {
	mapping    *Mapping
	columns    []table.Column
	key, value partDecoder
	changes    changeReader // or nil
	steps      []columnStep
	objects    *jsonrow.Decoder     // reads the values if they are JSON objects
	places     operator.PlaceReader // or nil

	// The remaining fields describe the current batch.
	chunk    table.Chunk
	capacity int
	origins  []int32
	kinds    []flow.ChangeKind
	message  *connector.Message
	members  []string
}

// partDecoder reads some columns of a chunk from keys or values.
type partDecoder struct {
	decode  decodeFunc
	fields  []table.Column
	targets []int          // their indexes in the chunk
	vectors []table.Vector // which share the memory of the chunk's
}

// columnStep sets a metadata column, or checks a column that is set.
type columnStep struct {
	target int
	read   metadataReader
}

// NewDecoder returns a decoder of the given columns. ctx limits its requests to a schema registry.
func (m *Mapping) NewDecoder(ctx context.Context, columns []string) (_ *Decoder, err error) {
	d := &Decoder{mapping: m}
	for target, name := range columns {
		i := m.schema.Find(name)
		if i < 0 {
			return nil, fmt.Errorf("the table has no column %q", name)
		}
		d.columns = append(d.columns, m.schema.Columns[i])
		if check := jsonrow.CheckNested(d.columns[target].Type); check != nil && m.checkNested && m.layout.Metadata[d.columns[target].Name] == "" {
			d.steps = append(d.steps, columnStep{target, func(_ *Decoder, v *table.Vector, row int) error { return check(v, row) }})
		}
		switch inKey, inValue := slices.Index(m.key.columns, i), slices.Index(m.value.columns, i); {
		case inKey >= 0 && (inValue < 0 || m.layout.Upsert):
			d.key.fields, d.key.targets = append(d.key.fields, m.key.fields[inKey]), append(d.key.targets, target)
		case inValue >= 0:
			d.value.fields, d.value.targets = append(d.value.fields, m.value.fields[inValue]), append(d.value.targets, target)
		default:
			read, _ := m.metadataReader(d.columns[target], m.layout.Metadata[d.columns[target].Name]) // Open has checked it.
			d.steps = append(d.steps, columnStep{target, read})
		}
	}
	if d.key.fields != nil {
		if d.key.decode, err = m.key.codec.decoder(ctx, m.key.fields, d.key.fields); err != nil {
			return nil, err
		}
	}
	switch plain, isJSON := m.value.codec.(*jsonCodec); {
	case m.envelope != nil:
		images := newImageWriter(d)
		d.objects = images.rows
		d.changes, err = m.envelope.reader(ctx, images)
	case m.value.fields == nil:
		d.value.decode = func([]byte, []table.Vector, int) error { return nil }
	case isJSON:
		d.objects, d.value.decode = plain.objectDecoder(m.value.fields, d.value.fields)
	default:
		d.value.decode, err = m.value.codec.decoder(ctx, m.value.fields, d.value.fields)
	}
	return d, err
}

// Decode returns the rows of some messages, with whose memory the chunk shares its strings. It passes a bad message to
// bad, and continues unless that returns an error. A deletion from a table with a primary key has only its key and its
// metadata; its other columns are NULL.
func (d *Decoder) Decode(messages []connector.Message, bad func(operator.BadRecord) error) (table.Chunk, error) {
	d.chunk = table.Chunk{Columns: newVectors(d.columns, len(messages))}
	d.capacity = len(messages)
	d.origins = d.origins[:0]
	d.kinds = d.kinds[:0]
	d.shareVectors()
	for i := range messages {
		d.message = &messages[i]
		if err := d.decodeMessage(); err != nil {
			if failure, ok := errors.AsType[*flow.Failure](err); ok {
				return table.Chunk{}, failure
			}
			d.kinds = d.kinds[:len(d.origins)]
			if errors.Is(err, jsonrow.ErrBlank) {
				continue
			}
			if err := bad(d.badRecord(messages, i, err)); err != nil {
				return table.Chunk{}, err
			}
		}
		for len(d.origins) < len(d.kinds) {
			d.origins = append(d.origins, int32(i))
		}
	}
	return d.finish(), nil
}

// DecodeFor is [Decoder.Decode] for the reader of a source. It also reports the columns that no JSON record has had. places,
// which may be nil, has the positions of messages without a topic.
func (d *Decoder) DecodeFor(ctx *operator.ReaderContext, messages []connector.Message, places operator.PlaceReader) (table.Chunk, error) {
	d.places = places
	if d.objects != nil {
		defer d.objects.RemarkMissing(ctx.Metrics, ctx.Log)
	}
	return d.Decode(messages, ctx.Bad)
}

// Origins returns the index of the message of each row of the last chunk. The next call of Decode overwrites it.
func (d *Decoder) Origins() []int32 { return d.origins }

func (d *Decoder) badRecord(messages []connector.Message, i int, reason error) operator.BadRecord {
	m := &messages[i]
	r := operator.BadRecord{Where: "a message", Reason: reason.Error(), Time: m.Time, Raw: bytes.Clone(m.Value[:min(len(m.Value), operator.MaxBadRaw)])}
	if m.Topic != "" {
		r.Where = fmt.Sprintf("partition %d of %q, offset %d", m.Partition, m.Topic, m.Offset)
	} else if d.places != nil {
		r.Where = cmp.Or(d.places.Place(i), r.Where)
	}
	return r
}

func (d *Decoder) decodeMessage() error {
	switch value, upsert := d.message.Value, d.mapping.layout.Upsert; {
	case d.hasFormerKey():
		return nil
	case value == nil && upsert:
		return d.addRow(flow.Deleted, decodeNulls, nil)
	case value == nil:
		return nil
	case d.changes != nil:
		return d.changes.read(value)
	case upsert:
		return d.addRow(flow.UpdatedTo, d.value.decode, value)
	default:
		return d.addRow(flow.Inserted, d.value.decode, value)
	}
}

func decodeNulls(_ []byte, into []table.Vector, row int) error {
	for i := range into {
		into[i].Nulls[row] = true
	}
	return nil
}

// addRow appends a row with a value, and with the key and the metadata of the current message.
func (d *Decoder) addRow(kind flow.ChangeKind, decode decodeFunc, value []byte) error {
	row := len(d.kinds)
	d.kinds = append(d.kinds, kind)
	if row == d.capacity {
		d.grow()
	}
	if err := decode(value, d.value.vectors, row); err != nil {
		return err
	}
	if d.key.decode != nil {
		if err := d.decodeKey(row); err != nil {
			return fmt.Errorf("its key %.60q does not fit 'key.format': %w%s", d.message.Key, err, d.keyAdvice())
		}
	}
	for _, c := range d.steps {
		if err := c.read(d, &d.chunk.Columns[c.target], row); err != nil {
			return fmt.Errorf("column %q: %w", d.columns[c.target].Name, err)
		}
	}
	return nil
}

func (d *Decoder) decodeKey(row int) (err error) {
	if d.message.Key != nil {
		if err := d.key.decode(d.message.Key, d.key.vectors, row); !errors.Is(err, jsonrow.ErrBlank) {
			return err
		}
	}
	if d.mapping.layout.Upsert {
		return errors.New("an upsert must have a key")
	}
	for i := range d.key.fields {
		err = cmp.Or(err, setNull(&d.key.fields[i], &d.key.vectors[i], row))
	}
	return err
}

// grow doubles the capacity of the chunk, since a message of a changelog may have several rows.
func (d *Decoder) grow() {
	for i := range d.chunk.Columns {
		v := &d.chunk.Columns[i]
		for range d.capacity {
			v.Grow(d.columns[i].Type.Kind.Store())
		}
		v.Settle(2 * d.capacity)
	}
	d.capacity *= 2
	d.shareVectors()
}

func (d *Decoder) shareVectors() {
	d.key.vectors = project(d.key.vectors, d.chunk.Columns, d.key.targets)
	d.value.vectors = project(d.value.vectors, d.chunk.Columns, d.value.targets)
}

// project replaces the contents of to with some of the vectors.
func project(to, from []table.Vector, indexes []int) []table.Vector {
	to = to[:0]
	for _, i := range indexes {
		to = append(to, from[i])
	}
	return to
}

func (d *Decoder) finish() table.Chunk {
	c := d.chunk
	c.Rows = len(d.kinds)
	d.chunk = table.Chunk{}
	d.message = nil
	clear(d.key.vectors)
	clear(d.value.vectors)
	for i := range c.Columns {
		c.Columns[i] = c.Columns[i].First(c.Rows)
	}
	if d.mapping.Changes() != flow.Appends {
		c.Gone = make([]bool, c.Rows)
		for i, kind := range d.kinds {
			c.Gone[i] = !kind.There()
		}
	}
	return c
}
