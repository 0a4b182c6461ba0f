package api

// AskCheckpoints asks a coordinator for its job's CheckpointHistory, as JSON.
const AskCheckpoints = "checkpoints"

// CheckpointHistory lists the recent checkpoints of a running job, including pending and aborted ones. The job's
// coordinator keeps it in memory, so a new coordinator starts with an empty history.
type CheckpointHistory struct {
	Job string `json:"job"`
	// Completed is the number of checkpoints that the coordinator has completed.
	Completed int64 `json:"completed"`
	// Aborted is the number of checkpoints that the coordinator has aborted.
	Aborted int64 `json:"aborted"`
	// Items are the pending checkpoints and the latest completed and aborted ones, oldest first.
	Items []CheckpointStats `json:"items"`
}

// The values of CheckpointStats.Status.
const (
	CheckpointPending   = "pending"
	CheckpointCompleted = "completed"
	CheckpointAborted   = "aborted"
)

// CheckpointStats describes the progress and timing of one checkpoint. Durations are in microseconds.
type CheckpointStats struct {
	// Epoch is the checkpoint's ID.
	Epoch   uint64 `json:"epoch"`
	Attempt uint64 `json:"attempt"`
	// Kind is checkpoint, savepoint or final.
	Kind string `json:"kind"`
	// Status is pending, completed or aborted.
	Status string `json:"status"`
	// Triggered is when the coordinator sent the barrier to the sources, in microseconds since 1970.
	Triggered int64 `json:"triggered"`
	// Duration is the end-to-end duration from the trigger to the commit or abort, or until now if it is pending.
	Duration int64 `json:"duration"`
	// StartDelay is the longest start delay of the tasks that have acknowledged the checkpoint.
	StartDelay int64 `json:"start_delay"`
	// Acknowledged is the number of tasks that have acknowledged the checkpoint.
	Acknowledged int `json:"acknowledged"`
	// Tasks is the number of tasks that must acknowledge it.
	Tasks int `json:"tasks"`
	// AddedBytes is the incremental size: the bytes that these tasks have added to storage.
	AddedBytes int64 `json:"added_bytes"`
	// Reason says why the checkpoint was aborted.
	Reason string `json:"reason,omitempty"`
	// Chains has the details by chain. In a large job they are omitted for older checkpoints.
	Chains []CheckpointChainStats `json:"chains,omitempty"`
}

// CheckpointChainStats describes one chain's part in a checkpoint. Each duration is the maximum over the subtasks that
// have acknowledged it, in microseconds.
type CheckpointChainStats struct {
	// Chain is the ID of the chain, which is that of its first operator.
	Chain        string `json:"chain"`
	Acknowledged int    `json:"acknowledged"`
	Tasks        int    `json:"tasks"`
	// Duration is the time from the trigger to the acknowledgement.
	Duration int64 `json:"duration"`
	// StartDelay is the time from the trigger to the start of the snapshot: the barrier's time in queues, and alignment.
	StartDelay int64 `json:"start_delay"`
	// Snapshot is the time to take and store the snapshot.
	Snapshot int64 `json:"snapshot"`
	// Sync is the synchronous part of the snapshot, during which the task processed no records.
	Sync int64 `json:"sync"`
}
