package task

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// stepSource reads one batch from the source.
func (t *Task) stepSource() (bool, error) {
	if t.ending > 0 || t.holdEpoch != 0 || t.pull.on {
		return false, nil
	}
	if t.pull.waiting && !t.pull.woken.Load() {
		if t.pull.until == 0 || t.clock.now() < t.pull.until {
			return false, nil
		}
	}
	t.pull.woken.Store(false)
	head := t.nodes[0]
	t.enter(head)
	p, err := t.source.Pull()
	if err != nil {
		return true, t.failure(head, err)
	}
	t.pull.waiting = p.Wait
	t.pull.until = p.Until
	if p.Ended {
		p.Watermark = flow.MaxTime
	}
	moved := p.Watermark > head.out
	if err := t.advance(head, p.Watermark); err != nil {
		return true, err
	}
	if p.Ended {
		t.deferral.inTransaction = false
		if err := t.runDeferred(); err != nil {
			return true, err
		}
		return true, t.endInput()
	}
	// A record or watermark reactivates the downstream input, so the idle marker must be sent again after it.
	if p.Idle && !t.idle || p.Idle && (moved || p.Worked) || !p.Idle && t.idle {
		if err := t.sendIdle(p.Idle); err != nil {
			return true, err
		}
	}
	if p.Settle {
		t.settle(p.Clock)
	}
	t.deferral.inTransaction = p.InTransaction
	if t.deferral.pending() {
		if p.Worked && p.InTransaction {
			t.reportDeferral()
		}
		if err := t.runDeferred(); err != nil {
			return true, err
		}
	}
	return p.Worked || !p.Wait, t.stateErr()
}

// control handles a control record from a gate.
func (t *Task) control(g *gate, channel int, c flow.Control) error {
	i := g.first + channel
	switch c.Kind {
	case flow.ControlWatermark:
		t.frontierOf(g).Watermark(i, c.Time)
		return t.gateMoved(g)
	case flow.ControlIdle:
		t.frontierOf(g).SetIdle(i)
		return t.gateMoved(g)
	case flow.ControlBarrier:
		if c == stopMarker {
			return t.notifyStop()
		}
		if c.Barrier.Kind == flow.BarrierFinal && t.ending > 0 && !t.ended {
			// In a blocking exchange, the final barrier directly follows the end of input. It must wait, because it also covers
			// the output that operators have yet to emit.
			t.finalBarriers = append(t.finalBarriers, finalBarrier{i, c.Barrier})
			return nil
		}
		return t.barrier(i, c.Barrier)
	case flow.ControlEnd:
		t.aligner.End(i)
		t.frontierOf(g).End(i)
		if err := t.gateMoved(g); err != nil {
			return err
		}
		g.open--
		if g.sideInput != nil {
			t.sideOpen--
		}
		t.open--
		if g.open == 0 && t.portEnded(g.Port) {
			head := t.nodes[0]
			t.enter(head)
			if err := head.op.EndInput(g.Port); err != nil {
				return t.failure(head, err)
			}
		}
		if t.open == 0 {
			return t.endInput()
		}
	}
	return t.stateErr()
}

func (t *Task) portEnded(p flow.Port) bool {
	for i := range t.gates {
		if t.gates[i].Port == p && t.gates[i].open > 0 {
			return false
		}
	}
	return true
}

// frontierMoved propagates an advance of the merged watermark, or a change of idleness, along the chain.
func (t *Task) frontierMoved() error {
	head := t.nodes[0]
	w := t.frontier.Time()
	moved := w > head.in
	if moved {
		head.in = w
		head.ctx.Metrics.Watermark.Store(int64(w))
		t.enter(head)
		out, err := head.op.Watermark(w)
		if err != nil {
			return t.failure(head, err)
		}
		if err := t.advance(head, out); err != nil {
			return err
		}
	}
	// A watermark reactivates the downstream input, so the idle marker must be sent again after it.
	if idle := t.frontier.Idle(); idle != t.idle || idle && moved {
		return t.sendIdle(idle)
	}
	return nil
}

// sendIdle tells all downstream tasks that this task is idle, or active again. Records cannot signal activity: they may
// be filtered out, and a hash exchange sends them to only some partitions. The other consumers would advance their
// watermarks without this task, and treat its next records as late.
//
// The idle marker is postponed while an operator has pending output.
func (t *Task) sendIdle(idle bool) error {
	t.idle = idle
	t.idlePending = idle && t.holding()
	if t.idlePending {
		return nil
	}
	if idle {
		return t.broadcast(flow.Control{Kind: flow.ControlIdle})
	}
	return t.broadcast(flow.Control{Kind: flow.ControlWatermark})
}

func (t *Task) holding() bool { return slices.ContainsFunc(t.nodes, hasPendingOutput) }

func hasPendingOutput(n *node) bool {
	if h, ok := n.op.(operator.Holder); ok && h.Holding() {
		return true
	}
	p, ok := n.op.(operator.Planner)
	return ok && p.Plans()
}

// advance sets n's output watermark, and propagates it downstream.
func (t *Task) advance(n *node, w flow.Time) error {
	if w <= n.out {
		return nil
	}
	n.out = w
	if len(t.gates) == 0 && n == t.nodes[0] {
		n.ctx.Metrics.Watermark.Store(int64(w))
	}
	for _, c := range n.children {
		c.in = w
		c.ctx.Metrics.Watermark.Store(int64(w))
		t.enter(c)
		out, err := c.op.Watermark(w)
		if err != nil {
			return t.failure(c, err)
		}
		if err := t.advance(c, out); err != nil {
			return err
		}
	}
	for _, wr := range n.writers {
		if err := wr.Control(flow.Watermark(w)); err != nil {
			return t.failed(err)
		}
	}
	return nil
}

