package file

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/lazyregexp"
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
	o.skipWorkingCopies = !workingCopy.MatchString(o.path)
	o.partitions = o.given["recursive"] == ""
	o.sampleSize = cmp.Or(o.sampleSize, rowsPerChunk)
	o.declared = slices.Clone(d.Schema.Columns)
	for i := range o.declared {
		o.declared[i].Optional = true
	}
	o.prepareWorkbook()
	return &watchedTable{Table{path: o.path, format: o.format, options: o, set: o.settings, checkNested: d.CheckNested}, d.Schema.Columns, cast}, o.checkFormat()
}

// workingCopy matches the paths of incomplete downloads, of editors' backups and of Excel's lock files. The rows of such a file
// would be read again under its final name.
var workingCopy = lazyregexp.New(`(\.[[:alpha:]]+\.(part|partial|filepart)|\.crdownload|~|(^|/)~\$[^/]*)$`)

type watchedTable struct {
	template Table          // without a schema
	columns  []table.Column // as declared, with their NOT NULL constraints
	cast     ChunkCast
}

// Schema implements [connector.Table].
func (w *watchedTable) Schema() table.Schema {
	return table.Schema{Columns: w.columns}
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
		declared := columnsNamed(w.Schema(), columns).Columns
		cast, err := w.cast(stored.Columns, declared)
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
		return &castCursor{cursor: c, cast: cast, columns: declared, path: d.Path, env: env}, nil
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
	cast    func(*table.Chunk) (table.Chunk, error)
	columns []table.Column // of the result
	path    string
	env     *environment
}

func (c *castCursor) read(into *operator.Records[table.Chunk], max int) (bool, error) {
	done, err := c.cursor.read(into, max)
	for i := range into.Values {
		chunk, failed := c.cast(&into.Values[i])
		if failed != nil {
			return false, refused(c.where(), "has a value that does not fit its declared type: %v", failed)
		}
		into.Values[i], failed = c.enforceNotNull(chunk)
		if failed != nil {
			return false, failed
		}
	}
	into.Values = slices.DeleteFunc(into.Values, func(chunk table.Chunk) bool { return chunk.Rows == 0 })
	return done, err
}

// enforceNotNull reports the rows that violate a NOT NULL constraint as bad records. It copies the others, because rows that
// are merely not selected would still advance the watermark.
func (c *castCursor) enforceNotNull(chunk table.Chunk) (table.Chunk, error) {
	var violated []int
	for i, column := range c.columns {
		if !column.Optional && slices.Contains(chunk.Columns[i].Nulls, true) {
			violated = append(violated, i)
		}
	}
	if violated == nil {
		return chunk, nil
	}
	good := make([]int32, 0, chunk.Len())
	for row := range chunk.Len() {
		if chunk.Chosen != nil {
			row = int(chunk.Chosen[row])
		}
		at := slices.IndexFunc(violated, func(i int) bool { return chunk.Columns[i].Null(row) })
		if at < 0 {
			good = append(good, int32(row))
			continue
		}
		reason := fmt.Sprintf("column %q has no value, but is declared NOT NULL", c.columns[violated[at]].Name)
		if err := c.env.bad(c.path, c.rowJSON(&chunk, row), reason); err != nil {
			return chunk, err
		}
	}
	kept := table.Chunk{Rows: len(good)}
	for i := range chunk.Columns {
		kept.Columns = append(kept.Columns, chunk.Columns[i].Pick(good))
	}
	return kept, nil
}

// rowJSON returns the text of a row's values as a JSON object.
func (c *castCursor) rowJSON(chunk *table.Chunk, row int) []byte {
	values := map[string]any{}
	for i, column := range c.columns {
		values[column.Name] = nil
		if !chunk.Columns[i].Null(row) {
			values[column.Name] = chunk.Columns[i].Text(column.Type, row)
		}
	}
	text, _ := json.Marshal(values) // Strings always have an encoding.
	return text
}
