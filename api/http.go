package api

import (
	"fmt"
	"net/http"
)

// What the HTTP API says: the answers of servers to people and their programs. web
// serves them, api/client asks for them, and web/openapi.yaml is made from the types and
// comments here. Names of fields are stable: new ones come, none goes.

// JobInfo describes a job, as the servers know it.
type JobInfo struct {
	Spec   JobSpec   `json:"spec"`
	Status JobStatus `json:"status"`
	// Wish is the desired state of the job: run, stop, save or cancel.
	Wish Wish `json:"wish"`
	// Reason explains the status: what the job is waiting for, or what failed.
	Reason string `json:"reason,omitempty"`
	// Attempt is the job's execution attempt, which increases each time its tasks are started.
	Attempt uint64 `json:"attempt"`
	// Epoch is the number of the latest checkpoint, or 0 if there is none.
	Epoch uint64 `json:"epoch"`
	// Slots is the total number of slots that the job needs.
	Slots int `json:"slots"`
	// Restarts is the number of times the job was restarted after a failure.
	Restarts int `json:"restarts"`
	// Autoscale is the autoscaler's latest decision, if autoscaling is enabled. It is set only in the response for a
	// single job.
	Autoscale *AutoscaleInfo `json:"autoscale,omitempty"`
	// Result is the text that the program of an ended job produced as its result. It is set only in the response for a
	// single job.
	Result string `json:"result,omitempty"`
	// Versions lists the latest versions of the job's program and arguments, oldest first. It is set only in the
	// response for a single job.
	Versions []JobVersion `json:"versions,omitempty"`
	// Allocs lists the job's executors. It is set only in the response for a single job.
	Allocs []AllocInfo `json:"allocs,omitempty"`
	// Newest holds the metrics that the leader collected last. It is absent if none have been collected.
	Newest *JobPoint `json:"newest,omitempty"`
	// Findings lists the problems that the leader has diagnosed in the running job.
	Findings []Finding `json:"findings,omitempty"`
	// Started is when the first executor of this version was placed, in microseconds since 1970. The duration of an ended
	// job is Changed minus Started.
	Started int64 `json:"started,omitempty"`
	// Summary is the graph and the record counts of an ended job, in the response about one job only.
	Summary *JobSummary `json:"summary,omitempty"`
	// Changed is when the status last changed, in microseconds since 1970.
	Changed int64 `json:"changed"`
	// Index is the index of the job's last change. Pass it as wait=index to wait for the next change.
	Index uint64 `json:"index"`
}

// JobVersion is one submitted version of a job.
type JobVersion struct {
	Spec JobSpec `json:"spec"`
	// Ran reports whether the version began processing. A version that did not is not a rollback target.
	Ran bool `json:"ran"`
}

// AutoscaleInfo is a decision of the autoscaler, with its reason.
type AutoscaleInfo struct {
	// Time is when the decision was made, in microseconds since 1970.
	Time int64 `json:"time"`
	// Decision is a human-readable line that states whether the job is rescaled, to which parallelism, and why.
	Decision string `json:"decision"`
	// Figures holds the measurements of each chain. Only the leader returns them.
	Figures []string `json:"figures,omitempty"`
}

// AllocInfo is one executor of a job, with the status that its agent reports.
type AllocInfo struct {
	Alloc    Alloc       `json:"alloc"`
	Status   AllocStatus `json:"status"`
	NodeName string      `json:"node_name"`
	// Created is in microseconds since 1970.
	Created int64 `json:"created"`
}

// JobList is a page of jobs, sorted by name.
type JobList struct {
	Items []JobInfo `json:"items"`
	// Next is the cursor of the next page, or empty on the last page.
	Next string `json:"next,omitempty"`
	// Index is the index of the last change to any job. Pass it as wait=index to wait for the next change.
	Index uint64 `json:"index"`
}

// Submitted is the response to a job submission.
type Submitted struct {
	Job     string `json:"job"`
	Version uint64 `json:"version"`
	// DryRun reports that nothing was changed.
	DryRun bool `json:"dry_run"`
	// Finished reports that the job's latest checkpoint is its final one, so that the new version processes no input.
	Finished bool `json:"finished,omitempty"`
	// Notes holds human-readable remarks on what happens or would happen, such as which version is replaced and what
	// the job waits for.
	Notes []string `json:"notes,omitempty"`
	Index uint64   `json:"index"`
}

