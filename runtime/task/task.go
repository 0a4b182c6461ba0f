package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/frames"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// Task is one running subtask. Make it with [New], run it with Run; the other
// exported methods may be called from any goroutine at any time.
type Task struct {
	cfg    Config
	times  *obs.Task
	ctx    context.Context
	cancel context.CancelCauseFunc

	nodes   []*node // topological; the head first
	source  operator.SplitReceiver
	gates   []gate
	writers []shuffle.Writer // of all nodes

	channels      int // of all gates
	frontier      *flow.Frontier
	aligner       *checkpoint.Aligner
	open          int  // channels that have not ended
	idle          bool // the idleness that was told to the writers
	idlePending   bool // idleness is yet to be told, or to be told again
	ending        int  // operators that were told of the end of all input
	ended         bool // the end of all input was handled
	finalBarriers []finalBarrier

	sided     operator.Sided // the head, where it has side inputs
	sideFirst bool           // they are read first
	sideOpen  int            // channels of theirs that have not ended

	pull struct {
		waiting bool
		until   flow.Time // 0: only by wake
		woken   atomic.Bool
		settling
	}
	clock    clock
	current  *node              // the operator that was called last, for panics
	ownClock *obs.OperatorClock // of work that belongs to no operator
	nextWake flow.Time          // the earliest request of WakeAt, MaxTime if none
	finished bool               // told to finish
	prepared checkpoint.Prepared

	store        state.Store // open while Run works
	storePending atomic.Bool // the store has work to do; see stepStore
	storeStepped time.Time   // when it last did some
	stateMemory  stateMemory
	snapshots    snapshotWriter
	views        epochViews
	asks         atomic.Int32 // questions that wait

	overtaking bool      // epochs may overtake
	overtaken  *inFlight // of the epoch that has overtaken records which still come
	arrivals   []shuffle.Arrival
	replays    []*replay // records of the snapshot that are to be taken in first
	replayed   []checkpoint.Entry

	deferral  deferral     // of barriers at a source
	holdEpoch flow.Epoch   // behind which a source reads nothing; 0: none
	mail      mailbox      // from operators: what Yield runs
	commands  mailbox      // from the worker
	questions mailbox      // about the keyed state
	deaf      bool         // they are not answered any more
	awaited   bool         // one of those that were answered since the last flush has a goroutine that waits
	flushes   []func()     // of the others
	loan      atomic.Int32 // of the state; see lend
	back      chan struct{}
	told      bool        // that the job is to end before its input does
	stopped   atomic.Bool // the context has ended
	parked    atomic.Bool
	wake      chan struct{}
	alarm     *time.Timer // of park; nil until it has waited for a time
}

// node is one operator of the chain with what hangs on it.
type node struct {
	op       operator.Operator
	spec     *graph.Operator
	children []*node
	writers  []shuffle.Writer
	in, out  flow.Time // watermarks
	wakeAt   flow.Time // MaxTime if none
	prepared int64     // records in all that it has prepared
	ctx      *operator.Context
	clock    *obs.OperatorClock
}

// gate is an input with the numbers of its channels among all channels of the
// task.
type gate struct {
	Input
	first     int
	open      int        // channels that have not ended
	sideInput *sideInput // nil where time goes by the gate
}

// New builds the chain. It starts nothing and opens nothing.
func New(ctx context.Context, cfg Config) (*Task, error) {
	t := &Task{cfg: cfg, times: &obs.Task{Attempt: uint64(cmp.Or(cfg.Run, cfg.Attempt))}, wake: make(chan struct{}, 1), back: make(chan struct{}), nextWake: flow.MaxTime}
	t.clock.machine = cfg.Now
	t.clock.set(cfg.Clock)
	t.snapshots.t = t
	t.ownClock = t.times.Clock(nil)
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	if err := t.build(); err != nil {
		t.cancel(err)
		return nil, fmt.Errorf("task %s: %w", cfg.ID, err)
	}
	return t, nil
}

