// Package parquet reads and writes Parquet files. It is the only Parquet implementation that Weir links.
//
// It is written by hand because reading Parquet dominates many jobs. On the same files, package file decodes rows into
// structs with it 2.6 to 3.3 times as fast as arrow-go v18 decodes them into Arrow arrays (BenchmarkRead in
// bench/nexmark). The tests use arrow-go as an independent reader and writer.
//
// The terms are those of the format: a file has row groups, a row group has a chunk for each column, and a chunk has
// pages. A column is flat if each row has at most one value of it. Flat columns are read page by page, with values as
// they are stored; the column's [Meaning] is its logical type. Nested columns are read and written row by row, as JSON:
// see [Footer.Nested] and [Footer.ReadJSON].
//
//	footer, err := parquet.ReadFooter(r, size)
//	c, err := footer.Column(r, column)
//	err = c.Open(group)
//	for {
//		n, err := c.Left()          // the remaining rows of the page
//		v, err := c.Take(min(n, 1024))
//	}
//
// Invariants:
//
//  1. No input makes it panic, or take much more memory than a page and its dictionary have.
//  2. What is read is what was written: a length, a count or an encoding that does not fit is an
//     error that wraps [ErrDamaged]. What is sound and not known here wraps [ErrUnsupported].
//  3. Nothing is allocated for a value of a flat column. Strings are borrowed: see [Values].
//  4. A data page is read and decompressed only if one of its rows is taken.
//
// A [Column], a [Memory] and a [Writer] belong to one goroutine; a [Footer] does not change.
package parquet

import "errors"

var (
	// ErrDamaged is wrapped where a file is not what it says.
	ErrDamaged = errors.New("damaged")
	// ErrUnsupported is wrapped where a file is sound, and uses what this package does not know.
	ErrUnsupported = errors.New("not supported")
)
