package session

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/parse"
)

// overFiles makes a view of a CREATE TABLE whose connector is file: it gives the columns of the files their types, and computes the others.
func overFiles(t *parse.CreateTable) (*parse.CreateView, error) {
	path := ""
	for _, o := range t.Options {
		switch o.Key {
		case "connector":
			if o.Value != "file" && o.Value != "filesystem" {
				return nil, parse.Errorf(o.Place, o.Value, "is a connector that SQL does not know yet").Instead("write connector = 'file'")
			}
		case "path":
			path = o.Value
		case "format":
			if !slices.Contains([]string{"csv", "json", "parquet"}, o.Value) {
				return nil, parse.Errorf(o.Place, o.Value, "is no format that can be read").Instead("write csv, json or parquet")
			}
		default:
			return nil, parse.Errorf(o.Place, o.Key, "is no option of the connector file").Instead("there are path and format")
		}
	}
	if path == "" {
		return nil, parse.Errorf(t.Place, "", "the table %s has no path", t.Name).Instead("write WITH (connector = 'file', path = 'folder/*.csv')")
	}
	return over(t, &parse.Table{Place: t.Place, Path: path})
}

// overConnector makes a view of a CREATE TABLE whose rows a connector gives: it computes the columns that are not read.
func overConnector(t *parse.CreateTable) (*parse.CreateView, error) {
	return over(t, &parse.Table{Place: t.Place, Name: append([]string{behind}, t.Name...)})
}

// withoutColumns is the error of a table that needs some.
func withoutColumns(t *parse.CreateTable) error {
	return parse.Errorf(t.Place, strings.Join(t.Name, "."), "has no columns, and its connector knows none").Instead("write CREATE TABLE name (column type, …) WITH (…)")
}

// over makes a view of a table's rows as they are stored.
func over(t *parse.CreateTable, rows *parse.Table) (*parse.CreateView, error) {
	var fields []parse.Item
	stored := &parse.Select{Place: t.Place, From: []parse.From{rows}}
	computed := &parse.Select{Place: t.Place}
	for _, c := range t.Columns {
		column := &parse.Name{Place: c.Place, Parts: []string{c.Name}}
		switch {
		case c.From != "":
			return nil, parse.Errorf(c.Place, c.Name, "is metadata, which is not supported").Instead("leave it out")
		case c.As != nil:
			computed.Items = append(computed.Items, parse.Item{Expr: c.As, Name: c.Name})
			continue
		}
		typ := inFiles(c.Type)
		rows.Of = append(rows.Of, parse.ColumnDefinition{Place: c.Place, Name: c.Name, Type: &typ})
		stored.Items = append(stored.Items, parse.Item{Expr: &parse.Cast{Place: c.Place, X: column, Type: &typ}, Name: c.Name})
		computed.Items = append(computed.Items, parse.Item{Expr: column, Name: c.Name})
		fields = append(fields, fieldsOf(c.Name, &parse.Cast{Place: c.Place, X: column, Type: &typ}, c.Type)...)
	}
	for _, f := range fields { // behind the table's own columns, which may get other names
		stored.Items = append(stored.Items, f)
		computed.Items = append(computed.Items, parse.Item{Expr: &parse.Name{Place: f.At(), Parts: []string{f.Name}}, Name: f.Name})
	}
	if len(t.Columns) == 0 { // as they are stored
		stored.Items = []parse.Item{{Expr: &parse.Star{Place: t.Place}}}
		computed.Items = stored.Items
	}
	computed.From = []parse.From{&parse.Derived{Place: t.Place, Query: &parse.Query{Place: t.Place, Body: stored}}}
	return &parse.CreateView{Place: t.Place, Name: t.Name, Query: &parse.Query{Place: t.Place, Body: computed}}, nil
}

// fieldsOf are the fields of a column that is a row, and those of rows within: each is a column whose name has its own behind.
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

// inFiles is the type of a column as files have it: how long a text is, and how exact a time, they don't say. A row is an object.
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
