package raft

import (
	"log/slog"
	"testing"
	"time"
)

// slowHeartbeat lets a leader with a single follower keep its quorum on a busy machine.
const slowHeartbeat = time.Second

// An entry is on two of three servers. One of them is down, and the other returns at its address with an empty disk. If
// its vote counted, the third server would be elected without the entry.
func TestEmptyDiskDoesNotVoteAsItsPredecessor(t *testing.T) {
	c := newServers(t, func(o *Options) { o.Heartbeat = slowHeartbeat })
	first := c.event(c.start("a", "b", "c"), "first")
	c.reach(c.nodes["b"], first)
	c.kill("b")
	committed := c.event(c.nodes["a"], "committed")
	c.reach(c.nodes["a"], committed)
	c.kill("a")
	c.kill("c")
	c.addrs["new"] = c.addrs["c"]
	c.dirs["new"] = t.TempDir()
	c.open("new", nil)
	logged := &lines{}
	b := c.open("b", func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(logged, nil)) })
	logged.wait(t, "now belongs to new")
	<-time.After(2 * b.o.Heartbeat)
	if id, _ := b.Leader(); id != "" {
		t.Fatalf("%s was elected without a quorum", id)
	}
	c.open("a", nil)
	c.reach(b, committed)
	if texts := c.texts(b); len(texts) != 2 {
		t.Errorf("the events are %q, want both", texts)
	}
}
