package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// declaredNames maps the names of a table's columns that were declared with capital letters to that spelling.
func declaredNames(t *parse.CreateTable) map[string]string {
	all := map[string]string{}
	for _, c := range t.Columns {
		if c.Written != "" {
			all[c.Name] = c.Written
		}
	}
	return all
}

// formatName returns the format of a table's files or message values, or "".
func formatName(t *parse.CreateTable) string {
	options := optionMap(t.Options)
	return cmp.Or(options["value.format"], options["format"])
}

// readsArchive reports whether the options of a table ask for its archive. The connector reports an invalid value.
func readsArchive(options map[string]string) bool {
	on, _ := connector.ParseBool(options[archiveOption])
	return on
}

// hasUpserts reports whether a table's messages, or the changes that its connector reads, apply by primary key.
func hasUpserts(t *parse.CreateTable, driver *connector.Driver) bool {
	if driver.Metadata != nil {
		return t.Key != nil && strings.EqualFold(optionMap(t.Options)["changelog-mode"], "upsert")
	}
	return driver.Open == nil && t.Key != nil && (driver.Upsert || format.IsChangelog(formatName(t)))
}

// openFormats returns the mapping between a table's messages and the columns of d.
func openFormats(t *parse.CreateTable, driver *connector.Driver, d *connector.Definition) (*format.Mapping, error) {
	l := format.Layout{Upsert: driver.Upsert, Metadata: map[string]string{}, Precisions: map[string]int{}}
	if driver.Topic != nil {
		l.Topic = driver.Topic(d)
	}
	if driver.Registry != nil {
		l.Registry = func() (connector.Registry, error) { return driver.Registry(d) }
	}
	for _, c := range t.Columns {
		if i := d.Schema.Find(c.Name); c.From != "" && i >= 0 {
			l.Metadata[d.Schema.Columns[i].Name] = c.From
			d.Headers = d.Headers || c.From == "headers"
		} else if c.As == nil {
			addPrecisions(l.Precisions, c.Name, c.Type)
		}
	}
	switch name := formatName(t); {
	case driver.Upsert && t.Key == nil:
		return nil, parse.Errorf(t.Place, d.Name, "has no primary key, which upserts require").
			WithRemedy(flow.CodeKeyRequired, flow.AddPrimaryKey.Remedy())
	case driver.Name == "file" && !slices.Contains([]string{"", "json", "raw", "debezium-json", "canal-json"}, name):
		return nil, &connector.OptionError{Option: "format",
			Reason: fmt.Sprintf("is %q, but growing files can be read only as json, raw, debezium-json or canal-json; "+
				"'%s', in place of follow, also reads new files of csv, parquet, orc, avro and xlsx", name, monitorInterval)}
	}
	return format.Open(d, l)
}

// addPrecisions records the fractional digits that are declared for the times within a type.
func addPrecisions(to map[string]int, path string, t *parse.Type) {
	if len(t.Args) == 1 && strings.Contains(t.Name, "time") {
		to[strings.ToLower(path)] = t.Args[0]
	}
	for _, f := range t.Fields {
		if t.Name == "row" {
			addPrecisions(to, path+"."+f.Name, f.Type)
		} else {
			addPrecisions(to, path, f.Type)
		}
	}
}

// withSchemaColumns returns the definition of a table with the columns of its format's schema, if it declares no physical
// column itself.
func (n *Session) withSchemaColumns(ctx context.Context, t *parse.CreateTable) (*parse.CreateTable, error) {
	t, err := n.withStreamSchema(ctx, t)
	if err != nil {
		return nil, err
	}
	driver, err := n.driver(t)
	if driver == nil || !hasRecords(driver) || slices.ContainsFunc(t.Columns, parse.ColumnDefinition.Physical) {
		return t, err
	}
	columns, pin, err := n.schemaColumns(ctx, t, driver)
	if err != nil {
		return nil, err
	}
	derived := *t
	derived.Columns = append(columns, t.Columns...)
	derived.Options = slices.Clip(t.Options)
	var pinned []parse.Option
	for _, key := range slices.Sorted(maps.Keys(pin)) {
		if !readsArchive(optionMap(t.Options)) || !strings.HasSuffix(key, ".schema-id") { // An archive has no reader schema.
			pinned = append(pinned, parse.Option{Place: t.Place, Key: key, Value: pin[key]})
		}
	}
	return catalog.WithOptions(&derived, pinned), nil
}

