// Package window implements time windows and window functions (OVER).
//
// Time windows add the bounds of their window to each row; the operators downstream group or join by these columns.
// Tumbling, hopping and cumulating windows need no state (windowAssign). A session's rows are buffered until the watermark
// passes its end (sessionWindow). windowOrder restores the order of a key's windows before a keyed sink.
//
// Window functions are evaluated over consecutive rows of a partition, which must fit in memory (windowFunctions). Three
// operators evaluate whole partitions: sortedOver sorts the input of a job without checkpoints, checkpointedOver stores a
// bounded input in keyed state, and windowOver stores an unbounded one until the watermark closes each partition.
// Package topn has the ranking functions.
//
// Two operators are for partitions that never close. If the window is ordered by time, timeOver evaluates each row once,
// and stores only the frames. Otherwise streamOver stores the sorted rows with their results (storedPartition), finds
// those that a change affects (reach), and evaluates them again (over_update.go).
//
// The Build functions are called while the graph is built. An operator belongs to its task.
package window
