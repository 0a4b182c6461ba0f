// Package beam kills what runs Beam's pipelines on a cluster, at moments that a seed chooses, and wants
// their results to be what they would have been.
//
// A schedule is a language, a cluster of servers and workers, and faults: the process of an SDK
// worker, an executor, the job's coordinator, the agent of a host, the leader, or the server that the
// client waits at is killed by SIGKILL. Agents are started again. The pipeline is that of job/main.go, and
// for Python that of job/job.py: a splittable source that pauses, state, timers in both domains, windows
// that merge and such that do not.
//
// What is exactly once. Beam's own sinks are functions, and a function runs again where its bundle does: files
// that it writes, or a database, hear of an element twice. What the engine commits with an epoch is
// Beam's metrics. So the pipeline's last functions do both. They write results as lines, which are a set:
// each result of an undisturbed run must be there, and no other, however often it was written. And
// they count results and add them up, and what the client gets as committed has to be exact: a result that
// was lost or came twice in the engine, for all the sets say, is off there.
//
// What an undisturbed run puts out is computed from the input by a few lines of Go that share no code with the
// engine or Beam, and schedule 0, which has no faults, says whether that is right.
//
// The other tests stop the job with a savepoint and go on with another parallelism, have workers send garbage,
// break off or stand still, and give them an element of 64 MB.
//
//	make chaos-beam                                     10 kills in Go, and 10 in Python
//	make chaos-beam CHAOS_FIRST=7 BEAM_SEEDS=1          one schedule of each
package beam
