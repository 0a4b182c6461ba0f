package raft

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"time"
)

func newMarkedServers(t *testing.T) *servers {
	dir := t.TempDir()
	return newServers(t, func(o *Options) {
		o.Marker = filepath.Join(dir, o.ID)
		o.Heartbeat = slowHeartbeat
	})
}

// An entry is on two of three servers. One of them is down, and the other returns with its ID but without its log.
func TestLostLogDoesNotVote(t *testing.T) {
	c := newMarkedServers(t)
	first := c.event(c.start("a", "b", "c"), "first")
	c.reach(c.nodes["b"], first)
	c.kill("b")
	committed := c.event(c.nodes["a"], "committed")
	c.kill("a")
	c.kill("c")
	c.dirs["c"] = t.TempDir()
	c.open("c", nil)
	c.kill("c") // A restart must not end the abstention.
	emptied := c.open("c", nil)
	logged := &lines{}
	b := c.open("b", func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(logged, nil)) })
	logged.wait(t, "has lost its Raft log")
	<-time.After(2 * b.o.Heartbeat)
	if id, _ := b.Leader(); id != "" {
		t.Fatalf("%s was elected without the committed entry", id)
	}
	c.open("a", nil)
	c.reach(emptied, committed)
	if texts := c.texts(emptied); len(texts) != 2 {
		t.Errorf("the events are %q, want both", texts)
	}
	for deadline := time.Now().Add(time.Minute); emptied.network.abstains.Load(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the server has caught up, and still abstains")
		}
	}
	c.kill("a")
	c.kill("c")
	if c.open("c", nil).network.abstains.Load() {
		t.Error("the server abstains again after a restart")
	}
}

func TestLostLogBootstrapsOnlyAlone(t *testing.T) {
	c := newMarkedServers(t)
	c.open("a", nil)
	c.kill("a")
	c.dirs["a"] = t.TempDir()
	a := c.open("a", func(o *Options) { o.Expect = 3 })
	err := a.Bootstrap(t.Context(), []Seen{{ID: "b", State: Alive, Expect: 3}, {ID: "c", State: Alive, Expect: 3}})
	if !errors.Is(err, errAbstains) || a.Started() {
		t.Fatalf("one of three: %v", err)
	}
	c.kill("a")
	a = c.open("a", nil)
	if err := a.Bootstrap(t.Context(), nil); err != nil || !a.Started() || a.network.abstains.Load() {
		t.Fatalf("a single server: %v", err)
	}
}
