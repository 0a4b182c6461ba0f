package raft

import (
	"sync"

	hraft "github.com/hashicorp/raft"
)

// catchUp tracks whether a follower has applied what the leader had committed when the two came into contact.
//
// Knowing the leader is not enough. Heartbeats reach a restarted server at once, but the leader retries replication
// with a back-off of up to ten seconds. The library's own commit index is no help either: on a follower it never
// exceeds the entries received so far. So the leader's commit index is read from the requests that it sends.
type catchUp struct {
	mu sync.Mutex
	// target is the first commit index received since this server last had no leader; 0 if there is none yet.
	target uint64
	// reached reports that target has been applied, and ever that some target was.
	reached, ever bool
}

// recordCommitIndex records the commit index in a request of the leader. That of a heartbeat is 0.
func (c *catchUp) recordCommitIndex(commit uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.target == 0 {
		c.target = commit
	}
}

// observe forgets the target when this server loses its leader: it may miss entries from then on.
func (c *catchUp) observe(o *hraft.Observation) bool {
	if l, ok := o.Data.(hraft.LeaderObservation); ok && l.LeaderID == "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.target = 0
		c.reached = false
	}
	return false
}

// relay passes incoming requests on to the library until the server has ended.
func (n *Node) relay() {
	for {
		select {
		case r := <-n.network.NetworkTransport.Consumer():
			if q, ok := r.Command.(*hraft.AppendEntriesRequest); ok && q.Term >= n.raft.CurrentTerm() {
				n.CaughtUp() // records that the previous target was reached, even if no caller asks
				n.catchUp.recordCommitIndex(q.LeaderCommitIndex)
			}
			if n.network.abstains.Load() && n.answerAbstaining(r) {
				continue
			}
			select {
			case n.network.incoming <- r:
			case <-n.ended:
				return
			}
		case <-n.ended:
			return
		}
	}
}

// CaughtUp reports whether the registry is up to date, apart from the usual replication delay: now, and at any time
// since this server started. Before ever is true, the registry may be empty or arbitrarily old.
func (n *Node) CaughtUp() (now, ever bool) {
	_, leads := n.Leading()
	c := &n.catchUp
	c.mu.Lock()
	target, reached := c.target, c.reached
	c.mu.Unlock()
	reached = reached || target != 0 && n.applied(target)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached = c.reached || reached && c.target == target
	c.ever = c.ever || c.reached || leads
	return c.reached || leads, c.ever
}

// applied reports whether the registry holds every command up to a log index.
func (n *Node) applied(index uint64) bool {
	if n.raft.AppliedIndex() < index { // AppliedIndex also counts entries that are only queued for the registry
		return false
	}
	for ; index > n.o.Registry.Applied(); index-- {
		var entry hraft.Log
		if n.storage.logs.GetLog(index, &entry) != nil {
			return true // compacted into a snapshot, which the library restores before it advances AppliedIndex
		}
		if entry.Type == hraft.LogCommand {
			return false
		}
	}
	return true
}
