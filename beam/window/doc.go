// Package window implements the semantics of Beam's GroupByKey: windows, triggers, panes, late data and watermark
// holds. It is a state machine without goroutines, clocks or I/O.
//
// Terms:
//
//   - strategy: a PCollection's windowing strategy, compiled once by [Compile].
//   - window: a comparable value. It is global, an interval, or opaque: the encoding of an SDK's custom window together
//     with its maximum timestamp.
//   - slot: the state namespace of a window (Beam's state address window). A non-merging window is its own slot; a
//     session keeps its slot as it grows.
//   - bag: the encoded values or accumulators that a slot buffers for the next pane.
//   - metadata: the rest of a slot's state: trigger state, the previous pane, and the hold.
//   - end of a window: the first watermark after its maximum timestamp.
//   - expiry: the first watermark after the maximum timestamp plus the allowed lateness. The window's state is then
//     garbage-collected, and further elements are dropped as late.
//   - hold: a timestamp that the output watermark must not pass, because output with that timestamp may still be
//     emitted.
//
// One goroutine calls a [Machine], for one key at a time. The caller sets the current key of its [State], and then
// passes in that key's elements and timers.
//
// The caller guarantees:
//
//  1. The watermark never decreases, even across a restore.
//  2. When the watermark advances, all due event-time timers fire before the output watermark moves. The output
//     watermark passes neither a hold nor the input watermark. [Machine.Advance] receives both watermarks.
//  3. A timer fires once, and a deleted or replaced timer does not fire for its old time. Due event-time timers fire
//     before due processing-time timers.
//  4. If the window function merges, a key's elements that arrived together are passed in one call
//     ([Machine.Elements]). Their windows are merged, with one request to the SDK, before the first element is added.
//
// The machine guarantees:
//
//  1. Every element is emitted in a pane, or counted as dropped because it was late or because its window's trigger had
//     finished.
//  2. Triggers are evaluated after each element, so batch boundaries do not affect the output (except for closed
//     sessions: see the caller's guarantee 4).
//  3. A pane's timestamp is not before the output watermark, unless all its elements were late.
//  4. An expired window leaves no state.
//  5. If the trigger only waits for the watermark, the output time is the end of the window, and windows do not merge,
//     an on-time element costs one append, plus one timer for the first element of a window. Metadata is written only
//     when needed.
//
// Where Beam's documentation is silent, this package follows Beam's Java runners (ReduceFnRunner, WatermarkHold, the
// trigger state machines), with four exceptions:
//
//   - A processing-time trigger fires when its time is reached, not only when it has passed.
//   - A trigger that has finished in all merging windows stays finished if the merged window is new.
//   - If the whole trigger is a processing-time trigger, it does not close the window: elements that arrive after it
//     has fired are emitted at expiry. Java and Python reject such a pipeline, because closing would lose data. Go
//     accepts it, and its own test expects the remaining elements.
//   - Strategies from the Python SDK do not close windows either: see [CompilePython].
//
// Beam's model names the retracting accumulation mode but does not define how retractions propagate, so a strategy that
// uses it is rejected.
//
// The SDK computes the continuation triggers downstream of a GroupByKey: each PCollection's strategy includes its
// trigger. If a side input has several panes in a window, it shows the latest pane in accumulating mode and all panes
// in discarding mode. The caller gets this by replacing or appending according to [Strategy.Accumulating].
package window
