// Package window implements time windows and window functions (OVER).
//
// Time windows add the bounds of their window to each row; the operators downstream group or join by these columns.
// Tumbling, hopping and cumulating windows need no state (windowAssign). A session's rows are buffered until the watermark
// passes its end (sessionWindow). windowOrder restores the order of a key's windows before a keyed sink.
//
// Window functions are evaluated for one whole partition at a time, which must fit in memory (windowFunctions). Four
// operators collect the partitions: sortedOver sorts the input of a job without checkpoints, checkpointedOver stores a
// bounded input in keyed state, windowOver stores an unbounded one until the watermark closes each partition, and
// streamOver updates the results of partitions that never close. Package topn has the ranking functions.
//
// If the window is ordered by time, timeOver evaluates each row once instead, and stores only the frames.
//
// The Build functions are called while the graph is built. An operator belongs to its task.
package window
