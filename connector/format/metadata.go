package format

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// metadataReader sets a metadata column from the decoder's current message.
type metadataReader func(d *Decoder, v *table.Vector, row int) error

// metadata is a value that a message has besides the row.
type metadata struct {
	// kinds are the types that its column may have, the usual one first.
	kinds []table.Kind
	// read returns false for NULL.
	read func(d *Decoder, t *table.Type, v *table.Vector, row int) bool
}

var (
	timeKinds = []table.Kind{table.Instant, table.Timestamp, table.Int64}
	textKinds = []table.Kind{table.Text}
)

var messageMetadata = map[string]metadata{
	"topic": {textKinds, func(d *Decoder, _ *table.Type, v *table.Vector, row int) bool {
		v.Texts[row] = d.message.Topic
		return d.message.Topic != ""
	}},
	"partition": {[]table.Kind{table.Int32, table.Int64}, func(d *Decoder, _ *table.Type, v *table.Vector, row int) bool {
		v.Integers[row] = int64(d.message.Partition)
		return d.message.Topic != ""
	}},
	"offset": {[]table.Kind{table.Int64}, func(d *Decoder, _ *table.Type, v *table.Vector, row int) bool {
		v.Integers[row] = d.message.Offset
		return d.message.Topic != ""
	}},
	"timestamp": {timeKinds, func(d *Decoder, t *table.Type, v *table.Vector, row int) bool {
		v.Integers[row] = int64(d.message.Time) / microsPerUnit(t)
		return d.message.Time != flow.MinTime
	}},
	"key": {[]table.Kind{table.Bytes, table.Text}, func(d *Decoder, t *table.Type, v *table.Vector, row int) bool {
		v.Texts[row] = textOrBytes(t, d.message.Key)
		return d.message.Key != nil
	}},
	"headers": {[]table.Kind{table.JSON}, func(d *Decoder, t *table.Type, v *table.Vector, row int) bool {
		v.Texts[row] = headersJSON(headerType(t), d.message.Headers)
		return true
	}},
	"deleted": {[]table.Kind{table.Bool}, func(d *Decoder, _ *table.Type, v *table.Vector, row int) bool {
		v.Bools[row] = !d.kinds[row].There()
		return true
	}},
}

// microsPerUnit returns the unit of a time. A bigint counts milliseconds, as Kafka does.
func microsPerUnit(t *table.Type) int64 {
	if t.Kind == table.Int64 {
		return 1000
	}
	return 1
}

// textOrBytes returns bytes as a bytea or a string. A string has invalid UTF-8 in the hexadecimal form of a bytea.
func textOrBytes(t *table.Type, b []byte) string {
	if t.Kind == table.Text && !utf8.Valid(b) {
		return `\x` + hex.EncodeToString(b)
	}
	return asString(b)
}

// headerType returns the type of the values in a map of headers.
func headerType(t *table.Type) table.Type {
	if t.IsMap() && t.Shape.Value.Kind == table.Bytes {
		return table.Bytes.Of()
	}
	return table.Text.Of()
}

func headersJSON(t table.Type, headers []connector.Header) string {
	if len(headers) == 0 {
		return "{}"
	}
	var b []byte
	for _, h := range headers {
		v := table.Vector{Nulls: []bool{h.Value == nil}, Texts: []string{textOrBytes(&t, h.Value)}}
		b, _ = v.AppendJSON(append(jsonrow.AppendString(append(b, ','), h.Key), ':'), t, 0) // A string cannot fail.
	}
	b[0] = '{'
	return asString(append(b, '}'))
}

// envelopeMetadata returns the metadata in a member of a change event.
func envelopeMetadata(kinds []table.Kind, member int) metadata {
	return metadata{kinds, func(d *Decoder, t *table.Type, v *table.Vector, row int) (ok bool) {
		switch value := d.changes.member(member); t.Kind {
		case table.Text:
			if !isNull(value) {
				v.Texts[row], ok = jsonvalue.TextOf(value)
			}
		case table.JSON:
			v.Texts[row] = asString(value)
			ok = !isNull(value)
		default:
			millis, err := strconv.ParseInt(asString(value), 10, 53)
			v.Integers[row] = millis * 1000 / microsPerUnit(t)
			ok = err == nil
		}
		return ok
	}}
}

func (m *Mapping) metadataReader(c table.Column, key string) (metadataReader, error) {
	known := maps.Clone(messageMetadata)
	if m.envelope != nil {
		maps.Copy(known, m.envelope.metadata())
	}
	source, ok := known[key]
	switch {
	case !ok:
		return nil, fmt.Errorf("the column %q is METADATA FROM '%s', but the metadata of this table are %s", c.Name, key,
			strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	case !slices.Contains(source.kinds, c.Type.Kind):
		return nil, fmt.Errorf("the metadata column %q has the type %s: declare it as %s", c.Name, c.Type,
			strings.Replace(source.kinds[0].String(), "jsonb", "map<text, text>", 1))
	case m.envelope != nil && len(m.schema.Key) == 0:
		return nil, fmt.Errorf("the metadata column %q would differ between a row and its retraction: add a PRIMARY KEY to the table", c.Name)
	}
	return func(d *Decoder, v *table.Vector, row int) error {
		v.Nulls[row] = false
		if !source.read(d, &c.Type, v, row) {
			return setNull(&c, v, row)
		}
		return nil
	}, nil
}

// metadataWriter copies a metadata column into a message.
type metadataWriter func(m *connector.Message, c *table.Chunk, row int) error

func newMetadataWriter(column table.Column, index int, key string) (metadataWriter, error) {
	if key != "timestamp" && key != "headers" {
		return nil, fmt.Errorf("the metadata %q of the column %q cannot be written: declare the column as VIRTUAL", key, column.Name)
	}
	set := jsonrow.CastTo(headerType(&column.Type))
	one := jsonrow.Scalar()
	return func(m *connector.Message, c *table.Chunk, row int) (err error) {
		add := func(key string, value []byte) {
			h := connector.Header{Key: key}
			if !isNull(value) {
				err = cmp.Or(err, set(&one, 0, value))
				h.Value = []byte(one.Texts[0])
			}
			m.Headers = append(m.Headers, h)
		}
		switch v := &c.Columns[index]; {
		case v.Null(row):
		case key == "timestamp":
			m.Time = flow.Time(v.Integers[row] * microsPerUnit(&column.Type))
		case !jsonvalue.EachMember([]byte(v.Texts[row]), add):
			return fmt.Errorf("the headers in column %q are not a map: %.40s", column.Name, v.Texts[row])
		}
		return err
	}, nil
}
