// Package hashkey hashes, compares and numbers keys that are stored in vectors, without encoding each of them.
//
// A [Hasher] works on a column at a time, and serves the hash tables of joins. An [Index] builds on it to assign
// consecutive numbers to the distinct keys of a pre-aggregation. Keys that are equal in SQL are equal here, and NULL
// equals NULL.
//
// The hashes are seeded at random in each process, so they must never be stored or sent. A Hasher or an Index belongs to
// one task.
package hashkey
