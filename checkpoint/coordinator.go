package checkpoint

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
)

// ErrStaleAttempt is what carries another attempt than the coordinator's is
// refused with; errors.Is finds it.
var ErrStaleAttempt = errors.New("checkpoint: message from another attempt")

// ErrNoMoreEpochs refuses an epoch that is asked for when the final one is under way
// or the attempt is over; errors.Is finds it.
var ErrNoMoreEpochs = errors.New("checkpoint: the attempt starts no more checkpoints")

// Ack is a task's word that its part of Epoch is done: its snapshot taken and its
// sinks' output prepared.
type Ack struct {
	Attempt flow.Attempt
	Task    flow.TaskID
	Epoch   flow.Epoch
	// Committables is all that the task's sinks prepared up to Epoch and was not
	// yet told to be committed: [Prepared.For]. One without an Epoch counts as
	// prepared for the acknowledged one. The coordinator keeps the slice.
	Committables []Committable
	// Snapshot is what the task saved, nil where nothing is saved.
	Snapshot *TaskSnapshot
}

// Decline is a task's word that it can't do its part of Epoch.
type Decline struct {
	Attempt flow.Attempt
	Task    flow.TaskID
	Epoch   flow.Epoch
	Reason  string
	Code    flow.Code // of the error that Reason describes
	// Deferred means that the task cannot do it yet, but is making progress: it is a source inside a transaction.
	Deferred bool
}

// Coordinator starts, gathers and ends the epochs of one attempt of a job. It is
// told what happens, with the time, and answers with the actions that follow.
//
// The time given is never less than before; [Coordinator.Next] says when Tick is wanted.
//
// Barriers that are lost, and acknowledgements of ordinary epochs, cost an epoch
// and no more, by the time-out. Three messages have to arrive as long as their
// task lives: Abort, and of a final epoch the acknowledgement and the NotifyCommitted.
type Coordinator struct {
	attempt flow.Attempt
	tasks   []flow.TaskID
	index   map[flow.TaskID]int
	sources []flow.TaskID
	opts    Options

	started   bool
	closed    bool       // failed or stopped
	complete  bool       // the final epoch is committed
	next      flow.Epoch // the number of the next epoch to start
	committed flow.Epoch // the newest that was committed
	inFlight  []*epoch   // in the order of numbers
	aborts    int        // in a row; savepoints are not counted

	// due is when the next periodic epoch is to start, ended when the last epoch
	// left flight.
	due, ended flow.Time

	// want is what was asked for and could not be started. Two wishes for the same
	// kind are fulfilled by one epoch.
	want [3]bool
	// finalRetry says that the final epoch in want was tried and aborted.
	finalRetry bool

	// clock is what barriers say of the job's clock.
	clock flow.Time
	// held says that no epoch may begin.
	held bool
}

// epoch is one that is in flight.
type epoch struct {
	barrier      flow.Barrier
	deadline     flow.Time
	acked        []bool
	missing      int
	committables []Committable
	snapshots    []TaskSnapshot
	committing   bool
}

// NewCoordinator makes the coordinator of one attempt. Barriers are injected at
// sources, which are some of tasks; every one of tasks has to acknowledge.
func NewCoordinator(attempt flow.Attempt, tasks, sources []flow.TaskID, opts Options) (*Coordinator, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	c := &Coordinator{
		attempt: attempt, opts: opts,
		tasks: slices.Clone(tasks), sources: slices.Clone(sources),
		index: make(map[flow.TaskID]int, len(tasks)),
		next:  opts.First, committed: opts.First - 1,
		due: flow.MaxTime, ended: flow.MinTime, clock: opts.Clock,
	}
	for i, t := range tasks {
		if _, twice := c.index[t]; twice {
			return nil, fmt.Errorf("checkpoint: task %s is listed twice", t)
		}
		c.index[t] = i
	}
	if len(sources) == 0 {
		return nil, errors.New("checkpoint: no sources to start a checkpoint at")
	}
	for _, s := range sources {
		if _, ok := c.index[s]; !ok {
			return nil, fmt.Errorf("checkpoint: source %s is not among the tasks", s)
		}
	}
	return c, nil
}

