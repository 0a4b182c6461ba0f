package task

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

func stand(e flow.Epoch, at flow.Time) flow.Control {
	return flow.BarrierControl(flow.Barrier{Epoch: e, Clock: at})
}

// TestClock advances a job's clock with barriers: timers fire after the barrier that makes them due and before the
// next, regardless of the machine's clock.
func TestClock(t *testing.T) {
	inBubble(t, "timers", func(t *testing.T) {
		r := newRig(t, "a b", nil, 1)
		a, b := r.probes[0], r.probes[1]
		times := 0
		a.on = func(call string) error {
			switch {
			case call == "open":
				r.WakeAt(a, 5_000_000)
			case call == "time" && times < 2:
				times++
				r.WakeAt(a, 5_000_000) // due already
				return a.out.Send(&flow.Batch[int]{Values: []int{times}})
			}
			return nil
		}
		b.on = func(call string) error {
			if call == "receive" {
				r.WakeAt(b, r.Now())
			}
			return nil
		}
		r.run()
		r.take()
		r.control(0, 0, stand(1, 1_000_000))
		r.want("a barrier 1; b barrier 1; out checkpoint 1 at 1970-01-01T00:00:01Z; ack 1 [a@1 b@1]")
		time.Sleep(time.Minute)
		r.want("")
		r.control(0, 0, stand(2, 5_000_000))
		r.want("a barrier 2; b barrier 2; out checkpoint 2 at 1970-01-01T00:00:05Z; ack 2 [a@1 b@1 a@2 b@2]; " +
			"a time 5000000; b receive [1]; out [1]; b time 5000000; " +
			"a time 5000000; b receive [2]; out [2]; b time 5000000; a time 5000000")
		// What is set before a barrier is done before it.
		r.Mail(func() error {
			times = 1
			r.WakeAt(a, 2)
			r.control(0, 0, stand(3, 5_000_000))
			return nil
		})
		r.want("a time 5000000; b receive [2]; out [2]; b time 5000000; a time 5000000; " +
			"a barrier 3; b barrier 3; out checkpoint 3 at 1970-01-01T00:00:05Z; ack 3 [a@1 b@1 a@2 b@2 a@3 b@3]")
		// Time passes again, and has not gone back.
		r.control(0, 0, stand(4, 300_000_000), barrier(5))
		r.want("a barrier 4; b barrier 4; out checkpoint 4 at 1970-01-01T00:05:00Z; ack 4 [a@1 b@1 a@2 b@2 a@3 b@3 a@4 b@4]; " +
			"a barrier 5; b barrier 5; out checkpoint 5; ack 5 [a@1 b@1 a@2 b@2 a@3 b@3 a@4 b@4 a@5 b@5]")
		r.Mail(func() error { r.WakeAt(b, 301_000_000); return nil })
		synctest.Wait()
		time.Sleep(time.Second)
		r.want("b time 301000000")
		r.Cancel()
		<-r.done
	})
	inBubble(t, "restored", func(t *testing.T) {
		r := newRigWith(t, "a", nil, func(_ *rig, c *Config) { c.Clock, c.Restored = 7, 3 }, 1).run()
		r.want("a open; running; a time 7")
		r.Cancel()
		<-r.done
	})
}

// TestSettled pauses a source until a checkpoint is committed that follows its records and has a frozen clock.
func TestSettled(t *testing.T) {
	settled := operator.Pulled{Status: operator.Settled(50), Watermark: flow.MinTime, Worked: true}
	inject := func(r *rig, e flow.Epoch, at flow.Time) { r.InjectBarrier(flow.Barrier{Epoch: e, Clock: at}) }
	setup := func(t *testing.T) (*rig, *fakeSource) {
		f := &fakeSource{pulls: []operator.Pulled{settled}}
		r := newRigWith(t, "", func(r *rig) operator.Operator { f.j = r.journal; return f }, func(r *rig, c *Config) {
			c.Listener.Settle = func(at flow.Time) { r.add("settle at %d", at) }
			c.Listener.Ack = func(flow.Epoch, []checkpoint.Committable, *checkpoint.TaskSnapshot) {}
		})
		r.run()
		r.want("running; pull; out [1]; settle at 50")
		return r, f
	}
	inBubble(t, "moves the clock", func(t *testing.T) {
		r, f := setup(t)
		r.Wake()
		r.AddSplits([]operator.Split{{ID: "s"}})
		inject(r, 1, 0) // it was already in progress
		r.Committed(1)
		r.want("out checkpoint 1")
		inject(r, 2, 50)
		r.want("out checkpoint 2 at 1970-01-01T00:00:00.00005Z; settle at 50")
		r.Committed(2)
		r.want("")
		f.pulls = []operator.Pulled{settled}
		inject(r, 3, 50)
		r.want("out checkpoint 3 at 1970-01-01T00:00:00.00005Z")
		r.Committed(3)
		r.want("pull; out [1]; settle at 50")
		inject(r, 4, 50) // is aborted
		inject(r, 5, 50)
		r.want("out checkpoint 4 at 1970-01-01T00:00:00.00005Z; out checkpoint 5 at 1970-01-01T00:00:00.00005Z")
		r.Committed(5)
		r.want("pull")
		r.Cancel()
		<-r.done
	})
	inBubble(t, "stopped", func(t *testing.T) {
		r, f := setup(t)
		f.pulls = []operator.Pulled{{Ended: true, Watermark: 4}}
		r.StopSource()
		r.want("pull; out watermark max; out checkpoint 0; out end; drained")
		r.Cancel()
		<-r.done
	})
}
