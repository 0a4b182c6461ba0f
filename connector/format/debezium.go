package format

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// debezium is the envelope of Debezium's change events, in JSON or Avro.
type debezium struct {
	events codec
	types  connectTypes
	// writesSchema is the error for writing, if the options ask for a schema in each event.
	writesSchema error
	// writesSource is set for JSON, because Debezium's deserializer recognises an event by its member "source".
	writesSource bool
}

func openDebezium(o *options, events codec) envelope {
	d := &debezium{events: events, types: openConnectTypes(o), writesSource: o.format == "debezium-json"}
	if o.format == "debezium-json" && o.flag("schema-include") { // The reader recognises both forms.
		d.writesSchema = invalid(o.name("schema-include"), "applies only to reading; remove it")
	}
	return d
}

// The members of an event. Those from debeziumSourceTime on are within its source.
const (
	debeziumBefore = iota
	debeziumAfter
	debeziumOp
	debeziumSource
	debeziumTime
	debeziumSchema
	debeziumPayload
	debeziumSourceTime
	debeziumDatabase
	debeziumNamespace
	debeziumTable
)

var debeziumMembers = []string{"before", "after", "op", "source", "ts_ms", "schema", "payload", "ts_ms", "db", "schema", "table"}

func (*debezium) metadata() map[string]metadata {
	return map[string]metadata{
		"value.op":                  envelopeMetadata(textKinds, debeziumOp),
		"value.ingestion-timestamp": envelopeMetadata(timeKinds, debeziumTime),
		"value.source.timestamp":    envelopeMetadata(timeKinds, debeziumSourceTime),
		"value.source.database":     envelopeMetadata(textKinds, debeziumDatabase),
		"value.source.schema":       envelopeMetadata(textKinds, debeziumNamespace),
		"value.source.table":        envelopeMetadata(textKinds, debeziumTable),
		"value.source.properties":   envelopeMetadata([]table.Kind{table.JSON}, debeziumSource),
	}
}

func (d *debezium) describe(ctx context.Context, pin map[string]string) ([]table.Column, error) {
	events, ok := d.events.(describer)
	if !ok {
		return nil, nil
	}
	members, err := events.describe(ctx, pin)
	after := find(members, "after")
	if err != nil || after < 0 || !members[after].Type.IsRow() {
		return nil, cmp.Or(err, errors.New(`the schema is not Debezium's, because it has no record "after": use the format avro-confluent`))
	}
	columns := slices.Clone(members[after].Type.Shape.Fields)
	for i, c := range columns {
		if c.Type.Declaration() == "row<scale integer, value bytea>" { // a VariableScaleDecimal
			columns[i].Type = table.Decimal.Of()
		}
	}
	return columns, nil
}

type debeziumReader struct {
	types   connectTypes
	to      *imageWriter
	decode  decodeFunc
	event   []table.Vector // one row of JSON values
	source  *jsonvalue.Members
	sources [][]byte
	schema  string // to which the setters belong
}

func (d *debezium) reader(ctx context.Context, to *imageWriter) (_ changeReader, err error) {
	var columns []table.Column
	for _, name := range debeziumMembers[:debeziumSourceTime] {
		columns = append(columns, table.Column{Name: name, Type: table.JSON.Of(), Optional: true})
	}
	inSource := debeziumMembers[debeziumSourceTime:]
	r := &debeziumReader{types: d.types, to: to, event: newVectors(columns, 1), source: jsonvalue.MembersOf(inSource...),
		sources: make([][]byte, len(inSource))}
	to.convert(func(c table.Column) jsonrow.Setter { return d.types.setter(c, nil) })
	r.decode, err = d.events.decoder(ctx, columns, columns)
	return r, err
}

func (r *debeziumReader) member(i int) []byte {
	switch {
	case i < debeziumSourceTime && !r.event[i].Nulls[0]:
		return asBytes(r.event[i].Texts[0])
	case i >= debeziumSourceTime && r.source.Find(r.member(debeziumSource), r.sources):
		return r.sources[i-debeziumSourceTime]
	}
	return nil
}

func (r *debeziumReader) read(event []byte) error {
	if err := r.decode(event, r.event, 0); err != nil {
		return err
	}
	if err := r.useSchema(r.member(debeziumSchema)); err != nil {
		return err
	}
	if payload := r.member(debeziumPayload); payload != nil {
		if err := r.decode(payload, r.event, 0); err != nil {
			return err
		}
	}
	switch op := asString(r.member(debeziumOp)); op {
	case `"c"`, `"r"`:
		return r.to.insert(flow.Inserted, r.member(debeziumAfter))
	case `"u"`:
		return r.to.update(r.member(debeziumBefore), r.member(debeziumAfter))
	case `"d"`:
		return r.to.delete(flow.Deleted, r.member(debeziumBefore))
	case `"t"`:
		return errTruncate
	case `"m"`: // a logical decoding message
		return nil
	default:
		return fmt.Errorf(`it is not a change event of Debezium: its member "op" is %.20s`, cmp.Or(op, "missing"))
	}
}

// useSchema applies the types of an event's own schema, which may be nil.
func (r *debeziumReader) useSchema(text []byte) error {
	if asString(text) == r.schema {
		return nil
	}
	var event connectSchema
	if err := json.Unmarshal(text, &event); err != nil && text != nil {
		return fmt.Errorf("its schema is not valid: %w", err)
	}
	r.schema = string(text)
	r.to.convert(func(c table.Column) jsonrow.Setter { return r.types.setter(c, event.field("after").field(c.Name)) })
	return nil
}

func (d *debezium) writer(all []table.Column) (changeWriter, error) {
	image := table.RowOf(all...)
	columns := []table.Column{{Name: "before", Type: image, Optional: true}, {Name: "after", Type: image, Optional: true},
		{Name: "op", Type: table.Text.Of(), Optional: true}}
	if d.writesSource {
		columns = append(columns, table.Column{Name: "source", Type: table.RowOf(table.Column{Name: "connector", Type: table.Text.Of()})})
	}
	encode, err := d.events.encoder(columns)
	rows := jsonrow.NewEncoder(all)
	event := newVectors(columns, 1)
	text := []byte(nil)
	if d.writesSource {
		event[debeziumSource].Texts[0] = `{"connector":"weir"}`
	}
	return func(b []byte, from []table.Vector, row int, deleted bool) (_ []byte, err error) {
		if text, err = rows.Append(text[:0], &table.Chunk{Columns: from}, row); err != nil {
			return nil, err
		}
		before := &event[debeziumBefore]
		after := &event[debeziumAfter]
		op := &event[debeziumOp]
		before.Texts[0], before.Nulls[0], after.Texts[0], after.Nulls[0] = asString(text), !deleted, asString(text), deleted
		op.Texts[0] = "c"
		if deleted {
			op.Texts[0] = "d"
		}
		return encode(b, event, 0)
	}, cmp.Or(d.writesSchema, err)
}
