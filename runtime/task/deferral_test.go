package task

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// transactionSource is a fakeSource that also logs split assignments and stop requests.
type transactionSource struct {
	fakeSource
	stopped bool
}

func (s *transactionSource) AddSplit(sp operator.Split) error { s.j.add("split %s", sp.ID); return nil }
func (s *transactionSource) Stop() error                      { s.j.add("stop"); s.stopped = true; return nil }

// Pull repeats the status of the last scripted read until the test provides the next one.
func (s *transactionSource) Pull() (operator.Pulled, error) {
	if s.stopped {
		return operator.Pulled{Ended: true}, nil
	}
	p := s.pulls[0]
	s.pulls[0].Worked = false
	if p.Worked {
		s.j.add("read, barrier pending: %t", s.BarrierPending())
	}
	return p, nil
}

func TestBarrierWaitsForTransaction(t *testing.T) {
	const inside, commit = true, false
	// setup returns a source task inside a transaction, and a function that makes it read one batch.
	setup := func(t *testing.T) (*rig, func(inTransaction bool)) {
		s := &transactionSource{}
		script := func(inTransaction bool) {
			status := operator.Status{Wait: true, InTransaction: inTransaction}
			s.pulls = []operator.Pulled{{Status: status, Worked: true, Watermark: flow.MinTime}}
		}
		r := newRigWith(t, "", func(r *rig) operator.Operator { s.j = r.journal; return s }, func(r *rig, c *Config) {
			c.Listener.Defer = func(e flow.Epoch) { r.add("defer %d", e) }
			c.Listener.Ack = func(flow.Epoch, []checkpoint.Committable, *checkpoint.TaskSnapshot) {}
		})
		script(inside)
		r.run().want("running; read, barrier pending: false")
		t.Cleanup(func() { r.Cancel(); <-r.done })
		return r, func(inTransaction bool) {
			r.Mail(func() error { script(inTransaction); r.Wake(); return nil })
		}
	}
	inBubble(t, "in order with split assignments", func(t *testing.T) {
		r, read := setup(t)
		r.AddSplits([]operator.Split{{ID: "before"}})
		r.InjectBarrier(flow.Barrier{Epoch: 1})
		r.AddSplits([]operator.Split{{ID: "after"}})
		r.InjectBarrier(flow.Barrier{Epoch: 2, Kind: flow.BarrierSavepoint})
		r.want("split before")
		read(inside)
		r.want("read, barrier pending: true")
		read(commit)
		r.want("read, barrier pending: true; out checkpoint 1; split after; out savepoint 2")
		r.InjectBarrier(flow.Barrier{Epoch: 3})
		r.want("out checkpoint 3")
	})
	inBubble(t, "only progress extends the timeout", func(t *testing.T) {
		r, read := setup(t)
		r.InjectBarrier(flow.Barrier{Epoch: 1})
		synctest.Wait()
		time.Sleep(time.Hour)
		r.Wake()
		r.want("")
		read(inside)
		r.want("read, barrier pending: true; defer 1")
		read(inside)
		r.want("read, barrier pending: true")
	})
	inBubble(t, "suspend", func(t *testing.T) {
		r, read := setup(t)
		r.Hold(flow.Barrier{Epoch: 1})
		r.want("")
		read(commit)
		r.want("read, barrier pending: true; out checkpoint 1")
		read(inside)
		r.want("")
	})
	inBubble(t, "aborted suspend", func(t *testing.T) {
		r, read := setup(t)
		r.Hold(flow.Barrier{Epoch: 1})
		r.AbortEpoch(1)
		r.want("")
		read(commit)
		r.want("read, barrier pending: false")
		read(inside)
		r.want("read, barrier pending: false")
	})
	inBubble(t, "stop", func(t *testing.T) {
		r, read := setup(t)
		r.StopSource()
		r.want("")
		read(commit)
		r.want("read, barrier pending: true; stop; out " + flow.Watermark(flow.MaxTime).String() + "; out checkpoint 0; out end; drained")
	})
}
