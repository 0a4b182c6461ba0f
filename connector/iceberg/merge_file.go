package iceberg

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/parquet"
)

// errOtherColumns is the error for a file whose columns cannot be copied to the table's current schema.
var errOtherColumns = parquet.ErrIncompatible

// mergeable returns the Parquet schema of some columns, or of the parts of a nested column.
func mergeable(columns []column) ([]parquet.Field, error) {
	all := make([]parquet.Field, len(columns))
	for i, c := range columns {
		kind, parts := c.parts()
		fields, err := mergeable(parts)
		if err != nil {
			return nil, err
		}
		f := &all[i]
		switch stored, ok := storageOf(c.simple()); {
		case kind == "list":
			*f = parquet.ListOf(c.Name, fields[0])
		case kind == "map":
			*f = parquet.MapOf(c.Name, fields[0], fields[1])
		case kind == "struct" && len(fields) > 0:
			*f = parquet.StructOf(c.Name, fields...)
		case ok:
			f.Schema = stored
		default:
			return nil, fmt.Errorf("%w: compacting files with a column of type %s", ErrUnsupported, c.Type)
		}
		f.Name = c.Name
		f.ID = c.ID
		f.Optional = !c.Required
	}
	return all, nil
}

// mergedFile copies the rows of data files column by column, without converting their values.
type mergedFile struct {
	columns []parquet.Field
	buf     bytes.Buffer
	w       *parquet.Writer
	rows    int64
	key     []byte
	keep    []bool
}

// mergedGroup is about how many bytes a row group has.
const mergedGroup = 16 << 20

func newMergedFile(columns []parquet.Field) (m *mergedFile, err error) {
	m = &mergedFile{columns: columns}
	m.w, err = parquet.NewNestedWriter(&m.buf, columns, parquet.Snappy, parquet.CreatedBy("", ""))
	return m, err
}

func (m *mergedFile) finish() ([]byte, int64, error) {
	err := m.w.Close()
	return m.buf.Bytes(), m.rows, err
}

// add copies the rows of a file that were not deleted. constants holds the values of columns that it may lack.
func (m *mergedFile) add(ctx context.Context, t *lakeTable, of *dataFile, view *parquet.View, constants map[int32]string) error {
	f, footer, err := lake.OpenParquet(ctx, t, t.path(of.Path), of.Size)
	if err != nil {
		return err
	}
	defer f.Close()
	var columns []*parquet.Column
	var ids []int32 // of the columns
	schemas := map[int32]*parquet.Schema{}
	nested := footer.Projector()
	for i := range footer.Columns {
		s := &footer.Columns[i]
		at := slices.IndexFunc(m.columns, func(c parquet.Field) bool { return c.ID == s.ID })
		switch keyed := slices.ContainsFunc(view.Without, func(w parquet.Without) bool { return slices.Contains(w.IDs, s.ID) }); {
		case s.ID == 0:
			return errOtherColumns
		case at >= 0 && m.columns[at].Fields != nil:
			field, err := footer.Field(i)
			if err == nil {
				err = nested.Project(f, field, m.w, at, copies)
			}
			schemas[s.ID] = s
			if err != nil {
				return err
			}
		case at >= 0 && (!s.Flat || !copies(s, &m.columns[at].Schema)):
			return errOtherColumns
		case at >= 0 || keyed:
			c, err := footer.Column(f, i)
			if err != nil {
				return err
			}
			columns = append(columns, c)
			ids = append(ids, s.ID)
			schemas[s.ID] = s
		}
	}
	values := map[int32]*parquet.Values{}
	for i := range m.columns {
		c := &m.columns[i]
		switch value, constant := constants[c.ID]; {
		case schemas[c.ID] != nil:
		case constant:
			schemas[c.ID], values[c.ID] = &c.Schema, constantColumn(&c.Schema, value)
		case !c.Optional:
			return errOtherColumns
		}
	}
	if len(schemas) == 0 {
		return errOtherColumns
	}
	taken := make([]*parquet.Values, len(columns))
	at := int64(0)
	return footer.Scan(columns, taken, func(n int) error {
		for i, id := range ids {
			values[id] = taken[i]
		}
		keep := m.kept(view, schemas, values, at, n)
		live := 0
		at += int64(n)
		for i := range m.columns {
			if c := &m.columns[i]; c.Fields == nil || schemas[c.ID] == nil {
				if err := m.copyColumn(i, keep, schemas[c.ID], values[c.ID]); err != nil {
					return err
				}
			}
		}
		if err := nested.Copy(m.w, keep); err != nil {
			return err
		}
		for _, kept := range keep {
			if kept {
				live++
			}
		}
		return m.added(live)
	})
}

// copies reports whether the values of a leaf column are valid in another one, as they are or widened.
func copies(from, to *parquet.Schema) bool {
	if from.Unit != to.Unit || from.Meaning == parquet.Unsigned || from.Length != to.Length {
		return false
	}
	if from.Meaning == parquet.Decimal || to.Meaning == parquet.Decimal {
		return from.Meaning == to.Meaning && from.Scale == to.Scale &&
			(from.Physical == to.Physical || from.Physical == parquet.Int32 && to.Physical == parquet.Int64)
	}
	return from.Physical == to.Physical || from.Physical == parquet.Int32 && to.Physical == parquet.Int64 && to.Meaning == parquet.Plain ||
		from.Physical == parquet.Float && to.Physical == parquet.Double
}

// kept returns whether each of the n rows that begin with row first is live. The result is valid until the next call.
func (m *mergedFile) kept(view *parquet.View, schemas map[int32]*parquet.Schema, values map[int32]*parquet.Values, first int64, n int) []bool {
	m.keep = m.keep[:0]
	for row := range n {
		_, gone := slices.BinarySearch(view.Gone, first+int64(row))
		for i := 0; i < len(view.Without) && !gone; i++ {
			m.key = m.key[:0]
			for _, id := range view.Without[i].IDs {
				m.key = parquet.AppendKey(m.key, schemas[id], values[id], row)
			}
			gone = view.Without[i].Deleted(m.key)
		}
		m.keep = append(m.keep, !gone)
	}
	return m.keep
}

// copyColumn adds the live values of a flat column, or nulls if v is nil.
func (m *mergedFile) copyColumn(column int, keep []bool, from *parquet.Schema, v *parquet.Values) (err error) {
	for row := 0; row < len(keep) && err == nil; row++ {
		switch {
		case !keep[row]:
		case v == nil || v.Nulls != nil && v.Nulls[row]:
			err = m.w.WriteField(column, nil)
		default:
			err = m.w.Leaf(column).CopyValue(from, v, row)
		}
	}
	return err
}

// added counts the rows that were written to all columns.
func (m *mergedFile) added(rows int) error {
	m.rows += int64(rows)
	if m.w.Buffered() < mergedGroup {
		return nil
	}
	return m.w.Flush()
}
