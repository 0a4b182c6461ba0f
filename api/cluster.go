package api

// What the parts of a cluster say about nodes, jobs and allocations. An allocation is
// one executor process on one agent, for one job: the leader decides on them, agents
// run them.
//
//	weir submit ─► server ─► JobSpec (raft) ─► Alloc (raft) ─► agent ─► executor
//	                                                            ▲         │
//	                                            AllocStatus ────┴─────────┘
//
// One of a job's executors is its coordinator: it runs the job's scheduler, which needs the
// user's code for sources and commits. The others dial it. What servers decide is where
// executors run, and how many; nothing of theirs is on the way of a record or an epoch,
// so a job does not notice who leads.

// NodeID identifies an agent for the lifetime of its data directory.
type NodeID string

// Node describes an agent of the cluster.
type Node struct {
	ID      NodeID            `json:"id"`
	Name    string            `json:"name"`
	Zone    string            `json:"zone,omitempty"`
	Server  bool              `json:"server"` // takes part in Raft
	Slots   int               `json:"slots"`  // task slots; with 0 it runs no tasks
	RPC     string            `json:"rpc"`    // host:port for RPC between servers and agents
	HTTP    string            `json:"http,omitempty"`
	Version string            `json:"version"`
	Tags    map[string]string `json:"tags,omitempty"`
}

// NodeStatus is the status of an agent, as the leader sees it.
type NodeStatus string

// The statuses of agents.
const (
	NodeReady    NodeStatus = "ready"
	NodeDraining NodeStatus = "draining" // unschedulable, and its executors are being moved
	NodeDrained  NodeStatus = "drained"
	NodeLost     NodeStatus = "lost" // its lease has expired
	NodeLeft     NodeStatus = "left" // it announced its departure
)

// JobSpec is the specification of a job, as submitted. It is immutable: submitting another specification with the same
// name creates a new version.
type JobSpec struct {
	// Name is the job's id. It consists of letters, digits, dashes, dots and underscores.
	Name    string `json:"name"`
	Version uint64 `json:"version"` // set by the leader: 1, 2, ...
	// Artifact is the content hash of the program: "sha256:" and 64 hex digits. It is empty for programs that are built
	// into weir.
	Artifact string   `json:"artifact,omitempty"`
	Args     []string `json:"args,omitempty"`
	// Env holds the program's environment variables. Do not put secrets here; use Secrets.
	Env map[string]string `json:"env,omitempty"`
	// Secrets maps an environment variable of the program to the name of a secret that is stored on the agents.
	Secrets map[string]string `json:"secrets,omitempty"`
	// Parallelism is the parallelism of operators that do not set their own, at least 1. It is required, because no
	// default would suit all jobs on a cluster.
	Parallelism int `json:"parallelism"`
	// SlotsPerExecutor is the maximum number of tasks of each chain in one executor. With 0 the limit is the agent's
	// number of slots.
	SlotsPerExecutor int `json:"slots_per_executor,omitempty"`
	// State is the directory or URL for checkpoints. A job without one restarts from scratch after a failure, has no
	// checkpoints to list, and needs an explicit location for each savepoint.
	State string `json:"state,omitempty"`
	// From is the savepoint that the job starts from if it has no checkpoint of its own.
	From   string `json:"from,omitempty"`
	Memory int64  `json:"memory,omitempty"`
	CPUs   int    `json:"cpus,omitempty"`
	Zone   string `json:"zone,omitempty"`   // run only in this zone
	Spread string `json:"spread,omitempty"` // spread (default), pack, zone
	// Autoscale enables the autoscaler, which adjusts Parallelism after the start. If it is nil, the parallelism is
	// fixed.
	Autoscale *Autoscale `json:"autoscale,omitempty"`
	// Fresh, in a submission, starts the job with empty state and ignores the checkpoints of earlier versions.
	Fresh bool `json:"fresh,omitempty"`
	// Replace, in the submission of a SQL job, allows it to replace a job of the same name that reads or writes other
	// tables.
	Replace bool `json:"replace,omitempty" msgpack:",omitempty"`
	// Unchecked, in a submission, skips the validation run of the program.
	Unchecked bool   `json:"unchecked,omitempty"`
	Submitted int64  `json:"submitted"` // microseconds since 1970
	By        string `json:"by,omitempty"`
}

// Autoscale configures the autoscaler: the bounds within which the leader adjusts a job's parallelism from its metrics,
// and how it does so. Fields that are 0 use their defaults.
type Autoscale struct {
	Min int `json:"min"`
	Max int `json:"max"`
	// Utilization is the target fraction of time that subtasks are busy. Default 0.7.
	Utilization float64 `json:"utilization,omitempty"`
	// UpAfter is how long a higher parallelism must be needed before scaling up, DownAfter how long a lower one must be
	// sufficient before scaling down, and Settle how long metrics are ignored after a change. All are in microseconds;
	// the defaults are 15 s, 5 min and 30 s.
	UpAfter   int64 `json:"up_after,omitempty"`
	DownAfter int64 `json:"down_after,omitempty"`
	Settle    int64 `json:"settle,omitempty"`
	// DryRun makes the autoscaler report its decisions as events without applying them.
	DryRun bool `json:"dry_run,omitempty"`
}

