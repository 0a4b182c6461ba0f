// Package sdk is the typed Go API for writing pipelines. A pipeline is compiled to a job graph, which the engine runs.
//
// A [Pipeline] holds operators, and a [Stream] is the output of an operator. Functions such as [Map] and [KeyBy] take
// streams and return streams; they are not methods because Go methods cannot have type parameters. Building a pipeline
// does not run it: use package sdk/run for that.
//
//	p := sdk.New("wordcount")
//	lines := sdk.Read(p, file.Text("books/"))
//	words := sdk.FlatMap(lines, func(line string, out *sdk.Out[string]) {
//		for w := range strings.FieldsSeq(line) {
//			out.Emit(w)
//		}
//	})
//	counts := sdk.Aggregate(sdk.KeyBy(words, func(w string) string { return w }), sdk.Count[string]())
//	sdk.Write(counts, console.Print[sdk.KeyValue[string, int64]](nil, nil))
//
// Errors are collected while the pipeline is built, and reported together by [Pipeline.Graph] or when the pipeline is
// run. Every function returns a usable stream, even after an error.
//
// # Functions
//
// Sources and sinks: [New], [Read], [ReadTimed], [Write], [TryWrite], [Replicate]; [AssignTime], [Ascending], [OutOfOrder],
// [CustomWatermarks], [Timeless], [TimeOf] for event time; [FailOnBad], [SkipBad], [DeadLetterBad], [DeadLetters] for
// bad records.
//
// Per-record transformations: [Map], [TryMap], [Update], [Filter], [FilterMap], [FlatMap], [AsyncMap].
//
// Union and partitioning: [Union], [Rebalance], [Broadcast]; [Splice], which package sdk/sql uses to run queries over
// streams.
//
// Keyed streams: [KeyBy], then [Aggregate], [Reduce], [Distinct], [TopN], [TopNChanges], [Scan] or [Process].
//
// Bounded streams: [Sort], with [Asc] and [Desc].
//
// Changelog streams: [Changes], [Newest], [Inserts], [Rows], [MapRows].
//
// Aggregators: [Count], [Sum], [Avg], [Min], [Max], [CountDistinct], [TopNAggregator].
//
// Windows: [Window] or [SessionBy], with [Tumbling], [Sliding], [Cumulative], [Session], [CountWindow], [CountSliding]
// or [Global]; then [AggregateWindow], [ReduceWindow] or [ProcessWindow]. [AllowedLateness] and [LateRecords] handle
// late records. [TriggerOn] with [AtWatermark], [Every], [EveryCount], [EarlyLate] and [Purging], and [Discarding],
// control early and late results.
//
// Two streams: [Join], [WindowJoin], [IntervalJoin], [TemporalJoin], [TableJoin], [LookupJoin], [CoProcess],
// [ProcessBroadcast].
//
// State: [NewValue], [NewList], [NewMap], [NewReducing], [NewAggregating], [NewBroadcastState]; [ExpireAfter],
// [ExpireAfterAccess] for state TTL; [RenamedFrom], [MigrateFrom], [MigrateFromVersion] for schema evolution.
//
// Side outputs: [NewTag], [NewSide], [Side].
//
// Metrics: [NewCounter].
//
// Operator options: [ID], [Name], [Parallelism], [NoChain].
//
// docs/guide/sdk.md explains when to use which function.
//
// # Concurrency
//
// The user functions of one operator instance are called from one goroutine, one at a time. A function that is shared
// by several operators or subtasks, such as a closure over a common variable, must not modify the shared data.
package sdk
