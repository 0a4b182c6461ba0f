package session

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/parse"
)

// Discover implements [bind.DiscoveringCatalog]. A table of an external catalog, or a stream with a schema, is defined until the
// end of the statement, so that each statement sees its latest schema.
func (n *Session) Discover(ctx context.Context, at parse.Place, parts []string) error {
	if n.Database != nil && slices.Equal(parts, catalog.Unscanned(parts)) {
		return n.resolve(ctx, at, parts)
	}
	return n.discover(ctx, at, catalog.Unscanned(parts))
}

func (n *Session) discover(ctx context.Context, at parse.Place, parts []string) error {
	name := n.declaredName(parts)
	if n.catalog.View(name) != nil || n.catalog.MemoryTable(name) != nil || n.Given[name] != nil {
		return nil
	}
	if n.catalog.CatalogOf(parts) != nil {
		return n.discoverInCatalog(ctx, at, parts)
	}
	for _, driver := range n.Drivers {
		if driver.Lookup == nil {
			continue
		}
		options, err := driver.Lookup(ctx, name)
		if err != nil {
			return parse.Errorf(at, name, "is not a defined table, and cannot be read as a stream: %v", err)
		} else if options != nil {
			return n.defineDiscovered(ctx, &parse.CreateTable{Place: at, Name: parts}, options)
		}
	}
	return nil
}

func (n *Session) defineDiscovered(ctx context.Context, t *parse.CreateTable, options map[string]string) error {
	if err := n.completeStream(ctx, t, options); err != nil {
		return err
	}
	if err := n.createTable(ctx, t); err != nil {
		return err
	}
	n.discovered = append(n.discovered, t)
	return nil
}

// withStreamSchema completes a table over a stream that declares neither a format nor any column that is read. It gets the
// definition that the stream has in a query. Any other table is returned as it is.
func (n *Session) withStreamSchema(ctx context.Context, t *parse.CreateTable) (*parse.CreateTable, error) {
	driver, err := n.driver(t)
	if driver == nil || driver.Lookup == nil || formatName(t) != "" ||
		slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.As == nil }) {
		return t, err
	}
	own := optionMap(t.Options)
	if own["address"] != "" || own["credentials"] != "" { // Lookup knows only the default connection.
		return nil, parse.Errorf(t.Place, catalog.Name(t.Name), "has no columns and no format").
			Instead("declare its columns, or set format to avro-confluent, protobuf-confluent or json-confluent to use the registered schema")
	}
	name, err := n.option(parse.Option{Place: t.Place, Key: "stream", Value: cmp.Or(own["stream"], own["topic"], t.Name[len(t.Name)-1])})
	if err != nil {
		return nil, err
	}
	options, err := driver.Lookup(ctx, name)
	if err != nil {
		return nil, parse.Errorf(t.Place, catalog.Name(t.Name), "has no columns, and cannot take them from the stream %q: %v", name, err)
	} else if options == nil {
		return nil, parse.Errorf(t.Place, catalog.Name(t.Name), "has no columns, and the stream %q was not found", name).
			Instead("check its name with weir stream list, or declare the columns")
	}
	if own["history"] != "" { // These files replace the stream's own history.
		delete(options, archiveOption)
	}
	delete(own, "connector") // A compacted stream has another one.
	maps.Copy(options, own)
	stream := &parse.CreateTable{Place: t.Place, Name: t.Name}
	if err := n.completeStream(ctx, stream, options); err != nil {
		return nil, err
	}
	like := *t
	like.Like = &parse.TableLike{}
	like.Options = slices.DeleteFunc(slices.Clone(t.Options), func(o parse.Option) bool { return o.Key == "connector" })
	return catalog.Like(&like, stream), nil
}

// completeStream gives an empty definition the options of a stream, the columns of its schema and its metadata columns.
func (n *Session) completeStream(ctx context.Context, t *parse.CreateTable, options map[string]string) error {
	if n.runtimeMode == "batch" {
		options["scan.bounded.mode"] = "latest-offset"
	}
	for _, key := range slices.Sorted(maps.Keys(options)) {
		t.Options = append(t.Options, parse.Option{Place: t.Place, Key: key, Value: options[key]})
	}
	driver, err := n.driver(t)
	if err != nil {
		return err
	}
	values := *t // The schema is that of the values, whatever the key is.
	values.Options = slices.DeleteFunc(slices.Clone(t.Options), func(o parse.Option) bool { return o.Key == "value.fields-include" })
	plain := *driver
	plain.Upsert = false
	var pin map[string]string
	if t.Columns, pin, err = n.schemaColumns(ctx, &values, &plain); err != nil {
		return err
	} else if len(t.Columns) == 0 {
		return parse.Errorf(t.Place, catalog.Name(t.Name), "is a stream whose schema has no fields").
			Instead("declare its columns: CREATE TABLE name (column type, …) WITH (connector = 'stream', …)")
	}
	for i, o := range t.Options { // The id of the schema is not among them, so that older records get no defaults.
		t.Options[i].Value = cmp.Or(pin[o.Key], o.Value)
	}
	for _, m := range [][2]string{{connector.KeyColumn, "bytea"}, {connector.PartitionColumn, "integer"}, {connector.OffsetColumn, "bigint"},
		{connector.TimestampColumn, "timestamptz"}} {
		c := parse.ColumnDefinition{Place: t.Place, Name: m[0], Type: &parse.Type{Place: t.Place, Name: m[1]}, From: m[0][1:], Virtual: true}
		if driver.Upsert && c.Name == connector.KeyColumn {
			c.From = ""
			c.Virtual = false
			t.Key = []string{c.Name}
		}
		if !slices.ContainsFunc(t.Columns, func(own parse.ColumnDefinition) bool { return own.Name == c.Name }) {
			t.Columns = append(t.Columns, c)
		}
	}
	return nil
}

func (n *Session) forgetDiscovered() {
	for _, t := range n.discovered {
		_ = n.catalog.Drop(&parse.Drop{Name: t.Name, IfExists: true}) // With IF EXISTS it cannot fail.
	}
	n.discovered = nil
}

// isDiscovered reports whether a definition of the catalog was not written by the user.
func (n *Session) isDiscovered(s parse.Statement) bool {
	t, ok := s.(*parse.CreateTable)
	return ok && slices.ContainsFunc(n.discovered, func(other *parse.CreateTable) bool { return slices.Equal(other.Name, t.Name) })
}
