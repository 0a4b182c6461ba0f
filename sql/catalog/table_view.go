package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

const connectorSchema = logical.ConnectorSchema

// ViewOptions make the view of a table as earlier releases did. The state of the jobs that they started depends on its
// expressions. The zero value gives the current view.
type ViewOptions struct {
	// Inferred makes the view of files without a schema cast the types that are inferred, as the plans of version 1 did.
	// Otherwise the files are read with the declared types.
	Inferred bool
	// RowsAsText reads the fields of a ROW column by casting the result of ->>, and compares keys by their JSON text.
	RowsAsText bool
	// Shapeless gives ROW and MAP columns the type jsonb, as version 1 did. It requires RowsAsText.
	Shapeless bool
}

// FileView returns the view of a CREATE TABLE over a fixed set of files.
func FileView(t *parse.CreateTable, as ViewOptions) (*parse.CreateView, error) {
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
		return nil, parse.Errorf(t.Place, "", "the table %s has no path", logical.WrittenName(t.Name...)).
			Instead("write WITH (connector = 'file', path = 'folder/*.csv')")
	}
	return viewOver(t, &parse.Table{Place: t.Place, Path: path, Declared: !as.Inferred, Options: options}, as)
}

// ConnectorView returns the view of a CREATE TABLE whose rows a connector reads: see [Catalog.ScannedTable].
func ConnectorView(t *parse.CreateTable, as ViewOptions) (*parse.CreateView, error) {
	return viewOver(t, &parse.Table{Place: t.Place, Name: append([]string{connectorSchema}, t.Name...)}, as)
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
func viewOver(t *parse.CreateTable, rows *parse.Table, as ViewOptions) (*parse.CreateView, error) {
	var fields []parse.Item
	stored := &parse.Select{Place: t.Place, From: []parse.From{rows}}
	computed := &parse.Select{Place: t.Place}
	for _, c := range t.Columns {
		column := &parse.Name{Place: c.Place, Parts: []string{c.Name}}
		if c.As != nil {
			computed.Items = append(computed.Items, parse.Item{Expr: unlessDeleted(t, c.As), Name: c.Name})
			continue
		}
		typ := StoredType(c.Type)
		rows.Of = append(rows.Of, parse.ColumnDefinition{Place: c.Place, Name: c.Name, Type: &typ, NotNull: NotNull(t, &c)})
		cast := parse.Cast{Place: c.Place, X: column, Type: as.castType(c.Type), Stored: true}
		fields = append(fields, as.fieldsOf(c.Name, new(cast), c.Type)...)
		cast.Key = hasUpserts(t) && slices.Contains(t.Key, c.Name) && !as.RowsAsText
		stored.Items = append(stored.Items, parse.Item{Expr: &cast, Name: c.Name})
		computed.Items = append(computed.Items, parse.Item{Expr: column, Name: c.Name})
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

// hasUpserts reports whether a definition is a result of [WithChangeColumns].
func hasUpserts(t *parse.CreateTable) bool {
	return slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.Name == bind.DeletedColumn })
}

// unlessDeleted keeps a computed column of a table of upserts from being evaluated with the values that a deletion lacks.
func unlessDeleted(t *parse.CreateTable, computed parse.Expr) parse.Expr {
	isValue := func(e parse.Expr) bool {
		name, ok := e.(*parse.Name)
		return ok && slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool {
			return strings.EqualFold(c.Name, name.Parts[0]) && c.Physical() && !slices.Contains(t.Key, c.Name)
		})
	}
	if !hasUpserts(t) || !parse.Some(computed, isValue) {
		return computed
	}
	guarded := parse.Template(`CASE WHEN NOT "`+bind.DeletedColumn+`" THEN NULL END`, computed.At()).(*parse.Case)
	guarded.When[0].Then = computed
	return guarded
}

// NotNull reports whether a column is NOT NULL, by its own constraint or as part of the primary key.
func NotNull(t *parse.CreateTable, c *parse.ColumnDefinition) bool {
	return c.NotNull || slices.Contains(t.Key, c.Name)
}

// castType returns the type that a column or a field has in the view.
func (as ViewOptions) castType(declared *parse.Type) *parse.Type {
	if as.Shapeless && (declared.Name == "row" || declared.Name == "map") {
		return &parse.Type{Place: declared.Place, Name: "jsonb"}
	}
	return new(StoredType(declared))
}

// fieldsOf flattens the fields of a ROW column, recursively. Each becomes a column whose name is qualified by the
// row's, so that operators store only the fields that a query uses.
func (as ViewOptions) fieldsOf(name string, column parse.Expr, t *parse.Type) (all []parse.Item) {
	if t.Name != "row" {
		return nil
	}
	for _, f := range t.Fields {
		if f.Type.Fields != nil && f.Type.Name != "row" {
			continue // The binder finds it by the shape of the row.
		}
		var x parse.Expr = &parse.Index{Place: column.At(), X: column, I: &parse.String{Place: column.At(), Text: f.Name}, Field: true}
		if as.RowsAsText {
			x = textField(column, f.Name, as.castType(f.Type))
		}
		inner := name + bind.Within + f.Name
		all = append(append(all, parse.Item{Expr: x, Name: inner}), as.fieldsOf(inner, x, f.Type)...)
	}
	return all
}

// textField returns a field for [ViewOptions.RowsAsText]. Its key is spelled as declared, or in lower case.
func textField(row parse.Expr, name string, typ *parse.Type) parse.Expr {
	op := "->>"
	if typ.Name == "jsonb" || typ.Name == "row" {
		op = "->"
	}
	member := func(key string) parse.Expr {
		return &parse.Binary{Place: row.At(), Op: op, Left: row, Right: &parse.String{Place: row.At(), Text: key}}
	}
	x := member(name)
	if lower := strings.ToLower(name); lower != name {
		x = &parse.Call{Place: row.At(), Name: "coalesce", Args: []parse.Expr{x, member(lower)}}
	}
	return &parse.Cast{Place: row.At(), X: x, Type: typ}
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
