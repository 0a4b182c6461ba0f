package registry

import (
	"maps"
	"slices"

	"github.com/weirflow/weir/api"
)

// Node is an agent.
type Node struct {
	Info   api.Node       `json:"info"`
	Status api.NodeStatus `json:"status"`
	Reason string         `json:"reason,omitempty"`
	// Since is the time of the last status change, in Unix microseconds.
	Since int64 `json:"since"`
	// DrainBy is the drain deadline in Unix microseconds, at which executors are stopped even if they cannot be
	// replaced. 0 means no deadline.
	DrainBy int64 `json:"drain_by,omitempty"`
	// Drain is true for a lost or departed node whose drain resumes, with the same DrainBy, when it returns. A short
	// outage or a restart of the agent does not mean that its maintenance is over.
	Drain bool `json:"drain,omitempty"`
	// Removed marks the tombstone of a node; see RemoveNode. Such a node is lost or has left.
	Removed bool `json:"removed,omitempty"`
	// Registration counts how often the node has joined or rejoined.
	Registration uint64 `json:"registration"`
	// Life is the highest incarnation number that the agent has reported; see RegisterNode.
	Life uint64 `json:"life,omitempty"`
	// Index is the log index of the last change to the node's metadata or status.
	Index uint64 `json:"index"`
	// Allocs lists the node's live allocations, ordered by ID.
	Allocs []api.AllocID `json:"-"`
}

// Usable reports whether new allocations may be put on the node.
func (n *Node) Usable() bool { return n.Status == api.NodeReady }

// Gone reports whether the node is lost or has left.
func (n *Node) Gone() bool { return n.Status == api.NodeLost || n.Status == api.NodeLeft }

// Version is one submitted specification of a job.
type Version struct {
	Spec api.JobSpec `json:"spec"`
	// Request is the submission's idempotency key.
	Request string `json:"request,omitempty"`
	// Over is the job's status when this version replaced the previous one. Ran is true once this version has made
	// progress; see Job.madeProgress. Replicas of older releases omit both, so only the leader may use them: no
	// command's result may depend on them.
	Over api.JobStatus `json:"over,omitempty"`
	Ran  bool          `json:"ran,omitempty"`
}

// Same reports whether two versions have the same specification, apart from the fields that the registry sets.
func (v *Version) Same(other *Version) bool { return sameSpec(v.Spec, other.Spec) }

// Save is a pending savepoint request.
type Save struct {
	// Request is the log index of the requesting command, or 0 if there is no request.
	Request uint64 `json:"request,omitempty"`
	// Where is the target directory or URL. If it is empty, the coordinator chooses.
	Where string `json:"where,omitempty"`
}

// Savepoint is a completed savepoint.
type Savepoint struct {
	Where   string `json:"where"`
	Epoch   uint64 `json:"epoch"`
	Attempt uint64 `json:"attempt"`
	Time    int64  `json:"time"`
	// Version is the version of the job.
	Version uint64 `json:"version"`
}

// Scale is a job's desired parallelism. 0 means the specification's parallelism.
type Scale struct {
	Parallelism int `json:"parallelism,omitempty"`
	// Min and Max are the autoscaler's bounds. If both are 0, autoscaling is off.
	Min int `json:"min,omitempty"`
	Max int `json:"max,omitempty"`
}

// Job is a job with its latest versions.
type Job struct {
	Name string `json:"name"`
	// Versions is ordered oldest first, and is never empty.
	Versions []Version     `json:"versions"`
	Wish     api.Wish      `json:"wish"`
	Status   api.JobStatus `json:"status"`
	Reason   string        `json:"reason,omitempty"`
	Save     Save          `json:"save"`
	Scale    Scale         `json:"scale"`
	// Report is the last coordinator report, which may be of an earlier version.
	Report   api.JobReport `json:"report"`
	Reported int64         `json:"reported,omitempty"`
	// Restarted counts the restarts of the latest version under earlier coordinators.
	Restarted int `json:"restarted,omitempty"`
	// Moved counts those restarts of the newest version that were caused by moving a worker off a draining node, which the
	// coordinator cannot tell from a failure. Moving is true while such a restart is expected. Older releases omit both.
	Moved  int  `json:"moved,omitempty"`
	Moving bool `json:"moving,omitempty"`
	// Term is the term of the latest coordinator.
	Term uint64 `json:"term"`
	// Since is the time of the last status change.
	Since int64 `json:"since"`
	// Started is when the first executor of the newest version was placed, or 0. Older releases omit it, as they do Summary.
	Started int64 `json:"started,omitempty"`
	// Summary is the sum of what the executors reported when they exited; see [Job.Final]. It is shared between copies of
	// the record and must not be modified.
	Summary *api.JobSummary `json:"summary,omitempty"`
	// Index is the log index of the last change that affects placement.
	Index      uint64      `json:"index"`
	Savepoints []Savepoint `json:"savepoints,omitempty"`
	Events     []Event     `json:"events,omitempty"`
	// Allocs lists the retained allocations, in order of creation.
	Allocs []api.AllocID `json:"-"`

	bytes int // the encoded size of all versions
}

