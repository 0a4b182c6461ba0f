package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/parse"
)

// connectorSchema is the hidden schema in which the view of a CREATE TABLE finds the table that its connector reads.
// Stored plans contain its name.
const connectorSchema = "connector"

// FileView returns the view of a CREATE TABLE over a fixed set of files. declared makes formats without a schema read
// the declared types. Otherwise the view casts the types that are inferred, as the plans of version 1 did.
func FileView(t *parse.CreateTable, declared bool) (*parse.CreateView, error) {
	path, options := "", []parse.Option(nil)
	for _, o := range t.Options {
		switch o.Key {
		case "connector":
			if o.Value != "file" && o.Value != "filesystem" {
				return nil, parse.Errorf(o.Place, o.Value, "is not a known connector").Instead("write connector = 'file'")
			}
		case "path":
			path = o.Value
		default: // The connector validates them.
			options = append(options, o)
		}
	}
	if path == "" {
		return nil, parse.Errorf(t.Place, "", "the table %s has no path", t.Name).
			Instead("write WITH (connector = 'file', path = 'folder/*.csv')")
	}
	return viewOver(t, &parse.Table{Place: t.Place, Path: path, Declared: declared, Options: options})
}

// ConnectorView returns the view of a CREATE TABLE whose rows a connector reads: see [Catalog.ScannedTable].
func ConnectorView(t *parse.CreateTable) (*parse.CreateView, error) {
	return viewOver(t, &parse.Table{Place: t.Place, Name: append([]string{connectorSchema}, t.Name...)})
}

// WithChangeColumns returns a table of upserts with the hidden columns by which the binder applies them.
func WithChangeColumns(t *parse.CreateTable) *parse.CreateTable {
	column := func(name, typ, metadata string) parse.ColumnDefinition {
		return parse.ColumnDefinition{Place: t.Place, Name: name, Type: &parse.Type{Place: t.Place, Name: typ}, From: metadata}
	}
	changes := *t
	changes.Columns = append(slices.Clip(t.Columns), column(bind.DeletedColumn, "boolean", "deleted"),
		column(bind.ChangeTimeColumn, "timestamptz", "timestamp"), column(bind.PartitionColumn, "integer", "partition"))
	return &changes
}

// viewOver returns a view that casts the stored columns of a table to their declared types, and adds the computed
// columns.
func viewOver(t *parse.CreateTable, rows *parse.Table) (*parse.CreateView, error) {
	var fields []parse.Item
	stored := &parse.Select{Place: t.Place, From: []parse.From{rows}}
	computed := &parse.Select{Place: t.Place}
	for _, c := range t.Columns {
		column := &parse.Name{Place: c.Place, Parts: []string{c.Name}}
		if c.As != nil {
			computed.Items = append(computed.Items, parse.Item{Expr: c.As, Name: c.Name})
			continue
		}
		typ := StoredType(c.Type)
		rows.Of = append(rows.Of, parse.ColumnDefinition{Place: c.Place, Name: c.Name, Type: &typ, NotNull: NotNull(t, &c)})
		stored.Items = append(stored.Items, parse.Item{Expr: &parse.Cast{Place: c.Place, X: column, Type: &typ}, Name: c.Name})
		computed.Items = append(computed.Items, parse.Item{Expr: column, Name: c.Name})
		fields = append(fields, fieldsOf(c.Name, &parse.Cast{Place: c.Place, X: column, Type: &typ}, c.Type)...)
	}
	for _, f := range fields { // They follow the table's own columns, which an alias may rename by position.
		stored.Items = append(stored.Items, f)
		computed.Items = append(computed.Items, parse.Item{Expr: &parse.Name{Place: f.At(), Parts: []string{f.Name}}, Name: f.Name})
	}
	if len(t.Columns) == 0 { // The table has the stored columns.
		stored.Items = []parse.Item{{Expr: &parse.Star{Place: t.Place}}}
		computed.Items = stored.Items
	}
	computed.From = []parse.From{&parse.Derived{Place: t.Place, Query: &parse.Query{Place: t.Place, Body: stored}}}
	return &parse.CreateView{Place: t.Place, Name: t.Name, Query: &parse.Query{Place: t.Place, Body: computed}}, nil
}

// NotNull reports whether a column is NOT NULL, by its own constraint or as part of the primary key.
func NotNull(t *parse.CreateTable, c *parse.ColumnDefinition) bool {
	return c.NotNull || slices.Contains(t.Key, c.Name)
}

// fieldsOf flattens the fields of a ROW column, recursively. Each becomes a column whose name is qualified by the
// row's.
func fieldsOf(name string, column parse.Expr, t *parse.Type) (all []parse.Item) {
	if t.Name != "row" {
		return nil
	}
	for _, f := range t.Fields {
		typ, op := StoredType(f.Type), "->>"
		if typ.Name == "jsonb" || typ.Name == "row" {
			op = "->"
		} else if typ.Fields != nil {
			continue // The binder finds it by the shape of the row.
		}
		member := func(key string) parse.Expr {
			return &parse.Binary{Place: column.At(), Op: op, Left: column, Right: &parse.String{Place: column.At(), Text: key}}
		}
		x := member(f.Name)
		if lower := strings.ToLower(f.Name); lower != f.Name {
			x = &parse.Call{Place: column.At(), Name: "coalesce", Args: []parse.Expr{x, member(lower)}}
		}
		x = &parse.Cast{Place: column.At(), X: x, Type: &typ}
		inner := name + bind.Within + f.Name
		all = append(append(all, parse.Item{Expr: x, Name: inner}), fieldsOf(inner, x, f.Type)...)
	}
	return all
}

// widerTypes has the types of Flink that a table may declare, with the types that hold their values.
var widerTypes = map[string]string{"char": "text", "character": "text", "tinyint": "smallint", "binary": "bytea", "varbinary": "bytea"}

// StoredType returns the type with which a column is stored: without lengths and time precisions.
func StoredType(t *parse.Type) parse.Type {
	typ := *t
	typ.Name = cmp.Or(widerTypes[typ.Name], typ.Name)
	if typ.Name != "numeric" && typ.Name != "decimal" {
		typ.Args = nil
	}
	typ.Fields = slices.Clone(t.Fields)
	for i, f := range typ.Fields {
		typ.Fields[i].Type = new(StoredType(f.Type))
	}
	return typ
}
