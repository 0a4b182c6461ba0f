package task

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// inFlight is the records that an epoch has overtaken, on their way into its snapshot.
// The task fills it; when done is closed it belongs to the goroutine that writes.
type inFlight struct {
	epoch    flow.Epoch
	channels []checkpoint.Channel
	sections [][]byte // of the channels
	size     int
	books    []checkpoint.Entry
	pause    time.Duration // that it took to copy what was queued
	done     chan struct{}
}

// maxOvertaken bounds what one epoch may overtake, in bytes. One that would take more is
// given up: it would be the job's queues, many times over.
const maxOvertaken = 128 << 20

// errLost is why the snapshot of an epoch is given up of which a channel will not
// bring the barrier.
var errLost = errors.New("task: a newer barrier arrived before the barrier of this checkpoint")

// overtakes reports whether epochs may overtake here.
func (t *Task) overtakes() bool {
	return t.cfg.AlignTimeout > 0 && !t.cfg.Transactional && t.cfg.Snapshots != nil && len(t.gates) > 0
}

// setOvertaking tells the aligner of it.
func (t *Task) setOvertaking() {
	if !t.overtakes() {
		return
	}
	t.overtaking = true
	t.aligner.OvertakeAfter(t.cfg.AlignTimeout)
	for _, g := range t.gates {
		for c := range g.Gate.Channels() {
			if g.InLine {
				t.aligner.InLine(g.first + c)
			}
		}
	}
}

// pollBarriers tells the aligner of barriers that are queued, and lets an epoch overtake when
// it is time. It is done also when there is no credit and nothing can be read.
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

// barriersPending reports whether pollBarriers has something to do, and when it will have if nothing
// happens: MaxTime if never.
func (t *Task) barriersPending() (now bool, at flow.Time) {
	if !t.overtaking || len(t.replays) > 0 {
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

// barrier tells the aligner of a barrier that was read.
func (t *Task) barrier(channel int, b flow.Barrier) error {
	if t.overtaking {
		if err := t.apply(channel, t.aligner.Announce(channel, b, t.cfg.Now())); err != nil {
			return err
		}
	}
	return t.apply(channel, t.aligner.Barrier(channel, b))
}

// apply does what the aligner has decided.
func (t *Task) apply(channel int, d checkpoint.Decision) error {
	for _, e := range []flow.Epoch{d.Aborted, d.Dropped} {
		if e != 0 {
			t.cfg.Listener.Decline(e, "a newer barrier superseded it")
		}
	}
	if d.Dropped != 0 {
		t.dropOvertaken(d.Dropped, errLost)
	}
	if d.Unblock {
		t.unblock()
	}
	switch d.Verdict {
	case checkpoint.Wait:
		t.setBlocked(channel, true)
		if d.Barrier.Unaligned {
			// Its producer went ahead of records that have to come here first. Whoever brings
			// them may wait for credit of that producer.
			g := t.gateOf(channel)
			g.Gate.Lend(channel - g.first)
		}
	case checkpoint.Aligned:
		if err := t.epoch(d.Barrier, nil); err != nil {
			return err
		}
		t.moveClock(d.Barrier)
	case checkpoint.Overtake:
		t.overtaken = &inFlight{epoch: d.Barrier.Epoch, done: make(chan struct{})}
		if err := t.epoch(d.Barrier, t.overtaken); err != nil {
			return err
		}
		t.moveClock(d.Barrier)
	}
	return t.capture(d)
}

// capture logs and takes what the epoch has overtaken. Where that fails the epoch is
// given up, not the task.
func (t *Task) capture(d checkpoint.Decision) error {
	f := t.overtaken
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
		t.overtaken = nil
		close(f.done)
		return nil
	}
	t.boundOvertaken()
	return nil
}

// takeRecords puts the records of a channel into f.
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
	f.books = append(f.books, checkpoint.Entry{Account: checkpoint.AccountQueued, Operator: string(g.Edge.To), Port: int(g.Edge.Port),
		Index: g.Edge.Index, Producer: producer, Consumer: t.cfg.ID.Subtask, Records: in.Records, Sum: checkpoint.Sum(in.Sum)})
	return nil
}

// boundOvertaken gives up the epoch whose records become too many.
func (t *Task) boundOvertaken() {
	n := t.overtaken.size
	for i := range t.gates {
		n += t.gates[i].Gate.Logged()
	}
	if n > maxOvertaken {
		t.decline(t.overtaken.epoch, fmt.Errorf("the unaligned checkpoint has more than %d MB of in-flight records and is still growing: "+
			"the task has a large backlog, or a barrier is missing", maxOvertaken>>20))
	}
}

// decline declines an epoch that has overtaken records and cannot be completed.
func (t *Task) decline(e flow.Epoch, why error) {
	t.aligner.Abort(e)
	t.dropOvertaken(e, why)
	t.cfg.Log.Warn("checkpoint declined", "epoch", uint64(e), "err", why)
	t.cfg.Listener.Decline(e, fmt.Sprintf("task %s: %v", t.cfg.ID, why))
}

// dropOvertaken forgets what was logged for an epoch, and its snapshot.
func (t *Task) dropOvertaken(e flow.Epoch, why error) {
	if t.overtaken == nil || t.overtaken.epoch != e {
		return
	}
	t.overtaken = nil
	for i := range t.gates {
		t.gates[i].Gate.Unlog()
	}
	t.snapshots.drop(e, why)
}

// gateOf is the gate of one of the task's channels.
func (t *Task) gateOf(channel int) *gate {
	i, found := slices.BinarySearchFunc(t.gates, channel, func(g gate, c int) int { return g.first - c })
	if !found {
		i--
	}
	return &t.gates[i]
}