// schemaColumns returns the columns of the schema of a table's format, and the options that select the same schema again.
func (n *Session) schemaColumns(ctx context.Context, t *parse.CreateTable, driver *connector.Driver) (
	declared []parse.ColumnDefinition, pin map[string]string, _ error,
) {
	d, _, err := n.definition(t)
	if err != nil {
		return nil, nil, err
	}
	var columns []table.Column
	if driver.Open != nil {
		columns, err = n.watchedColumns(ctx, t, d)
	} else {
		columns, pin, err = messageColumns(ctx, t, driver, d)
	}
	if err != nil {
		return nil, nil, err
	}
	if declared, err = declare(t.Place, columns); err != nil {
		return nil, nil, err
	}
	for i, c := range declared { // As if the names had been written without quotes.
		lower := strings.ToLower(c.Name)
		if lower != c.Name && (&table.Schema{Columns: columns}).Find(lower) == i && !slices.Contains(t.Key, c.Name) {
			declared[i].Name, declared[i].Written = lower, c.Name
		}
	}
	return declared, pin, nil
}

func messageColumns(ctx context.Context, t *parse.CreateTable, driver *connector.Driver, d *connector.Definition) ([]table.Column, map[string]string, error) {
	mapping, err := openFormats(t, driver, d)
	if err != nil {
		return nil, nil, atOption(t, err)
	}
	columns, pin, err := mapping.Describe(ctx)
	if err != nil {
		return nil, nil, parse.Errorf(t.Place, d.Name, "has no columns, and its schema cannot be read: %v", err)
	}
	return columns, pin, nil
}

// messageTable is a table whose rows are decoded from a connector's messages.
type messageTable struct {
	schema   table.Schema
	mapping  *format.Mapping
	messages operator.Source[connector.Message]
	// upserts indicates that a deletion is a row in which the column [bind.DeletedColumn] is true.
	upserts bool
}

func openMessages(ctx context.Context, t *parse.CreateTable, driver *connector.Driver, d *connector.Definition) (_ *messageTable, err error) {
	m := &messageTable{schema: d.Schema, upserts: hasUpserts(t, driver)}
	if m.mapping, err = openFormats(t, driver, d); err != nil {
		return nil, err
	}
	if _, err := m.mapping.NewDecoder(ctx, d.Schema.Names()); err != nil {
		return nil, err
	}
	if m.upserts { // A key has many rows, and a deletion has no values.
		m.schema = table.Schema{Columns: slices.Clone(d.Schema.Columns)}
		for i, c := range m.schema.Columns {
			m.schema.Columns[i].Optional = !slices.Contains(t.Key, c.Name)
		}
	}
	m.messages, err = driver.Read(d)
	return m, err
}

// retracting reports whether the table's chunks have retractions.
func (t *messageTable) retracting() bool { return !t.upserts && t.mapping.Changes() != flow.Appends }

// Schema implements [connector.Table].
func (t *messageTable) Schema() table.Schema { return t.schema }

// decoder returns a decoder of some columns, or nil if t is nil.
func (t *messageTable) decoder(ctx context.Context, columns []string) (d *format.Decoder) {
	if t != nil {
		d, _ = t.mapping.NewDecoder(ctx, columns) // It has succeeded for all columns.
	}
	return d
}

// Scan implements [connector.Table].
func (t *messageTable) Scan(columns []string) operator.Source[table.Chunk] {
	type messages = operator.Records[connector.Message]
	return connector.ConvertWithPlaces(t.messages, func(ctx *operator.ReaderContext, places operator.PlaceReader) func(*messages, *operator.Records[table.Chunk]) error {
		d := t.decoder(ctx.Context, columns)
		return func(read *messages, into *operator.Records[table.Chunk]) error {
			c, err := d.DecodeFor(ctx, read.Values, places)
			if t.upserts {
				c.Gone = nil
			}
			if c.Rows > 0 {
				into.Values = append(into.Values, c)
			}
			return err
		}
	})
}
