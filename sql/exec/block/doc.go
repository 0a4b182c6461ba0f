// Package block retains, serialises and spills the rows of bounded operators by columns.
//
// A [Block] copies rows from chunks, which may be lent and encoded, into pages without pointers, and gathers any of them
// into lent vectors. A frame is the serialised form of up to one chunk of rows: see [Encoder]. A [Queue] and [Partitions]
// store frames in memory or in a spill file.
//
// Invariants:
//
//  1. A value is returned exactly as it was added, including the scale of a decimal and the sign of a zero. Its encoding
//     may differ.
//  2. A column whose type has the kind 0 is not stored, and is returned as a vector without values.
//  3. Pages are reused by the whole process. Nothing that was gathered may be used after Reset.
//  4. Frames are never part of a checkpoint, so their format may change from one release to the next.
//
// Each value belongs to one task. Once nothing is added any more, several tasks may read it with their own buffers.
package block
