package raft

import (
	"fmt"
	"testing"
	"time"
)

// TestCaughtUp restarts a follower that has missed entries. It must not report that it has caught up before its
// registry has them, although it learns of the leader earlier.
func TestCaughtUp(t *testing.T) {
	cables := map[string]*cable{}
	c := newServers(t, func(o *Options) {
		cables[o.ID] = &cable{}
		o.testing.wrap = cables[o.ID].plug
	})
	leader := c.start("a", "b", "c")
	id := "a"
	if leader.ID() == id {
		id = "b"
	}
	c.kill(id)
	var last uint64
	for i := range 20 {
		last = c.event(leader, fmt.Sprint(i))
	}
	n := c.open(id, nil)
	await := func(want bool) {
		t.Helper()
		poll, late := time.NewTicker(time.Millisecond), time.After(patience)
		defer poll.Stop()
		for {
			now, ever := n.CaughtUp()
			if applied := n.Registry().Applied(); ever && applied < last {
				t.Fatalf("caught up at entry %d of %d", applied, last)
			}
			if now == want && ever {
				return
			}
			select {
			case <-poll.C:
			case <-late:
				t.Fatalf("now %v, ever %v; want %v, true", now, ever, want)
			}
		}
	}
	await(true)
	cables[id].cut.Store(true)
	await(false)
}
