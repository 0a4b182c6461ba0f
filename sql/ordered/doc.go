// Package ordered provides keyed state that is sorted: for each key, a multiset of byte strings with range scans, range
// deletion and access by position. The operators in time order, the ranks of a large Top-N, and min and max over
// retractions are built on it.
//
// # Layout
//
// Each multiset is a B+ tree whose pages are values of two value states: the root page is stored under the key, and the
// other pages under the key and a page number. The state backend therefore provides everything else. It caches and
// evicts pages within its memory budget, writes only modified pages at a checkpoint, and moves all pages of a key
// together when a job is rescaled. A small multiset is a single page, and costs one lookup and one allocation.
//
// A map state would need fewer lines, but it is unordered in memory, and on disk its order is that of the encoded keys.
//
// An internal page stores the total count below each child, so positions are found without a scan. A page is removed
// when it becomes empty, and pages are never merged. That is enough to keep the size linear in the number of values,
// and the height logarithmic in the number of insertions. docs/format/sql-state.md specifies the pages.
//
// Invariants:
//
//  1. No stored page is empty, no value has the count 0, and an internal root has at least two children.
//  2. The separator of a child is greater than all values to its left, and not greater than any of its own. The
//     separator of the first child is ignored.
//  3. Pages are modified in place. A string that a [Set] or a [Cursor] returns is valid only until the set is modified,
//     and must be copied before it is emitted.
//
// After an I/O error the backend reports pages as missing, and the task fails at the end of the batch. Until then all
// methods return, with unspecified results.
//
// All types belong to the goroutine of their task.
package ordered
