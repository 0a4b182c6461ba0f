package file

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/internal/format/parquet"
)

// ViewedBy is for this module's connectors of table formats that identify columns by field id or that have row-level
// deletes. view receives the note that the [Finder] attached to the file.
func ViewedBy(view func(ctx context.Context, note []byte) (*parquet.View, error)) ColumnOption {
	return func(s *settings) { s.view = view }
}

// ColumnIDs makes [ParquetSink] write only the given columns, each with its field id. Table formats use field ids to
// identify columns that are renamed.
func ColumnIDs(ids map[string]int32) SinkOption {
	return func(s *sinkSettings) { s.ids = &columnIDs{of: ids} }
}

// MappedColumns makes [ParquetSink] and [RowSink] write only the given columns. Each column, and each field within it, gets the id and the
// first stored name of its mapping. It is for this module's connectors of table formats.
func MappedColumns(mappings map[string]*parquet.Mapping) SinkOption {
	return func(s *sinkSettings) { s.ids = &columnIDs{mapped: mappings} }
}

// columnIDs are those of a sink, behind a pointer since settings can be compared.
type columnIDs struct {
	of     map[string]int32
	mapped map[string]*parquet.Mapping // replaces of, unless nil
}

// label gives a column its id and its stored name, and reports whether it is written.
func (ids *columnIDs) label(f *parquet.Field) bool {
	if ids == nil || ids.mapped == nil {
		return ids.number(&f.Schema)
	}
	m := ids.mapped[f.Name]
	mapField(f, m)
	return m != nil
}

func mapField(f *parquet.Field, m *parquet.Mapping) {
	if m == nil {
		return
	}
	fields := f.Fields
	if len(fields) == 1 && fields[0].Repeated { // The entry of a list or a map has no mapping.
		fields = fields[0].Fields
	}
	for i := range fields {
		mapField(&fields[i], m.Field(fields[i].Name))
	}
	f.ID = m.ID
	if len(m.Stored) > 0 {
		f.Key, f.Name = f.Name, m.Stored[0]
	}
}

// deletedRows are rows that are told by the values of some columns; nil is one that the file lacks.
type deletedRows struct {
	columns []*parquetColumn
	has     func(key []byte) bool
}

// early reports whether a column is read before it is known which rows are wanted.
func (c *parquetColumn) early() bool { return len(c.tests) > 0 || c.keyed }

// askView learns what the table has of the file.
func (c *parquetRows) askView() (err error) {
	if c.env.set.view != nil && len(c.d.Note) > 0 {
		c.view, err = c.env.set.view(c.env.ctx.Context, c.d.Note)
	}
	return err
}

// column returns the index of a name among the file's names, or -1. A name that the table binds to a field id must
// match exactly, because the table may have another column whose name differs only in case.
func (c *parquetRows) column(names []string, name string) int {
	i := column(names, name)
	if i < 0 || names[i] == name || c.view == nil {
		return i
	}
	for _, bound := range c.view.Columns {
		if bound == name {
			return -1
		}
	}
	return i
}

// matchDeleted finds the columns that tell which rows are deleted.
func (c *parquetRows) matchDeleted() error {
	if c.view == nil || len(c.view.Gone)+len(c.view.Without) == 0 && c.view.Except == nil {
		return nil
	}
	c.tested = true
	for _, g := range c.footer.Groups[:min(int(c.d.Start), len(c.footer.Groups))] {
		c.first += g.Rows
	}
	keys := c.view.Without
	if c.view.Except != nil {
		keys = slices.Concat(keys, c.view.Except.Without)
	}
	for _, w := range keys {
		d := deletedRows{has: w.Deleted}
		for _, id := range w.IDs {
			col, err := c.keyColumn(id)
			if err != nil {
				return err
			}
			d.columns = append(d.columns, col)
		}
		c.deleted = append(c.deleted, d)
	}
	return nil
}

func (c *parquetRows) keyColumn(id int32) (*parquetColumn, error) {
	i := slices.IndexFunc(c.footer.Columns, func(s parquet.Schema) bool { return s.ID == id })
	if i < 0 {
		return nil, nil
	}
	at := slices.IndexFunc(c.columns, func(col *parquetColumn) bool { return col.index == i })
	if at < 0 {
		s := &c.footer.Columns[i]
		if !s.Flat {
			return nil, fmt.Errorf("%w: equality deletes on the column %q, which has nested values (lists or groups)", parquet.ErrUnsupported, s.Name)
		}
		at = len(c.columns)
		if err := c.add(&parquetColumn{name: s.Name, index: i}); err != nil {
			return nil, err
		}
	}
	c.columns[at].keyed = true
	return c.columns[at], nil
}

// leaveOut clears the entries of keep for those of the next rows that the view lacks.
func (c *parquetRows) leaveOut(keep []bool) {
	if c.view == nil {
		return
	}
	own := len(c.view.Without)
	c.clearDeleted(keep, c.view.Gone, c.deleted[:own])
	if c.view.Except != nil {
		c.excepted = append(c.excepted[:0], keep...)
		c.clearDeleted(c.excepted, c.view.Except.Gone, c.deleted[own:])
		for row, excepted := range c.excepted {
			keep[row] = keep[row] && !excepted
		}
	}
}

func (c *parquetRows) clearDeleted(keep []bool, positions []int64, keys []deletedRows) {
	from := c.first + c.row
	i, _ := slices.BinarySearch(positions, from)
	for ; i < len(positions) && positions[i] < from+int64(len(keep)); i++ {
		keep[positions[i]-from] = false
	}
	for _, d := range keys {
		for row, wanted := range keep {
			if !wanted {
				continue
			}
			c.key = c.key[:0]
			for _, col := range d.columns {
				if col == nil {
					c.key = parquet.AppendKey(c.key, nil, nil, 0)
				} else {
					c.key = parquet.AppendKey(c.key, &c.footer.Columns[col.index], col.now, row)
				}
			}
			keep[row] = !d.has(c.key)
		}
	}
}
