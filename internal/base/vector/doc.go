// Package vector implements the lent chunks and the encoded vectors of the SQL engine.
//
// A lent chunk, which has [table.Chunk.Lent] set, is valid only during the call that receives it. That includes its
// selection vector, its dictionaries and the bytes of its strings. [Own] makes a copy that may be retained.
//
// A vector of a lent chunk has one of these encodings, which may change from one chunk to the next:
//
//	flat        the values are in the slice of their physical type
//	narrow      decimals: the unscaled values are in Integers, and all have the scale Form.Scale
//	dictionary  row i is the entry Form.Codes[i] of Form.Dictionary, whose values are flat or narrow
//
// A constant is a dictionary with one entry, so code that handles dictionaries needs no further case.
//
// Invariants:
//
//  1. In an encoded vector, the slice of its physical type is nil, so that code which expects a flat vector panics.
//  2. Nulls has a flag for each row in every encoding.
//  3. Every code is the index of an entry, even that of a row which is NULL or not selected.
//  4. Only the ID of a dictionary outlasts a call. While it stays the same, entries are appended but never changed.
//
// A [Buffer], a [Memo] and an [Arena] belong to one goroutine, and their zero values are ready for use.
package vector
