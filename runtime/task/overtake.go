package task

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// inFlight holds the in-flight records of an unaligned checkpoint: those that its barrier has overtaken. The task fills
// it; once done is closed, it belongs to the snapshot writer.
type inFlight struct {
	epoch    flow.Epoch
	channels []checkpoint.Channel
	sections [][]byte // one for each channel
	size     int
	counts   []checkpoint.Entry
	pause    time.Duration // the time spent copying queued records
	done     chan struct{}
}

// maxInFlightBytes bounds the in-flight records of one checkpoint. It is many times the size of the job's buffers, so a
// checkpoint that exceeds it is declined.
const maxInFlightBytes = 128 << 20

// errSuperseded aborts an unaligned snapshot whose barrier will never arrive on some channel.
var errSuperseded = errors.New("task: a newer barrier arrived before the barrier of this checkpoint")

// allowsUnaligned reports whether this task may take unaligned checkpoints.
func (t *Task) allowsUnaligned() bool {
	return t.cfg.AlignTimeout > 0 && !t.cfg.Transactional && t.cfg.Snapshots != nil && len(t.gates) > 0
}

// configureUnaligned enables unaligned checkpoints in the aligner, if they are allowed.
func (t *Task) configureUnaligned() {
	if !t.allowsUnaligned() {
		return
	}
	t.unaligned = true
	t.aligner.OvertakeAfter(t.cfg.AlignTimeout)
	for _, g := range t.gates {
		for c := range g.Gate.Channels() {
			if g.InLine {
				t.aligner.InLine(g.first + c)
			}
		}
	}
}

// pollBarriers announces queued barriers to the aligner, and switches to an unaligned checkpoint after the timeout. It
// also runs under backpressure, when the task reads no input.
func (t *Task) pollBarriers() error {
	for i := range t.gates {
		g := &t.gates[i]
		if !g.Gate.HasBarriers() {
			continue
		}
		t.arrivals = g.Gate.Barriers(t.arrivals[:0])
		for _, a := range t.arrivals {
			c := g.first + a.Channel
			if err := t.apply(c, t.aligner.Announce(c, a.Barrier, t.cfg.Now())); err != nil {
				return err
			}
		}
	}
	if at, ok := t.aligner.Next(); ok {
		if now := t.cfg.Now(); at <= now {
			return t.apply(0, t.aligner.Tick(now))
		}
	}
	return nil
}

// barriersPending reports whether pollBarriers has work now, and otherwise its next deadline, or MaxTime.
func (t *Task) barriersPending() (now bool, at flow.Time) {
	if !t.unaligned || len(t.replays) > 0 {
		return false, flow.MaxTime
	}
	for i := range t.gates {
		if t.gates[i].Gate.HasBarriers() {
			return true, 0
		}
	}
	if at, ok := t.aligner.Next(); ok {
		return false, at
	}
	return false, flow.MaxTime
}

// barrier passes a barrier that was read from a channel to the aligner.
func (t *Task) barrier(channel int, b flow.Barrier) error {
	if t.unaligned {
		if err := t.apply(channel, t.aligner.Announce(channel, b, t.cfg.Now())); err != nil {
			return err
		}
	}
	return t.apply(channel, t.aligner.Barrier(channel, b))
}

// apply executes a decision of the aligner.
func (t *Task) apply(channel int, d checkpoint.Decision) error {
	for _, e := range []flow.Epoch{d.Aborted, d.Dropped} {
		if e != 0 {
			t.cfg.Listener.Decline(e, errors.New("a newer barrier superseded it"))
		}
	}
	if d.Dropped != 0 {
		t.dropInFlight(d.Dropped, errSuperseded)
	}
	if d.Unblock {
		t.unblock()
	}
	switch d.Verdict {
	case checkpoint.Wait:
		t.setBlocked(channel, true)
		if d.Barrier.Unaligned {
			// The producer has overtaken records that must reach this task first. Their sender may be waiting for credit from
			// that producer, so extra credit avoids a deadlock.
			g := t.gateOf(channel)
			g.Gate.Lend(channel - g.first)
		}
	case checkpoint.Aligned:
		if err := t.takeCheckpoint(d.Barrier, nil); err != nil {
			return err
		}
		t.moveClock(d.Barrier)
	case checkpoint.Overtake:
		t.inFlight = &inFlight{epoch: d.Barrier.Epoch, done: make(chan struct{})}
		if err := t.takeCheckpoint(d.Barrier, t.inFlight); err != nil {
			return err
		}
		t.moveClock(d.Barrier)
	}
	return t.capture(d)
}

