package cdc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
)

func TestSnapshotProgress(t *testing.T) {
	var p Progress
	p.ReadSnapshot(30, 100)
	p.ReadSnapshot(12, 100)
	if got := *p.capture(3); got != (obs.Capture{RetainedBytes: -1, Tables: 3, SnapshotTables: 3, SnapshotRows: 42, SnapshotRowsEstimate: 100}) {
		t.Errorf("during the snapshot: %+v", got)
	}
	p.endSnapshot()
	if got := *p.capture(3); got != (obs.Capture{RetainedBytes: -1, Tables: 3}) {
		t.Errorf("after the snapshot: %+v", got)
	}
}

func TestLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Progress
		expect := func(when string, want time.Duration) {
			t.Helper()
			if got := p.capture(1).Lag; got != want {
				t.Errorf("%s: the lag is %v, not %v", when, got, want)
			}
		}
		// page ends the current page after a wait, and begins the next one.
		page := func(wait time.Duration, commit flow.Time, changes int) {
			time.Sleep(wait)
			p.EndPage(commit, changes)
			p.BeginPage()
		}
		expect("before the log is read", 0)
		p.BeginPage()
		page(0, 0, 0)
		expect("before the first transaction", 0)
		commit := flow.TimeOf(time.Now().Add(-time.Minute))
		page(0, commit, 1)
		expect("after an old transaction", time.Minute)
		page(2*time.Second, commit, 1)
		expect("within a large transaction", time.Minute+2*time.Second)
		page(caughtUpAfter/2, commit, 0)
		expect("after one keepalive message", time.Minute+2*time.Second)
		page(caughtUpAfter/2, commit, 0)
		expect("after nothing but keepalive messages", 0)
		page(time.Hour, flow.TimeOf(time.Now().Add(time.Hour-time.Second)), 0)
		expect("after a transaction on other tables", time.Second)
		time.Sleep(caughtUpAfter)
		expect("while the server is silent", 0)
		p.EndPage(flow.TimeOf(time.Now().Add(time.Minute)), 1)
		expect("with a server whose clock is ahead", 0)
		time.Sleep(time.Hour)
		expect("under backpressure", time.Hour)
	})
}
