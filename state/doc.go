// Package state defines keyed state and timers: the data that operators store per key while they process a stream, and
// that survives restarts and rescaling.
//
// Terms:
//
//   - state: a named collection that an operator declares: [Cells] (a value per key and namespace), [Lists], [Maps] or
//     [Timers]. User code accesses it through handles scoped to the [Current] key: [Value], [List], [Map], [Reducing]
//     and [Aggregating].
//   - store: the state backend of one task ([Store]). Package memory is the reference implementation, and package
//     statetest is the conformance suite for all others.
//   - entry: the serialized unit of a state: key · namespace -> value, in a key group. See [Resident].
//   - time to live (TTL): values that expire are stored with their expiry time ([TTL]). Expired values are never
//     returned, and a background sweep in Step removes them.
//   - snapshot: all entries of a store by key group, with their schemas. A store restores the key groups that it owns
//     from any number of snapshots, so restoring and rescaling use the same code.
//
// There are two layers. The typed layer is in this package and is used by every store: an operator's call goes directly
// to a hash table of typed values (see table.go), without an interface call. Only the key lookup is instantiated for a
// program's types (lookup.go). Everything else is compiled once and takes the addresses of keys and values: each
// generic type wraps a non-generic one, as [Cells] wraps cells. The byte layer belongs to the store, which sees a state
// as a [Resident] that serializes and deserializes entries. In the memory store, the tables hold all of the data.
//
// # Disk-backed stores
//
// A store that holds entries on disk supports the same calls, with the tables as its write-back cache. For each state,
// the typed layer requires these operations on serialized entries:
//
//   - load the value of a key on a cache miss;
//   - scan in key order: the entries with a key prefix for maps, and the entries from a given time for timers;
//   - write a batch of puts and deletes in key order: the entries that changed since the last barrier, or that must be
//     evicted.
//
// Cached entries then have dirty flags. At a barrier, the dirty entries are frozen: they stay in memory and readable,
// and are passed to the store incrementally. A frozen entry is passed on early, with its value as of the barrier, if it
// is about to be modified, or if it is read and the reader could modify data that the value points to. A hot key is
// therefore encoded once per checkpoint, however often it changes. See [Paged]. When [Store.Bytes] exceeds the memory
// budget, clean entries are evicted. None of this is visible in calls on a state: an I/O error is reported by the
// store's Err, which the task checks after each batch and before it forwards a barrier.
//
// Invariants:
//
//  1. The hash that is passed with a key is the one from flow/keyhash. Restored keys are hashed again, so an entry
//     stored under any other hash would be lost. A snapshot rejects keys outside the task's key groups.
//  2. A pointer or slice into a state is valid until the next call on that state.
//  3. The iteration order of entries is unspecified. In the memory store it depends only on the sequence of calls, so
//     that runs are reproducible.
//  4. Timers fire in time order. In the memory store, timers with the same time fire in insertion order, and a snapshot
//     preserves that order within a key group; timers loaded from disk fire in any order.
//  5. A type that cannot be encoded or hashed is rejected when the state is declared, with an error that names the
//     state and the field.
//  6. Restoring arbitrary bytes produces either an error or a valid store.
//
// A store and its states belong to their task's goroutine, or to a goroutine that borrows them while the task is
// parked. This package takes no locks and starts no goroutines.
//
// # Design of the hash tables
//
// The router hashes a whole column of keys in one loop and sends the hashes with the batch, so no hashing is needed
// here. A lookup in a large table causes two dependent cache misses, which account for most of the cost of a record.
// Operators therefore look up 64 records together ([Cells.Next]): the tags of all of them are prefetched, then the
// entries that the tags point to, and each record then finds its accumulator with one comparison and updates it in
// place. A [Value] needs two lookups, one for Get and one for Set.
//
// Each key is copied once, when it is stored. Otherwise a word that is a substring of an input block would keep the
// whole 256 KB block alive.
//
// A barrier does not iterate over entries: the two dirty flags swap roles, so the pause does not depend on how much has
// changed. The task itself encodes the frozen entries, because another goroutine would need locks on the hot path, or
// deep copies of users' accumulators. While a table holds all entries of its state, a miss is not looked up on disk, so
// a job whose state fits in memory never reads from disk. Only state whose types have changed is read eagerly: it is
// rewritten when it is declared, within the same memory budget.
package state
