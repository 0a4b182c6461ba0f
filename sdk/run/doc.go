// Package run runs pipelines in this process. It uses the same scheduler and worker as a cluster, connected by function
// calls.
//
// [Main] is the entry point of a pipeline program: it handles flags, progress output, signals and exit codes. [Run] is
// the underlying function, for tests and for programs with their own command line.
//
// A program started by a cluster agent is an executor. Main detects this from the environment, reads its instructions
// from standard input (api.ExecutorConfig, then api.ExecutorCommands), reports its status on file descriptor 3, and
// exits when standard input is closed. The pipeline is built as usual, from the arguments of the submission; processes
// that have built different graphs reject each other.
//
// The package is separate from package sdk because a pipeline is independent of how it is run: sdk only produces a
// graph.
//
// Invariants:
//
//  1. Run does not read flags, handle signals or print; Main does. Run reads only one environment variable, to return
//     an error if it is called in an executor.
//  2. Main reads its progress output from counters while the job runs, so the only cost to record processing is sharing
//     the counters' cache lines.
//  3. Standard output belongs to the job. Main writes only the `-o json` report there, after the job's own output.
package run
