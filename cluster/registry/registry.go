package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/btree"

	"github.com/weirflow/weir/api"
)

// state is the replicated state. Its records are copy-on-write: a command replaces a record with a modified copy.
type state struct {
	// applied is the index of the last applied entry, and index that of the last entry that changed something.
	applied, index uint64
	nodes          map[api.NodeID]*Node
	jobs           map[string]*Job
	allocs         map[api.AllocID]*Alloc
	artifacts      map[string]*Artifact
	schedules      map[string]*Schedule
	events         []Event // of the cluster, oldest first
	storage        Storage
	streams        StreamCatalog
	fragments      *btree.BTreeG[Fragment] // nil without a stream catalog
	shards         shardTable

	specs int // bytes of all versions of all jobs
	live  int // the number of live allocations
}

func newState() *state {
	return &state{
		nodes: map[api.NodeID]*Node{}, jobs: map[string]*Job{},
		allocs: map[api.AllocID]*Alloc{}, artifacts: map[string]*Artifact{}, schedules: map[string]*Schedule{},
	}
}

// Registry is one replica of the state machine. Every command is validated again when it is applied, so a leader that
// decides on a stale view can neither overbook a node nor start a second coordinator in a term. Readers use immutable
// views, and so do not hold up Apply while they work.
type Registry struct {
	mu struct {
		sync.RWMutex
		s *state
		// changed is closed at the next change. It is nil while there are no watchers.
		changed chan struct{}
		// nextEntry is closed at the next applied entry, even a rejected one. It is nil while there are no waiters.
		nextEntry chan struct{}
		// view caches the current view. It is nil until requested.
		view *View
		// behind is the error of the first entry from a newer release.
		behind error
		// newer is the index of the last applied entry above baseLevel.
		newer uint64
	}
}

// New returns an empty registry.
func New() *Registry {
	r := new(Registry)
	r.mu.s = newState()
	return r
}

// Apply validates and applies an entry. Entries must arrive in index order, from one goroutine at a time. Apply does
// not retain data.
func (r *Registry) Apply(index uint64, data []byte) Result {
	e, c, err := decode(data)

	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.s
	result := Result{Index: index}
	if index <= s.applied {
		result.reject(rejectf(ErrForm, "entry %d comes after entry %d", index, s.applied))
		return result
	}
	s.applied = index
	r.notifyAppliedLocked()
	if errors.Is(err, ErrNewer) && r.mu.behind == nil {
		r.mu.behind = fmt.Errorf("entry %d: %w", index, err)
	}
	if err == nil {
		if e.Level > baseLevel {
			r.mu.newer = index
		}
		ch := &change{s: s, index: index, time: e.Time, by: e.By, result: &result}
		if err = c.apply(ch); err == nil && !result.Repeat {
			s.index = index
			r.wakeLocked()
		}
	}
	if err != nil {
		result.reject(err)
	}
	return result
}

func (r *Registry) wakeLocked() {
	r.mu.view = nil
	if r.mu.changed != nil {
		close(r.mu.changed)
		r.mu.changed = nil
	}
}

// Behind returns the error of the first entry from a newer release that this replica could not apply, or nil. Such a
// replica lacks a committed change, and must not lead.
func (r *Registry) Behind() error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.mu.behind
}

// Index returns the log index of the last change.
func (r *Registry) Index() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.mu.s.index
}

// Applied returns the index of the last applied entry.
func (r *Registry) Applied() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.mu.s.applied
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// Watch returns a channel that is closed once the state has changed after the given index, which may already be the
// case. Restoring a snapshot counts as a change.
func (r *Registry) Watch(index uint64) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.s.index > index {
		return closed
	}
	if r.mu.changed == nil {
		r.mu.changed = make(chan struct{})
	}
	return r.mu.changed
}

// Reach waits until the entry at the given index has been applied, whether or not it changed anything.
func (r *Registry) Reach(ctx context.Context, index uint64) error {
	for {
		r.mu.Lock()
		if r.mu.s.applied >= index {
			r.mu.Unlock()
			return nil
		}
		if r.mu.nextEntry == nil {
			r.mu.nextEntry = make(chan struct{})
		}
		next := r.mu.nextEntry
		r.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (r *Registry) notifyAppliedLocked() {
	if r.mu.nextEntry != nil {
		close(r.mu.nextEntry)
		r.mu.nextEntry = nil
	}
}

// View returns an immutable snapshot of the current state.
func (r *Registry) View() *View {
	r.mu.RLock()
	v := r.mu.view
	r.mu.RUnlock()
	if v != nil {
		return v
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.view == nil {
		r.mu.view = &View{r.mu.s.clone()}
	}
	return r.mu.view
}

// clone returns a shallow copy that shares the records.
func (s *state) clone() *state {
	c := *s
	c.nodes = maps.Clone(s.nodes)
	c.jobs = maps.Clone(s.jobs)
	c.allocs = maps.Clone(s.allocs)
	c.artifacts = maps.Clone(s.artifacts)
	c.schedules = maps.Clone(s.schedules)
	if s.fragments != nil {
		c.fragments = s.fragments.Clone()
	}
	c.shards = s.shards.clone()
	c.events = slices.Clone(s.events)
	return &c
}

// change is the context in which one entry is applied. There is no rollback, so a command must validate everything
// before its first write.
type change struct {
	s      *state
	index  uint64
	time   int64
	by     string
	result *Result
}

// addEvent adds an event to its job, or to the cluster if it names no job.
func (c *change) addEvent(e Event) {
	e.Index, e.Time, e.Text = c.index, c.time, api.Shorten(e.Text, MaxText)
	if e.By == "" {
		e.By = c.by
	}
	if e.Job == "" {
		c.s.events = appendBounded(c.s.events, e, MaxEvents)
		return
	}
	if j := c.s.jobs[e.Job]; j != nil {
		changed := *j
		changed.Events = appendBounded(j.Events, e, MaxJobEvents)
		c.s.jobs[e.Job] = &changed
	}
}

// appendBounded appends to a copy of list, and drops the oldest elements above the limit.
func appendBounded[T any](list []T, v T, most int) []T {
	if len(list) >= most {
		list = list[len(list)-most+1:]
	}
	out := make([]T, 0, len(list)+1)
	return append(append(out, list...), v)
}

// checkName validates the name of a job, node or allocation. Names are used in paths and file names.
func checkName(what, name string) error {
	if name == "" {
		return rejectf(ErrRefused, "%s has no name", what)
	}
	if len(name) > MaxName {
		return rejectf(ErrRefused, "the name of %s has %d characters; the limit is %d", what, len(name), MaxName)
	}
	for _, r := range name {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-._", r) {
			continue
		}
		return rejectf(ErrRefused, "the name %.120q of %s contains %q: use letters, digits, dashes, dots and underscores",
			name, what, r)
	}
	if name[0] == '.' {
		return rejectf(ErrRefused, "the name %q of %s begins with a dot", name, what)
	}
	return nil
}

// checkHash validates a content hash.
func checkHash(hash string) error {
	digits, ok := strings.CutPrefix(hash, "sha256:")
	if !ok || len(digits) != 64 || strings.Trim(digits, "0123456789abcdef") != "" {
		return rejectf(ErrRefused, "%.100q is not a program hash: it must be sha256: and 64 hex digits", hash)
	}
	return nil
}