// Start says that all tasks run. From now on epochs are started; one that was
// asked for before starts at once.
func (c *Coordinator) Start(now flow.Time) []Action {
	if c.started {
		return nil
	}
	c.started = true
	c.schedule(now)
	return c.startNext(now, nil)
}

// Trigger asks for an epoch. It starts at once if there is room; else it is
// remembered and starts as soon as there is. A checkpoint or savepoint that is
// asked for does not wait for MinPause. A final epoch waits until no other is in
// flight, and is the last one.
func (c *Coordinator) Trigger(kind flow.BarrierKind, now flow.Time) ([]Action, error) {
	if int(kind) >= len(c.want) {
		return nil, fmt.Errorf("checkpoint: %s is not a valid kind of checkpoint", kind)
	}
	if c.closed || c.complete || c.final() && kind != flow.BarrierFinal {
		return nil, fmt.Errorf("%w: %s rejected", ErrNoMoreEpochs, kind)
	}
	if kind == flow.BarrierFinal && c.final() {
		return nil, nil
	}
	c.want[kind] = true
	return c.startNext(now, nil), nil
}

// Settle asks for a checkpoint as Trigger does. From its barrier on the job's clock stands at
// clock, in later epochs too; 0 lets time pass again.
func (c *Coordinator) Settle(clock, now flow.Time) ([]Action, error) {
	c.clock = clock
	return c.Trigger(flow.BarrierCheckpoint, now)
}

// Flush returns a barrier of the kind [flow.BarrierFlush], which takes the next number and is not acknowledged. It reports
// false unless the attempt is running.
func (c *Coordinator) Flush() (flow.Barrier, bool) {
	if !c.started || c.closed || c.complete || c.final() {
		return flow.Barrier{}, false
	}
	c.next++
	return flow.Barrier{Epoch: c.next - 1, Kind: flow.BarrierFlush, Clock: c.clock}, true
}

// Hold has no epoch begin, or lets them again: while a source reads what must be kept as a whole. What was
// asked for begins then. Only the final one does not wait: the job was stopped, and nothing is read any more.
func (c *Coordinator) Hold(held bool, now flow.Time) []Action {
	c.held = held
	return c.startNext(now, nil)
}

// Held reports whether no epoch may begin.
func (c *Coordinator) Held() bool { return c.held }

// final reports whether the final epoch is asked for or in flight.
func (c *Coordinator) final() bool { return c.want[flow.BarrierFinal] || c.finalInFlight() }

func (c *Coordinator) finalInFlight() bool {
	return len(c.inFlight) > 0 && c.inFlight[0].barrier.Kind == flow.BarrierFinal
}

// Ack notes an acknowledgement. A second one of the same task, and one of an
// epoch that has ended, change nothing. The errors are about messages that should
// not have been sent; they change nothing either.
func (c *Coordinator) Ack(a Ack, _ flow.Time) ([]Action, error) {
	i, err := c.check(a.Attempt, a.Task, a.Epoch, "acknowledgement")
	if err != nil {
		return nil, err
	}
	for j := range a.Committables {
		m := &a.Committables[j]
		if m.Epoch == 0 {
			m.Epoch = a.Epoch
		}
		if m.Epoch > a.Epoch {
			return nil, fmt.Errorf("checkpoint: acknowledgement of checkpoint %d by task %s contains %s, from a later checkpoint",
				a.Epoch, a.Task, *m)
		}
	}
	e := c.find(a.Epoch)
	if e == nil || e.acked[i] {
		return nil, nil
	}
	e.acked[i] = true
	e.missing--
	e.committables = append(e.committables, a.Committables...)
	if a.Snapshot != nil {
		e.snapshots = append(e.snapshots, *a.Snapshot)
	}
	return c.commitNext(nil), nil
}

