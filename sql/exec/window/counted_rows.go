package window

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// countedRows numbers the rows of a partition that a function counts: all of them, or with IGNORE NULLS those whose
// argument is not NULL.
type countedRows struct {
	all  bool
	rows []int // unless all is set
}

func (p *windowPartition) countedRows(f *logical.WindowFunction) countedRows {
	c := countedRows{all: !f.IgnoreNulls}
	for i := 0; i < p.Rows && !c.all; i++ {
		if !p.Columns[f.Args[0]].Null(i) {
			c.rows = append(c.rows, i)
		}
	}
	return c
}

// before returns the number of counted rows before a row.
func (c *countedRows) before(row int) int {
	if !c.all {
		row, _ = slices.BinarySearch(c.rows, row)
	}
	return row
}

// row returns the counted row with a number, or a row outside the partition if there is none.
func (c *countedRows) row(number int) int {
	switch {
	case c.all:
		return number
	case number < 0 || number >= len(c.rows):
		return -1
	}
	return c.rows[number]
}

// offset returns the row that is some counted rows after a row, or before it if by is negative.
func (c *countedRows) offset(row, by int) int {
	switch {
	case by < 0:
		return c.row(c.before(row) + by)
	case by > 0:
		return c.row(c.before(row+1) + by - 1)
	}
	return row
}
