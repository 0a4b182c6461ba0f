package session

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

const (
	// maxShown is how many bytes the rows may have that a picture is made of.
	maxShown = 64 << 20
	// between stands between the cells of a row, none of which has it.
	between = "\x00"
	// nullCell stands for NULL until a row is shown. No value looks like it, because cells escapes control characters.
	nullCell = "\x01"
)

// changer is an output that shows a result whose rows change as it is now.
type changer interface {
	// Changing says that rows will be taken back, and by what they are sorted first. end is called behind the last one.
	Changing(order []logical.SortKey) (end func())
}

// current is such a result.
type current struct {
	columns []table.Column
	order   []logical.SortKey
	times   map[string]int // how often there is each row
	bytes   int
}

func newCurrent(order []logical.SortKey) *current {
	return &current{order: order, times: map[string]int{}}
}

func (s *current) add(columns []table.Column, c *table.Chunk) error {
	s.columns = columns
	for i := range c.Rows {
		row, by := strings.Join(markedCells(columns, c, i), between), 1
		if c.Back(i) {
			by = -1
		}
		if s.times[row] == 0 {
			s.bytes += len(row)
		}
		if s.times[row] += by; s.times[row] == 0 {
			s.bytes -= len(row)
			delete(s.times, row)
		}
	}
	if s.bytes > maxShown {
		return fmt.Errorf("the result has more than %d MB, which is too much to keep up to date: write ORDER BY with LIMIT, or have its changes printed by weir sql -o csv", maxShown>>20)
	}
	return nil
}

// markedCells is cells with nullCell for NULL, which distinguishes it from the string 'NULL'.
func markedCells(columns []table.Column, c *table.Chunk, i int) []string {
	row := cells(columns, c, i)
	for j := range row {
		if c.Columns[j].Null(i) {
			row[j] = nullCell
		}
	}
	return row
}

// unmarked returns a copy of rows with "NULL" in place of nullCell, and the row and column index of each such cell.
func unmarked(marked [][]string) (rows [][]string, nulls [][]int) {
	for i, row := range marked {
		row = slices.Clone(row)
		for j := range row {
			if row[j] == nullCell {
				row[j], nulls = "NULL", append(nulls, []int{i, j})
			}
		}
		rows = append(rows, row)
	}
	return rows, nulls
}

// first returns at most the given number of rows, and the total number of rows.
func (s *current) first(most int) (rows [][]string, all int) {
	rows, all = s.firstMarked(most)
	rows, _ = unmarked(rows)
	return rows, all
}

// firstMarked is first with nullCell for NULL.
func (s *current) firstMarked(most int) (rows [][]string, all int) {
	for _, row := range slices.SortedFunc(maps.Keys(s.times), s.compare) {
		n := max(s.times[row], 0) // What takes a row back may come before it.
		for range min(n, most-len(rows)) {
			rows = append(rows, strings.Split(row, between))
		}
		all += n
	}
	return rows, all
}

// compare orders rows as the query has them, and then by all their columns.
func (s *current) compare(x, y string) int {
	for _, k := range s.order {
		if k.Column >= len(s.columns) { // nobody sees it
			break
		}
		if n := s.compareAt(x, y, k); n != 0 {
			return n
		}
	}
	for i := range s.columns {
		if n := s.compareAt(x, y, logical.SortKey{Column: i}); n != 0 {
			return n
		}
	}
	return 0
}

func (s *current) compareAt(x, y string, k logical.SortKey) int {
	cell := func(row string) (at string) {
		for range k.Column + 1 {
			at, row, _ = strings.Cut(row, between)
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
		a, _ := strconv.ParseFloat(x, 64) // 0 of NULL
		b, _ := strconv.ParseFloat(y, 64)
		n = cmp.Or(cmp.Compare(a, b), n)
	}
	if k.Descending {
		return -n
	}
	return n
}