// Decline aborts an epoch that a task cannot take part in, unless all tasks have acknowledged it. A deferral restarts
// the epoch's timeout instead: a restart would read the same long transaction again, and time out again.
func (c *Coordinator) Decline(d Decline, now flow.Time) ([]Action, error) {
	if _, err := c.check(d.Attempt, d.Task, d.Epoch, "decline"); err != nil {
		return nil, err
	}
	e := c.find(d.Epoch)
	if e == nil || e.missing == 0 {
		return nil, nil
	}
	if d.Deferred {
		e.deadline = now.Add(c.opts.Timeout)
		return nil, nil
	}
	acts := c.abort(e, now, d.Code.Wrap(fmt.Errorf("task %s: %s", d.Task, d.Reason)), nil, nil)
	return c.proceed(now, acts), nil
}

// Committed notes that the Commit of epoch was done.
func (c *Coordinator) Committed(epoch flow.Epoch, now flow.Time) ([]Action, error) {
	e, err := c.committing(epoch)
	if err != nil {
		return nil, err
	}
	c.remove(e, now)
	c.committed = epoch
	c.aborts = 0
	acts := []Action{NotifyCommitted{e.barrier}}
	if e.barrier.Kind == flow.BarrierFinal {
		c.complete = true
		return append(acts, Complete{epoch}), nil
	}
	return c.proceed(now, acts), nil
}

// CommitFailed notes that the Commit of epoch was given up. The attempt fails:
// the next one has to commit the epoch before it does anything else.
func (c *Coordinator) CommitFailed(epoch flow.Epoch, now flow.Time, cause error) ([]Action, error) {
	e, err := c.committing(epoch)
	if err != nil {
		return nil, err
	}
	f := flow.FailureOf(cause).WithContext(fmt.Sprintf("committing %s: ", e.barrier), "")
	f.Cause = cause
	c.remove(e, now)
	return append(c.close(now, "the attempt failed", nil), Fail{epoch, f}), nil
}

// Stop says that the attempt is over: tasks failed, or the job was cancelled.
// Epochs in flight are aborted, but for one whose commit is under way; its
// Committed is still expected.
func (c *Coordinator) Stop(now flow.Time, reason string) []Action {
	if c.closed || c.complete {
		return nil
	}
	return c.close(now, reason, nil)
}

// Tick lets time pass: it aborts epochs that have timed out and starts periodic
// ones.
func (c *Coordinator) Tick(now flow.Time) []Action {
	var acts []Action
	for _, e := range slices.Clone(c.inFlight) {
		switch {
		case c.closed || e.missing == 0 || now < e.deadline:
		case e.barrier.Kind == flow.BarrierFinal:
			e.deadline = now.Add(c.opts.Timeout)
			acts = append(acts, Late{e.barrier, c.missing(e)})
		default:
			acts = c.abort(e, now, fmt.Errorf("timed out after %s without an acknowledgement from %s",
				c.opts.Timeout, joinTasks(c.missing(e))), c.missing(e), acts)
		}
	}
	return c.proceed(now, acts)
}

// Next is when Tick is wanted, if nothing else happens before; false if never.
func (c *Coordinator) Next() (flow.Time, bool) {
	next := flow.MaxTime
	if c.closed || c.complete || !c.started {
		return next, false
	}
	for _, e := range c.inFlight {
		if e.missing > 0 {
			next = min(next, e.deadline)
		}
	}
	switch {
	case c.held && !c.want[flow.BarrierFinal]:
	case len(c.inFlight) == 0 && c.want[flow.BarrierFinal]:
		next = min(next, c.rested())
	case len(c.inFlight) < c.opts.MaxConcurrent && !c.final():
		next = min(next, max(c.due, c.rested()))
	}
	return next, next != flow.MaxTime
}

// NextEpoch is the number of the next epoch that will be started.
func (c *Coordinator) NextEpoch() flow.Epoch { return c.next }
