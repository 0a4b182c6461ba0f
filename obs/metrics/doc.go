// Package metrics exports the counters of package obs to Prometheus.
//
// A [Job] collects one process's metrics of its job: operators, exchanges, user-defined counters and, in the process
// that runs the scheduler, checkpoints and attempts. [Process] adds the metrics of the Go runtime and the operating
// system. An executor serialises all of them into one string for its agent ([Pack]). The agent decodes the string, adds
// the labels that identify the executor ([Unpack]), and serves the result together with its own metrics ([Write]).
//
// Terms: a family is a metric with all its series, and a scrape is one read of all families.
//
// Names begin with weir_ and end with their unit. To bound the number of series, there are few labels, and metrics are
// per operator, not per subtask.
//
//	job_name        the job; Prometheus reserves the label job for the scrape configuration
//	alloc           the executor, in metrics that an agent serves
//	operator, name  the id of an operator, and its name in the program
//
// Invariants:
//
//  1. A scrape reads existing counters and adds no work per record. It waits only for source backlogs, and for a
//     bounded time (see obs.Registry.MeasureBacklogs).
//  2. An executor's metrics are untrusted input: their size and number of series are bounded, the agent sets their
//     job_name and alloc labels, and an inconsistent family is dropped.
//  3. If an executor does not respond, only its own families are missing.
//
// All functions and methods may be called from any goroutine.
package metrics