// broadcast sends a control record on all writers. For a watermark, each writer sends that of its own operator.
func (t *Task) broadcast(c flow.Control) error {
	for _, n := range t.nodes {
		for _, w := range n.writers {
			send := c
			if c.Kind == flow.ControlWatermark {
				send.Time = n.out
			}
			if err := w.Control(send); err != nil {
				return t.failed(err)
			}
		}
	}
	return nil
}

// endInput starts to propagate the end of input, which the head has already seen.
func (t *Task) endInput() error {
	t.ending = 1
	return t.endOperators()
}

// endOperators signals the end of input to the operators after the head, in order, so that each receives the final
// output of its predecessors. It pauses at an operator with pending output, and finally ends the task's output.
func (t *Task) endOperators() error {
	for ; !hasPendingOutput(t.nodes[t.ending-1]); t.ending++ {
		if t.ending == len(t.nodes) {
			return t.endOutput()
		}
		n := t.nodes[t.ending]
		t.enter(n)
		if err := n.op.EndInput(0); err != nil {
			return t.failure(n, err)
		}
	}
	return nil
}

// endOutput ends the task's output.
func (t *Task) endOutput() error {
	t.ended = true
	if t.stopping {
		if err := t.broadcast(stopMarker); err != nil {
			return err
		}
	}
	if err := t.broadcast(flow.Control{Kind: flow.ControlEnd}); err != nil {
		return err
	}
	if err := t.stateErr(); err != nil {
		return err
	}
	t.cfg.Listener.Drained()
	for _, l := range t.finalBarriers {
		if err := t.barrier(l.channel, l.barrier); err != nil {
			return err
		}
	}
	t.finalBarriers = nil
	return nil
}

// finalBarrier is a final barrier that arrived before the task had ended its output.
type finalBarrier struct {
	channel int
	barrier flow.Barrier
}

// toSource returns a command that calls f with the task's source, unless it has ended.
func (t *Task) toSource(f func(operator.SplitReceiver) error) func() error {
	return t.toSourceAlways(func(r operator.SplitReceiver) error {
		if t.ending > 0 {
			return nil
		}
		return f(r)
	})
}

// toSourceAlways returns a command that calls f with the task's source, if it has one.
func (t *Task) toSourceAlways(f func(operator.SplitReceiver) error) func() error {
	return func() error {
		if t.source == nil {
			return nil
		}
		t.pull.waiting = false
		t.enter(t.nodes[0])
		if err := f(t.source); err != nil {
			return t.failure(t.nodes[0], err)
		}
		return nil
	}
}

// AddSplits assigns splits to the task's source, which does not read until it has all of them. A stopped source accepts
// splits too: it does not read them, but later checkpoints must include them.
//
// An empty list tells the source that a split may follow.
func (t *Task) AddSplits(splits []operator.Split) {
	t.afterBarriers(t.toSourceAlways(func(r operator.SplitReceiver) error {
		if w, ok := r.(operator.SplitWaiter); ok && len(splits) == 0 {
			return w.Expect()
		}
		for _, s := range splits {
			if err := r.AddSplit(s); err != nil {
				return err
			}
		}
		if t.cfg.Transactional && t.cfg.Restored != 0 && t.ending == 0 && t.holdEpoch == 0 && !t.pull.on {
			t.deferral.inTransaction = true // Only a read shows whether a restored source owes records to the first checkpoint.
		}
		return nil
	}))
}

// NoMoreSplits tells the task's source that it gets no more splits.
func (t *Task) NoMoreSplits() { t.afterBarriers(t.toSource(operator.SplitReceiver.NoMoreSplits)) }

// NoSplitYet tells the task's source that no split is available now. reached is the event time that the source had
// reached before a restart, or 0.
func (t *Task) NoSplitYet(reached flow.Time) {
	t.afterBarriers(t.toSource(func(r operator.SplitReceiver) error {
		if w, ok := r.(operator.SplitWaiter); ok && reached != 0 {
			if err := w.Reached(reached); err != nil {
				return err
			}
		}
		return r.NoSplitYet()
	}))
}

// Align gives the task's source the minimum watermark of an alignment group.
func (t *Task) Align(group string, at flow.Time) {
	t.command(t.toSource(func(r operator.SplitReceiver) error { return r.Align(group, at) }))
}

// stopMarker precedes the end of an input if the job was stopped early. It is a barrier with epoch 0, which tasks of
// older releases ignore as a late barrier.
var stopMarker = flow.BarrierControl(flow.Barrier{})

// StopSource ends the task's source at the next transaction boundary, and stops the operators that produce records on
// their own. They are notified first, because the source's end of input may follow immediately.
func (t *Task) StopSource() {
	t.command(t.notifyStop)
	t.atBoundary(0, t.toSource(func(r operator.SplitReceiver) error {
		t.pull.settling = settling{}
		return r.Stop()
	}))
}

// notifyStop tells all operators except the source that the job is stopping. The request comes from the worker, or from
// an upstream stopMarker if that arrives first.
func (t *Task) notifyStop() error {
	if t.stopping || t.ended {
		return nil
	}
	t.stopping = true
	for _, n := range t.nodes {
		s, ok := n.op.(operator.Stopper)
		if !ok || t.source != nil && n == t.nodes[0] {
			continue
		}
		t.enter(n)
		if err := s.Stop(); err != nil {
			return t.failure(n, err)
		}
	}
	return nil
}
