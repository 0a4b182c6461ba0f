// Package api defines the messages of a cluster: those between a job's scheduler and the workers that run its tasks,
// those between agents and servers, and the types of the HTTP API.
//
// Every message between scheduler and worker carries its attempt, and the receiver rejects messages of an older
// attempt. Within one process the messages are passed by function calls. They are plain data, so they can also be sent
// over the network unchanged.
//
// The package imports nothing from the engine, so it is a complete description of what passes between the two sides.
package api

// Task identifies one subtask of a chain.
type Task struct {
	Chain   string
	Subtask int
}

// Worker runs tasks. Its methods return when the message has been accepted, not when it has been acted on. They are
// idempotent and safe for concurrent use.
type Worker interface {
	// Deploy creates and starts tasks. The scheduler sends it once per attempt; a duplicate is rejected with an error.
	// In streaming mode one attempt of a job runs at a time; in batch mode each task has its own attempt.
	Deploy(*Deploy) error
	// InjectBarrier inserts a checkpoint barrier after the records that source tasks have read so far.
	InjectBarrier(*InjectBarrier)
	// AbortEpoch aborts a checkpoint: tasks stop aligning its barriers and continue.
	AbortEpoch(*AbortEpoch)
	// Committed notifies tasks that a checkpoint is complete.
	Committed(*Committed)
	// AddSplits assigns splits to a source subtask.
	AddSplits(*AddSplits)
	// NoMoreSplits tells a source subtask that it will receive no more splits.
	NoMoreSplits(*NoMoreSplits)
	// NoSplitYet tells a source subtask that requested a split that none is available yet, so that it can become idle
	// and not hold back the watermark.
	NoSplitYet(*NoSplitYet)
	// Align sends the source tasks of a watermark alignment group the group's minimum watermark.
	Align(*Align)
	// StopSources stops sources before the end of their input.
	StopSources(*StopSources)
	// FinishTasks ends drained tasks, after the final checkpoint.
	FinishTasks(*FinishTasks)
	// CancelTasks stops tasks immediately.
	CancelTasks(*CancelTasks)
}

// Scheduler receives the workers' messages for a job. Its methods are safe for concurrent use and do not block on the
// job.
type Scheduler interface {
	// TaskState reports a task's state transition.
	TaskState(*TaskState)
	// Ack acknowledges that a task has processed a checkpoint's barrier.
	Ack(*Ack)
	// Decline reports that a task cannot take part in a checkpoint.
	Decline(*Decline)
	// RequestSplit requests another split.
	RequestSplit(*RequestSplit)
	// FinishedSplit reports that a split was read completely.
	FinishedSplit(*FinishedSplit)
	// SourceWatermark reports the watermark of a source subtask.
	SourceWatermark(*SourceWatermark)
	// Settle requests a checkpoint after the records that a source subtask has read. The subtask then waits for it to
	// complete.
	Settle(*Settle)
}

// Deploy lists the tasks that the worker runs.
type Deploy struct {
	Job     string
	Attempt uint64
	Tasks   []Task
	// Epoch is the checkpoint from which the attempt is restored, or 0 if it starts with empty state.
	Epoch uint64
	// Restore holds an encoded checkpoint.TaskRestore for each of Tasks, or nil for a task with nothing to restore. It
	// is either empty or as long as Tasks.
	Restore [][]byte
	// Resync lists the sinks that must receive the whole result again, because the job starts from an older savepoint.
	Resync []string `msgpack:",omitempty"`
	// Places holds the locations of all tasks of the attempt. If it is empty, all tasks run on this worker.
	Places []Place
	// Parallelism is the parallelism of operators that do not set their own. With 0 the worker's initial parallelism is
	// used.
	Parallelism int `msgpack:",omitempty"`
	// Clock is the processing time at which the job's clock is frozen, in microseconds. With 0 the clock runs normally.
	Clock int64 `msgpack:",omitempty"`
	// Final is the final checkpoint of a task in batch mode, which is deployed alone in its own attempt. The task reads
	// Inputs, processes that checkpoint's barrier, and finishes. With 0 the task finishes when it is told to.
	Final uint64 `msgpack:",omitempty"`
	// Width is the parallelism of that task's chain. With 0 the plan's parallelism is used.
	Width int `msgpack:",omitempty"`
	// Inputs lists the outputs that the task reads. For each edge in order, it has the outputs of all producers by
	// subtask, or the single output of a forward exchange.
	Inputs []Output
}

