package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/table"
)

func column(name string, k table.Kind) table.Column {
	return table.Column{Name: name, Type: k.Of(), Optional: true}
}

var (
	metadataColumns = []table.Column{column(connector.PartitionColumn, table.Int32), column(connector.OffsetColumn, table.Int64),
		column(connector.TimestampColumn, table.Instant), column(connector.KeyColumn, table.Bytes), column(connector.HeadersColumn, table.JSON)}
	undecodedColumns = append(slices.Clip(metadataColumns), column(connector.ValueColumn, table.Bytes), column(connector.ErrorColumn, table.Text))
)

// rowDecoder converts the records of one schema.
type rowDecoder struct {
	*format.Decoder // nil if the schema cannot be used
	columns         []table.Column
	problem         string
	// keepsValues indicates that the rows have the raw values too, because only those tell which Protobuf message they are.
	keepsValues bool
}

// chunkRows is the number of records that are decoded at a time.
const chunkRows = 4096

// write adds the records to the archive in their order, and skips tombstones.
func (x *export) write(ctx context.Context, messages []connector.Message) error {
	messages = slices.DeleteFunc(messages, func(m connector.Message) bool { return m.Value == nil })
	latest := x.registry.Latest(x.subject())
	if err := x.evolveFor(ctx, latest); err != nil {
		return err
	}
	for len(messages) > 0 {
		header, n := x.headerOf(messages[0].Value), 1
		for n < min(len(messages), chunkRows) && (latest == 0 || header != nil && bytes.HasPrefix(messages[n].Value, header)) {
			n++
		}
		var err error
		if latest == 0 {
			err = x.writeUndecoded(ctx, messages[:n], "")
		} else {
			err = x.writeDecoded(ctx, messages[:n], header)
		}
		if err != nil {
			return err
		}
		messages = messages[n:]
	}
	return nil
}

// headerOf returns the bytes that select a value's schema and its Protobuf message, or nil if it has none.
func (x *export) headerOf(value []byte) []byte {
	const maxNesting = 100
	id := schemaregistry.IDOf(value)
	if id == 0 {
		return nil
	}
	rest := value[schemaregistry.HeaderSize:]
	if typ, _ := x.registry.TypeOf(id); typ == sr.TypeProtobuf {
		var err error
		if _, rest, err = new(sr.ConfluentHeader).DecodeIndex(rest, maxNesting); err != nil {
			return nil
		}
	}
	return value[:len(value)-len(rest)]
}

// evolveFor gives the table the columns of the latest schema, whose types take precedence. The records tell which of several
// Protobuf messages they have.
func (x *export) evolveFor(ctx context.Context, latest int) (err error) {
	typ, ok := x.registry.TypeOf(latest)
	x.latestColumns = nil
	if !ok {
		return nil
	}
	if x.latestColumns, err = x.describe(ctx, typ, latest, nil); err != nil {
		return ctx.Err() // Its records report the cause.
	}
	if err := x.archive.Evolve(ctx, x.latestColumns); err != nil {
		return fmt.Errorf("schema %d: %w", latest, err)
	}
	return nil
}

func (x *export) subject() string { return x.stream.Name + "-value" }

func (x *export) writeDecoded(ctx context.Context, messages []connector.Message, header []byte) error {
	d, err := x.decoder(ctx, header)
	if err != nil {
		return err
	} else if d.Decoder == nil {
		return x.writeUndecoded(ctx, messages, d.problem)
	}
	problem := "it is empty"
	c, err := d.Decode(messages, func(r operator.BadRecord) error { problem = r.Reason; return nil })
	switch {
	case err != nil:
		return err
	case c.Rows == len(messages) && d.keepsValues:
		values := make([]string, len(messages))
		for i := range messages {
			values[i] = string(messages[i].Value)
		}
		c.Columns = append(c.Columns, table.Vector{Texts: values})
		return x.archive.Write(append(slices.Clip(d.columns), column(connector.ValueColumn, table.Bytes)), &c)
	case c.Rows == len(messages):
		return x.archive.Write(d.columns, &c)
	case len(messages) == 1:
		return x.writeUndecoded(ctx, messages, problem)
	}
	if err := x.writeDecoded(ctx, messages[:len(messages)/2], header); err != nil {
		return err
	}
	return x.writeDecoded(ctx, messages[len(messages)/2:], header)
}

