package file

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/table"
)

// variant is a list of columns that some sampled files have.
type variant struct {
	names []string
	path  string // of one such file
}

// merge adds the columns of a file to the schema, and returns their names as the schema spells them.
func (t *Table) merge(path string, columns []table.Column) ([]string, error) {
	own, known := (&table.Schema{Columns: columns}).Names(), t.schema.Names()
	names := slices.Clone(own)
	for i, c := range columns {
		at := column(known, c.Name)
		if at < 0 || column(own, known[at]) != i {
			c.Optional = c.Optional || t.variants != nil
			t.schema.Columns = append(t.schema.Columns, c)
			continue
		}
		all := &t.schema.Columns[at]
		wider, ok := widerType(all.Type, c.Type)
		if !ok { // The scan reports the conflict if the column is read.
			wider = all.Type
		}
		names[i] = all.Name
		all.Type = wider
		all.Optional = all.Optional || c.Optional
	}
	for i := range known {
		t.schema.Columns[i].Optional = t.schema.Columns[i].Optional || !slices.Contains(names, known[i])
	}
	if !slices.ContainsFunc(t.variants, func(v variant) bool { return slices.Equal(v.names, names) }) {
		t.variants = append(t.variants, variant{names, path})
	}
	if len(t.variants) > 1 && len(t.schema.Columns) > max(maxColumns, 2*len(columns)) {
		return nil, refused(path, "and the files before it have more than %d different columns: narrow the path", maxColumns)
	}
	return names, nil
}

// widerType returns a type that holds the values of both types exactly, except that a bigint may not fit in a double. A
// type without a kind is that of a column which has only NULLs.
func widerType(a, b table.Type) (_ table.Type, ok bool) {
	if a.Kind > b.Kind {
		a, b = b, a
	}
	switch {
	case a.Kind == 0:
		return b, true
	case a.Kind == table.Array && b.Kind == table.Array:
		item, ok := widerType(a.Item(), b.Item())
		return table.ListOf(item), ok
	case a.Kind == table.JSON:
		return widerShape(a, b), true
	case a.Equal(b), a.Kind == table.Date && b.Kind == table.Timestamp:
		return b, true
	case a.Kind == table.Text && b.Kind >= table.Array: // Earlier releases wrote arrays and rows as strings.
		return b, true
	case !isNumber(a.Kind) || !isNumber(b.Kind):
		return a, false
	case b.Kind == table.Decimal:
		return table.Decimal.Of(), a.Kind.Store() != table.InFloats
	case b.Kind.Store() == table.InFloats:
		return table.Float64.Of(), true
	}
	return b, true
}

// widerShape is widerType for nested values. Those without a common shape are plain JSON.
func widerShape(a, b table.Type) table.Type {
	wider := func(a, b table.Type) table.Type {
		if t, ok := widerType(a, b); ok {
			return t
		}
		return table.JSON.Of()
	}
	switch {
	case a.IsMap() && b.IsMap() && a.Shape.Key.Equal(*b.Shape.Key):
		return table.MapOf(*a.Shape.Key, wider(*a.Shape.Value, *b.Shape.Value))
	case !a.IsRow() || !b.IsRow():
		return table.JSON.Of()
	}
	fields := slices.Clone(a.Shape.Fields)
	for _, f := range b.Shape.Fields {
		if i := slices.IndexFunc(fields, func(known table.Column) bool { return known.Name == f.Name }); i >= 0 {
			fields[i].Type = wider(fields[i].Type, f.Type)
		} else {
			fields = append(fields, f)
		}
	}
	return table.RowOf(fields...)
}

const unionAdvice = "set union_by_name = true to read the columns of all files, with NULL where a file lacks one"

// checkColumns compares the columns that a file has with those that a scan reads.
//
// A missing column is NULL, as it is in files that are older than the column. That would hide a renamed column, so it is
// an error if the file instead has a column that no sampled file has together with the missing one.
func (t *Table) checkColumns(env *environment, path string, has []string, read []table.Column) error {
	if t.variants == nil || t.options.unionByName || slices.Equal(has, t.variants[0].names) && len(t.variants) == 1 {
		return nil
	}
	sampled := func(names ...string) int {
		return slices.IndexFunc(t.variants, func(v variant) bool {
			return !slices.ContainsFunc(names, func(name string) bool { return column(v.names, name) < 0 })
		})
	}
	for _, c := range read {
		if with := sampled(c.Name); with >= 0 && column(has, c.Name) < 0 {
			if i := slices.IndexFunc(has, func(name string) bool { return sampled(c.Name, name) < 0 }); i >= 0 {
				return refused(path, "lacks the column %q of %s, and has %q instead: %s", c.Name, t.variants[with].path, has[i], unionAdvice)
			}
		}
	}
	switch i := slices.IndexFunc(has, func(name string) bool { return sampled(name) < 0 }); {
	case i < 0 || t.options.declared != nil:
	case len(read) == t.stored:
		return refused(path, "has the column %q, which the sampled files lack: %s", has[i], unionAdvice)
	case !env.warned:
		env.warned = true
		env.ctx.Log.Warn(fmt.Sprintf("%s has the column %q, which the sampled files lack; %s", path, has[i], unionAdvice))
	}
	return nil
}

// holdsType reports whether a column of a table holds the values of a file's column.
func holdsType(column, stored table.Type) bool {
	wider, ok := widerType(column, stored)
	return ok && wider.Declaration() == column.Declaration()
}

func typeConflict(path string, want table.Column, stored table.Type) error {
	advice := "read the files separately, or write them with the same schema"
	if _, ok := widerType(want.Type, stored); ok {
		advice = "set union_by_name = true to take the types from all files"
	}
	return refused(path, "has the column %q of type %s, but other files have it as %s: %s", want.Name, stored.Declaration(), want.Type.Declaration(), advice)
}
