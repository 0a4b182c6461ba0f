// Package hashkey hashes and compares keys that are stored in vectors, without encoding each of them.
//
// A [Hasher] works on a column at a time, and serves exchanges, partitions and the hash tables of joins. Keys that are
// equal in SQL have equal hashes in every encoding, and NULL equals NULL.
//
// Hashes are never stored, so they may change from one release to the next. A Hasher belongs to one task.
package hashkey
