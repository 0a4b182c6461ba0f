// Package extsort is an external merge sort over normalised keys (Graefe, "Implementing sorting in database systems",
// 2006).
//
// Terms: an entry is a key and a value, both byte strings; keys are compared bytewise. A run is a sorted sequence of
// entries, stored in blocks. A block is the concatenation of whole entries:
//
//	entry = uvarint(len(key)) uvarint(len(value)) key value
//
// A [Buffer] sorts entries in memory. [Runs] stores runs in memory or in spill files and merges them. A [Sorter] combines
// the two for one goroutine; a parallel sort uses a Buffer in each task and one Runs.
//
// Invariants:
//
//  1. The sort is stable: entries with equal keys are returned in the order in which they, or their runs, were added.
//  2. A spill file is closed as soon as its runs have been merged, so the disk holds the data at most about twice.
//  3. Blocks are stored in checkpoints, so their format must not change.
//
// No type is safe for concurrent use, and the package starts no goroutines.
package extsort
