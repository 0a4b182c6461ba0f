package state

import "github.com/weirflow/weir/flow"

// Disk is where a store holds the serialized entries of one state that are not cached in its tables; see [Resident] for
// the layout of keys and values. Errors are reported by the store's Err: after an error, Get finds nothing and Scan
// ends early.
type Disk interface {
	// Get loads the value of an entry. The value is valid until the next call.
	Get(g flow.KeyGroup, key []byte) (value []byte, ok bool)
	// Scan calls f, in key order, for the entries of a key group whose keys begin with prefix and are not less than
	// from, until f returns false. Keys and values are valid until f returns. f must not call the Disk.
	Scan(g flow.KeyGroup, prefix, from []byte, f func(key, value []byte) bool)
	// Room reports whether the memory budget allows the store's tables to grow by n bytes. If not, a state evicts what
	// it can of its own entries, and exceeds the budget if it cannot evict any: it must not block.
	Room(n int64) bool
	// Fail records err as the store's Err, for example for a corrupt entry or a value that cannot be encoded.
	Fail(err error)
}

// Put receives a modified entry to write to disk; value is nil if the entry was deleted. Key and value are valid only
// during the call.
type Put func(g flow.KeyGroup, key, value []byte)

// Mount describes the disk that is attached to a state.
type Mount struct {
	Disk           Disk
	MaxParallelism int
	KeyGroups      flow.KeyGroupRange
	// Entries is the number of the state's entries on disk. If it is 0, no disk lookup is needed until an entry has
	// been evicted.
	Entries int64
	// Counts is Entries per key group, starting at KeyGroups.First; nil if only the total is known.
	Counts []int64
}

// Paged is a state that can hold entries on disk, with its tables as a write-back cache. The store drives it from the
// task's goroutine:
//
//	Mount ─► ... changes ... ─► Cut ─► Drain, Drain, ... done ─► (written) ─► Settled
//	                       or Flush   changes of the next epoch meanwhile    Evict
//
// A dirty entry stays in the tables until it is on disk. Between Cut and the end of Drain, an entry that the Cut froze
// is passed to put before it is modified again, so put sees each dirty entry once per Cut, with its value as of the
// Cut. A Flush frees memory and has weaker guarantees: put sees a dirty entry with the value that it has when Drain
// reaches it, and may see it twice.
//
// None of these methods is called during a call on any state of the store, so data that a state has returned stays in
// memory until the task is between batches.
type Paged interface {
	Resident
	// Mount attaches a disk, which may hold entries that are not in the tables. It is called once, before the first
	// modification.
	Mount(m Mount)
	// Entries returns the total number of entries, in memory and on disk.
	Entries() int64
	// Counts returns Entries per key group, in the order of Mount.KeyGroups, or nil if only the total is known. The
	// slice is valid until the next modification.
	Counts() []int64
	// Changed returns the approximate number of entries modified since the last Cut.
	Changed() int
	// Cut freezes the entries modified since the last Cut, without iterating over them. The last Cut must have been
	// drained, and the one before it must have settled. With join, the Cut is merged with the last Flush, drained or
	// not, and both share one Settled call: entries that the Flush has not yet put are frozen too.
	Cut(put Put, join bool)
	// Flush starts writing dirty entries, without freezing them, so that they can be evicted. It has the same
	// preconditions as Cut.
	Flush(put Put)
	// Drain passes about n entries of the last Cut or Flush to put, and reports whether none are left.
	Drain(n int) (done bool)
	// Settled notifies the state that all entries of the earliest unsettled Cut or Flush are on disk.
	Settled()
	// Evict removes about n bytes of clean entries from memory, starting with those that were not used recently. It
	// returns the number of bytes freed, including any memory referenced by keys and values that was accounted for.
	Evict(n int64) int64
}
