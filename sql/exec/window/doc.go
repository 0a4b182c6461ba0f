// Package window implements time windows and window functions (OVER).
//
// Time windows add the bounds of their window to each row; the operators downstream group or join by these columns.
// Tumbling, hopping and cumulating windows need no state (windowAssign). A session's rows are buffered until the watermark
// passes its end (sessionWindow). windowOrder restores the order of a key's windows before a keyed sink.
//
// Over a bounded input, window functions are stages of package sort, which work on columns and spill. hashedOver evaluates
// aggregates over whole partitions without a sort. sortedOver evaluates all other functions over a tape of sorted rows, a
// page at a time. Packages sort and topn have the ranking functions.
//
// Over a stream, window functions are evaluated over consecutive rows of a partition, which must fit in memory
// (windowFunctions). windowOver stores each partition until the watermark closes it.
//
// Two operators are for partitions that never close. If the window is ordered by time, timeOver evaluates each row once,
// and stores only the frames. Otherwise streamOver stores the sorted rows with their results (storedPartition), finds
// those that a change affects (reach), and evaluates them again (over_update.go).
//
// The Build functions are called while the graph is built. An operator belongs to its task.
package window