// ArtifactInfo describes an uploaded program.
type ArtifactInfo struct {
	// Hash is "sha256:" and 64 hex digits.
	Hash string `json:"hash"`
	Size int64  `json:"size"`
}

// JobGraph is a job's execution plan: its operator chains and the exchanges between them.
type JobGraph struct {
	Job            string `json:"job"`
	MaxParallelism int    `json:"max_parallelism"`
	// Mode is streaming or batch.
	Mode      string          `json:"mode"`
	Tasks     int             `json:"tasks"`
	Chains    []GraphChain    `json:"chains"`
	Exchanges []GraphExchange `json:"exchanges"`
	// Regions lists the failover regions: the ids of the chains that are scheduled, fail and restart together.
	Regions [][]string `json:"regions"`
}

// GraphChain is an operator chain: operators that are fused into one task per subtask.
type GraphChain struct {
	ID          string          `json:"id"`
	Parallelism int             `json:"parallelism"`
	Region      int             `json:"region"`
	Operators   []GraphOperator `json:"operators"`
}

// GraphOperator is one operator of a chain.
type GraphOperator struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Kind string `json:"kind"`
	// From is the upstream operator in the same chain. It is empty for the first operator.
	From string `json:"from,omitempty"`
	// Edge is the id of the edge from that operator.
	Edge string `json:"edge,omitempty"`
}

// GraphExchange is an edge between chains.
type GraphExchange struct {
	Edge      string `json:"edge"`
	Kind      string `json:"kind"`
	Key       string `json:"key,omitempty"`
	FromChain string `json:"from_chain"`
	From      string `json:"from"`
	ToChain   string `json:"to_chain"`
	To        string `json:"to"`
	// Blocking reports that the consumers start only when the producers have finished.
	Blocking bool `json:"blocking,omitempty"`
}

// JobEvent is an entry in a job's event log.
type JobEvent struct {
	// Seq is the event's sequence number within the job, starting at 1. The oldest events are discarded.
	Seq uint64 `json:"seq"`
	// Time is in microseconds since 1970.
	Time int64 `json:"time"`
	// Kind is one word: submitted, placed, started, failed, restarted, rescaled, ended.
	Kind string `json:"kind"`
	// Message is a human-readable description.
	Message string  `json:"message"`
	Attempt uint64  `json:"attempt,omitempty"`
	Epoch   uint64  `json:"epoch,omitempty"`
	Alloc   AllocID `json:"alloc,omitempty"`
	Node    NodeID  `json:"node,omitempty"`
	// Task is chain/subtask, if the event concerns one task.
	Task string `json:"task,omitempty"`
	// By is the user who requested the change, if any.
	By string `json:"by,omitempty"`
}

// JobEventList is a page of a job's events, oldest first.
type JobEventList struct {
	Items []JobEvent `json:"items"`
	Next  string     `json:"next,omitempty"`
}

// LogLine is a line of an executor's log.
type LogLine struct {
	// Alloc is the executor. It is empty in a line in which the server reports that it cannot read a log.
	Alloc AllocID `json:"alloc"`
	// Stream is stdout or stderr.
	Stream string `json:"stream"`
	// Time is when the agent read the line, in microseconds since 1970, or 0 if that is unknown.
	Time int64  `json:"time,omitempty"`
	Text string `json:"text"`
}

