package execution

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler"
)

// The history retains the latest checkpoints of each outcome separately, so that a job which completes one every second
// does not lose its aborted ones within two minutes.
const (
	keptCompleted = 100
	keptAborted   = 20
	maxReason     = 500
)

// checkpointLog records the timing of a job's checkpoints. All times are taken from the coordinator's clock: a task's
// start delay is the arrival of its acknowledgement minus the duration of its snapshot, so clock skew between hosts
// does not affect it. Its methods may be called from any goroutine.
type checkpointLog struct {
	mu struct {
		sync.Mutex
		attempt            uint64
		completed, aborted int64
		entries            []*checkpointEntry // oldest first
	}
}

type checkpointEntry struct {
	api.CheckpointStats
	triggered time.Time
	chains    map[flow.ChainID]int // indexes into Chains, while the checkpoint is pending
}

// listener returns the scheduler listener that feeds the log. plan returns the job's current plan.
func (l *checkpointLog) listener(plan func() *graph.Plan) scheduler.Listener {
	return scheduler.Listener{
		Restored: func(r scheduler.Restored) { l.restored(uint64(r.Attempt), time.Now()) },
		Injected: func(b flow.Barrier) { l.triggered(b, plan(), time.Now()) },
		TaskAcknowledged: func(e flow.Epoch, task flow.TaskID, s *checkpoint.TaskSnapshot) {
			l.acknowledged(e, task.Chain, s, time.Now())
		},
		Committed: func(b flow.Barrier) { l.ended(b.Epoch, api.CheckpointCompleted, "", time.Now()) },
		Aborted:   func(b flow.Barrier, reason string) { l.ended(b.Epoch, api.CheckpointAborted, reason, time.Now()) },
	}
}

// restored starts an attempt. A checkpoint that is still pending was being committed when the previous attempt failed.
func (l *checkpointLog) restored(attempt uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.attempt = attempt
	for _, e := range slices.Clone(l.mu.entries) {
		if e.Status == api.CheckpointPending {
			l.endLocked(e, api.CheckpointAborted, "the job restarted before the commit was confirmed", now)
		}
	}
}

func (l *checkpointLog) triggered(b flow.Barrier, p *graph.Plan, now time.Time) {
	e := &checkpointEntry{triggered: now, chains: make(map[flow.ChainID]int, len(p.Chains)), CheckpointStats: api.CheckpointStats{
		Epoch: uint64(b.Epoch), Kind: b.Kind.String(), Status: api.CheckpointPending, Triggered: now.UnixMicro(), Tasks: p.Tasks()}}
	for i := range p.Chains {
		c := &p.Chains[i]
		e.chains[c.ID] = i
		e.Chains = append(e.Chains, api.CheckpointChainStats{Chain: string(c.ID), Tasks: c.Parallelism})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Attempt = l.mu.attempt
	l.mu.entries = append(l.mu.entries, e)
}

// pendingLocked returns the pending checkpoint with the given ID, or nil.
func (l *checkpointLog) pendingLocked(id flow.Epoch) *checkpointEntry {
	for _, e := range slices.Backward(l.mu.entries) {
		if e.Epoch == uint64(id) && e.Status == api.CheckpointPending {
			return e
		}
	}
	return nil
}

func (l *checkpointLog) acknowledged(id flow.Epoch, chain flow.ChainID, s *checkpoint.TaskSnapshot, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.pendingLocked(id)
	if e == nil {
		return
	}
	i, ok := e.chains[chain]
	if !ok {
		return
	}
	if s == nil {
		s = &checkpoint.TaskSnapshot{}
	}
	c, since := &e.Chains[i], now.Sub(e.triggered).Microseconds()
	c.Acknowledged++
	c.Duration, c.StartDelay = since, max(c.StartDelay, since-s.Took)
	c.Snapshot, c.Sync = max(c.Snapshot, s.Took), max(c.Sync, s.Pause)
	e.Acknowledged++
	e.StartDelay = max(e.StartDelay, c.StartDelay)
	e.AddedBytes += s.Bytes
}

func (l *checkpointLog) ended(id flow.Epoch, status, reason string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.pendingLocked(id); e != nil {
		l.endLocked(e, status, reason, now)
	}
}

func (l *checkpointLog) endLocked(e *checkpointEntry, status, reason string, now time.Time) {
	e.Status, e.Reason, e.Duration, e.chains = status, api.Shorten(reason, maxReason), now.Sub(e.triggered).Microseconds(), nil
	count := &l.mu.completed
	kept := int64(keptCompleted)
	if status == api.CheckpointAborted {
		count = &l.mu.aborted
		kept = keptAborted
	}
	*count++
	if *count > kept {
		oldest := slices.IndexFunc(l.mu.entries, func(e *checkpointEntry) bool { return e.Status == status })
		l.mu.entries = slices.Delete(l.mu.entries, oldest, oldest+1)
	}
}

// pendingFor returns the age of the oldest pending checkpoint, or 0 if there is none.
func (l *checkpointLog) pendingFor(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.mu.entries {
		if e.Status == api.CheckpointPending {
			return max(0, now.Sub(e.triggered))
		}
	}
	return 0
}

// history returns the log, with the details by chain for as many of the latest checkpoints as fit into one answer.
func (l *checkpointLog) history(job string, now time.Time) *api.CheckpointHistory {
	l.mu.Lock()
	h := &api.CheckpointHistory{Job: job, Completed: l.mu.completed, Aborted: l.mu.aborted, Items: make([]api.CheckpointStats, len(l.mu.entries))}
	for i, e := range l.mu.entries {
		h.Items[i] = e.CheckpointStats
		if e.Status == api.CheckpointPending { // Only a pending entry still changes.
			h.Items[i].Duration = max(0, now.Sub(e.triggered).Microseconds())
			h.Items[i].Chains = slices.Clone(e.Chains)
		}
	}
	l.mu.Unlock()
	room := api.MaxExecutorEvent / 2 // The rest is for the other fields, and for quoting the answer in an event.
	for i := range slices.Backward(h.Items) {
		if room > 0 {
			text, _ := json.Marshal(h.Items[i].Chains) // Strings and integers cannot fail.
			room -= len(text)
		}
		if room <= 0 {
			h.Items[i].Chains = nil
		}
	}
	return h
}