// Restarts returns the number of restarts after failures of the job's latest version, given a report of its latest
// coordinator.
func (j *Job) Restarts(r api.JobReport) int { return j.Restarted + r.Restarts - j.moved(r) }

// moved returns the value of Moved after a report.
func (j *Job) moved(r api.JobReport) int {
	if j.Moving && r.Restarts > j.Report.Restarts {
		return j.Moved + 1
	}
	return j.Moved
}

// Spec is the newest specification.
func (j *Job) Spec() *api.JobSpec { return &j.Versions[len(j.Versions)-1].Spec }

// Alloc is an allocation: one executor that is assigned to an agent.
type Alloc struct {
	Alloc  api.Alloc       `json:"alloc"`
	Status api.AllocStatus `json:"status"`
	// Made is the log index of the placement.
	Made uint64 `json:"made"`
	// Placed is the time of the placement. Older releases omit it.
	Placed int64 `json:"placed,omitempty"`
	// Since is the time of the last state change.
	Since int64 `json:"since"`
}

// Live reports whether the process may still be running.
func (a *Alloc) Live() bool { return !a.Status.State.Ended() }

// Artifact is a program that agents may fetch.
type Artifact struct {
	Hash string `json:"hash"`
	Size int64  `json:"size"`
	Name string `json:"name,omitempty"` // for display
	Time int64  `json:"time"`
	By   string `json:"by,omitempty"`
}

// Event is an entry in the history of a job or of the cluster.
type Event struct {
	Index uint64      `json:"index"`
	Time  int64       `json:"time"`
	Kind  string      `json:"kind"`
	Node  api.NodeID  `json:"node,omitempty"`
	Job   string      `json:"job,omitempty"`
	Alloc api.AllocID `json:"alloc,omitempty"`
	By    string      `json:"by,omitempty"`
	Text  string      `json:"text,omitempty"`
}

// Kinds of the events that commands add. AddEvent may use others.
const (
	EventNode       = "node"       // a node joined, or changed its status
	EventSubmitted  = "submitted"  // a new version was submitted
	EventWish       = "wish"       // a job's desired state changed
	EventBack       = "back"       // a version could not start, and was rolled back
	EventStatus     = "status"     // a job's status changed
	EventPlaced     = "placed"     // executors were placed or told to stop
	EventExecutor   = "executor"   // an executor exited, failed or was lost
	EventSavepoint  = "savepoint"  // a savepoint completed or failed
	EventTask       = "task"       // a batch task started, failed or was rerun; or streaming tasks were restored
	EventScale      = "scale"      // the desired parallelism changed
	EventSchedule   = "schedule"   // a schedule started a run
	EventArtifact   = "artifact"   // a program was uploaded or deleted
	EventJobRemoved = "jobremoved" // a job was removed
)

func cloneSpec(s api.JobSpec) api.JobSpec {
	s.Args = slices.Clone(s.Args)
	s.Env = maps.Clone(s.Env)
	s.Secrets = maps.Clone(s.Secrets)
	if s.Autoscale != nil {
		a := *s.Autoscale
		s.Autoscale = &a
	}
	return s
}

func (n *Node) clone() *Node {
	c := *n
	c.Info.Tags = maps.Clone(n.Info.Tags)
	c.Allocs = slices.Clone(n.Allocs)
	return &c
}

func (j *Job) clone() *Job {
	c := *j
	c.Versions = slices.Clone(j.Versions)
	for i := range c.Versions {
		c.Versions[i].Spec = cloneSpec(c.Versions[i].Spec)
	}
	c.Savepoints = slices.Clone(j.Savepoints)
	c.Events = slices.Clone(j.Events)
	c.Allocs = slices.Clone(j.Allocs)
	return &c
}

func (a *Alloc) clone() *Alloc {
	c := *a
	c.Status.Lines = slices.Clone(a.Status.Lines)
	return &c
}
