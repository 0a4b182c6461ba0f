// Package local implements local recovery: it retains copies of checkpoint files on the host whose tasks wrote them, so
// that a task that restarts there need not download them from storage.
//
// Each process of a job has its own subdirectory in the job's directory on that host, and can read those of the other
// processes, including processes that have ended:
//
//	JOB/PROCESS/NAME
//
// A file is retained by hard link if possible, so an SSTable that the task's LSM tree still uses takes no extra space.
// A file is identified by the blob key, length and checksum in the manifest; see [Files.Fetch] for what is verified.
//
// Terms: a file is kept when it has its final name in a directory. Snapshots reference files, and a file that no
// snapshot references any more is removed.
//
// Invariants:
//
//  1. Every file is only a copy and may disappear at any time; on a miss, the reader falls back to storage.
//  2. Only files that match the manifest are returned. A file that does not match is removed, counted and logged.
//  3. A process keeps no more bytes than its budget.
//  4. Files referenced by the latest committed checkpoint, or by later checkpoints, stay as long as the process lives.
//     Older files are removed on subsequent commits.
//  5. Nothing is synced. The directories must not be read after a power failure, so the agent removes them when it
//     starts.
//
// The methods of Files may be called from any goroutine. No I/O is done under its lock.
package local
