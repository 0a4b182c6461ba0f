// Package streamlog stores streams: named sets of partitions, each an ordered log of record batches. It also stores
// the sequence numbers and transactions of producers, the offsets of consumer groups, small key-value tables, and the
// blobs of weir:// storage, which blob.go explains.
//
// All partitions share one journal, so one sync commits whatever has arrived for any of them, and an idle partition
// has no file. With a file for each partition, the number of syncs would grow with the number of partitions.
//
//	Append ─► pending entry ─► write and sync ─► state.apply ─► acknowledged, and visible to readers
//
// Terms: the journal is a chain of files called extents. Entries are appended to the active extent, which begins with a
// snapshot of the state. A full extent is sealed with an index. A span is a run of consecutive batches of one partition
// in one file. When retention has emptied most of a file, its remaining spans are rewritten into a segment, which is
// sorted by partition. With a [Bucket], older files are offloaded: an object replaces the file, and only a copy of its
// seal stays on the disk. The spans of older files are not in memory but in packs, which pack.go explains.
// docs/format/streams.md specifies the files. They are in a directory, or in a store of
// package replica or bucketstore. Jobs write with a [Transaction], and read a [Version].
//
// The type state is the pure core. It changes only by applying durable journal entries, with the same code during
// operation and recovery. [Log] is the shell that writes the entries.
//
// A cluster has one Log for each broker, called a [Shard]. The root makes all decisions, and directs the others with orders,
// which orders.go explains. docs/internals/stream-shards.md has the invariants that hold between shards.
//
// Invariants:
//
//  1. A record is neither acknowledged nor readable before it is durable. It then keeps its offset and its bytes until
//     retention, compaction or a user deletes it.
//  2. A snapshot and the entries after it reproduce the state.
//  3. Each sequence number of a producer is stored once, in order.
//  4. A read verifies every byte that it returns, and never skips an offset. Corruption is an error for the affected
//     batches, and never truncates the log.
//  5. A file is deleted only if the durable state does not refer to it, even through a pack, and no backup has pinned it.
//  6. An offloaded file leaves the disk only after its object has been read back. An object is deleted only if the
//     journal lists it as unreferenced.
//  7. One entry has the outcome of a producer's transaction, its offsets, and its markers or the orders for them. A committed
//     read returns no undecided record, and identifies the aborted ones.
//  8. Compaction keeps the latest committed record of each key, unless that is an expired tombstone. A record that it has
//     removed never returns.
//  9. No committed record is deleted or compacted while a [Hold] keeps it.
//
// A Log is safe for concurrent use; a [Reader] is not.
package streamlog
