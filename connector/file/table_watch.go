package file

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// ChunkCast returns the function that computes the columns to from the columns from, by their names. A column that from
// lacks is NULL. Readers call it concurrently, once for each split.
type ChunkCast func(from, to []table.Column) (func(*table.Chunk) (table.Chunk, error), error)

// WatchDefined returns the unbounded table of the files that appear at the path of a definition, as [Watch] finds them.
// The definition must have columns and a format.
//
// There may be no file to sample, and the rows of a file must not depend on which others exist when a job restarts. Each
// file is therefore read as [OpenDefined] would read it alone, and then cast to the declared types.
func WatchDefined(d *connector.Definition, every time.Duration, cast ChunkCast) (connector.Table, error) {
	o, err := optionsOf(d)
	if err != nil {
		return nil, err
	}
	o.watch = every
	o.partitions = o.given["recursive"] == ""
	o.sampleSize = cmp.Or(o.sampleSize, rowsPerChunk)
	o.declared = slices.Clone(d.Schema.Columns)
	for i := range o.declared {
		o.declared[i].Optional = true
	}
	o.prepareWorkbook()
	return &watchedTable{Table{path: o.path, format: o.format, options: o, set: o.settings, checkNested: d.CheckNested}, cast}, o.checkFormat()
}

type watchedTable struct {
	template Table // without a schema
	cast     ChunkCast
}

// Schema implements [connector.Table].
func (w *watchedTable) Schema() table.Schema {
	return table.Schema{Columns: w.template.options.declared}
}

// Scan implements [connector.Table].
func (w *watchedTable) Scan(columns []string) operator.Source[table.Chunk] {
	s := newSource[table.Chunk](w.template.format, w.template.path, w.template.set)
	s.plan = w.template.planner()
	s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
		t := w.template
		t.shownPath = d.Path
		t.size = d.Size
		file := found{path: d.Path, size: d.Size, modTime: d.ModTime}
		if err := t.describe(&sampler{ctx: env.ctx.Context, set: env.set, files: []found{file}, split: d}); err != nil {
			return nil, err
		}
		stored := columnsNamed(t.schema, columns)
		cast, err := w.cast(stored.Columns, columnsNamed(w.Schema(), columns).Columns)
		if err != nil {
			return nil, refused(d.Path, "does not match the table: %v", err)
		}
		one := t.Scan(stored.Names()).(*source[table.Chunk])
		if one.err != nil {
			return nil, one.err
		}
		c, err := one.open(in, d, env)
		if err != nil {
			return nil, err
		}
		return &castCursor{c, cast}, nil
	}
	return s
}

// columnsNamed returns those of some columns that a schema has.
func columnsNamed(s table.Schema, names []string) (some table.Schema) {
	for _, name := range names {
		if i := s.Find(name); i >= 0 {
			some.Columns = append(some.Columns, s.Columns[i])
		}
	}
	return some
}

type castCursor struct {
	cursor[table.Chunk]
	cast func(*table.Chunk) (table.Chunk, error)
}

func (c *castCursor) read(into *operator.Records[table.Chunk], max int) (bool, error) {
	done, err := c.cursor.read(into, max)
	for i := range into.Values {
		chunk, failed := c.cast(&into.Values[i])
		if failed != nil {
			return false, refused(c.where(), "has a value that does not fit its declared type: %v", failed)
		}
		into.Values[i] = chunk
	}
	return done, err
}
