// Package recordstore stores the input records of bounded joins and aggregations outside their hash tables.
//
// [Partitions] lets an operator process more data than fits in memory: it divides records by their hash and spills them,
// and the operator then processes one partition at a time. It is not checkpointed. [InputLog] makes the operator
// recoverable: it appends records to keyed state, from which the operator rebuilds its hash table after a restore.
//
// Both belong to one task, except that several tasks may read Partitions that are complete.
package recordstore
