package control

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// Cluster is the input of a decision.
type Cluster struct {
	Now int64
	// Version is the leader's release. Nodes that differ from it by more than one minor release get no new executors.
	// Default "": no restriction.
	Version string
	Nodes   []*Node
	Jobs    []*Job
	Allocs  []*Alloc
}

// Node is an agent.
type Node struct {
	api.Node
	Status api.NodeStatus
	// Heard is the time of the node's last heartbeat. After a leader change it is no earlier than the start of the new
	// term, because earlier heartbeats went to the old leader.
	Heard int64
	// Dead is true if the agent's process is known to have exited, so that its lease need not expire first.
	Dead bool
	// Leaves is true if the agent has announced its departure. It has then already stopped its executors.
	Leaves bool
	// Unwritable is true if the agent cannot write to its disk. It is treated as draining if another node can.
	Unwritable bool
	// OwnsShards is true if the agent has shards of stream storage to hand over before it is drained.
	OwnsShards bool
	// DrainBy is the drain deadline, at which executors are stopped even if they cannot be replaced. Default 0: none.
	DrainBy int64
}

// Job is the latest version of a submitted job.
type Job struct {
	Spec api.JobSpec
	Wish api.Wish
	// WishAt is when the desired state was last set. Earlier executor failures do not count.
	WishAt int64
	// Slots is the parallelism set by a user or the autoscaler. Default 0: see Wants.
	Slots int
	// Wants is the number of slots that this version's coordinator has reported as needed. Default 0: Spec's
	// parallelism.
	Wants  int
	Status api.JobStatus
	Reason string
	Since  int64 // the time of the last status change
	// Term is the term of the latest coordinator.
	Term uint64
	// Before is the rollback target: the version that was running when this one replaced it. It is nil if there is
	// none, or once this version has run. Restarts counts this version's task restarts after failures.
	Before   *api.JobSpec
	Restarts int

	hasCoordinator bool // a coordinator is running
}

// targetSlots returns the number of slots that the coordinator should converge to.
func (j *Job) targetSlots() int {
	return max(1, cmp.Or(max(0, j.Slots), max(0, j.Wants), j.Spec.Parallelism))
}

// requiredSlots returns the number of slots that the job must have now. During a scale-down it keeps its slots until
// the coordinator has rescaled, because stopping executors earlier would cause an extra restart.
func (j *Job) requiredSlots() int {
	if j.hasCoordinator {
		return max(j.targetSlots(), j.Wants)
	}
	return j.targetSlots()
}

// Alloc is an allocation: one executor on one node.
type Alloc struct {
	api.Alloc
	Status api.AllocStatus
	Since  int64 // the time of the last state change
	Placed int64 // when it was placed, or 0 if that is not known
}

// live reports whether the process may still be running.
func (a *Alloc) live() bool { return !a.Status.State.Ended() }

// number returns the allocation's sequence number within its job.
func (a *Alloc) number() int {
	_, n, _ := strings.Cut(string(a.ID[min(len(a.Job), len(a.ID)):]), ".")
	number, _ := strconv.Atoi(n) // an ID in another format counts as 0
	return number
}

// failed reports whether the executor has exited without being told to stop.
func (a *Alloc) failed() bool {
	return !a.Stop && (a.Status.State == api.AllocFailed || a.Status.State == api.AllocEnded)
}

// Options are the timeouts and limits of the control loop.
type Options struct {
	// Lease is how long a node may send no heartbeat before it is lost. Default 3s.
	Lease time.Duration
	// Backoff is the delay before replacing an executor after the second consecutive failure; the first replacement is
	// immediate. The delay doubles up to MaxBackoff. Defaults 500ms, 30s.
	Backoff, MaxBackoff time.Duration
	// Tries is the number of consecutive executor failures that a job tolerates. Executors that fail before a
	// replacement is started count as one failure. The count resets after Quiet without a failure. Defaults 10, 1m.
	Tries int
	Quiet time.Duration
	// Starts is the number of failed starts after which a new version is rolled back to the one it replaced. Default 3.
	Starts int
	// Linger delays the replacement of an executor that exited with code 0. Usually its job is ending, and the
	// coordinator reports that shortly afterwards. Default 1s.
	Linger time.Duration
	// CancelWithin is how long a coordinator has to cancel its job. Default 10s.
	CancelWithin time.Duration
	// Hold is how long a job that lacks slots keeps its partial allocation while other jobs are waiting too. Default
	// 10s.
	Hold time.Duration
	// Settle is how long a drain waits for a migrated job to run again before it migrates the next one. Default 30s.
	Settle time.Duration
	// Keep is how long an ended job stays in the registry. Default 7 days.
	Keep time.Duration
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	for _, d := range []struct {
		d    *time.Duration
		dflt time.Duration
	}{
		{&o.Lease, 3 * time.Second}, {&o.Backoff, 500 * time.Millisecond}, {&o.MaxBackoff, 30 * time.Second},
		{&o.Quiet, time.Minute}, {&o.Linger, time.Second}, {&o.CancelWithin, 10 * time.Second},
		{&o.Hold, 10 * time.Second}, {&o.Settle, 30 * time.Second}, {&o.Keep, 7 * 24 * time.Hour},
	} {
		if *d.d <= 0 {
			*d.d = d.dflt
		}
	}
	if o.Tries <= 0 {
		o.Tries = 10
	}
	if o.Starts <= 0 {
		o.Starts = 3
	}
	o.MaxBackoff = max(o.MaxBackoff, o.Backoff)
}

// delay returns the backoff after the given number of consecutive executor failures.
func (o *Options) delay(tries int) time.Duration {
	if tries < 2 {
		return 0
	}
	return retry.Backoff{Min: o.Backoff, Max: o.MaxBackoff}.Limit(tries - 1)
}

// sort establishes the order of evaluation: nodes by ID, jobs by submission time, and allocations by creation.
func (c *Cluster) sort() {
	slices.SortFunc(c.Nodes, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(c.Jobs, func(a, b *Job) int {
		return cmp.Or(cmp.Compare(a.Spec.Submitted, b.Spec.Submitted), cmp.Compare(a.Spec.Name, b.Spec.Name))
	})
	slices.SortFunc(c.Allocs, func(a, b *Alloc) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(len(a.ID), len(b.ID)), cmp.Compare(a.ID, b.ID))
	})
}
