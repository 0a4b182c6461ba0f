package task

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state"
)

// takeCheckpoint runs the synchronous phase of a checkpoint: every operator handles the barrier, the state is frozen,
// and the barrier is forwarded after the operators' output. The snapshot is then written and acknowledged
// asynchronously. f collects the in-flight records of an unaligned checkpoint, and is nil for an aligned one.
func (t *Task) takeCheckpoint(b flow.Barrier, f *inFlight) error {
	began := time.Now()
	if err := t.prepare(b); err != nil {
		return err
	}
	if b.Kind == flow.BarrierFlush {
		if err := t.stateErr(); err != nil { // The output may be incomplete, and a sink would publish it.
			return err
		}
		return t.broadcast(flow.BarrierControl(b))
	}
	var s *snapshot
	if t.cfg.Snapshots != nil {
		var err error
		if s, err = t.freeze(b, began, f == nil); err != nil {
			return err
		}
	}
	prepared := t.prepared.For(b.Epoch)
	t.sampleState()
	t.warnLate()
	if err := t.broadcast(flow.BarrierControl(b)); err != nil {
		if s != nil && s.frozen != nil {
			s.drop(err)
		}
		return err
	}
	if s == nil {
		if err := t.stateErr(); err != nil {
			return err
		}
		t.cfg.Listener.Ack(b.Epoch, prepared, nil)
		return nil
	}
	s.prepared = prepared
	s.inFlight = f
	s.result.Books = t.recordCounts()
	s.result.Pause = time.Since(began).Microseconds()
	if s.frozen != nil {
		t.snapshots.add(s)
		return t.stateErr()
	}
	if err := t.stateErr(); err != nil {
		return err
	}
	if keyed := s.result.Keyed; keyed != nil {
		t.cfg.Snapshots.Reuse(b.Epoch, keyed.Files)
	}
	s.result.Took = s.result.Pause
	t.cfg.Listener.Ack(b.Epoch, prepared, &s.result)
	return nil
}

// prepare passes the barrier to all operators, and collects the sinks' committables.
func (t *Task) prepare(b flow.Barrier) error {
	for _, n := range t.nodes {
		if err := t.finishPending(n); err != nil {
			return err
		}
		t.enter(n)
		data, err := n.op.Barrier(b)
		if err != nil {
			return t.failure(n, err)
		}
		if data == nil {
			continue
		}
		c := checkpoint.Committable{Operator: n.spec.ID, Subtask: t.cfg.ID.Subtask, Epoch: b.Epoch, Data: data}
		if g, ok := n.op.(operator.Stager); ok {
			c.Files, c.Records = g.Staged()
			n.prepared += c.Records
		}
		t.prepared.Add(c)
	}
	return nil
}

// freeze captures the task's state between two records. Operator state is small, and is copied; keyed state is frozen,
// and written later. If the keyed state is unchanged, the snapshot references the files of the last one instead.
func (t *Task) freeze(b flow.Barrier, began time.Time, aligned bool) (*snapshot, error) {
	groups := t.nodes[0].ctx.KeyGroups
	s := &snapshot{barrier: b, began: began, result: checkpoint.TaskSnapshot{
		Chain: string(t.cfg.ID.Chain), Subtask: t.cfg.ID.Subtask, Parallelism: t.cfg.Chain.Parallelism,
		First: uint16(groups.First), End: uint16(groups.End),
	}}
	for _, n := range t.nodes {
		t.enter(n)
		states, err := t.snapshotOperator(n)
		if err != nil {
			return nil, t.failure(n, err)
		}
		s.result.Operators = append(s.result.Operators, states...)
	}
	t.enter(nil)
	form := state.FormLSM
	if b.Kind == flow.BarrierSavepoint {
		form = state.FormPortable
	} else if keyed, ok := t.snapshots.reusable(); ok && aligned && t.unchanged() && !t.views.wanted() {
		s.result.Keyed = keyed
		return s, nil
	}
	z, err := t.store.Freeze(form)
	if err != nil {
		return nil, t.keyedFailure(fmt.Errorf("taking a snapshot for checkpoint %d: %w", b.Epoch, err))
	}
	s.frozen = z
	t.storePending.Store(true)
	return s, nil
}

// unchanged reports whether the state backend knows that nothing has changed since its last snapshot.
func (t *Task) unchanged() bool {
	s, ok := t.store.(interface{ Unchanged() bool })
	return ok && s.Unchanged()
}

// snapshotOperator returns an operator's non-keyed state, including the splits of a source.
func (t *Task) snapshotOperator(n *node) ([]checkpoint.OperatorState, error) {
	var states []checkpoint.OperatorState
	if k, ok := n.op.(operator.Keeper); ok {
		var err error
		if states, err = k.Keep(); err != nil {
			return nil, err
		}
	}
	if n == t.nodes[0] && t.source != nil {
		splits, err := t.source.Splits()
		if err != nil {
			return nil, err
		}
		o := checkpoint.OperatorState{Name: "splits", Mode: checkpoint.Splits, Reached: int64(operator.Announced(n.out))}
		for _, sp := range splits {
			o.Items = append(o.Items, checkpoint.AppendSplit(nil, &checkpoint.SavedSplit{ID: sp.ID, Data: sp.Data, Size: sp.Size, Reached: int64(sp.Reached)}))
		}
		states = append(states, o)
	}
	for i := range states {
		states[i].Operator = string(n.spec.ID)
	}
	return states, nil
}

