package api

import (
	"fmt"
	"strings"
	"time"
)

// What agents and the leader say to each other, on one stream that the agent opens to any
// server: a server that does not lead says who does.

// Report is an agent's heartbeat to the leader, sent periodically and whenever something changes. Each report holds the
// agent's complete state, so losing one is harmless.
type Report struct {
	// Seq is the report's sequence number, which the response repeats.
	Seq uint64
	// Life is the agent's incarnation number, which increases at each start; Seq restarts with it. Executors of an
	// earlier incarnation no longer exist. It is 0 if the agent does not count its starts.
	Life uint64
	Node Node
	// Leaving reports that the agent shuts down deliberately after this report.
	Leaving bool
	// Allocs lists all of the agent's executors, including exited ones that the leader has not acknowledged yet.
	Allocs []AllocStatus
	// Answers holds the responses to requests in earlier Orders.
	Answers []Answer
	// Outputs lists the jobs that have shuffle outputs on the agent.
	Outputs []string
	// Have is the Sum of the agent's current orders. While the orders are unchanged, the leader may delay its response
	// for up to Wait microseconds.
	Have uint64
	Wait int64
	// Brief allows the leader to omit Allocs and Requests from orders whose Sum equals Have.
	Brief bool `json:",omitempty" msgpack:",omitempty"`
}

// Orders is the leader's response to a heartbeat: the complete desired state of the agent. Executors that it does not
// list must be stopped.
type Orders struct {
	// Seq is the sequence number of the latest report that the leader has read.
	Seq uint64
	// Leader is set to the leader's address if another server is the leader. All other fields must then be ignored.
	Leader string
	// Lease is how long the agent may keep running executors, in microseconds from when it sent the report Seq.
	Lease int64
	// Index is the Raft index at which the orders were computed. Orders with a higher index supersede those with a
	// lower one.
	Index  uint64
	Allocs []Assignment
	// Known lists the ended allocations that the agent no longer needs to report.
	Known    []AllocID
	Requests []Request
	// Clear lists the jobs in the report's Outputs that have ended, whose shuffle outputs can be deleted.
	Clear []string
	// Sum is a hash that identifies these orders. It covers all fields except Seq, Leader and Lease.
	Sum uint64
}

// Assignment is an allocation together with its executor's configuration.
type Assignment struct {
	Alloc Alloc
	// Job is the submitted specification, with its parallelism replaced by the currently desired one.
	Job JobSpec
	// Coordinator is the address of the job's coordinator, or empty if it is not known yet. Term is the coordinator's
	// term.
	Coordinator string
	Term        uint64
	Wish        Wish
	// Savepoint is the location that WishSave writes to. The outcome is reported in the Answer to Save.
	Savepoint string
	Save      uint64
}

// Request is a request to one executor: a savepoint that does not stop the job, or the query named by Ask.
type Request struct {
	ID        uint64
	Alloc     AllocID
	Savepoint string
	// Ask is one of the Ask constants, or empty for a savepoint.
	Ask string
}

// The queries that a running executor supports.
const (
	// AskGraph is sent to a coordinator. The response is its job's JobGraph, as JSON.
	AskGraph = "graph"
	// AskStats is sent to any executor. The response is the JobStats of its tasks, as JSON. MergeStats combines the
	// responses of a job's executors.
	AskStats = "stats"
	// AskMetrics is sent to any executor. The response holds all its Prometheus metrics, serialized and compressed.
	AskMetrics = "metrics"
	// AskCounts is sent to the executors of Beam jobs. The response holds the metrics of their SDK workers, serialized
	// and compressed. The coordinator's response holds the committed values.
	AskCounts = "counts"
)

// ProfileFile, followed by the request's number, names the file in an executor's directory to which it writes a
// profile. Profiles are too large for a response, which holds only the file's size.
const ProfileFile = "profile-"

// AskProfile returns the query for a profile of the given kind. over is the duration, for kinds that have one.
func AskProfile(kind string, over time.Duration) string {
	return fmt.Sprintf("profile %s %s", kind, over)
}

// AsksProfile parses a query made by AskProfile. ok is false for any other query.
func AsksProfile(ask string) (kind string, over time.Duration, ok bool) {
	words := strings.Fields(ask)
	if len(words) != 3 || words[0] != "profile" {
		return "", 0, false
	}
	over, err := time.ParseDuration(words[2])
	return words[1], over, err == nil
}

// Answer is the response to a Request.
type Answer struct {
	ID     uint64
	Answer string
	Error  string
}

// SavepointAnswer is the format of the response to a savepoint request: the savepoint's checkpoint number (epoch) and
// its location.
const SavepointAnswer = "savepoint of epoch %d at %s"

// PrestartEnv is set in the environment of an executor that is started before it has an allocation. Such a process
// should wait for input before it runs any of the user's code, because it is killed if no allocation follows.
const PrestartEnv = ExecutorEnv + "_PRESTARTED"
