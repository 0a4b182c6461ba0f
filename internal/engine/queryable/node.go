package queryable

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/state"
)

// Process is the tasks of a process of a job, as it runs them. Its methods may be called from any goroutine.
type Process interface {
	// Running is what runs now, nil for nothing.
	Running() *Running
}

// Running is one attempt of a job, as a process has it.
type Running struct {
	Attempt flow.Attempt
	Plan    *graph.Plan
	// Tasks are those that run here.
	Tasks map[flow.TaskID]Task
	// Places are the addresses of the executors of all tasks; nil where all run here.
	Places map[flow.TaskID]string

	// states are those of tasks that were asked for them: they hold what is in memory, and so go with the attempt.
	states sync.Map
}

type residents map[[2]string]state.Resident

// Task is one that has keyed state.
type Task interface {
	// Ask calls f with the state, between two batches, and returns when f has. f must not change it.
	Ask(ctx context.Context, f func(state.Store) error) error
	// Post has f called as Ask does, but does not wait: done is called with the error later, by any goroutine, and then flush, once the task
	// has answered all who ask. Neither may wait. If Post returns an error, none is called.
	Post(f func(state.Store) error, done func(error), flush func()) error
	// View is the state at an epoch, at the newest committed one with 0. It stays for as long as hold says, or
	// until a newer epoch is committed.
	View(e flow.Epoch, hold time.Duration) (flow.Epoch, state.View, error)
}

// What a [Task] may say.
var (
	// ErrEnded says that the task has ended, or is about to. Another one is there soon, or the job is over.
	ErrEnded = errors.New("serve: the task has ended")
	// ErrBusy says that too many wait for the task already.
	ErrBusy = errors.New("serve: the task has too many concurrent queries")
	// ErrStalled reports that the task has been in one call of an operator for so long that a lookup should not wait.
	ErrStalled = errors.New("the task is stalled")
	// ErrNoEpoch says that the state of an epoch is not kept: not yet, or not any more.
	ErrNoEpoch = errors.New("serve: the checkpoint is not available: it is no longer retained, or the next one has not completed yet")
	// ErrNoEpochs says that the job keeps none at all.
	ErrNoEpochs = errors.New("serve: the job takes no checkpoints, because it has no state directory")
)

// Bounds of one request.
const (
	// MaxKeys is how many keys one request may have, and how many entries a page of a scan.
	MaxKeys = 10_000
	// mostWait is how long an executor works on a request at most.
	mostWait = 30 * time.Second
	// maxPage is how many bytes a page of a scan has, about.
	maxPage = 4 << 20
	// atOnce is how many keys a task looks up between two batches.
	atOnce = 512
)

// Node answers out of the tasks of this process.
type Node struct{ of Process }

// NewNode makes one.
func NewNode(of Process) *Node { return &Node{of: of} }

// within is how long an executor works on a request.
func (q *Request) within() time.Duration {
	if q.Within <= 0 || q.Within > mostWait.Microseconds() {
		return mostWait
	}
	return time.Duration(q.Within) * time.Microsecond
}

// refusal is a Problem as an error.
type refusal struct {
	problem Problem
	text    string
}

func (r *refusal) Error() string { return r.text }

func refuse(p Problem, format string, args ...any) error {
	return &refusal{p, fmt.Sprintf(format, args...)}
}

// Do answers a request. It is of [Executor].
func (n *Node) Do(ctx context.Context, q *Request) (*Reply, error) {
	ctx, stop := context.WithTimeout(ctx, q.within())
	defer stop()
	spare.want()
	r, err := n.answer(ctx, q)
	if err != nil {
		return problem(q, err), nil
	}
	return r, nil
}

// problem is the reply where there is no answer.
func problem(q *Request, err error) *Reply {
	r := &Reply{Problem: Broken, Text: err.Error()}
	own := (*refusal)(nil)
	switch {
	case errors.As(err, &own):
		r.Problem = own.problem
	case errors.Is(err, ErrEnded), errors.Is(err, state.ErrNoLookup) && q.Attempt == 0:
		r.Problem = Moved
	case errors.Is(err, ErrStalled):
		r.Problem = Stalled
	case errors.Is(err, context.DeadlineExceeded):
		r.Problem = Busy
		r.Text = errNoAnswer.Error()
	case errors.Is(err, ErrBusy), errors.Is(err, frames.ErrFull):
		r.Problem = Busy
	case errors.Is(err, ErrNoEpoch), errors.Is(err, state.ErrViewClosed):
		r.Problem = Unkept
	case errors.Is(err, ErrNoEpochs):
		r.Problem = Epochs
	case errors.Is(err, state.ErrOtherKey), errors.Is(err, state.ErrWhichPart), errors.Is(err, state.ErrNoLookup):
		r.Problem = Invalid
	case errors.Is(err, state.ErrTooMuch):
		r.Problem = TooLarge
	}
	return r
}

