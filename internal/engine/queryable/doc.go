// Package queryable answers those who ask a running job for its keyed state.
//
// Words:
//
//   - caller: a server of the cluster, or the process of a job that runs alone, on behalf of a program
//     that looks up keys. It has a [Job] for each job that is asked.
//   - executor: a process that runs tasks of the job ([Executor]). It answers out of its own tasks
//     ([Node]), in the process of the caller or behind a connection ([Peer], [Answer]).
//   - table: what a caller knows of a job: its states with their types, and which task runs where
//     ([Table]). It is of one attempt, and executors refuse requests of another.
//   - moment: what an answer is of: an epoch, or the time at which the tasks were asked ([When]).
//
// The way of a look-up has one hop. The caller hashes the key as the job does, so it knows the task that
// owns it, and has a connection to its process:
//
//	program ─ HTTP ─► caller: Job ─ Peer ══ frames ══ Node ─► task, between two batches
//	                                                    └───► what the state was at an epoch, beside the task
//
// Most look-ups go that way without a goroutine that waits for them: see quick.go.
//
// Invariants:
//
//  1. All entries of an answer are of one attempt, and of one epoch where an epoch was asked for. When the job
//     restarts or rescales in the middle, or commits, all is asked again.
//  2. A key is looked up by the task that owns it, and by no other: the executor hashes it once more.
//  3. Whatever bytes a connection brings, it ends with an error, or the request is answered by one.
//  4. Requests under way, and the bytes of each and of its answer, are bounded on both sides.
//
// Jobs, Nodes and Peers may be used from any goroutine.
//
// # What a question costs the job
//
// A key as it is now comes from the task, between two batches. It is decoded and hashed before, so the task only finds it
// and encodes the value. What the tables lack is read from the disk and stays there.
//
// A question about an epoch does not trouble the task. Its store keeps a snapshot of Pebble's for the newest committed
// epoch and for those behind it, since tasks hear of a commit one after the other; this costs the old values of what
// changes within an epoch. State in memory is encoded as a whole at each barrier, and that form is kept. Both begin with
// the first question and end ten minutes after the last, so the first may have to wait for the next epoch. Until then a
// task that was restored has the epoch from which it began.
package queryable
