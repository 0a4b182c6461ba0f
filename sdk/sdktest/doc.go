// Package sdktest tests pipelines. It runs them in the test's process, on the same engine as any job.
//
// There are two approaches. [Run] runs a whole pipeline to the end of its input, typically with sources from package
// connector/slice and sinks from connector/collect. A [Harness] drives a pipeline, or part of one, step by step: the
// test pushes records and watermarks, advances processing time, and inspects the output. A harness runs in a
// testing/synctest bubble, so the test controls time and never has to wait:
//
//	synctest.Test(t, func(t *testing.T) {
//		h := sdktest.New(t)
//		in := sdktest.Input[Click](h, "clicks")
//		out := sdktest.Collect(h, countPerMinute(in.Stream))
//		in.Push(Click{Page: "/"}, 5*second)
//		in.Watermark(minute)
//		sdktest.Equal(t, out.Take(), []Count{{"/", 1}})
//	})
//
// A [Script] performs the same steps without a bubble. It is an input with predefined steps, for jobs that need an
// external system or a cluster.
//
// Terms: a step is a call that gives the job work: [In.Push], [In.Add], [In.Watermark], [In.End] or
// [Harness.AdvanceTime]. The job is quiescent when all of its tasks are waiting for the test.
//
// Invariants:
//
//  1. A step returns when the job is quiescent. Steps on different inputs therefore reach the job in the order in which
//     the test performs them, and with one subtask the results are in program order.
//  2. The first step starts the job; additions to the pipeline after that are rejected.
//  3. The job has ended by the time the test ends, even after a failure.
//
// The harness, its inputs and its outputs must be used only from the test's goroutine.
package sdktest