// BatchAttemptBits is the number of low bits of an attempt number that, in batch mode, count task attempts within one
// run of the job. The higher bits hold the job's own attempt.
const BatchAttemptBits = 20

// Edge identifies an exchange by its consuming operator.
type Edge struct {
	To    string
	Port  int
	Index int
}

// Output is the data that a task attempt wrote to disk for a blocking exchange.
type Output struct {
	Edge     Edge
	Producer int // subtask
	Attempt  uint64
	// Node is the address of the agent that stores the output, or "" in a process without an agent.
	Node    string
	Records int64
	Bytes   int64
	// Sizes holds the uncompressed sizes of the sub-partitions in bytes, when the output is reported as finished.
	Sizes []int64 `msgpack:",omitempty"`
	// First and End are, in a Deploy, the range of sub-partitions that a consumer reads. If both are 0, the plan
	// determines the range.
	First int `msgpack:",omitempty"`
	End   int `msgpack:",omitempty"`
}

// InjectBarrier starts a checkpoint at source tasks.
type InjectBarrier struct {
	Attempt uint64
	Epoch   uint64
	Kind    uint8 // flow.BarrierKind
	Tasks   []Task
	// Hold pauses the sources after the barrier until the checkpoint is aborted, because the job is to stop with this
	// checkpoint.
	Hold bool `msgpack:",omitempty"`
	// Clock has the same meaning as in Deploy, and applies from the barrier on.
	Clock int64 `msgpack:",omitempty"`
}

// AbortEpoch aborts a checkpoint that will not complete, or resumes the sources that it has paused.
type AbortEpoch struct {
	Attempt uint64
	Epoch   uint64
}

// Committed reports that a checkpoint is complete.
type Committed struct {
	Attempt uint64
	Epoch   uint64
}

// Split is a unit of source work; see operator.Split.
type Split struct {
	ID      string
	Data    []byte
	Size    int64
	Reached int64 // see operator.Split
}

// AddSplits assigns splits. Splits that were discovered together and go to the same subtask are sent in one message.
// The subtask must know them all before it reads, because its watermark is the minimum over its splits.
//
// A message without splits tells a subtask that received NoSplitYet that new splits were discovered. The subtask then
// holds back the watermark again and requests a split.
type AddSplits struct {
	Attempt  uint64
	Task     Task
	Operator string
	Splits   []Split
}

// NoMoreSplits ends the assignment of splits to a subtask.
type NoMoreSplits struct {
	Attempt  uint64
	Task     Task
	Operator string
}

// NoSplitYet is the response to a split request that has to wait.
type NoSplitYet struct {
	Attempt  uint64
	Task     Task
	Operator string
	// Reached is the source's watermark before the job was restarted, or 0 if it had not emitted one.
	Reached int64
}

// Align carries the minimum watermark of an alignment group, in microseconds.
type Align struct {
	Attempt uint64
	Group   string
	Time    int64
}

// StopSources stops all sources of the job on the worker.
type StopSources struct{ Attempt uint64 }

// FinishTasks ends tasks gracefully.
type FinishTasks struct {
	Attempt uint64
	Tasks   []Task
}

// CancelTasks stops tasks immediately.
type CancelTasks struct {
	Attempt uint64
	Tasks   []Task
}

// State is the state of a task as its worker sees it.
type State uint8

const (
	// Running means that the task is open and processing input.
	Running State = iota + 1
	// Drained means that all inputs have ended and the task has processed their end.
	Drained
	// Finished means that the task ended normally.
	Finished
	// Failed means that the task ended with a failure.
	Failed
	// Cancelled means that the task was stopped on request.
	Cancelled
)