func (n *Node) answer(ctx context.Context, q *Request) (_ *Reply, err error) {
	defer caught(&err)
	run := n.of.Running()
	if run == nil || q.Attempt != 0 && q.Attempt != uint64(run.Attempt) {
		return nil, refuse(Moved, "attempt %d does not run here", q.Attempt)
	}
	r := &Reply{Attempt: uint64(run.Attempt), Time: time.Now().UnixMicro()}
	switch {
	case q.Tell:
		return r, run.tell(ctx, r)
	case q.Scan != nil:
		return r, scan(ctx, run, q, r)
	}
	return r, get(ctx, run, q, r)
}

// caught makes an error of the panic of a user's type that reads its own keys: these come from anywhere.
func caught(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("reading the state: panic: %v", r)
	}
}

// tell says what the job is made of.
func (run *Running) tell(ctx context.Context, r *Reply) error {
	r.Plan = &Plan{MaxParallelism: run.Plan.MaxParallelism}
	for i := range run.Plan.Chains {
		c := &run.Plan.Chains[i]
		one := Chain{ID: string(c.ID), Places: make([]string, c.Parallelism)}
		for _, o := range c.Operators {
			one.Operators = append(one.Operators, [2]string{string(o.ID), o.Name})
		}
		var here Task
		for s := range one.Places {
			id := flow.TaskID{Chain: c.ID, Subtask: s}
			if t := run.Tasks[id]; t != nil {
				here = t
			} else {
				one.Places[s] = run.Places[id]
			}
		}
		r.Plan.Chains = append(r.Plan.Chains, one)
		if here == nil {
			continue
		}
		all, err := run.statesOf(ctx, here)
		if err != nil {
			return err
		}
		for _, s := range all {
			schema, err := json.Marshal(s.Schema())
			if err != nil {
				return fmt.Errorf("the schema of %s: %w", s.Descriptor(), err)
			}
			d := s.Descriptor()
			told := State{Chain: one.ID, Operator: string(d.Operator), Name: d.Name, Schema: schema}
			told.Layout, told.OperatorKind = LayoutOf(run.Plan.Graph, d)
			r.Plan.States = append(r.Plan.States, told)
		}
	}
	slices.SortFunc(r.Plan.States, func(a, b State) int {
		return bytes.Compare([]byte(a.Operator+"\x00"+a.Name), []byte(b.Operator+"\x00"+b.Name))
	})
	return nil
}

// errWaits says that something has to be waited for.
var errWaits = errors.New("serve: the query has to wait for the task")

