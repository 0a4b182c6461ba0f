package raft

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/weirflow/weir/cluster/registry"
)

// TestRecover loses two of three servers. The third commits nothing until Recover, and then runs alone with all
// committed entries.
func TestRecover(t *testing.T) {
	c := newServers(t, func(o *Options) { o.SnapshotEvery = 8 })
	leader := c.start("a", "b", "c")
	for i := range 20 {
		c.event(leader, fmt.Sprint(i))
	}
	last := c.event(leader, "last")
	c.reach(c.nodes["a"], last)
	if _, err := Recover(c.dirs["a"], "a", false); err == nil {
		t.Fatal("a server that runs was recovered")
	}
	for _, id := range []string{"b", "c", "a"} {
		c.kill(id)
	}
	if _, err := Recover(c.dirs["a"], "x", false); err == nil {
		t.Fatal("a server that never was there was recovered")
	}
	n := c.open("a", nil)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if _, err := n.Apply(ctx, &registry.AddEvent{Kind: "k"}, ""); err == nil {
		t.Fatal("one of three decides")
	}
	c.kill("a")
	for _, dry := range []bool{true, false} {
		r, err := Recover(c.dirs["a"], "a", dry)
		if err != nil || r.Lost != 0 || r.Entries < last || len(r.Others) != 2 || r.Others[0] != (Server{"b", c.addrs["b"]}) {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	n = c.open("a", nil)
	for c.leader() != n { // what was said before
	}
	if got := c.texts(n); len(got) != 21 || got[20] != "last" {
		t.Fatal(got)
	}
	// Another takes the place of those that are lost.
	last = c.event(n, "after")
	d := c.open("d", nil)
	c.vote(n, Seen{ID: "d", Name: "d", Addr: d.Addr(), State: Alive})
	c.reach(d, last)
}

// vote has the leader take a server in until that has a vote.
func (c *servers) vote(leader *Node, s Seen) {
	c.t.Helper()
	for late := time.After(patience); ; {
		if err := leader.Repair(c.t.Context(), []Seen{s}); err != nil {
			c.t.Fatal(err)
		}
		if all := leader.members(); len(all) > 1 && voters(all) == len(all) {
			return
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-late:
			c.t.Fatalf("server %s gets no vote", s.ID)
		}
	}
}

// TestClosedPort: a one-server cluster keeps committing after it adds an unreachable server. It logs the likely cause,
// and promotes that server once it has caught up.
func TestClosedPort(t *testing.T) {
	said := &lines{}
	c := newServers(t, func(o *Options) {
		o.testing.catchUpWarningAfter, o.Logger = 50*time.Millisecond, slog.New(slog.NewTextHandler(said, nil))
	})
	leader := c.start("a")
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := Seen{ID: "b", Name: "b", Addr: closed.Addr().String(), State: Alive}
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	for i := range 30 { // more than a follower may lack
		if err := leader.Repair(t.Context(), []Seen{b}); err != nil {
			t.Fatal(err)
		}
		if _, err := leader.Apply(t.Context(), &registry.AddEvent{Kind: "k", Text: fmt.Sprint(i)}, ""); err != nil {
			t.Fatal("nothing is decided any more:", err)
		}
		<-time.After(5 * time.Millisecond)
	}
	if n := said.wait(t, "the listen.rpc port plus one"); n != 1 {
		t.Errorf("that was said %d times", n)
	}
	if all := leader.members(); len(all) != 2 || voters(all) != 1 {
		t.Fatalf("%+v", all)
	}
	c.addrs["b"], c.dirs["b"] = b.Addr, t.TempDir()
	n := c.open("b", nil)
	c.vote(leader, b)
	c.reach(n, c.event(leader, "after"))
	// One that has left before it had a vote is forgotten.
	d := Seen{ID: "d", Name: "d", Addr: "127.0.0.1:1", State: Alive}
	for _, d.State = range []Presence{Alive, Left} {
		if err := leader.Repair(t.Context(), []Seen{b, d}); err != nil {
			t.Fatal(err)
		}
	}
	if all := leader.members(); len(all) != 2 {
		t.Errorf("%+v", all)
	}
}