// capture logs and collects the in-flight records. If collecting fails, it declines the checkpoint, and the task
// continues.
func (t *Task) capture(d checkpoint.Decision) error {
	f := t.inFlight
	if f == nil || len(d.Log)+len(d.Take) == 0 {
		return nil
	}
	began := time.Now()
	for _, c := range d.Log {
		g := t.gateOf(c)
		if err := g.Gate.Log(c - g.first); err != nil {
			return t.failed(err)
		}
	}
	for _, c := range d.Take {
		if err := t.takeRecords(f, c); err != nil {
			t.decline(f.epoch, err)
			return nil
		}
	}
	f.pause += time.Since(began)
	if d.Complete {
		t.inFlight = nil
		close(f.done)
		return nil
	}
	t.limitInFlight()
	return nil
}

// takeRecords adds a channel's in-flight records to f.
func (t *Task) takeRecords(f *inFlight, channel int) error {
	g := t.gateOf(channel)
	c := channel - g.first
	in, err := g.Gate.Take(c, f.epoch)
	if err != nil {
		return fmt.Errorf("in-flight records: %w", err)
	}
	if in.Records == 0 {
		return nil
	}
	producer := c
	if g.Forward {
		producer = t.cfg.ID.Subtask
	}
	f.channels = append(f.channels, checkpoint.Channel{To: string(g.Edge.To), Port: int(g.Edge.Port), Index: g.Edge.Index,
		Exchange: uint8(g.Exchange), Producer: producer, Records: in.Records, Offset: int64(f.size), Length: int64(len(in.Data))})
	f.sections = append(f.sections, in.Data)
	f.size += len(in.Data)
	f.counts = append(f.counts, checkpoint.Entry{Account: checkpoint.AccountQueued, Operator: string(g.Edge.To), Port: int(g.Edge.Port),
		Index: g.Edge.Index, Producer: producer, Consumer: t.cfg.ID.Subtask, Records: in.Records, Sum: checkpoint.Sum(in.Sum)})
	return nil
}

// limitInFlight declines a checkpoint whose in-flight records exceed maxInFlightBytes.
func (t *Task) limitInFlight() {
	n := t.inFlight.size
	for i := range t.gates {
		n += t.gates[i].Gate.Logged()
	}
	if n > maxInFlightBytes {
		t.decline(t.inFlight.epoch, fmt.Errorf("the unaligned checkpoint has more than %d MB of in-flight records and is still growing: "+
			"the task has a large backlog, or a barrier is missing", maxInFlightBytes>>20))
	}
}

// decline declines an unaligned checkpoint that cannot be completed.
func (t *Task) decline(e flow.Epoch, why error) {
	t.aligner.Abort(e)
	t.dropInFlight(e, why)
	t.cfg.Log.Warn("checkpoint declined", "epoch", uint64(e), "err", why)
	t.cfg.Listener.Decline(e, fmt.Errorf("task %s: %w", t.cfg.ID, why))
}

// dropInFlight discards the logged records and the snapshot of an unaligned checkpoint.
func (t *Task) dropInFlight(e flow.Epoch, why error) {
	if t.inFlight == nil || t.inFlight.epoch != e {
		return
	}
	t.inFlight = nil
	for i := range t.gates {
		t.gates[i].Gate.Unlog()
	}
	t.snapshots.drop(e, why)
}

// gateOf returns the gate that a channel belongs to.
func (t *Task) gateOf(channel int) *gate {
	i, found := slices.BinarySearchFunc(t.gates, channel, func(g gate, c int) int { return g.first - c })
	if !found {
		i--
	}
	return &t.gates[i]
}
