package file

import (
	"fmt"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// columnType returns the SQL type of a top-level column, and its schema if it is nested. The type has no kind if the
// column has only NULLs.
func columnType(footer *parquet.Footer, i int) (table.Type, *parquet.Field, error) {
	switch s := &footer.Columns[i]; {
	case s.Flat && s.Meaning == parquet.Null:
		return table.Type{}, nil, nil
	case s.Flat:
		return leafType(s), nil, nil
	}
	field, err := footer.Field(i)
	if err != nil {
		return table.JSON.Of(), nil, err
	}
	return fieldType(*field), field, nil
}

// leafType is like parquetType, but reads a column with an unknown or invalid annotation by its physical type.
func leafType(s *parquet.Schema) table.Type {
	t, ok := parquetType(s)
	if !ok {
		t, _ = parquetType(&parquet.Schema{Physical: s.Physical})
	}
	return t
}

func fieldType(f parquet.Field) table.Type {
	switch key, value := f.Entry(); {
	case f.Repeated:
		f.Repeated = false
		return table.ListOf(fieldType(f))
	case f.Fields == nil:
		return leafType(&f.Schema)
	case key != nil:
		return table.MapOf(fieldType(*key), fieldType(*value))
	case f.Element() != nil:
		element := *f.Element()
		element.Repeated = false
		return table.ListOf(fieldType(element))
	}
	fields := make([]table.Column, len(f.Fields))
	for i, inner := range f.Fields {
		fields[i] = table.Column{Name: inner.Name, Type: fieldType(inner), Optional: true}
	}
	return table.RowOf(fields...)
}

// nestedColumn reads a list, a map or a struct.
type nestedColumn struct {
	*parquet.Nested
	appendRow func([]byte) ([]byte, error) // as JSON, or as an array
	set       jsonrow.Setter
	text      []byte // the current rows
	ends      []int
	read      int  // the number of rows in text
	taken     bool // the current rows have been read
}

// take reads some of the next n rows, and skips the others. It always reads the first one, as a sample for limit.
func (c *nestedColumn) take(n int, rows []uint32) (err error) {
	c.text, c.ends = make([]byte, 0, len(c.text)), append(c.ends[:0], 0) // Chunks share the memory of the previous rows.
	c.read = 0
	for i := 0; i < n && err == nil; i++ {
		wanted := len(rows) > 0 && int(rows[0]) == i
		if wanted {
			rows = rows[1:]
		}
		if wanted || i == 0 {
			c.text, err = c.appendRow(c.text)
			c.read++
		} else {
			err = c.Skip(1)
		}
		c.ends = append(c.ends, len(c.text))
	}
	return err
}

// nestedChunkBytes is the approximate size of a nested column in a chunk.
const nestedChunkBytes = 1 << 20

// limit returns the number of rows to read next, by the size of the previous ones.
func (c *nestedColumn) limit() int {
	return max(min(4*max(len(c.ends), 1), nestedChunkBytes*max(c.read, 1)/max(len(c.text), 1)), 1)
}

// fill sets a vector to some of the current rows.
func (c *nestedColumn) fill(to *table.Vector, rows []uint32) (row int, reason string) {
	*to = table.NewVector(table.InTexts, len(rows))
	for i, row := range rows {
		if value := c.text[c.ends[row]:c.ends[row+1]]; value[0] == 'n' {
			to.SetNull(i, len(rows))
		} else if err := c.set(to, i, value); err != nil {
			return i, err.Error()
		}
	}
	return 0, ""
}

// widen converts the n values of a vector to a type that [widerType] has chosen, or that [widens] allows.
func widen(v *table.Vector, n int, from, to table.Type) (row int, reason string) {
	wide := table.NewVector(to.Kind.Store(), n)
	for i := range n {
		if v.Null(i) {
			continue
		}
		if to.Kind == table.Float64 && from.Kind.Store() == table.InIntegers {
			if wide.Floats[i] = float64(v.Integers[i]); int64(wide.Floats[i]) != v.Integers[i] {
				return i, fmt.Sprintf("other files have it as %s, which cannot hold %d; read the files separately", to, v.Integers[i])
			}
		} else if err := wide.SetText(to, i, v.Text(from, i)); err != nil {
			return i, err.Error()
		}
	}
	wide.Nulls = v.Nulls
	*v = wide
	return 0, ""
}
