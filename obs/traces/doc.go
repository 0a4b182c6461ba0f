// Package traces exports spans to an OpenTelemetry collector: a job's submission, the start of its attempts,
// recoveries, and checkpoints with their phases. Tracing is disabled unless the agent's configuration or
// OpenTelemetry's environment variables name a collector.
//
//	submit or restart      recorded by the server that got the request; one trace per job version
//	 ├ start or restore    from deployment until all tasks are running
//	 ├ rescale             recorded by the server that got the request
//	 └ recovery            from a failure until all tasks are running again; contains the next start
//	checkpoint             a separate trace
//	 ├ tasks               until all tasks have acknowledged; an event for each of the slowest
//	 └ commit              until the sinks have committed
//
// Servers and executors do not propagate a trace context. Each derives the trace id from the job's name, version and
// submission time.
//
// Invariants:
//
//  1. Nothing in this package is called per record.
//  2. Without a collector, a [Tracer] and its [Job] are nil, and their methods do nothing.
//  3. Spans that the collector does not accept in time are dropped. Only Close waits for the collector, and only for a
//     bounded time.
//
// All functions and methods may be called from any goroutine.
package traces
