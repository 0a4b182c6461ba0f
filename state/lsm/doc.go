// Package lsm keeps keyed state on local disk, in Pebble, with the tables of package
// state as a cache of decoded values in front of it. State may be many times larger
// than memory; a snapshot is the files that storage lacks.
//
// Words:
//
//   - environment ([Env]): what the stores of one process share: the memory they may
//     take, the cache of blocks, the cache of open files.
//   - cut: the changed entries of all states at one moment. A barrier makes a cut, and
//     so does the store when there is too much that has changed.
//   - part: entries of a cut that are sorted and written together.
//   - changelog: the cuts that are not yet in Pebble, one unsorted file for each.
//   - merge: writing the last entry of each key in the changelog to Pebble.
//   - list: Pebble's list of tables. At another parallelism a store's is put together of
//     those of several snapshots, whose key groups are disjoint; a table at the border
//     becomes a piece of its file.
//
// The keys in Pebble are
//
//	key group (2 bytes, big-endian) · id of the state (2) · key of the entry
//
// so that a key group is one range. Ids are given by the store; the file STATES of a
// snapshot says whose they are and with which schema entries were written. See
// docs/format/state-lsm.md.
//
// The way of a change that goes directly to Pebble:
//
//	task's goroutine                          the store's goroutine
//	Freeze: Cut of all states
//	Step, Step, ...: Drain ── parts ────────► sort, write a table, ingest it
//	                 last part ─────────────► the cut is on disk:
//	                                            Checkpoint (links), or a Pebble snapshot
//	Step: Settled ◄───────────────────────────┘       │
//	                                            Snapshot.Write hands files over
//
// Pebble's write-ahead log is off, and nothing goes through memtables: a cut is sorted
// anyway, so each part becomes a table of its own that is ingested.
//
// Invariants:
//
//  1. Nothing of an epoch reaches Pebble before the snapshot of the epoch before it is
//     taken: cuts are written one after the other, each whole.
//  2. Files in the store's directory are of no use to anyone but the store: what must
//     survive is in snapshots. Open removes what an earlier store has left there.
//     So nothing is synced: storage syncs the files that it links.
//  3. A file that was handed over by its number never changes.
//     Restore may give a number to another file: [Store.Linked] says which has which.
//  4. Whatever a snapshot's files hold, Restore gives an error or a good store; what
//     only reading an entry can show, Err shows then.
//  5. The stored state is Pebble's entries, overwritten by the changelog in order. A file
//     leaves the changelog only when all of it is in Pebble, and a cut goes directly to
//     Pebble only when the changelog is empty.
//  6. A state reads from Pebble only when all of its settled cuts are there. The exception
//     is the scan of the TTL cleanup, which verifies what it finds.
//
// A Store belongs to the goroutine of its task, but for Snapshot.Write and
// Snapshot.Close. It starts one goroutine, another during a merge, and Pebble some; Close ends them.
//
// # The changelog
//
// Pebble costs about 0.3 µs for each entry, which is wasted on a store that never reads it. Such a store appends its cuts
// to the changelog, and a snapshot is Pebble's files and those of the changelog. A merge starts in the background when the
// changelog nears one of its bounds: the time to replay it ([EnvOptions.Recovery]), 32 files, and eight entries for each
// entry of the state. Checkpoints continue meanwhile, unless they would exceed a bound.
//
//	        a lookup on disk, a lack of memory, or a view: merge
//	logging ───────────────────────────────────────────────────► direct
//	        ◄───────────────────────────────────────────────────
//	            a checkpoint interval without any of these
//
// The task waits for that merge if it needs an entry or the memory. A savepoint, a flush and a restore also merge the
// changelog. Because of invariants 5 and 6, the mode affects only the speed.
//
// # Row files
//
// The index of a table of package rows is a state like any other. Its row files are finished at each barrier, linked into
// the snapshot, and linked back by a restore. Their blocks are cached in the memory that the tables leave.
//
// # Costs
//
// A part has 24 MB, and ingesting it costs a fifth of writing its entries one by one. Pebble's fatal errors end the store
// with an error, not the process.
//
// Of the memory for state, 74 % is for the hash tables and the SSTs' filters, and a twelfth for the block cache. A tenth, and
// a quarter of what the tables leave unused, is for modified entries, of which a cut holds a second copy. Each store of a
// process may take what the others leave, and at least an equal share. A store whose modified entries exceed their
// budget flushes them without a barrier; at twice the budget, the task waits. A logged cut has no second copy, so a store
// that is logging flushes only what could not be replayed in time.
//
// An entry in a table takes about 30 bytes. A lookup on disk takes a hundred times as long as one in a table, so a miss
// rate of 1 % halves the throughput. Lookups read the SSTs directly (see pointReader) as long as their filters fit in a
// third of the memory and there are at most [EnvOptions.OpenFiles] of them. Beyond that they use Pebble's Get.
//
// An entry that leaves memory is remembered by a Bloom filter, so that new keys are not looked for on disk. Compaction runs
// early only where entries are being read from disk. A small change all over a large state rewrites about eleven times what
// it changed, which is the tree's write amplification: one key in a hundred is in every block.
//
// # Another parallelism
//
// A store reads the lists of all snapshots that it has a share in, drops tables that hold nothing of its own, cuts off the
// rest at its borders without writing an entry, and opens the result as one database. Splitting and merging are this one
// operation, and 5 GB move in about a second. State that is smaller than 32 MB or a 64th of the store's memory is copied
// instead, and so is a snapshot whose list has a field that is not known.
//
// A restored state is read on demand. If it is looked up often, it is also preloaded with a scan until memory is full.
//
// Tables are not read from end to end when they are restored: length and small files are checked at once, the sums of a
// table's blocks when they are read.
package lsm