func (t *Task) build() error {
	byID := make(map[flow.OperatorID]*node, len(t.cfg.Chain.Operators))
	for _, spec := range t.cfg.Chain.Operators {
		impl, ok := spec.Impl.(*operator.Impl)
		if !ok {
			return fmt.Errorf("operator %q (%s) has no usable implementation in this process: found %T", spec.Name, spec.ID, spec.Impl)
		}
		n := &node{op: impl.New(), spec: spec, in: flow.MinTime, out: flow.MinTime, wakeAt: flow.MaxTime}
		n.ctx = t.context(n)
		n.clock = t.times.Clock(n.ctx.Metrics)
		byID[spec.ID] = n
		t.nodes = append(t.nodes, n)
	}
	for _, l := range t.cfg.Chain.Links {
		from, to := byID[l.From], byID[l.To]
		if err := attach(from.op.Outlet(l.Output), to.op.Inlet(l.Port), to.clock); err != nil {
			return fmt.Errorf("link %s to %s: %w", from.spec, to.spec, err)
		}
		from.children = append(from.children, to)
	}
	for _, o := range t.cfg.Outputs {
		from := byID[o.From]
		w, err := o.Open(t.ctx)
		if err == nil {
			err = attach(from.op.Outlet(o.Outlet), w, nil)
		}
		if err != nil {
			return fmt.Errorf("output of %s: %w", from.spec, err)
		}
		w.Notify(t.Wake)
		from.writers = append(from.writers, w)
		t.writers = append(t.writers, w)
	}
	head := t.nodes[0]
	for _, in := range t.cfg.Inputs {
		inlet := head.op.Inlet(in.Port)
		if inlet == nil {
			return fmt.Errorf("%s has no input port %d", head.spec, in.Port)
		}
		if err := in.Gate.Attach(inlet); err != nil {
			return fmt.Errorf("input of %s: %w", head.spec, err)
		}
		in.Gate.Notify(t.Wake)
		t.gates = append(t.gates, gate{Input: in, first: t.channels, open: in.Gate.Channels()})
		t.channels += in.Gate.Channels()
	}
	if len(t.gates) == 0 {
		src, ok := head.op.(operator.SplitReceiver)
		if !ok {
			return fmt.Errorf("%s has no input and is not a source", head.spec)
		}
		t.source = src
	}
	t.open = max(t.channels, 1)
	t.frontier = t.newFrontier()
	t.initSideInputs()
	t.aligner = checkpoint.NewAligner(t.open)
	t.setOvertaking()
	return nil
}

func attach(out operator.Attacher, receiver any, clock *obs.OperatorClock) error {
	if out == nil {
		return errors.New("there is no such output port")
	}
	if receiver == nil {
		return errors.New("there is no such input port")
	}
	if chained, ok := out.(interface {
		AttachChained(any, *obs.OperatorClock) error
	}); ok {
		return chained.AttachChained(receiver, clock)
	}
	return out.Attach(receiver)
}

func (t *Task) context(n *node) *operator.Context {
	c := &t.cfg
	return &operator.Context{
		Job:            c.Job,
		Attempt:        c.Attempt,
		Operator:       n.spec.ID,
		Name:           n.spec.Name,
		TaskID:         c.ID,
		Subtask:        c.ID.Subtask,
		Parallelism:    c.Chain.Parallelism,
		MaxParallelism: c.MaxParallelism,
		First:          n.spec.ID == c.Chain.Operators[0].ID,
		KeyGroups:      flow.RangeOf(c.MaxParallelism, c.Chain.Parallelism, c.ID.Subtask),
		BatchSize:      c.BatchSize,
		Restored:       c.Restored,
		Staging:        c.Staging,
		Batch:          c.Batch,
		Transactional:  c.Transactional,
		Barriers:       &operator.Barriers{Pending: t.deferral.pending, Resync: c.Resync},
		Metrics:        c.Registry.Operator(t.times, string(n.spec.ID), n.spec.Name, n.spec.Kind, c.ID.Subtask),
		Log:            c.Log.With("operator", n.spec.Name, "subtask", c.ID.Subtask),
		Task:           t,
	}
}

// ID is the task's identity.
func (t *Task) ID() flow.TaskID { return t.cfg.ID }

// Run opens the keyed state and the operators, restores them, works until the task is
// finished or cancelled, and closes all. It returns nil when the task was told to finish, the context's error
// when it was cancelled, and a *flow.Failure otherwise.
func (t *Task) Run() (err error) {
	defer t.cancel(nil)
	stop := context.AfterFunc(t.ctx, func() {
		t.stopped.Store(true)
		t.Wake()
	})
	defer stop()
	returned := t.watchCancel()
	opened := 0
	err = t.guard(func() error {
		if err := t.openStore(); err != nil {
			return err
		}
		for _, n := range t.nodes {
			opened++
			t.enter(n)
			n.ctx.State = t.store
			if err := n.op.Open(n.ctx); err != nil {
				return t.failure(n, err)
			}
		}
		if err := t.dropStates(); err != nil {
			return err
		}
		if err := t.restoreOperators(); err != nil {
			return err
		}
		return t.openReplays()
	})
	if err == nil {
		t.viewRestored()
		t.times.Takes(t.inputs())
		t.times.Shows(t.sample)
		t.sampleState()
		t.cfg.Listener.Running()
		t.times.Begin(time.Now())
		err = t.guard(t.loop)
		t.times.End(time.Now())
		t.warnLate()
	}
	returned()
	if errors.Is(err, shuffle.ErrClosed) {
		// A consumer has failed. Its failure is the cause, and is told by its own
		// task; this one will be cancelled because of it.
		<-t.ctx.Done()
		err = context.Cause(t.ctx)
	}
	t.cancel(err)
	t.mail.close()
	t.commands.close()
	t.deaf = true
	for _, f := range t.questions.close() {
		_ = f() // it is told that the task has ended
	}
	t.flushAnswers()
	t.snapshots.close()
	t.views.close()
	for i := opened - 1; i >= 0; i-- {
		n := t.nodes[i]
		t.enter(n)
		closeErr := t.guard(func() error {
			if err := n.op.Close(); err != nil {
				return t.failure(n, err)
			}
			return nil
		})
		if err == nil {
			err = closeErr
		}
	}
	for _, g := range t.gates {
		g.Gate.Close()
	}
	if t.store == nil {
		return err
	}
	t.stateMemory.reservation.Free()
	if closeErr := t.store.Close(); err == nil && closeErr != nil {
		err = t.keyedFailure(fmt.Errorf("closing it: %w", closeErr))
	}
	return err
}

