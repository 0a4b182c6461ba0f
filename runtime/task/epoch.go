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

// epoch ends an epoch: every operator handles the barrier, what they hold is frozen,
// the barrier goes on behind all that they sent. What was frozen is written beside
// the task, and then acknowledged. f is to be filled with the records that the epoch has
// overtaken, nil where it was aligned.
func (t *Task) epoch(b flow.Barrier, f *inFlight) error {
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
	s.overtaken = f
	s.result.Books = t.books()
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

// prepare tells all operators of the barrier, and keeps what sinks prepare.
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

// freeze takes what the task holds between two records: all but the keyed state is
// small and is copied, the keyed state is marked and written later. If the keyed state is unchanged, the
// snapshot references the files of the last one, and has nothing frozen.
func (t *Task) freeze(b flow.Barrier, began time.Time, aligned bool) (*snapshot, error) {
	groups := t.nodes[0].ctx.KeyGroups
	s := &snapshot{barrier: b, began: began, result: checkpoint.TaskSnapshot{
		Chain: string(t.cfg.ID.Chain), Subtask: t.cfg.ID.Subtask, Parallelism: t.cfg.Chain.Parallelism,
		First: uint16(groups.First), End: uint16(groups.End),
	}}
	for _, n := range t.nodes {
		t.enter(n)
		kept, err := t.snapshotOperator(n)
		if err != nil {
			return nil, t.failure(n, err)
		}
		s.result.Operators = append(s.result.Operators, kept...)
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

// snapshotOperator asks an operator for what it keeps beside keyed state: a source for its splits,
// any other for what it says.
func (t *Task) snapshotOperator(n *node) ([]checkpoint.OperatorState, error) {
	var kept []checkpoint.OperatorState
	if k, ok := n.op.(operator.Keeper); ok {
		var err error
		if kept, err = k.Keep(); err != nil {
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
		kept = append(kept, o)
	}
	for i := range kept {
		kept[i].Operator = string(n.spec.ID)
	}
	return kept, nil
}

// restoreOperators hands the operators what was kept, as it was dealt out anew. Splits of
// sources are not among it: they come from the job's side.
//
// Then all operators are called as if they had asked for this moment: when they had
// asked to be called is not part of a snapshot.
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

// stepStore lets the store do some of what it has put off, or keep its memory within
// bounds. While the task is busy, and there is much to do, the store gets a share of the
// time, and one step at least: by steps alone it would wait for the slowest of
// operators, by time alone a batch would wait for it. When the task has nothing to do
// it is one step, and then another look at the inputs.
func (t *Task) stepStore(busy bool) error {
	if t.storePending.Load() {
		t.storePending.Store(false)
	}
	more := t.store.Step()
	if more && busy {
		now := time.Now()
		until := now.Add(min(now.Sub(t.storeStepped)/storeShare, storeMost))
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
	// storeShare of the time that batches take is given to the store on top.
	storeShare = 4
	// storeMost is how long the store gets at most between two batches.
	storeMost = time.Millisecond
)

// keyedFailure is the failure of keyed state that could not be read or written. One
// that the program's types do not fit is the program's.
func (t *Task) keyedFailure(err error) error {
	if isEnd(err) {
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

// stateErr is the first error that the state met.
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

// InjectBarrier starts an epoch at a source task, at the next transaction boundary.
func (t *Task) InjectBarrier(b flow.Barrier) { t.inject(b, false) }

func (t *Task) inject(b flow.Barrier, hold bool) {
	t.atBoundary(b.Epoch, func() error {
		if hold {
			t.holdEpoch = b.Epoch
		}
		return t.barrier(0, b)
	})
}

// Hold starts an epoch at a source task, which then reads nothing more: the job is to end with
// the epoch, and what came behind it would be read again by whoever goes on.
func (t *Task) Hold(b flow.Barrier) { t.inject(b, true) }

// AbortEpoch makes the task go on without the epoch: it is not aligned, or not
// written, any further. What sinks have prepared for it stays for the next. A source that
// was held by it reads again.
func (t *Task) AbortEpoch(e flow.Epoch) {
	t.command(func() error {
		if t.holdEpoch == e {
			t.holdEpoch = 0
		}
		t.deferral.drop(e)
		if d := t.aligner.Abort(e); d.Unblock {
			t.unblock()
		}
		t.dropOvertaken(e, errAborted)
		t.snapshots.drop(e, errAborted)
		return nil
	})
}

// Committed tells the operators that an epoch is committed.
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
