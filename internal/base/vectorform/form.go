// Package vectorform declares how the SQL engine encodes a table.Vector, so that the encodings are not public API. The
// type parameter is always table.Vector, which cannot be imported here. Package vector has the rules and the operations.
package vectorform

import "sync/atomic"

// Form is the encoding of a vector. The zero value describes a flat vector.
type Form[V any] struct {
	// Dictionary, if set, has the values, and Codes has the index of an entry for each row.
	Dictionary *Dictionary[V]
	Codes      []int32
	// Scale is that of all values of a narrow vector.
	Scale int32
	// Narrow marks decimals whose unscaled values are in the vector's Integers.
	Narrow bool
	// Stable reports that the bytes of the vector's Texts are immutable, even if the vector is lent.
	Stable bool
}

// Dictionary has the values of dictionary vectors.
type Dictionary[V any] struct {
	// ID identifies the entries within the process, and is never 0. Under one ID, entries are only appended.
	ID uint64
	// Len is the number of entries, which is at least 1.
	Len int
	// Values is flat or narrow, and has no NULLs. It may have duplicates, and entries that no row uses.
	Values V
}

var lastID atomic.Uint64

// Reset replaces the entries, and assigns a new ID.
func (d *Dictionary[V]) Reset(values V, n int) {
	d.ID = lastID.Add(1)
	d.Len = n
	d.Values = values
}
