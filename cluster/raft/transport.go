package raft

import (
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// transport carries the Raft RPCs. On the leader it also records each follower's match index, which the library tracks
// but does not expose (hashicorp/raft, replication.go: replicateTo).
type transport struct {
	*hraft.NetworkTransport
	// incoming delivers the requests of other servers, after [Node.relay] has inspected them.
	incoming chan hraft.RPC

	mu      sync.Mutex
	term    uint64
	matches map[hraft.ServerID]match
}

// match is the last index that a follower has acknowledged, and the time of that acknowledgement.
type match struct {
	index uint64
	at    time.Time
}

// Consumer returns the channel from which the library takes requests.
func (t *transport) Consumer() <-chan hraft.RPC { return t.incoming }

// AppendEntries sends entries to a follower, and records its match index.
func (t *transport) AppendEntries(id hraft.ServerID, to hraft.ServerAddress, q *hraft.AppendEntriesRequest, a *hraft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, to, q, a)
	if entry := q.PrevLogEntry + uint64(len(q.Entries)); err == nil && a.Success && entry > 0 { // 0 for a heartbeat
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.matches == nil || t.term != q.Term {
			t.term = q.Term
			t.matches = map[hraft.ServerID]match{}
		}
		t.matches[id] = match{entry, time.Now()}
	}
	return err
}

// matchIndex returns a follower's match index, or 0 if it has acknowledged nothing within the given time.
func (t *transport) matchIndex(id hraft.ServerID, within time.Duration) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.matches[id]; time.Since(k.at) <= within {
		return k.index
	}
	return 0
}