// Wish is the desired state of a job.
type Wish string

// The desired states that a user can request.
const (
	WishRun    Wish = "run"
	WishStop   Wish = "stop"   // drain: stop the sources, process the remaining records, commit
	WishSave   Wish = "save"   // stop with a savepoint
	WishCancel Wish = "cancel" // stop immediately
)

// JobStatus is the status of a job, as the servers know it.
type JobStatus string

// The statuses of jobs.
const (
	JobPending   JobStatus = "pending" // waiting for slots
	JobStarting  JobStatus = "starting"
	JobRunning   JobStatus = "running"
	JobStopping  JobStatus = "stopping"
	JobFinished  JobStatus = "finished"
	JobStopped   JobStatus = "stopped"
	JobCancelled JobStatus = "cancelled"
	JobFailed    JobStatus = "failed"
)

// Ended reports whether the status is terminal.
func (s JobStatus) Ended() bool {
	return s == JobFinished || s == JobStopped || s == JobCancelled || s == JobFailed
}

// AllocID identifies an allocation.
type AllocID string

// Alloc is an allocation: one executor that is assigned to an agent.
type Alloc struct {
	ID   AllocID `json:"id"`
	Job  string  `json:"job"`
	Node NodeID  `json:"node"`
	// Version is the version of the job.
	Version     uint64 `json:"version"`
	Coordinator bool   `json:"coordinator"`
	Slots       int    `json:"slots"`
	// Term increases with each new coordinator of the job. It is a fencing token: a process that has seen a higher term
	// rejects a lower one.
	Term uint64 `json:"term"`
	// Try is the number of consecutive executor failures of the job when this executor was started. It determines the
	// backoff before the next one is started, and when the scheduler gives up.
	Try int `json:"try,omitempty"`
	// Stop asks the agent to stop the executor.
	Stop bool `json:"stop,omitempty"`
}

// AllocState is the lifecycle state of an executor.
type AllocState string

// The states of allocations.
const (
	AllocPending AllocState = "pending"
	AllocRunning AllocState = "running"
	AllocEnded   AllocState = "ended"  // exit code 0
	AllocFailed  AllocState = "failed" // any other exit
	AllocLost    AllocState = "lost"   // lost with its agent
)

// Ended reports whether the process has exited or was lost.
func (s AllocState) Ended() bool { return s == AllocEnded || s == AllocFailed || s == AllocLost }

// AllocStatus is an executor's status, as reported by its agent.
type AllocStatus struct {
	Alloc AllocID    `json:"alloc"`
	State AllocState `json:"state"`
	PID   int        `json:"pid,omitempty"`
	// Data is the address of the executor's shuffle service, and Control is the RPC address of a coordinator.
	Data    string `json:"data,omitempty"`
	Control string `json:"control,omitempty"`
	// Exit is a human-readable description of how the executor exited: its exit code or signal, and its last output.
	Exit     string   `json:"exit,omitempty"`
	ExitCode int      `json:"exit_code,omitempty"`
	Lines    []string `json:"lines,omitempty"`
	// Job is a coordinator's report on its job, or nil if nothing has changed.
	Job *JobReport `json:"job_report,omitempty"`
	// Summary is the ended executor's part of the job's JobSummary, as JSON. Only agents send it; responses never contain it.
	Summary string `json:"summary,omitempty" msgpack:",omitempty"`
}

// JobReport is a coordinator's report on its job.
type JobReport struct {
	Status  JobStatus `json:"status"`
	Attempt uint64    `json:"attempt"`
	Epoch   uint64    `json:"epoch"`
	// Reason explains the status: what the job is waiting for, or what failed.
	Reason string `json:"reason,omitempty"`
	// Slots is the total number of slots that the job needs.
	Slots int `json:"slots"`
	// Restarts is the number of times this coordinator has restarted the job after a failure.
	Restarts int `json:"restarts,omitempty"`
	// Notes holds the latest events of the job's tasks, one per line, and Noted counts all such events so far. They
	// become job events.
	Notes string `json:"notes,omitempty"`
	Noted uint64 `json:"noted,omitempty"`
	// Result is the result of a job that has ended: text produced by its program, of at most MaxResult bytes.
	Result string `json:"result,omitempty"`
}

// MaxResult is the maximum length of a JobReport's Result. A longer result is dropped.
const MaxResult = 64 << 10

