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

// Task is one running subtask. Create it with [New] and run it with Run; the other exported methods may be called from
// any goroutine at any time.
//
// It guarantees that a snapshot is a consistent cut: it reflects exactly the input before the checkpoint's barriers,
// and all output from that input precedes the forwarded barrier. This holds without locks because one goroutine
// processes both records and barriers. An unaligned checkpoint also stores the records that it has overtaken.
type Task struct {
	cfg    Config
	times  *obs.Task
	ctx    context.Context
	cancel context.CancelCauseFunc

	nodes   []*node // in topological order, starting with the head
	source  operator.SplitReceiver
	gates   []gate
	writers []shuffle.Writer // of all nodes

	channels      int // the total over all gates
	frontier      *flow.Frontier
	aligner       *checkpoint.Aligner
	open          int  // channels that have not ended
	idle          bool // the idleness that was last signalled downstream
	idlePending   bool // the idle marker must be sent, or sent again
	ending        int  // the number of operators that have seen the end of input
	ended         bool // the task has ended its output
	finalBarriers []finalBarrier

	sided     operator.Sided // the head, if it has side inputs
	sideFirst bool           // side inputs are read to their end first
	sideOpen  int            // side input channels that have not ended

	pull struct {
		waiting bool
		until   flow.Time // 0: until Wake
		woken   atomic.Bool
		settling
	}
	clock    clock
	current  *node              // the operator that was called last, for panics
	ownClock *obs.OperatorClock // times the work that belongs to no operator
	nextWake flow.Time          // the earliest request of WakeAt, MaxTime if none
	finished bool               // Finish was called
	prepared checkpoint.Prepared

	store         state.Store // open during Run
	storePending  atomic.Bool // the store has work to do; see stepStore
	storeStepped  time.Time   // when the store last ran a step
	stateMemory   stateMemory
	snapshots     snapshotWriter
	views         epochViews
	queuedQueries atomic.Int32 // the number of queued state queries

	unaligned bool      // checkpoints may become unaligned
	inFlight  *inFlight // of the unaligned checkpoint that is still capturing records
	arrivals  []shuffle.Arrival
	replays   []*replay // restored in-flight records, which precede all other input
	replayed  []checkpoint.Entry

	deferral      deferral     // of barriers at a source
	holdEpoch     flow.Epoch   // the checkpoint after which the source stops reading, or 0
	mail          mailbox      // from operators; Yield runs it too
	commands      mailbox      // from the worker
	queries       mailbox      // state queries
	queriesClosed bool         // the task has ended, so queries fail
	awaited       bool         // a goroutine waits for a query of the current round
	flushes       []func()     // the flush callbacks of the other queries in the round
	loan          atomic.Int32 // who may access the state; see lend
	loanReturned  chan struct{}
	stopping      bool        // the job is stopping before the end of its input
	stopped       atomic.Bool // the context has ended
	parked        atomic.Bool
	wake          chan struct{}
	alarm         *time.Timer // used by park; nil until the first timed sleep
}

// node is one operator of the chain, with its outputs.
type node struct {
	op       operator.Operator
	spec     *graph.Operator
	children []*node
	writers  []shuffle.Writer
	in, out  flow.Time // watermarks
	wakeAt   flow.Time // MaxTime if none
	prepared int64     // the total number of records that the sink has pre-committed
	ctx      *operator.Context
	clock    *obs.OperatorClock
}

// gate is an input gate. first is the index of its first channel among all channels of the task.
type gate struct {
	Input
	first     int
	open      int        // channels that have not ended
	sideInput *sideInput // nil for a main input
}

// New builds the chain. It starts nothing and opens nothing.
func New(ctx context.Context, cfg Config) (*Task, error) {
	t := &Task{cfg: cfg, times: &obs.Task{Attempt: uint64(cmp.Or(cfg.Run, cfg.Attempt))}, wake: make(chan struct{}, 1), loanReturned: make(chan struct{}), nextWake: flow.MaxTime}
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
	t.configureUnaligned()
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

// ID returns the task's ID.
func (t *Task) ID() flow.TaskID { return t.cfg.ID }

// Run restores and opens the state and the operators, processes input until the task ends, and closes everything. It
// returns nil after Finish, the context's error after a cancellation, and otherwise a *flow.Failure.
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
		<-t.ctx.Done() // A consumer has failed, and reports the root cause itself. Wait for the resulting cancellation.
		err = context.Cause(t.ctx)
	}
	t.cancel(err)
	t.mail.close()
	t.commands.close()
	t.queriesClosed = true
	for _, f := range t.queries.close() {
		_ = f() // fails the query with queryable.ErrEnded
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

// openStore opens and restores the keyed state.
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

// loop is the task's main loop.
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
		if t.queries.pending() {
			t.answerQueries()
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
			if t.ending > 0 && !t.ended && !hasPendingOutput(t.nodes[t.ending-1]) {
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

// step processes the next batch or control record of the inputs.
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
	// Poll the gates in turn, so that none starves.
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
		if t.inFlight != nil {
			t.limitInFlight()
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

// flush sends all buffered output. It is called when the task has nothing else to do.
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

// Finish makes Run return after the mail that is already queued.
func (t *Task) Finish() { t.command(func() error { t.finished = true; return nil }) }

// Cancel ends the task immediately.
func (t *Task) Cancel() { t.cancel(context.Canceled) }