// CheckpointInfo is a checkpoint or savepoint of a job.
type CheckpointInfo struct {
	Job   string `json:"job"`
	Epoch uint64 `json:"epoch"`
	// Kind is checkpoint or savepoint.
	Kind    string `json:"kind"`
	Attempt uint64 `json:"attempt"`
	// Created is in microseconds since 1970.
	Created int64 `json:"created"`
	// Location is the directory or URL of a savepoint.
	Location string `json:"location,omitempty"`
	// Tasks is the number of tasks whose state is included. For a savepoint, neither this nor the size is known.
	Tasks int   `json:"tasks,omitempty"`
	Files int   `json:"files,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
	// AddedBytes is the incremental size: the bytes that were not already in storage.
	AddedBytes int64 `json:"added_bytes,omitempty"`
	// Duration is the end-to-end duration from the trigger to the commit, in microseconds. It is known while the
	// checkpoint is in the job's CheckpointHistory.
	Duration int64 `json:"duration,omitempty"`
	// StartDelay is the longest time that a task waited for the barrier, in microseconds. It is known when Duration is.
	StartDelay int64 `json:"start_delay,omitempty"`
	// Parts is the breakdown by operator chain. It is not known for a savepoint in a separate location.
	Parts *CheckpointParts `json:"parts,omitempty"`
}

// CheckpointParts breaks a checkpoint down by the tasks that wrote it.
type CheckpointParts struct {
	Chains []CheckpointChain `json:"chains"`
	// Books holds the record counts of each operator at the checkpoint, since the job first started. A checkpoint is
	// not committed if the counts do not reconcile.
	Books []CheckpointBook `json:"books,omitempty"`
}

// CheckpointBook holds the record counts of one operator, summed over its subtasks.
type CheckpointBook struct {
	Operator string `json:"operator"`
	// Read is the number of records that a source read. In and Out are the numbers that other operators received and
	// emitted.
	Read int64 `json:"read,omitempty"`
	In   int64 `json:"in,omitempty"`
	Out  int64 `json:"out,omitempty"`
	// Prepared is the number of records that a sink pre-committed. Committed is the number that the external system
	// confirmed, if it can confirm them.
	Prepared  int64 `json:"prepared,omitempty"`
	Committed int64 `json:"committed,omitempty"`
}

// CheckpointChain describes the part of a checkpoint that the tasks of one chain wrote.
type CheckpointChain struct {
	// Chain is the chain's id, which is the id of its first operator.
	Chain string `json:"chain"`
	// Bytes is the size of the chain's state, and AddedBytes is its incremental size.
	Bytes      int64 `json:"bytes"`
	AddedBytes int64 `json:"added_bytes"`
	// Took is the time from the barrier until the slowest subtask had stored its state. Pause is the longest
	// synchronous snapshot time of a subtask. Both are in microseconds.
	Took  int64 `json:"took"`
	Pause int64 `json:"pause"`
}

// CheckpointList is a page of checkpoints or savepoints, oldest first.
type CheckpointList struct {
	Items []CheckpointInfo `json:"items"`
	Next  string           `json:"next,omitempty"`
}

// SaveRequest requests a savepoint.
type SaveRequest struct {
	// Location is the URL, or the directory on the agents, to which the savepoint is written. If it is empty, the
	// savepoint is written next to the job's checkpoints.
	Location string `json:"location,omitempty"`
	// Stop stops the job with the savepoint.
	Stop bool `json:"stop,omitempty"`
}

// RescaleRequest requests a change of parallelism.
type RescaleRequest struct {
	Parallelism int `json:"parallelism"`
	// DryRun reports what would happen without changing anything.
	DryRun bool `json:"dry_run,omitempty"`
}

// RollbackRequest requests a rollback to an earlier version of a job.
type RollbackRequest struct {
	// Version is the version to restore. With 0 it is the most recent version that has run and differs from the current
	// one.
	Version uint64 `json:"version,omitempty"`
	// DryRun reports what would happen without changing anything.
	DryRun bool `json:"dry_run,omitempty"`
}

// Done is the response to a request that changed something.
type Done struct {
	// Message is a human-readable description of what happens next.
	Message string `json:"message"`
	// Location is the location of the savepoint, if one was taken.
	Location string `json:"location,omitempty"`
	// Version is the job's new version, if one was created.
	Version uint64 `json:"version,omitempty"`
	// Index is the index of the change. A read with wait=index-1 reflects the change.
	Index uint64 `json:"index"`
}

// NodeInfo describes an agent, as the leader sees it.
type NodeInfo struct {
	Node   Node       `json:"node"`
	Status NodeStatus `json:"status"`
	Leader bool       `json:"leader"`
	// SlotsUsed is the number of slots that are allocated to executors.
	SlotsUsed int `json:"slots_used"`
	// Allocs is the number of executors on the agent.
	Allocs int `json:"allocs"`
	// Seen is the time of the agent's last heartbeat, in microseconds since 1970.
	Seen  int64  `json:"seen"`
	Index uint64 `json:"index"`
}

// NodeList is a page of nodes, sorted by id.
type NodeList struct {
	Items []NodeInfo `json:"items"`
	Next  string     `json:"next,omitempty"`
	Index uint64     `json:"index"`
}

// Member describes an agent as a gossip member.
type Member struct {
	ID      NodeID `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"`
	// Status is alive, suspect, failed or left.
	Status  string            `json:"status"`
	Server  bool              `json:"server"`
	Leader  bool              `json:"leader"`
	Version string            `json:"version"`
	Zone    string            `json:"zone,omitempty"`
	Tags    map[string]string `json:"tags,omitempty"`
}

