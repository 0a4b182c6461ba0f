package obs

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBacklogIsMeasuredOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		o := r.Operator(&Task{}, "1", "in", "source", 0)
		var calls, delay atomic.Int64
		var failing atomic.Bool
		stop := o.WatchBacklog(t.Context(), func(ctx context.Context) (Backlog, error) {
			n, fails := calls.Add(1), failing.Load()
			select {
			case <-time.After(time.Duration(delay.Load())):
			case <-ctx.Done():
				return Backlog{}, ctx.Err()
			}
			if fails {
				return Backlog{}, errors.New("no broker")
			}
			return Backlog{Amount: 10 * n, Unit: BacklogRecords}, nil
		})
		// read scrapes after a pause. An amount of 0 stands for an unknown backlog.
		read := func(what string, pause, wantWait time.Duration, wantCalls, wantAmount int64) {
			t.Helper()
			time.Sleep(pause)
			began := time.Now()
			r.MeasureBacklogs()
			if b := o.Backlog(); time.Since(began) != wantWait || calls.Load() != wantCalls || b.Amount != wantAmount || (b.Unit == BacklogUnknown) != (wantAmount == 0) {
				t.Fatalf("%s: %+v after %v and %d calls", what, b, time.Since(began), calls.Load())
			}
		}
		read("nothing is measured before the first read", time.Hour, 0, 1, 10)
		read("a recent value is reused", backlogInterval/2, 0, 1, 10)
		read("an old value is replaced", backlogInterval, 0, 2, 20)
		delay.Store(int64(5 * time.Second))
		read("a slow measurement delays the read only briefly", backlogInterval, backlogWait, 3, 20)
		read("measurements do not overlap", 2*time.Second, 0, 3, 20)
		delay.Store(0)
		failing.Store(true)
		read("the slow result arrives, and survives an error", 5*time.Second, 0, 4, 30)
		read("the value expires", backlogExpiry, 0, 5, 0)
		failing.Store(false)
		read("it recovers", backlogInterval, 0, 6, 60)
		delay.Store(int64(time.Hour))
		read("a measurement hangs", backlogInterval, backlogWait, 7, 60)
		began := time.Now()
		stop()
		if time.Since(began) != 0 {
			t.Errorf("stop took %v", time.Since(began))
		}
		read("a closed reader has no backlog", time.Minute, 0, 7, 0)
	})
}
