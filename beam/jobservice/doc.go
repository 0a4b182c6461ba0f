// Package jobservice implements Beam's Job API, with which clients prepare, run and monitor jobs. A [Runner] executes
// the jobs.
//
// Terms:
//
//   - A preparation is a validated pipeline whose client is staging its artifacts.
//   - A job is a preparation that has been run. It has a different id, because the Python SDK would otherwise monitor
//     the preparation, with a deadline for the whole job.
//   - A history is the ordered log of a job's state changes and messages.
//   - A record is a job as a [Store] persists it, so that another process can recover the job after this one has
//     exited.
//
// Invariants:
//
//  1. Prepare rejects a pipeline that the runner cannot execute, and names the URN and the transform.
//  2. A job's states follow Beam's state diagram, and the terminal state never changes. Later reports from the runner
//     are dropped.
//  3. The cause of a failure is an ERROR message that precedes the FAILED state. A message stream that starts late
//     receives the retained history in order, and the number of discarded messages. It ends after the terminal state.
//  4. A job is in the store before a client receives its id. Running a preparation twice returns the same job.
//  5. Retention is limited: preparations and ended jobs by count, bytes and age, and histories by bytes, with the least
//     important messages discarded first.
//  6. Stopping this service does not stop any job.
//
// [Service.Serve] owns one goroutine for each job that is being started or changed. RPCs block until it has read the
// store. A [Sink] is safe for concurrent use and never blocks. No lock is held during a call to the runner or the
// store.
//
// The protocol is defined in Beam's beam_job_api.proto.
package jobservice