// MemberList is a page of members, sorted by name.
type MemberList struct {
	Items []Member `json:"items"`
	Next  string   `json:"next,omitempty"`
}

// Health reports whether a server can serve requests.
type Health struct {
	// Status is ok, starting or no_leader.
	Status  string `json:"status"`
	Version string `json:"version"`
}

// Login holds the credentials with which a browser logs in.
type Login struct {
	Token string `json:"token"`
}

// Caller identifies the sender of a request.
type Caller struct {
	// Name is the name of the token. It is empty on a server without tokens.
	Name string `json:"name,omitempty"`
	// Role is the caller's role: read, data, submit or admin. Each role includes the permissions of those before it.
	Role string `json:"role"`
	// Version is the server's version.
	Version string `json:"version"`
	// Database reports that the cluster has a SQL server.
	Database bool `json:"database,omitempty"`
}

// LeaderInfo identifies the leader.
type LeaderInfo struct {
	ID NodeID `json:"id"`
	// HTTP is the URL of the leader's HTTP API.
	HTTP string `json:"http"`
	// Self reports whether the responding server is the leader.
	Self bool `json:"self"`
}

// ErrorCode is the machine-readable class of an error.
type ErrorCode string

// The error codes of the HTTP API.
const (
	CodeInvalid         ErrorCode = "invalid"         // the request is invalid
	CodeUnauthenticated ErrorCode = "unauthenticated" // the token is missing or unknown
	CodeForbidden       ErrorCode = "forbidden"       // the token's role does not allow it
	CodeNotFound        ErrorCode = "not_found"
	CodeMethod          ErrorCode = "method_not_allowed"
	CodeConflict        ErrorCode = "conflict" // the request conflicts with the current state
	CodeTooLarge        ErrorCode = "too_large"
	CodeMediaType       ErrorCode = "unsupported_media_type"
	CodeTooMany         ErrorCode = "too_many_requests"
	CodeInternal        ErrorCode = "internal"
	CodeUnavailable     ErrorCode = "unavailable" // temporary
	CodeNoLeader        ErrorCode = "no_leader"   // temporary
	CodeTimeout         ErrorCode = "timeout"
)

// Status returns the HTTP status for the code.
func (c ErrorCode) Status() int {
	switch c {
	case CodeInvalid:
		return http.StatusBadRequest
	case CodeUnauthenticated:
		return http.StatusUnauthorized
	case CodeForbidden:
		return http.StatusForbidden
	case CodeNotFound:
		return http.StatusNotFound
	case CodeMethod:
		return http.StatusMethodNotAllowed
	case CodeConflict:
		return http.StatusConflict
	case CodeTooLarge:
		return http.StatusRequestEntityTooLarge
	case CodeMediaType:
		return http.StatusUnsupportedMediaType
	case CodeTooMany:
		return http.StatusTooManyRequests
	case CodeUnavailable, CodeNoLeader:
		return http.StatusServiceUnavailable
	case CodeTimeout:
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}

// Error describes why a request was rejected or failed.
type Error struct {
	Code ErrorCode `json:"code"`
	// Message describes what happened.
	Message string `json:"message"`
	// Hint suggests a remedy.
	Hint string `json:"hint,omitempty"`
	// Retryable reports that this request changed nothing, and that the same request may succeed later.
	Retryable bool `json:"retryable"`
}

// Error returns the message followed by the hint.
func (e *Error) Error() string {
	if e.Hint == "" {
		return e.Message
	}
	return e.Message + " (" + e.Hint + ")"
}

// ErrorBody is the body of every unsuccessful response.
type ErrorBody struct {
	Error Error `json:"error"`
}

// Errorf returns a new Error. Errors with CodeUnavailable, CodeNoLeader and CodeTooMany are retryable.
func Errorf(code ErrorCode, format string, args ...any) *Error {
	again := code == CodeUnavailable || code == CodeNoLeader || code == CodeTooMany
	return &Error{Code: code, Message: fmt.Sprintf(format, args...), Retryable: again}
}

// WithHint adds a suggested remedy.
func (e *Error) WithHint(format string, args ...any) *Error {
	f := *e
	f.Hint = fmt.Sprintf(format, args...)
	return &f
}
