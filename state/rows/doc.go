// Package rows is the keyed state in which joins and Top-N store their rows. Each row is written once, to an immutable
// file, and is read only when an operator asks for it. All other work is done on a compact index.
//
// A [Table] is a sorted map, which is read and modified through a [Cursor]:
//
//	(slice, key, order) ──► row, counts
//
// Terms:
//
//   - order: bytes that distinguish and sort the entries of a key, such as a sort key, a time or a hash of the row.
//   - slice: a number that groups entries which are scanned and deleted together, usually a span of time.
//   - index: one B+ tree for each key group. Its pages are byte strings in an ordinary value state, so the backend logs
//     them, evicts them to Pebble and rescales them. An entry has the position of its row, or a short row itself.
//   - segment: up to 64 MiB of rows, in the order of their insertion. A position is a segment's slot and an offset.
//   - row file: a part of a segment. A checkpoint ends the current file, and links the files as it links SSTs.
//   - block: 16 KiB of a segment in memory. With the memory backend, there are only blocks.
//
// The index has whole keys, of which a leaf stores only what differs from the previous one. An entry with an integer key
// takes about 10 bytes. Hashes would be no smaller, and every hit would need its row to confirm the key. A value state
// with an entry for each key takes ten times the memory, and gives Pebble fifty times as many entries.
//
// # Reclaiming space
//
// A segment is deleted with its last row, so rows that expire in the order of their arrival are never copied. When the
// segments that are more than half dead waste a third of the table, a sweep of the index moves their rows to the current
// segment. Frequent checkpoints leave small files, which are concatenated; that changes no position.
//
// # Snapshots
//
// A snapshot in [state.FormLSM] has the pages and the files. After rescaling, several tasks share a file, and a slot
// identifies a segment only together with a key group. Everywhere else, a table appears as a map state whose values
// are the rows themselves: in savepoints, in checkpoints of the memory backend, and in queries.
// docs/format/state-rows.md specifies both forms.
//
// Invariants:
//
//  1. No stored page is empty, and an inner root has at least two children. A separator is a whole entry key.
//  2. A segment's Live is at least the weight of the entries that refer to it, and equal to it until it is rescaled.
//  3. Each byte of a segment is in a file or in a block, and never changes. A record lies within one file.
//  4. A file is removed when neither its segment nor a [Snapshot] refers to it.
//
// An I/O error or a damaged row fails the store. Until the task notices that, all methods return, but entries may be
// missing and rows may be empty: check the store's Err before decoding rows.
//
// Everything but a Snapshot belongs to the goroutine of the store's task.
package rows
