package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/internal/parquet"
)

// mergedColumn is a column of a merged file.
type mergedColumn struct {
	parquet.Schema
	typ string
}

// errOtherColumns is about files whose columns can't be copied as they are.
var errOtherColumns = errors.New("it has different columns")

// mergeable are the columns of a table, if all of them can be copied.
func mergeable(s *schema) ([]mergedColumn, error) {
	var all []mergedColumn
	for _, f := range s.Fields {
		as, ok := storageOf(f.simple())
		if !ok {
			return nil, fmt.Errorf("%w: compacting files with a column of type %s", ErrUnsupported, f.Type)
		}
		as.Name, as.ID, as.Optional = f.Name, f.ID, !f.Required
		all = append(all, mergedColumn{as, f.simple()})
	}
	return all, nil
}

// mergedFile copies rows of files column by column, without a look at what they mean.
type mergedFile struct {
	columns []mergedColumn
	buf     bytes.Buffer
	w       *parquet.Writer
	rows    int64
	key     []byte
}

// mergedGroup is about how many bytes a row group has.
const mergedGroup = 16 << 20

func newMergedFile(columns []mergedColumn) (*mergedFile, error) {
	m := &mergedFile{columns: columns}
	schemas := make([]parquet.Schema, len(columns))
	for i, c := range columns {
		schemas[i] = c.Schema
	}
	var err error
	m.w, err = parquet.NewWriter(&m.buf, schemas, parquet.Snappy, parquet.CreatedBy("", ""))
	return m, err
}

func (m *mergedFile) finish() ([]byte, int64, error) {
	err := m.w.Close()
	return m.buf.Bytes(), m.rows, err
}

// add copies the rows of a file that were not deleted. constants holds the values of columns that it may lack.
func (m *mergedFile) add(ctx context.Context, t *lakeTable, of *dataFile, view *parquet.View, constants map[int32]string) error {
	f, err := t.File(ctx, t.path(of.Path), of.Size)
	if err != nil {
		return err
	}
	defer f.Close()
	footer, err := parquet.ReadFooter(f, of.Size)
	if err != nil {
		return err
	}
	var columns []*parquet.Column
	var ids []int32 // of the columns
	schemas := map[int32]*parquet.Schema{}
	for i := range footer.Columns {
		s := &footer.Columns[i]
		at := slices.IndexFunc(m.columns, func(c mergedColumn) bool { return c.ID == s.ID })
		switch keyed := slices.ContainsFunc(view.Without, func(w parquet.Without) bool { return slices.Contains(w.IDs, s.ID) }); {
		case s.ID == 0 || at >= 0 && !copies(s, &m.columns[at].Schema):
			return errOtherColumns
		case at >= 0 || keyed:
			c, err := footer.Column(f, i)
			if err != nil {
				return err
			}
			columns, ids, schemas[s.ID] = append(columns, c), append(ids, s.ID), s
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
	if len(columns) == 0 {
		return errOtherColumns
	}
	taken, at := make([]*parquet.Values, len(columns)), int64(0)
	return footer.Scan(columns, taken, func(n int) error {
		for i, id := range ids {
			values[id] = taken[i]
		}
		err := m.copy(m.kept(view, schemas, values, at, n), values)
		at += int64(n)
		return err
	})
}

// copies reports whether values of a column can be taken over into another one.
func copies(from, to *parquet.Schema) bool {
	if !from.Flat || from.Unit != to.Unit || from.Meaning == parquet.Unsigned || from.Length != to.Length {
		return false
	}
	if from.Meaning == parquet.Decimal || to.Meaning == parquet.Decimal {
		return from.Meaning == to.Meaning && from.Scale == to.Scale &&
			(from.Physical == to.Physical || from.Physical == parquet.Int32 && to.Physical == parquet.Int64)
	}
	return from.Physical == to.Physical || from.Physical == parquet.Int32 && to.Physical == parquet.Int64 && to.Meaning == parquet.Plain ||
		from.Physical == parquet.Float && to.Physical == parquet.Double
}

// kept are the rows that are not deleted, of the n from row first on.
func (m *mergedFile) kept(view *parquet.View, schemas map[int32]*parquet.Schema, values map[int32]*parquet.Values, first int64, n int) []int {
	rows := make([]int, 0, n)
	for row := range n {
		_, gone := slices.BinarySearch(view.Gone, first+int64(row))
		for i := 0; i < len(view.Without) && !gone; i++ {
			m.key = m.key[:0]
			for _, id := range view.Without[i].IDs {
				m.key = parquet.AppendKey(m.key, schemas[id], values[id], row)
			}
			gone = view.Without[i].Deleted(m.key)
		}
		if !gone {
			rows = append(rows, row)
		}
	}
	return rows
}

// copy adds some of the rows in hand.
func (m *mergedFile) copy(rows []int, values map[int32]*parquet.Values) error {
	for i, c := range m.columns {
		to, v := m.w.Columns[i], values[c.ID]
		for _, row := range rows {
			if err := copyValue(to, c.Physical, v, row); err != nil {
				return err
			}
		}
	}
	return m.added(len(rows))
}

// added counts the rows that were written to all columns.
func (m *mergedFile) added(rows int) error {
	m.rows += int64(rows)
	if m.w.Buffered() < mergedGroup {
		return nil
	}
	return m.w.Flush()
}

func copyValue(to *parquet.ColumnWriter, as parquet.Physical, v *parquet.Values, row int) error {
	if v == nil || v.Nulls != nil && v.Nulls[row] {
		return to.Null()
	}
	if v.At != nil {
		row = int(v.At[row])
	}
	switch {
	case as == parquet.Bool:
		return to.Bool(v.Bools[row])
	case as == parquet.Int32:
		return to.Int32(v.Int32s[row])
	case as == parquet.Int64 && v.Int64s == nil:
		return to.Int64(int64(v.Int32s[row]))
	case as == parquet.Int64:
		return to.Int64(v.Int64s[row])
	case as == parquet.Float:
		return to.Float(v.Floats[row])
	case as == parquet.Double && v.Doubles == nil:
		return to.Double(float64(v.Floats[row]))
	case as == parquet.Double:
		return to.Double(v.Doubles[row])
	}
	return to.Text(v.Texts[row])
}
