// Package orc reads Apache ORC files into the vectors of package table.
//
// It is written by hand because the ORC libraries for Go either return each value as an interface or lack Zstandard and
// LZ4.
//
// The terms are those of the format: a file has stripes, a stripe has streams for each column, and a stream consists of
// compression chunks. The row index divides a stripe into row groups, and has their statistics and their positions in
// the streams. A batch is a range of rows of a stripe that is decoded at once.
//
//	file, err := orc.Open(r, size)
//	reader := file.NewReader(r)
//	column, err := reader.Column(i)
//	err = reader.OpenStripe(0)
//	n := reader.Batch(row, 4096)
//	err = column.Read(&vector)
//
// A column does no work for the batches in which it is not read: it catches up through the row index when it is read
// next.
//
// Invariants:
//
//  1. No input causes a panic. The metadata, the buffers of a reader and the values of a batch each have a limit in
//     bytes.
//  2. A length, a count or an encoding that is inconsistent is an error that wraps [ErrCorrupt]. A valid file that uses
//     an unknown feature is an error that wraps [ErrUnsupported]. The format has no checksums, so other damage is not
//     detected.
//  3. Statistics bound the values as they are read. Those that a writer is known to compute wrongly are unknown.
//  4. Nothing is allocated for a value of a column that is not nested.
//
// A [File] does not change. A [Reader] and its columns belong to one goroutine.
package orc

import (
	"errors"
	"fmt"
)

var (
	// ErrCorrupt is wrapped by the errors for files that violate the specification.
	ErrCorrupt = errors.New("invalid ORC data")
	// ErrUnsupported is wrapped by the errors for valid files that this package cannot read.
	ErrUnsupported = errors.New("not supported")
	// ErrTransactional is returned for a file of a Hive ACID table, whose rows are events that must be merged with those of
	// other files.
	ErrTransactional = errors.New("files of Hive ACID tables are not supported")
	// ErrBatchTooLarge is returned if the values of a batch need too much memory. The caller begins the batch again, and
	// gets a smaller one.
	ErrBatchTooLarge = errors.New("the batch is too large")
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCorrupt, fmt.Errorf(format, args...))
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%s is %w", fmt.Sprintf(format, args...), ErrUnsupported)
}

// The limits on memory, in bytes.
const (
	maxMetadata = 128 << 20 // a footer, the stripe statistics or a row index, after decompression
	maxBuffers  = 1 << 30   // the stream buffers, row indexes and dictionaries of a reader
	usualBatch  = 8 << 20   // what the number of rows in a batch is adjusted to
	maxBatch    = 64 << 20
	maxRow      = 256 << 20
)

// sized returns a slice of n elements with any values, and reuses the memory of s.
func sized[V any](s []V, n int) []V {
	if cap(s) < n {
		return make([]V, n)
	}
	return s[:n]
}