// openStore opens the keyed state, with what was restored of it.
func (t *Task) openStore() error {
	store, err := t.cfg.State(t.ctx)
	if err != nil {
		return t.keyedFailure(err)
	}
	t.store, t.stateMemory.account = store, mempool.From(t.ctx)
	store.Notify(func() {
		t.storePending.Store(true)
		t.signal()
	})
	return nil
}

// loop is the task's life between open and close.
func (t *Task) loop() error {
	for {
		if t.stopped.Load() {
			return context.Cause(t.ctx)
		}
		if t.mail.pending() || t.commands.pending() {
			if err := t.run(&t.mail); err != nil {
				return err
			}
			if err := t.run(&t.commands); err != nil {
				return err
			}
			continue
		}
		if t.finished {
			return nil
		}
		frames.Poll()
		if t.questions.pending() {
			t.answerQuestions()
		}
		if t.ending > 0 && !t.ended {
			if err := t.endOperators(); err != nil {
				return err
			}
		}
		if t.nextWake != flow.MaxTime {
			if err := t.fireTimers(); err != nil {
				return err
			}
			// A timer may have released the operator that held up the end, and nothing else would wake the task.
			if t.ending > 0 && !t.ended && !holds(t.nodes[t.ending-1]) {
				continue
			}
		}
		if now, at := t.barriersPending(); now || at != flow.MaxTime {
			if err := t.pollBarriers(); err != nil {
				return err
			}
		}
		stepped := t.writable()
		if stepped {
			worked, err := t.step()
			if err != nil {
				return err
			}
			if worked {
				t.times.Step()
				if err := t.stepStore(true); err != nil {
					return err
				}
				continue
			}
		}
		if err := t.flush(); err != nil {
			return err
		}
		if t.storePending.Load() {
			if err := t.stepStore(false); err != nil {
				return err
			}
			continue
		}
		t.park(stepped)
	}
}

// step takes one thing from the inputs.
func (t *Task) step() (worked bool, err error) {
	if len(t.replays) > 0 {
		return t.stepReplay()
	}
	if t.source != nil {
		return t.stepSource()
	}
	if len(t.gates) == 1 {
		return t.stepGate(0)
	}
	// With several gates each gets its turn, so that none starves.
	first := 0
	if t.cfg.Rand != nil {
		first = t.cfg.Rand.IntN(len(t.gates))
	}
	for k := range t.gates {
		w, err := t.stepGate((first + k) % len(t.gates))
		if err != nil {
			return true, err
		}
		worked = worked || w
		if w && t.cfg.Rand != nil {
			return true, nil
		}
		if w && !t.writable() {
			return true, nil
		}
	}
	return worked, nil
}

func (t *Task) stepGate(i int) (bool, error) {
	g := &t.gates[i]
	if t.mustWait(g) {
		return false, nil
	}
	t.enter(t.nodes[0])
	e, ok, err := g.Gate.Next()
	if err != nil {
		return true, t.failed(err)
	}
	if !ok {
		return false, nil
	}
	if e.Records > 0 {
		if t.overtaken != nil {
			t.boundOvertaken()
		}
		t.frontierOf(g).SetActive(g.first + e.Channel)
		if t.idle || g.sideInput != nil {
			if err := t.gateMoved(g); err != nil {
				return true, err
			}
		}
		return true, t.stateErr()
	}
	return true, t.control(g, e.Channel, e.Control)
}

// writable reports whether all writers have credit.
func (t *Task) writable() bool {
	for _, w := range t.writers {
		if !w.Available() {
			return false
		}
	}
	return true
}

// flush sends what is collected, since there is nothing else to do.
func (t *Task) flush() error {
	for _, n := range t.nodes {
		if idler, ok := n.op.(operator.Idler); ok {
			t.enter(n)
			if err := idler.Idle(); err != nil {
				return t.failure(n, err)
			}
		}
	}
	if t.idle && t.idlePending {
		if err := t.sendIdle(true); err != nil {
			return err
		}
	}
	for _, w := range t.writers {
		if err := w.Flush(); err != nil {
			return t.failed(err)
		}
	}
	return nil
}

// Finish makes Run return when the mail before it was handled.
func (t *Task) Finish() { t.command(func() error { t.finished = true; return nil }) }

// Cancel ends the task at once.
func (t *Task) Cancel() { t.cancel(context.Canceled) }
