package file

import (
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// pushdown is what a scan asks of the cursor of a columnar file, besides its columns.
type pushdown struct {
	width   int    // the number of leading columns that chunks have; the others are read only for the filters
	gives   []bool // which of the leading columns have values; nil means all
	filters []*pushedFilter
	// conditions hold for all rows that the scan returns. They are indexed like the columns that are read.
	conditions [][]table.Condition
	// dynamic has the sources of further conditions, which refreshConditions appends to the static ones.
	dynamic []dynamicConditions
	lends   bool // chunks are lent, and their vectors and those for the filters may be encoded
}

// dynamicConditions are the conditions of a [restriction].
type dynamicConditions struct {
	column  int
	static  int // the number of the column's other conditions
	current func() []table.Condition
}

// restrict adds the restrictions on the columns that are read.
func (c *pushdown) restrict(read []string, restrictions []restriction) {
	for _, r := range restrictions {
		i := slices.Index(read, r.column)
		if i >= 0 && r.conditions != nil {
			c.dynamic = append(c.dynamic, dynamicConditions{i, len(c.conditions[i]), r.conditions})
		}
		if i >= 0 && r.filter != nil {
			c.addFilter([]int{i}, r.filter).dynamic = true
		}
	}
}

// refreshConditions replaces the dynamic conditions with their current values.
func (c *pushdown) refreshConditions() {
	for _, d := range c.dynamic {
		c.conditions[d.column] = c.conditions[d.column][:d.static]
	}
	for _, d := range c.dynamic {
		c.conditions[d.column] = append(c.conditions[d.column], d.current()...)
	}
}

func newPushdown(columns int) pushdown {
	return pushdown{width: columns, conditions: make([][]table.Condition, columns)}
}

// rulesOut reports whether none of some rows, whose column i has the statistics s, can satisfy the conditions.
func (c *pushdown) rulesOut(i int, s table.ColumnStatistics, rows int64) bool {
	return slices.ContainsFunc(c.conditions[i], func(w table.Condition) bool { return !w.MayMatch(s, rows) })
}

// pushedFilter is a row filter that a cursor evaluates before it builds the output columns (late materialisation).
type pushedFilter struct {
	columns []int // indexes among the columns that are read
	filter  table.RowFilter
	chunk   table.Chunk
	dynamic bool // it cannot fail, and may become stricter

	// The other fields are for Parquet files.
	violations []table.Condition // see [violations]
	satisfied  bool              // by all rows of the row group
	applied    bool              // to the current rows
	// A filter on one column caches its result for each entry of the current dictionary. passes is empty if the filter
	// failed on an entry.
	entries *parquet.Slices
	passes  []bool
}

func (c *pushdown) addFilter(columns []int, filter table.RowFilter) *pushedFilter {
	f := &pushedFilter{columns: columns, filter: filter, chunk: table.Chunk{Columns: make([]table.Vector, len(columns)), Lent: c.lends}}
	c.filters = append(c.filters, f)
	return f
}

// filterRows narrows the selection of the current rows. Each filter sees only the rows that passed the previous ones. Those
// that cannot fail and cost little go first, if the page of their column has been read anyway.
func (c *parquetChunks) filterRows() error {
	for _, f := range c.filters {
		f.applied = f.satisfied
		if f.applied || len(c.rows) == 0 || !f.dynamic && len(f.passes) == 0 {
			continue
		}
		v := c.of[f.columns[0]]
		if v.schema == nil || v.wider != nil || !v.Loaded() { // A conversion can fail.
			continue
		}
		err := c.take(v)
		if err == nil && (f.dynamic || f.entries == v.taken.Entries) {
			err = c.apply(f)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range c.filters {
		if !f.applied && len(c.rows) > 0 {
			if err := c.apply(f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *parquetChunks) apply(f *pushedFilter) error {
	f.applied = true
	if len(f.columns) == 1 && !f.dynamic {
		v := c.of[f.columns[0]]
		if err := c.take(v); err != nil || c.filterByDictionary(f, v) {
			return err
		}
	}
	f.chunk.Rows = len(c.rows)
	for i, at := range f.columns {
		if first := slices.Index(f.columns, at); first < i {
			f.chunk.Columns[i] = f.chunk.Columns[first]
		} else if err := c.vector(&f.chunk.Columns[i], c.of[at]); err != nil {
			return err
		}
	}
	passed, err := f.filter(&f.chunk)
	if err == nil {
		c.narrow(passed)
	}
	return err
}

// narrow keeps the selected rows with the given indexes.
func (c *parquetChunks) narrow(passed []int32) {
	if len(passed) == len(c.rows) {
		return
	}
	c.selections[0], c.selections[1] = c.selections[1], c.selections[0]
	rows := parquet.Resize(c.buffers, &c.selections[0], c.batch)[:len(passed)]
	if len(c.rows) == c.batch {
		copy(signedIndexes(rows), passed)
	} else {
		kernel.Gather32(rows, c.rows, passed)
	}
	c.rows = rows
}

// filterByDictionary evaluates the filter once per dictionary entry instead of once per row, and reports whether it
// could.
func (c *parquetChunks) filterByDictionary(f *pushedFilter, column *vectorColumn) bool {
	v := column.taken
	if v == nil || v.Entries == nil {
		return false
	}
	if f.entries != v.Entries {
		f.entries = nil
		f.passes = f.passes[:0]
		if int64(v.Len()-1) > c.expectedRows() {
			return false
		}
		f.entries = v.Entries
		if !f.evaluateEntries(column, parquet.Resize(c.buffers, &f.passes, v.Len())) {
			f.passes = f.passes[:0]
		}
	}
	if len(f.passes) == 0 {
		return false
	}
	codes := v.At
	if len(c.rows) < c.batch {
		codes = parquet.Resize(c.buffers, &c.codes, len(c.rows))
		kernel.Gather32(codes, v.At, c.rows)
	}
	passed := parquet.Resize(c.buffers, &c.passed, c.batch)
	c.narrow(passed[:kernel.SelectCodes(passed, codes, f.passes)])
	return true
}

// evaluateEntries marks the entries of the column's dictionary that pass; the last one stands for NULL. It returns false
// instead of an error, because the entry that causes the error may occur in no selected row.
func (f *pushedFilter) evaluateEntries(column *vectorColumn, passes []bool) bool {
	clear(passes)
	null := len(passes) - 1
	for from := 0; from <= null; from += f.chunk.Rows {
		// The filter gets no more than a chunk at a time, so that its buffers stay small.
		f.chunk.Rows = max(min(null-from, rowsPerChunk), 1)
		if !column.someEntries(&f.chunk.Columns[0], from, f.chunk.Rows, f.chunk.Lent) {
			return false
		}
		if from == null {
			f.chunk.Columns[0].Nulls = []bool{true}
		}
		passed, err := f.filter(&f.chunk)
		if err != nil {
			return false
		}
		for _, at := range passed {
			passes[from+int(at)] = true
		}
	}
	return true
}

// someEntries sets to to n entries of the current dictionary, and reports whether they could be converted.
func (c *vectorColumn) someEntries(to *table.Vector, from, n int, lent bool) bool {
	if c.lender != nil && c.lender.lendEntries(to, c.taken.Entries, from, n) {
		return true
	}
	c.some = parquet.Values{Slices: c.taken.Slices, Entries: c.taken.Entries, At: c.some.At[:0]}
	for i := range n {
		c.some.At = append(c.some.At, uint32(from+i))
	}
	filled := to
	if lent {
		filled = &c.filled
	}
	_, reason := c.fill(filled, &c.some, n)
	*to = *filled
	return reason == ""
}
