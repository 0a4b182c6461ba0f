// Package beam runs Beam pipelines of Go's SDK in tests: translated by beam/translate, as the
// graph that beam/stage makes of the plan, on the same engine as any job, which runs in the
// test's process. The workers of the SDK are processes of their own, as elsewhere: the test's
// program, started again.
//
// Its words: a job is a pipeline with how it is to run; a harness is one SDK worker.
//
// Functions of a pipeline run in a harness and share no variable with the test. They reach it
// by [Call] and [Note].
//
// Invariants:
//
//  1. When Job.Run returns, the engine, the services and the harnesses are gone.
//  2. A harness that is killed dies at once, whatever it was at.
//
// Job.Run blocks, and is called from any goroutine. Kill may be called from a Hook.
package beam
