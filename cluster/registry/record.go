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
	// Since is when it came to its status, in microseconds since 1970.
	Since int64 `json:"since"`
	// DrainBy is when executors are ended that have no other place, in microseconds since 1970,
	// on a node that is being drained; 0: they stay.
	DrainBy int64 `json:"drain_by,omitempty"`
	// Drain says of a node that is gone that it is to be drained when it is back, until DrainBy: an agent
	// that was away for a moment, or started again, is not done with what it was drained for.
	Drain bool `json:"drain,omitempty"`
	// Registration counts how often it came: up by one whenever it was gone before.
	Registration uint64 `json:"registration"`
	// Life is the highest that it has told: see RegisterNode.
	Life uint64 `json:"life,omitempty"`
	// Index is that of its last change: of what it is or of its status.
	Index uint64 `json:"index"`
	// Allocs are those on it that have not ended, in order of their ids.
	Allocs []api.AllocID `json:"-"`
}

// Usable reports whether new allocations may be put on the node.
func (n *Node) Usable() bool { return n.Status == api.NodeReady }

// Gone reports whether nothing runs on the node.
func (n *Node) Gone() bool { return n.Status == api.NodeLost || n.Status == api.NodeLeft }

// Version is a job's specification as it was once submitted.
type Version struct {
	Spec api.JobSpec `json:"spec"`
	// Request is the id by which a repeat of the submission is known.
	Request string `json:"request,omitempty"`
	// Over is the status that the job had when this version took the place of the one before,
	// Ran that this one has got ahead: see Job.ran. Replicas of a release that knows neither
	// leave both out, so no command may be decided by them: they are for who leads.
	Over api.JobStatus `json:"over,omitempty"`
	Ran  bool          `json:"ran,omitempty"`
}

// Same reports whether two versions run the same in the same way.
func (v *Version) Same(other *Version) bool { return sameSpec(v.Spec, other.Spec) }

// Save is a savepoint that was asked for and is not there yet.
type Save struct {
	// Request is the index of the command that asked; 0: nobody asks.
	Request uint64 `json:"request,omitempty"`
	// Where is the directory or URL; empty leaves it to the coordinator.
	Where string `json:"where,omitempty"`
}

// Savepoint is one that is there.
type Savepoint struct {
	Where   string `json:"where"`
	Epoch   uint64 `json:"epoch"`
	Attempt uint64 `json:"attempt"`
	Time    int64  `json:"time"`
	// Version is the version of the job.
	Version uint64 `json:"version"`
}

// Scale is what a user wants of a job's parallelism; 0 leaves it to the specification.
type Scale struct {
	Parallelism int `json:"parallelism,omitempty"`
	// Min and Max let the leader choose between them; both 0: it does not.
	Min int `json:"min,omitempty"`
	Max int `json:"max,omitempty"`
}

// Job is a job with its newest versions.
type Job struct {
	Name string `json:"name"`
	// Versions holds the newest last; there is always one.
	Versions []Version     `json:"versions"`
	Wish     api.Wish      `json:"wish"`
	Status   api.JobStatus `json:"status"`
	Reason   string        `json:"reason,omitempty"`
	Save     Save          `json:"save"`
	Scale    Scale         `json:"scale"`
	// Report is the coordinator's last one, of any version.
	Report   api.JobReport `json:"report"`
	Reported int64         `json:"reported,omitempty"`
	// Restarted counts the restarts of the newest version before the coordinator of Report.
	Restarted int `json:"restarted,omitempty"`
	// Moved counts those restarts of the newest version that were caused by moving a worker off a draining node, which the
	// coordinator cannot tell from a failure. Moving is true while such a restart is expected. Older releases omit both.
	Moved  int  `json:"moved,omitempty"`
	Moving bool `json:"moving,omitempty"`
	// Term is that of the newest coordinator.
	Term uint64 `json:"term"`
	// Since is when it came to its status.
	Since int64 `json:"since"`
	// Started is when the first executor of the newest version was placed, or 0. Older releases omit it, as they do Summary.
	Started int64 `json:"started,omitempty"`
	// Summary is the sum of what the executors reported when they exited; see [Job.Final]. It is shared between copies of
	// the record and must not be modified.
	Summary *api.JobSummary `json:"summary,omitempty"`
	// Index is that of the last change that matters to placement.
	Index      uint64      `json:"index"`
	Savepoints []Savepoint `json:"savepoints,omitempty"`
	Events     []Event     `json:"events,omitempty"`
	// Allocs are those that are known, in order of their making.
	Allocs []api.AllocID `json:"-"`

	bytes int // of its versions, encoded
}

// Restarts is how often tasks of the job's newest version were started again after a failure, by a
// report of its newest coordinator.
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
	// Made is the index at which it was decided.
	Made uint64 `json:"made"`
	// Placed is the time of that decision. Older releases omit it.
	Placed int64 `json:"placed,omitempty"`
	// Since is when it came to its state.
	Since int64 `json:"since"`
}

// Live reports whether the process is or may be there.
func (a *Alloc) Live() bool { return !a.Status.State.Ended() }

// Artifact is a program that agents may fetch.
type Artifact struct {
	Hash string `json:"hash"`
	Size int64  `json:"size"`
	Name string `json:"name,omitempty"` // for people
	Time int64  `json:"time"`
	By   string `json:"by,omitempty"`
}

// Event is one thing that happened.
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

// Kinds of events that commands leave behind. AddEvent may add others.
const (
	EventNode       = "node"       // came, or changed its status
	EventSubmitted  = "submitted"  // a new version
	EventWish       = "wish"       // a user wants something
	EventBack       = "back"       // a version did not come to run, and the one before runs again
	EventStatus     = "status"     // a job came to another status
	EventPlaced     = "placed"     // executors were placed or told to end
	EventExecutor   = "executor"   // one ended, failed or was lost
	EventSavepoint  = "savepoint"  // one is there, or could not be made
	EventTask       = "task"       // of a job in batch mode: it runs, failed, runs again; of others: they were restored
	EventScale      = "scale"      // another parallelism is wanted
	EventSchedule   = "schedule"   // a schedule started a run
	EventArtifact   = "artifact"   // a program came or went
	EventJobRemoved = "jobremoved" // a job was forgotten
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
