package streamlog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMaintenanceUnderShortLivedLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		expiring := r.create("expiring", 1, Config{"retention.ms": "1000"})
		compacted := r.create("compacted", 1, eager())
		r.write(expiring, numbered(100, 1000)...)
		r.put(compacted, "a=1", "a=2")
		r.options.MaintenanceInterval = 0 // the default
		for range 3 {
			r.cutPower()
			time.Sleep(2 * time.Second)
		}
		r.expect(expiring, 100)
		r.expectCommitted(compacted, "1:a=2")
		if size := r.diskBytes(); size > 10_000 {
			t.Errorf("the files still have %d bytes", size)
		}
	})
}
