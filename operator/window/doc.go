// Package window contains the operators that group the records of a key by time or by count, and emit a result for each
// group.
//
// Terms:
//
//   - window: the half-open time range that a group covers; see [Window].
//   - assigner: determines which windows a record belongs to: tumbling, sliding, cumulative, session, global or count
//     windows.
//   - pane (of the window grid): the time range between two adjacent window boundaries. For sliding and cumulative
//     windows, each record is added to one pane only.
//   - trigger: determines when a window fires. By default, it fires once, when the watermark reaches the window's last
//     instant.
//   - late: a record is late if all of its windows have expired, that is, if the watermark has reached their last
//     instant plus the allowed lateness. Late records are always counted, and are sent to [LateOutlet].
//
// Five implementations share a core. Each kind of window uses the fastest one for it:
//
//	tumbling, global       aligned     a table of (key, window), one timer per window; see also [room]
//	sliding, cumulative    paned       panes by key, merged with two stacks
//	session                sessions    the sessions of a key in one value
//	count                  counted     panes over record counts
//	with other triggers    triggered   a table of (key, window), with trigger state for each
//
// Invariants:
//
//  1. For records that are not late, results depend neither on the arrival order of records with different timestamps,
//     nor on batch boundaries, nor on when watermarks arrive.
//  2. A result is emitted before the watermark that triggered it, with the last instant of its window as its timestamp,
//     so that it is not late downstream.
//  3. All stored data is keyed state in the key group of its key. Derived data (stacks, caches) can be discarded at any
//     time.
//  4. The state of a window is removed when the watermark reaches its last instant plus the allowed lateness.
//
// The operators are called only from their task's goroutine.
//
// A job that does not persist checkpoints has a separate table for each open tumbling or global window, which holds
// only keys and accumulators and is drained in memory order. If a job can be restored from its state, or has allowed
// lateness, all windows share one table and store lists of their keys: a per-window table could not be located in a
// snapshot, and more data is needed per key.
package window
