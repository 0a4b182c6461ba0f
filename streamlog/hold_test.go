package streamlog

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func (r *rig) hold(name string, starts ...int64) Stream {
	r.t.Helper()
	st, err := r.Stream(name)
	r.must(err)
	r.must(r.SetHold(r.t.Context(), st, Hold{Name: "h", Holder: "source clicks", Starts: starts}))
	return st
}

func TestRetentionAsksForHeldRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, Config{"retention.ms": "1000"})
		st := r.hold("s")
		r.write(p, "a", "b", "c")
		r.must(r.sealActive(t.Context()))
		r.cutPower()
		time.AfterFunc(time.Minute, func() { r.must(r.Maintain(t.Context())) })
		r.AwaitHolds(t.Context(), r.AwaitHolds(t.Context(), ""))
		synctest.Wait()
		r.prints(r.Holds(st), "[{{h source clicks [0]} [3] false}]")
		r.must(r.Maintain(t.Context()))
		r.prints(r.OverdueRecords(st), "3")
		r.hold("s", 2)
		r.prints(r.OverdueRecords(st), "1")
		r.hold("s", 1)
		r.must(r.Maintain(t.Context()))
		r.expect(p, 2, "c")
		r.must(r.ReleaseHold(t.Context(), st, "h"))
		r.must(r.Maintain(t.Context()))
		r.expect(p, 3)
		r.prints(r.OverdueRecords(st), "0")
	})
}

func TestDeletionsWaitForHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		st := r.hold("s")
		r.write(p, "a", "b", "c")
		truncate := func() error { return r.DeleteRecords(t.Context(), map[Partition]int64{p: 2}) }
		if err := truncate(); !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "source clicks") {
			t.Fatalf("got %v, want an error that names the holder", err)
		}
		r.expect(p, 0, "a", "b", "c")
		time.AfterFunc(time.Second, func() { r.hold("s", r.Holds(st)[0].Wanted...) })
		r.must(truncate())
		r.fails(r.Delete(t.Context(), st), ErrHeld)
		r.prints(r.Holds(st), "[{{h source clicks [2]} [2] true}]")
		r.must(r.ReleaseHolds(t.Context(), st))
		r.hold("s")
		r.must(r.Delete(t.Context(), st))
	})
}

func TestCompactionWaitsForHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		st := r.hold("s")
		configure := func(c Config) {
			r.must(r.Alter(t.Context(), "s", false, func(st *Stream) error {
				st.Config = c
				return nil
			}))
		}
		r.put(p, "k=1", "k=2")
		r.must(r.sealActive(t.Context()))
		configure(eager())
		r.compactFully()
		r.expectCommitted(p, "0:k=1", "1:k=2")
		r.prints(r.Holds(st), "[{{h source clicks [0]} [0] true}]")
		r.prints(r.OverdueRecords(st), "2")
		r.must(r.ReleaseHold(t.Context(), st, "h"))
		r.prints(r.Holds(r.hold("s")), "[]")
		r.compactFully()
		r.expectCommitted(p, "1:k=2")
		configure(nil)
		r.prints(r.Holds(r.hold("s")), "[{{h source clicks [0]} [2] false}]")
	})
}