// ExecutorConfig is the configuration of an executor, sent as one line of JSON on its standard input. The following
// lines are ExecutorCommands. The end of the input means that the agent has exited, and the executor then exits too.
type ExecutorConfig struct {
	Alloc Alloc   `json:"alloc"`
	Job   JobSpec `json:"job"`
	// Coordinator is the coordinator's address. It is empty if this executor is the coordinator, or if the address is
	// not known yet and follows in a command.
	Coordinator string `json:"coordinator,omitempty"`
	Node        Node   `json:"node"`
	Dir         string `json:"dir"` // the executor's own directory for local files
	// Files is the job's directory on this host for local recovery. Each executor keeps up to FilesBudget bytes of
	// checkpoint files there, in a subdirectory named after its allocation. If Files is empty, no local copies are
	// kept.
	Files       string `json:"files,omitempty"`
	FilesBudget int64  `json:"files_budget,omitempty"`
	// Listen is the host to listen on.
	Listen string `json:"listen"`
	// Outputs is the address at which the agent stores the output of blocking exchanges.
	Outputs string `json:"outputs,omitempty"`
	// Traces is the URL of a trace collector, or empty if there is none.
	Traces string `json:"traces,omitempty"`
	ExecutorTrust
}

// ExecutorTrust holds the PEM data for mutual TLS: the cluster's CA, and the executor's certificate and key. It is
// empty if TLS is disabled.
type ExecutorTrust struct {
	CA   []byte `json:"ca,omitempty"`
	Cert []byte `json:"cert,omitempty"`
	Key  []byte `json:"key,omitempty"`
}

// ExecutorEnv is the environment variable that tells a program that it was started as an executor. Its value is the
// version of this protocol.
const (
	ExecutorEnv      = "WEIR_EXECUTOR"
	ExecutorProtocol = "1"
)

// DocumentMagic begins a program that is not an executable but a document that weir interprets. The rest of the first
// line names the interpreter. The agent starts its own weir binary with the document's path as the first argument, as
// an operating system does for a script.
const DocumentMagic = "#!weir "

// ExitMisuse is the exit code of an executor whose program or arguments are invalid, so that a restart would fail in
// the same way. It differs from the command line's code 2, because a Go program also exits with 2 after a panic, which
// a restart may fix.
const ExitMisuse = 64

// ExecutorCommand is a message from an agent to an executor.
type ExecutorCommand struct {
	// Coordinator is the address of a new coordinator, whose term is Term.
	Coordinator string `json:"coordinator,omitempty"`
	Term        uint64 `json:"term,omitempty"`
	// Wish is the job's desired state, and is sent to its coordinator. Savepoint is the savepoint location, for
	// WishSave or, with WishRun, for a savepoint that does not stop the job.
	Wish      Wish   `json:"wish,omitempty"`
	Savepoint string `json:"savepoint,omitempty"`
	// Request is the id of a command that expects a response.
	Request uint64 `json:"request,omitempty"`
	// Ask is AskGraph, AskStats, AskMetrics or AskProfile. It is sent with Request and no other field.
	Ask string `json:"ask,omitempty"`
	// Parallelism is the job's new desired parallelism, and is sent to its coordinator.
	Parallelism int `json:"parallelism,omitempty"`
	// Trust replaces the executor's certificates for all new connections.
	Trust *ExecutorTrust `json:"trust,omitempty"`
}

// MaxExecutorEvent is the maximum length of an ExecutorEvent line, in bytes. Agents skip longer lines.
const MaxExecutorEvent = 256 << 10

// ExecutorEvent is a message from an executor to its agent, sent as a line of JSON on file descriptor 3.
type ExecutorEvent struct {
	// Ready reports that the executor is listening.
	Ready *ExecutorReady `json:"ready,omitempty"`
	Job   *JobReport     `json:"job,omitempty"`
	// Summary is the executor's part of the job's JobSummary, as JSON. It is the last event.
	Summary string `json:"summary,omitempty"`
	// Request is the id of the command that this event responds to.
	Request uint64 `json:"request,omitempty"`
	Answer  string `json:"answer,omitempty"`
	Error   string `json:"error,omitempty"`
}

// ExecutorReady holds the addresses on which an executor listens.
type ExecutorReady struct {
	Data    string `json:"data"`
	Control string `json:"control,omitempty"`
}

// Place is the location of a task in an attempt.
type Place struct {
	Task Task   `json:"task"`
	Data string `json:"data"` // address of its executor's shuffle service
}

// Hello is the first message of an executor to its coordinator.
type Hello struct {
	Job   string
	Alloc AllocID
	Node  NodeID
	Term  uint64
	Slots int
	Data  string
	Zone  string
	// Store is the address of the agent that stores the executor's output for blocking exchanges. That output outlives
	// the executor.
	Store string `msgpack:",omitempty"`
	// Fingerprint is the hash of the graph that the executor's program built.
	Fingerprint string
}