// statesOf are a task's states that can be looked up. They are asked for once; without a ctx they are not.
func (run *Running) statesOf(ctx context.Context, t Task) (residents, error) {
	if all, ok := run.states.Load(t); ok {
		return all.(residents), nil
	}
	if ctx == nil {
		return nil, errWaits
	}
	all := residents{}
	err := t.Ask(ctx, func(s state.Store) error {
		l, ok := s.(state.Lister)
		if !ok {
			return fmt.Errorf("a %T cannot list its states", s)
		}
		for _, r := range l.Residents() {
			if d := r.Descriptor(); d.Kind != state.KindTimers {
				all[[2]string{string(d.Operator), d.Name}] = r
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	run.states.Store(t, all)
	return all, nil
}

// find finds a task and one of its states.
func (run *Running) find(ctx context.Context, chain string, subtask int, operator, name string) (Task, state.Resident, error) {
	t := run.Tasks[flow.TaskID{Chain: flow.ChainID(chain), Subtask: subtask}]
	if t == nil {
		return nil, nil, refuse(Moved, "task %s/%d does not run here", chain, subtask)
	}
	all, err := run.statesOf(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	s := all[[2]string{operator, name}]
	if s == nil {
		return nil, nil, refuse(Moved, "task %s/%d has no state %q of %s", chain, subtask, name, operator)
	}
	return t, s, nil
}

// asked is what one task is asked for: states of one moment.
type asked struct {
	task    Task
	lookups []lookup
	size    int // of what was found, in bytes
	epoch   flow.Epoch
	at      int64
	err     error // see Begin
}

// lookup is for some keys of a Get, from a number on.
type lookup struct {
	*state.Lookup
	get, from, keys int
}

// get looks up keys.
func get(ctx context.Context, run *Running, q *Request, r *Reply) error {
	all, err := run.prepare(ctx, q, r)
	if err == nil && len(r.Strays) == 0 {
		err = runAll(ctx, all, q)
	}
	if err != nil {
		return err
	}
	return collect(all, r)
}

// prepare finds the tasks that are asked, and reads the keys. Strays are keys that others have: the caller did not know, and asks again. Without
// a ctx it does not wait; see errWaits.
func (run *Running) prepare(ctx context.Context, q *Request, r *Reply) (all []*asked, err error) {
	keys := 0
	for i := range q.Gets {
		g := &q.Gets[i]
		keys += len(g.Keys)
		if keys > MaxKeys || len(g.Parts) > 0 && len(g.Parts) != len(g.Keys) {
			return nil, refuse(Invalid, "a request can have at most %d keys, and either one map key or namespace per key or none", MaxKeys)
		}
		t, s, err := run.find(ctx, g.Chain, g.Subtask, g.Operator, g.Name)
		if err != nil {
			return nil, err
		}
		k := slices.IndexFunc(all, func(a *asked) bool { return a.task == t })
		if k < 0 {
			k = len(all)
			all = append(all, &asked{task: t})
		}
		own := flow.RangeOf(run.Plan.MaxParallelism, run.Plan.Chain(flow.ChainID(g.Chain)).Parallelism, g.Subtask)
		var l lookup
		for j, key := range g.Keys {
			if j%atOnce == 0 {
				l = lookup{get: i, from: j, keys: min(atOnce, len(g.Keys)-j)}
				if l.Lookup, err = state.NewLookup(s, l.keys); err != nil {
					return nil, err
				}
				all[k].lookups = append(all[k].lookups, l)
			}
			var part []byte
			if len(g.Parts) > 0 {
				part = g.Parts[j]
			}
			h, err := l.Add(key, part)
			if err != nil {
				return nil, err
			}
			if group := flow.KeyGroupOf(h, run.Plan.MaxParallelism); !own.Contains(group) {
				r.Strays = append(r.Strays, Stray{Get: i, Key: j, Group: int(group)})
			}
		}
	}
	return all, nil
}

// collect puts into the reply what was found.
func collect(all []*asked, r *Reply) error {
	if len(r.Strays) > 0 {
		return nil
	}
	now := flow.TimeOf(time.Now())
	for i, a := range all {
		if i == 0 {
			r.Epoch = uint64(a.epoch)
			r.Time = a.at
		} else {
			r.Time = min(r.Time, a.at)
			if r.Epoch != uint64(a.epoch) {
				return refuse(Unkept, "tasks are at checkpoint %d and checkpoint %d", r.Epoch, a.epoch)
			}
		}
		for _, l := range a.lookups {
			r.Entries = slices.Grow(r.Entries, l.keys)
			if err := l.Each(now, func(k int, part, value []byte, expires flow.Time) {
				r.Entries = append(r.Entries, Entry{Get: l.get, Key: l.from + k, Part: part, Value: value, Expires: int64(expires)})
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// runAll asks the tasks side by side.
func runAll(ctx context.Context, all []*asked, q *Request) error {
	if len(all) == 1 {
		return all[0].run(ctx, q)
	}
	errs := make(chan error, len(all))
	for _, a := range all {
		go func() { errs <- a.run(ctx, q) }()
	}
	var err error
	for range all {
		err = errors.Join(err, <-errs)
	}
	return err
}

func (a *asked) run(ctx context.Context, q *Request) (err error) {
	defer caught(&err)
	a.at = time.Now().UnixMicro()
	if q.At == Now {
		for rest := a.lookups; len(rest) > 0 && err == nil; {
			n, keys := 1, rest[0].keys
			for n < len(rest) && keys+rest[n].keys <= atOnce {
				keys += rest[n].keys
				n++
			}
			some := rest[:n]
			rest = rest[n:]
			err = a.task.Ask(ctx, func(state.Store) error { return a.each(ctx, some, (*state.Lookup).Run) })
		}
		return err
	}
	e, v, err := a.task.View(flow.Epoch(max(q.At, 0)), time.Duration(q.Hold)*time.Microsecond)
	if err != nil {
		return err
	}
	a.epoch = e
	return a.each(ctx, a.lookups, func(l *state.Lookup) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return l.RunIn(v)
	})
}

// each runs look-ups, and bounds what all of them find.
func (a *asked) each(ctx context.Context, some []lookup, run func(*state.Lookup) error) error {
	for _, l := range some {
		before := a.size
		err := run(l.Lookup)
		if err == nil {
			err = l.Each(flow.MinTime, func(_ int, part, value []byte, _ flow.Time) { a.size += len(part) + len(value) })
		}
		if err != nil {
			return err
		}
		if a.size > state.MaxLookup {
			return fmt.Errorf("%w: more than %d MB in one task", state.ErrTooMuch, state.MaxLookup>>20)
		}
		if !frames.Hold(ctx, a.size-before) {
			return frames.ErrFull
		}
	}
	return nil
}
