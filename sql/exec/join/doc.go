// Package join implements joins, and the build stages on which broadcast joins, runtime filters and scalar subqueries
// depend. Side 0 is the left input, and side 1 the right.
//
// Bounded joins probe a columnar hashTable of the right side with chunks of the left (hashProbe). broadcastJoin shares
// one table among the tasks of a process, and needs no exchange of the left side: see buildStage. hashJoin partitions
// both sides by their keys. Both use graceJoin for data that does not fit in memory, and a rangeIndex if the residual
// predicate has inequalities. They borrow their input, retain it in the blocks and frames of package block, and lend
// their output. Only a job with checkpoints encodes single rows, for its input logs and its hash exchanges.
//
// Streaming joins store encoded rows in the tables of package rows, and probe them a row at a time (joinCore). streamJoin
// is the regular, window and lookup join. intervalJoin and temporalJoin store each key's rows in event-time order, and
// delete them as the watermark advances (timedJoin).
//
// The Build functions and the methods of [Stages] are called while the graph is built. An operator belongs to its task. A
// build stage is shared by the tasks of a process, and its table is immutable once it is published.
package join
