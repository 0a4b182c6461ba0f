package sqlprint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

const (
	// maxShown is the maximum size of a snapshot, in bytes.
	maxShown = 64 << 20
	// separator joins the cells of a row. No cell contains it.
	separator = "\x00"
	// nullCell stands for NULL until a row is shown. No value looks like it, because cells escapes control characters.
	nullCell = "\x01"
)

// Snapshot is the current content of a result with retractions.
type Snapshot struct {
	columns []table.Column
	order   []host.SortKey
	counts  map[string]int // by row
	bytes   int
}

// NewSnapshot returns an empty snapshot whose rows are sorted by order.
func NewSnapshot(order []host.SortKey) *Snapshot {
	return &Snapshot{order: order, counts: map[string]int{}}
}

// Apply adds the rows of a chunk, and removes those that it retracts.
func (s *Snapshot) Apply(columns []table.Column, c *table.Chunk) error {
	s.columns = columns
	for i := range c.Rows {
		row := strings.Join(MarkedCells(columns, c, i), separator)
		by := 1
		if c.Back(i) {
			by = -1
		}
		if s.counts[row] == 0 {
			s.bytes += len(row)
		}
		s.counts[row] += by
		if s.counts[row] == 0 {
			s.bytes -= len(row)
			delete(s.counts, row)
		}
	}
	if s.bytes > maxShown {
		return fmt.Errorf("the result is larger than %d MB, which is too large to display as an updating table: "+
			"add ORDER BY with LIMIT, or print its changes with weir sql -o csv", maxShown>>20)
	}
	return nil
}

// MarkedCells formats the values of a row, with a marker for NULL that [Unmark] replaces.
func MarkedCells(columns []table.Column, c *table.Chunk, i int) []string {
	row := cells(columns, c, i)
	for j := range row {
		if c.Columns[j].Null(i) {
			row[j] = nullCell
		}
	}
	return row
}

// Unmark returns a copy of rows with "NULL" in place of the marker, and the row and column index of each such cell.
func Unmark(marked [][]string) (rows [][]string, nulls [][]int) {
	for i, row := range marked {
		row = slices.Clone(row)
		for j := range row {
			if row[j] == nullCell {
				row[j] = "NULL"
				nulls = append(nulls, []int{i, j})
			}
		}
		rows = append(rows, row)
	}
	return rows, nulls
}

// FirstMarked returns at most limit rows, formatted as by [MarkedCells], and the total number of rows.
func (s *Snapshot) FirstMarked(limit int) (rows [][]string, all int) {
	for _, row := range slices.SortedFunc(maps.Keys(s.counts), s.compare) {
		n := max(s.counts[row], 0) // A retraction may arrive before its row.
		for range min(n, limit-len(rows)) {
			rows = append(rows, strings.Split(row, separator))
		}
		all += n
	}
	return rows, all
}

// compare orders rows by the query's sort keys, and then by all their columns.
func (s *Snapshot) compare(x, y string) int {
	for _, k := range s.order {
		if k.Column >= len(s.columns) { // The key is not a visible column.
			break
		}
		if n := s.compareAt(x, y, k); n != 0 {
			return n
		}
	}
	for i := range s.columns {
		if n := s.compareAt(x, y, host.SortKey{Column: i}); n != 0 {
			return n
		}
	}
	return 0
}

func (s *Snapshot) compareAt(x, y string, k host.SortKey) int {
	cell := func(row string) (at string) {
		for range k.Column + 1 {
			at, row, _ = strings.Cut(row, separator)
		}
		return at
	}
	x, y = cell(x), cell(y)
	if (x == nullCell) != (y == nullCell) {
		if (x == nullCell) == k.NullsFirst {
			return -1
		}
		return 1
	}
	n := cmp.Compare(x, y)
	if isNumber(s.columns[k.Column]) {
		a, _ := strconv.ParseFloat(x, 64) // 0 for NULL
		b, _ := strconv.ParseFloat(y, 64)
		n = cmp.Or(cmp.Compare(a, b), n)
	}
	if k.Descending {
		return -n
	}
	return n
}
