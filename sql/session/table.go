package session

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Files opens the files that a path matches, and infers their columns.
func (n *Session) Files(ctx context.Context, path string, known map[string]table.Kind) (logical.Table, error) {
	t, err := openFiles(ctx, path, nil)
	if err != nil {
		return nil, err
	}
	return n.fileTable(t.As(known)), nil
}

// DeclaredFiles opens the files of a CREATE TABLE.
func (n *Session) DeclaredFiles(ctx context.Context, path string, columns []table.Column) (logical.Table, error) {
	t, err := openFiles(ctx, path, columns)
	if err != nil {
		return nil, err
	}
	return n.fileTable(t), nil
}

func openFiles(ctx context.Context, path string, declared []table.Column) (*file.Table, error) {
	// The directory of a Delta table also contains files whose rows were deleted.
	if _, err := os.Stat(filepath.Join(path, "_delta_log")); err == nil && confine.Check(path) == nil {
		return nil, fmt.Errorf("%s is a Delta Lake table: read it with CREATE TABLE name WITH (connector = 'delta', path = '…')", path)
	}
	return file.OpenDeclared(ctx, path, declared)
}

func (n *Session) fileTable(t *file.Table) logical.Table {
	if n.testing.endless {
		return unbounded(t)
	}
	return fileTable{t}
}

// fileTable is a fixed set of files.
type fileTable struct{ *file.Table }

// Pin implements [physical.InferredTable].
func (t fileTable) Pin(columns []table.Column) logical.Table {
	return fileTable{t.WithInferred(columns)}
}

// overFiles returns the view of a CREATE TABLE over a fixed set of files.
func overFiles(t *parse.CreateTable) (*parse.CreateView, error) { return viewOfFiles(t, true) }

// inferFileTypes makes the tables over JSON files cast inferred types until restore is called, as the plans of version
// 1 did. The ids of their operators depend on these casts.
func (n *Session) inferFileTypes() (restore func()) {
	views := n.views
	n.views = maps.Clone(views)
	for name, t := range n.tables {
		if driver, err := n.driver(t); driver == nil && err == nil {
			if v, err := viewOfFiles(t, false); err == nil {
				n.views[name] = v
			}
		}
	}
	return func() { n.views = views }
}

func viewOfFiles(t *parse.CreateTable, declared bool) (*parse.CreateView, error) {
	path := ""
	for _, o := range t.Options {
		switch o.Key {
		case "connector":
			if o.Value != "file" && o.Value != "filesystem" {
				return nil, parse.Errorf(o.Place, o.Value, "is not a known connector").Instead("write connector = 'file'")
			}
		case "path":
			path = o.Value
		case "format":
			if !slices.Contains([]string{"csv", "json", "parquet"}, o.Value) {
				return nil, parse.Errorf(o.Place, o.Value, "is not a supported format").Instead("write csv, json or parquet")
			}
		default:
			return nil, parse.Errorf(o.Place, o.Key, "is not an option of the connector file").Instead("the options are path and format")
		}
	}
	if path == "" {
		return nil, parse.Errorf(t.Place, "", "the table %s has no path", t.Name).
			Instead("write WITH (connector = 'file', path = 'folder/*.csv')")
	}
	return over(t, &parse.Table{Place: t.Place, Path: path, Declared: declared})
}

// overConnector returns the view of a CREATE TABLE whose rows a connector reads.
func overConnector(t *parse.CreateTable) (*parse.CreateView, error) {
	return over(t, &parse.Table{Place: t.Place, Name: append([]string{behind}, t.Name...)})
}

// withoutColumns returns the error for a table whose columns are neither declared nor known to its connector.
func withoutColumns(t *parse.CreateTable) error {
	return parse.Errorf(t.Place, strings.Join(t.Name, "."), "has no columns, and its connector cannot infer them").
		Instead("write CREATE TABLE name (column type, …) WITH (…)")
}

// over returns a view that casts the stored columns of a table to their declared types, and adds the computed columns.
func over(t *parse.CreateTable, rows *parse.Table) (*parse.CreateView, error) {
	var fields []parse.Item
	stored := &parse.Select{Place: t.Place, From: []parse.From{rows}}
	computed := &parse.Select{Place: t.Place}
	for _, c := range t.Columns {
		column := &parse.Name{Place: c.Place, Parts: []string{c.Name}}
		switch {
		case c.From != "":
			return nil, parse.Errorf(c.Place, c.Name, "is a metadata column, which is not supported").Instead("remove it")
		case c.As != nil:
			computed.Items = append(computed.Items, parse.Item{Expr: c.As, Name: c.Name})
			continue
		}
		typ := inFiles(c.Type)
		rows.Of = append(rows.Of, parse.ColumnDefinition{Place: c.Place, Name: c.Name, Type: &typ, NotNull: required(t, &c)})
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

// required reports whether a column is NOT NULL, by its own constraint or as part of the primary key.
func required(t *parse.CreateTable, c *parse.ColumnDefinition) bool {
	return c.NotNull || slices.Contains(t.Key, c.Name)
}

// fieldsOf flattens the fields of a ROW column, recursively. Each becomes a column whose name is qualified by the
// row's.
func fieldsOf(name string, column parse.Expr, t *parse.Type) (all []parse.Item) {
	if t.Name != "row" {
		return nil
	}
	for _, f := range t.Fields {
		typ, op := inFiles(f.Type), "->>"
		if typ.Name == "jsonb" {
			op = "->"
		}
		member := func(key string) parse.Expr {
			return &parse.Binary{Place: column.At(), Op: op, Left: column, Right: &parse.String{Place: column.At(), Text: key}}
		}
		x := member(f.Name)
		if lower := strings.ToLower(f.Name); lower != f.Name {
			x = &parse.Call{Place: column.At(), Name: "coalesce", Args: []parse.Expr{x, member(lower)}}
		}
		if op == "->>" {
			x = &parse.Cast{Place: column.At(), X: x, Type: &typ}
		}
		inner := name + bind.Within + f.Name
		all = append(append(all, parse.Item{Expr: x, Name: inner}), fieldsOf(inner, x, f.Type)...)
	}
	return all
}

// inFiles returns the type with which a column is stored: without a length or a time precision, and a ROW as JSON.
func inFiles(t *parse.Type) parse.Type {
	if t.Name == "row" {
		return parse.Type{Place: t.Place, Name: "jsonb"}
	}
	typ := *t
	if typ.Name != "numeric" && typ.Name != "decimal" {
		typ.Args = nil
	}
	return typ
}
