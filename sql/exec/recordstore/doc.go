// Package recordstore stores the input records of bounded joins and aggregations outside their hash tables.
//
// An [InputLog] makes such an operator recoverable: it appends records to keyed state, from which the operator rebuilds
// its hash table after a restore. It belongs to one task.
package recordstore
