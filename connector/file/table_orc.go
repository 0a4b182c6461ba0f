package file

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirflow/weir/internal/format/orc"
	"github.com/weirflow/weir/table"
)

func openORCTable(in *input, d splitData, columns []table.Column) (*orcChunks, error) {
	c, err := openORC(in, d, true)
	if err != nil {
		return nil, err
	}
	c.pushdown = newPushdown(len(columns))
	if c.file.Rows == 0 {
		c.names = nil // Hive writes empty files without columns, and no column of any empty file matters.
	}
	for _, want := range columns {
		i := column(c.names, want.Name)
		if i >= 0 && !holdsType(want.Type, c.file.Columns[i].Type) {
			return nil, typeConflict(d.Path, want, c.file.Columns[i].Type)
		}
		if err := c.add(want, i); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// describeORC sets the schema and the statistics from the footers of the sampled files.
func (t *Table) describeORC(s *sampler) error {
	var rows, size int64
	t.orcFiles = nil
	t.unreadable = map[string]error{}
	for _, found := range s.files {
		f, err := orcFileOf(s.set, found)
		if err := cmp.Or(err, s.ctx.Err()); err != nil {
			return err
		}
		rows, size = rows+f.Rows, size+found.size
		if len(f.Columns) == 0 && f.Rows == 0 {
			continue
		}
		names, err := t.merge(found.path, f.Columns)
		if err != nil {
			return err
		}
		for i, name := range names {
			if err := f.Check(i); err != nil && f.Rows > 0 {
				t.unreadable[name] = orcError(found.path, err)
			}
		}
		if len(t.places) <= sampledFiles {
			t.orcFiles = append(t.orcFiles, f)
		}
	}
	if len(t.schema.Columns) == 0 && t.options.declared == nil {
		return refused(s.files[0].path, "has no columns; declare them with CREATE TABLE, or set union_by_name = true to inspect all files")
	}
	t.rows = int64(math.Round(float64(rows) * float64(t.size) / float64(size)))
	return nil
}

func orcFileOf(set *settings, f found) (*orc.File, error) {
	in, err := set.fs.Open(f.path)
	if err != nil {
		return nil, external(true, fmt.Errorf("file: opening %s to read its schema: %w", f.path, err))
	}
	defer in.Close()
	file, err := openORCFile(in, f.path, f.size, true)
	if errors.Is(err, errCorrupt) {
		return nil, fmt.Errorf("file: the footer of %s cannot be read: %w", f.path, err)
	}
	return file, err
}

// orcStatistics merges the statistics of a column over the files.
func orcStatistics(files []*orc.File, of table.Column) (all table.ColumnStatistics) {
	first := true
	for _, f := range files {
		i := slices.IndexFunc(f.Columns, func(c table.Column) bool { return c.Name == of.Name })
		switch {
		case f.Rows == 0:
		case i < 0 || orcConversion(f.Columns[i].Type, of.Type) != nil:
			return table.ColumnStatistics{}
		case first:
			all = f.Statistics(i)
			first = false
		default:
			all = all.Merge(f.Statistics(i))
		}
	}
	return all
}