// writeUndecoded stores the values as they are. problem is empty if the stream has no schema.
func (x *export) writeUndecoded(ctx context.Context, messages []connector.Message, problem string) error {
	const raw = "raw" // is not a header
	d := x.schemas[raw]
	if d == nil {
		var err error
		if d, err = x.newDecoder(ctx, "raw", undecodedColumns[:len(undecodedColumns)-1]); err != nil {
			return err
		}
		if err := x.archive.Evolve(ctx, undecodedColumns); err != nil {
			return err
		}
		x.schemas[raw] = d
	}
	c, err := d.Decode(messages, func(r operator.BadRecord) error { return fmt.Errorf("%s: %s", r.Where, r.Reason) })
	if err != nil {
		return err
	}
	c.Columns = append(c.Columns, table.Vector{Texts: slices.Repeat([]string{problem}, c.Rows), Nulls: slices.Repeat([]bool{problem == ""}, c.Rows)})
	return x.archive.Write(undecodedColumns, &c)
}

// decoder returns the decoder for the values with a header, after it has evolved the table for their schema.
func (x *export) decoder(ctx context.Context, header []byte) (*rowDecoder, error) {
	if d := x.schemas[string(header)]; d != nil {
		return d, nil
	}
	id := schemaregistry.IDOf(header)
	typ, ok := x.registry.TypeOf(id)
	if id == 0 {
		return &rowDecoder{problem: "it does not begin with a schema id"}, nil
	} else if !ok {
		return &rowDecoder{problem: fmt.Sprintf("the registry has no schema with its id %d", id)}, nil
	}
	columns, err := x.describe(ctx, typ, id, header)
	if err == nil {
		if err = x.archive.Evolve(ctx, columns); errors.Is(err, iceberg.ErrUnsupported) {
			x.useLatestTypes(columns)
			err = x.archive.Evolve(ctx, columns)
		}
		if err != nil && !errors.Is(err, iceberg.ErrUnsupported) {
			return nil, err
		}
	}
	var d *rowDecoder
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		d = &rowDecoder{problem: err.Error()}
	} else if d, err = x.newDecoder(ctx, formatOf(typ), slices.Concat(columns, metadataColumns)); err != nil {
		return nil, err
	}
	if d.Decoder != nil && typ == sr.TypeProtobuf {
		root, err := x.describe(ctx, typ, id, nil)
		if d.keepsValues = err != nil || !slices.EqualFunc(root, columns, func(a, b table.Column) bool { return a.Name == b.Name }); d.keepsValues {
			if err := x.archive.Evolve(ctx, undecodedColumns); err != nil {
				return nil, err
			}
		}
	}
	if len(x.schemas) < maxDecoders {
		x.schemas[string(header)] = d
	}
	return d, nil
}

const maxDecoders = 1000

// useLatestTypes makes the decoder of an older schema convert its values, as a query over the log does.
func (x *export) useLatestTypes(columns []table.Column) {
	latest := table.Schema{Columns: x.latestColumns}
	for i, c := range columns {
		if at := latest.Find(c.Name); at >= 0 && !c.Type.Equal(latest.Columns[at].Type) {
			columns[i].Type = latest.Columns[at].Type
		}
	}
}

func formatOf(t sr.SchemaType) string { return strings.ToLower(t.String()) + "-confluent" }

func (x *export) layout() format.Layout {
	return format.Layout{Topic: x.stream.Name, Metadata: map[string]string{}, Registry: func() (connector.Registry, error) {
		return connector.Registry{URLs: []string{"http://registry.invalid"}, Transport: x.registry}, nil
	}}
}

// describe returns the columns of a schema. header may be nil.
func (x *export) describe(ctx context.Context, typ sr.SchemaType, id int, header []byte) ([]table.Column, error) {
	l := x.layout()
	options := map[string]string{"format": formatOf(typ), formatOf(typ) + ".schema-id": strconv.Itoa(id)}
	l.Sample = header
	if header == nil && typ == sr.TypeProtobuf {
		options[formatOf(typ)+".message"] = "*"
	}
	mapping, err := format.Open(connector.Define(x.stream.Name, table.Schema{}, options), l)
	if err != nil {
		return nil, err
	}
	columns, _, err := mapping.Describe(ctx)
	if err == nil && len(columns) == 0 {
		return nil, fmt.Errorf("its schema %d has no fields", id)
	}
	columns = slices.Clone(columns)
	for i, c := range columns {
		columns[i].Optional = true
		if (&table.Schema{Columns: undecodedColumns}).Find(c.Name) >= 0 {
			return nil, fmt.Errorf("its schema %d has the field %q, whose name is reserved", id, c.Name)
		}
	}
	return columns, err
}

func (x *export) newDecoder(ctx context.Context, formatName string, columns []table.Column) (*rowDecoder, error) {
	l, s := x.layout(), table.Schema{Columns: columns}
	for _, c := range metadataColumns {
		l.Metadata[c.Name] = strings.TrimPrefix(c.Name, "_")
	}
	mapping, err := format.Open(connector.Define(x.stream.Name, s, map[string]string{"format": formatName}), l)
	if err != nil {
		return nil, err
	}
	d, err := mapping.NewDecoder(ctx, s.Names())
	return &rowDecoder{Decoder: d, columns: columns}, err
}