// restoreOperators gives the operators their redistributed operator state. That excludes splits, which the coordinator
// assigns.
//
// It also schedules an immediate processing-time callback for every operator, because wake-up times are not
// checkpointed.
func (t *Task) restoreOperators() error {
	if t.cfg.Restored != 0 {
		t.nextWake = t.clock.now()
		for _, n := range t.nodes {
			n.wakeAt = t.nextWake
		}
	}
	if t.cfg.Restore == nil {
		return nil
	}
	for _, n := range t.nodes {
		var mine []checkpoint.OperatorState
		for _, o := range t.cfg.Restore.Operators {
			if o.Operator == string(n.spec.ID) && o.Mode != checkpoint.Splits {
				mine = append(mine, o)
			}
		}
		if len(mine) == 0 {
			continue
		}
		t.enter(n)
		k, ok := n.op.(operator.Keeper)
		if !ok {
			return t.failure(n, fmt.Errorf("%w: checkpoint %d has state %q for this operator, which is stateless in this program: "+
				"give the operator another id, or drop its state", operator.ErrUser, t.cfg.Restore.Epoch, mine[0].Name))
		}
		if err := k.Restore(mine); err != nil {
			return t.failure(n, fmt.Errorf("restoring its state from checkpoint %d: %w", t.cfg.Restore.Epoch, err))
		}
	}
	return nil
}

// stepStore lets the state backend do deferred work, or keep its memory within bounds. A busy task gives the backend at
// least one step, and a share of the time: a fixed number of steps would tie the backend to the slowest operator, and
// time alone would delay batches. An idle task runs one step, and then checks its inputs again.
func (t *Task) stepStore(busy bool) error {
	if t.storePending.Load() {
		t.storePending.Store(false)
	}
	more := t.store.Step()
	if more && busy {
		now := time.Now()
		until := now.Add(min(now.Sub(t.storeStepped)/storeShare, maxStoreTime))
		for more && now.Before(until) {
			more = t.store.Step()
			now = time.Now()
		}
		t.storeStepped = now
	}
	if more {
		t.storePending.Store(true)
	}
	if err := t.reserveState(); err != nil {
		return err
	}
	return t.stateErr()
}

const (
	// The backend gets 1/storeShare of the time that batches take, in addition to that time.
	storeShare = 4
	// maxStoreTime bounds the backend's time between two batches.
	maxStoreTime = time.Millisecond
)

// keyedFailure converts an error of the state backend to a task failure. Incompatible state is a user error.
func (t *Task) keyedFailure(err error) error {
	if isCancellation(err) {
		return err
	}
	f := &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: "keyed state: " + err.Error(), Cause: err}
	switch {
	case errors.Is(err, state.ErrIncompatible):
		f.Domain = flow.DomainUser
		f.Retryable = false
	case errors.Is(err, state.ErrCorrupt):
		f.Retryable = false
	}
	return t.failed(f)
}

// stateErr returns the state backend's first error as a task failure.
func (t *Task) stateErr() error {
	if err := t.store.Err(); err != nil {
		return t.keyedFailure(err)
	}
	return nil
}

func (t *Task) setBlocked(channel int, blocked bool) {
	for i := range t.gates {
		g := &t.gates[i]
		if c := channel - g.first; c >= 0 && c < g.Gate.Channels() {
			g.Gate.Block(c, blocked)
			return
		}
	}
}

func (t *Task) unblock() {
	for i := range t.gates {
		for c := range t.gates[i].Gate.Channels() {
			t.gates[i].Gate.Block(c, false)
		}
	}
}

// InjectBarrier starts a checkpoint at a source task, at the next transaction boundary.
func (t *Task) InjectBarrier(b flow.Barrier) { t.inject(b, false) }

func (t *Task) inject(b flow.Barrier, hold bool) {
	t.atBoundary(b.Epoch, func() error {
		if hold {
			t.holdEpoch = b.Epoch
		}
		return t.barrier(0, b)
	})
}

// Hold is InjectBarrier, but the source then stops reading. The job is about to end at this checkpoint, so its
// successor would read any later records again.
func (t *Task) Hold(b flow.Barrier) { t.inject(b, true) }

// AbortEpoch abandons the alignment or the snapshot of a checkpoint. The sinks' committables carry over to the next
// checkpoint. A source that Hold has stopped for this checkpoint resumes.
func (t *Task) AbortEpoch(e flow.Epoch) {
	t.command(func() error {
		if t.holdEpoch == e {
			t.holdEpoch = 0
		}
		t.deferral.drop(e)
		if d := t.aligner.Abort(e); d.Unblock {
			t.unblock()
		}
		t.dropInFlight(e, errAborted)
		t.snapshots.drop(e, errAborted)
		return nil
	})
}

// Committed notifies the operators that a checkpoint is committed.
func (t *Task) Committed(e flow.Epoch) {
	t.command(func() error {
		t.prepared.Committed(e)
		t.views.commit(e)
		t.resumeSource(e)
		for _, n := range t.nodes {
			t.enter(n)
			if err := n.op.Committed(e); err != nil {
				return t.failure(n, err)
			}
		}
		return nil
	})
}