// TaskState is sent once for each state that a task enters.
type TaskState struct {
	Attempt uint64
	Task    Task
	State   State
	Failure *Failure // for Failed
	// Outputs lists the data that a finished task wrote for blocking exchanges.
	Outputs []Output
	// Restored is, for a running task, the amount of data read to restore it.
	Restored *RestoredBytes `msgpack:",omitempty"`
}

// RestoredBytes is the amount of data read to restore a task's state.
type RestoredBytes struct {
	// Local is the number of bytes read from local files on the task's host, and Storage the number read from the job's
	// checkpoint location.
	Local, Storage int64
}

// Failure describes why a task failed.
type Failure struct {
	Operator  string
	Name      string
	Domain    uint8 // flow.Domain
	Retryable bool
	Message   string
	Record    string
	Position  string
	Stack     string
	// Lost is set if the task failed because it could not read an upstream output.
	Lost *Lost `msgpack:",omitempty"`
	// Explanation is the structure of Message. It is nil if Message has neither a code nor parts, or is from an earlier release.
	Explanation *Explanation `msgpack:",omitempty"`
	// Cause is the original error, for a scheduler in the same process. It is not serialized.
	Cause error `msgpack:"-"`
}

// Explanation is a flow.Explanation: the code of an error, and its text divided into parts.
type Explanation struct {
	Code  string
	Parts []Part
}

// Part is a flow.Part. The fields after Text are those of its flow.Remedy.
type Part struct {
	Kind   uint8
	Text   string
	Before string `msgpack:",omitempty"`
	Action string `msgpack:",omitempty"`
	Option string `msgpack:",omitempty"`
	After  string `msgpack:",omitempty"`
}

// Lost is an output that could not be read.
type Lost struct {
	Output Output
	// Gone reports that the agent that stores the output is unreachable, so that none of its outputs can be read.
	Gone bool
}

// Prepared is the output that one subtask of an operator has pre-committed for a checkpoint. An Ack holds all
// pre-committed output whose commit the task has not been notified of.
type Prepared struct {
	Operator string
	Epoch    uint64
	Data     []byte
	Files    []File
	Records  int64
}

// File is a file in checkpoint storage; see checkpoint.File.
type File struct {
	Name string
	Blob string
	Size int64
	CRC  uint32
}

// Ack is sent once for each task and checkpoint.
type Ack struct {
	Attempt  uint64
	Task     Task
	Epoch    uint64
	Prepared []Prepared
	// Snapshot is the task's encoded checkpoint.TaskSnapshot, or nil if no state is saved.
	Snapshot []byte
}

// Decline is sent when a task can no longer align the barriers of a checkpoint, or cannot emit its barrier yet.
type Decline struct {
	Attempt uint64
	Task    Task
	Epoch   uint64
	Reason  string
	// Deferred makes the message a progress report: a source task is still reading the transaction that the barrier
	// waits for. The checkpoint is not aborted, and its timeout starts again.
	Deferred bool `msgpack:",omitempty"`
	// Code is the flow.Code of the error that Reason describes, if it has one.
	Code string `msgpack:",omitempty"`
}

// RequestSplit is sent by a source subtask that can accept another split.
type RequestSplit struct {
	Attempt  uint64
	Task     Task
	Operator string
}

// FinishedSplit is sent once for each split.
type FinishedSplit struct {
	Attempt  uint64
	Task     Task
	Operator string
	Split    string
}

// SourceWatermark is sent periodically by the sources of a watermark alignment group.
type SourceWatermark struct {
	Attempt  uint64
	Task     Task
	Operator string
	Group    string
	Time     int64
}

// Settle is sent by a source subtask that pauses until all records it has read have passed through the job. It may be
// sent repeatedly. From the checkpoint's barrier on, the job's clock is frozen at Clock, in microseconds; 0 lets it run
// again.
type Settle struct {
	Attempt uint64
	Task    Task
	Clock   int64
}
