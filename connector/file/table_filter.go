package file

import (
	"slices"

	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/table"
)

// pushedFilter is a row filter that the Parquet reader evaluates before it builds the output columns (late
// materialisation).
type pushedFilter struct {
	columns []int // indexes among the columns that are read
	filter  table.RowFilter
	chunk   table.Chunk
	// A filter on one column caches its result for each entry of the current dictionary. passes is empty if the filter
	// failed on an entry.
	entries *parquet.Slices
	passes  []uint8
}

func (c *parquetChunks) addFilter(columns []int, filter table.RowFilter) {
	chunk := table.Chunk{Columns: make([]table.Vector, len(columns))}
	c.filters = append(c.filters, &pushedFilter{columns: columns, filter: filter, chunk: chunk})
}

// filterRows narrows the selection of the current n rows. Each filter sees only the rows that passed the previous ones.
func (c *parquetChunks) filterRows(n int) error {
	for _, f := range c.filters {
		if len(c.rows) == 0 {
			break
		}
		if len(f.columns) == 1 && c.filterByDictionary(f, c.of[f.columns[0]], n) {
			continue
		}
		f.chunk.Rows = len(c.rows)
		for i, at := range f.columns {
			if err := c.vector(&f.chunk.Columns[i], c.of[at], n); err != nil {
				return err
			}
		}
		passed, err := f.filter(&f.chunk)
		if err != nil {
			return err
		}
		for i, at := range passed {
			c.rows[i] = c.rows[at]
		}
		c.rows = c.rows[:len(passed)]
	}
	return nil
}

// filterByDictionary evaluates the filter once per dictionary entry instead of once per row, and reports whether it
// could.
func (c *parquetChunks) filterByDictionary(f *pushedFilter, column *vectorColumn, n int) bool {
	v := column.taken
	if v == nil || v.Entries == nil {
		return false
	}
	if f.entries != v.Entries {
		if v.Len() > rowsPerChunk && 4*len(c.rows) < n { // There may be fewer selected rows than entries.
			return false
		}
		f.entries, f.passes = v.Entries, f.evaluateEntries(column, v)
	}
	if len(f.passes) == 0 {
		return false
	}
	rows, selected, at, passes := c.rows, 0, v.At, f.passes
	for _, row := range rows {
		rows[selected] = row
		selected += int(passes[at[row]])
	}
	c.rows = rows[:selected]
	return true
}

// evaluateEntries returns 1 for each dictionary entry that passes. It returns nil instead of an error, because the
// entry that causes the error may occur in no selected row.
func (f *pushedFilter) evaluateEntries(column *vectorColumn, of *parquet.Values) []uint8 {
	n := of.Len()
	all := parquet.Values{Slices: of.Slices, Entries: of.Entries, Nulls: make([]bool, n)}
	all.Nulls[n-1] = true
	f.chunk.Rows = n
	if _, reason := column.fill(&f.chunk.Columns[0], &all, n); reason != "" {
		return nil
	}
	passed, err := f.filter(&f.chunk)
	if err != nil {
		return nil
	}
	passes := slices.Grow(f.passes[:0], n)[:n]
	clear(passes)
	for _, at := range passed {
		passes[at] = 1
	}
	return passes
}
