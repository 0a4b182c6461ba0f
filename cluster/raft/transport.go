package raft

import (
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
)

// transport carries what servers say to each other, and notes while this one leads how much of the log the others have:
// the library knows, and doesn't tell (hashicorp/raft, replication.go: replicateTo).
type transport struct {
	*hraft.NetworkTransport
	// incoming are the requests of other servers, after [Node.relay] has seen them.
	incoming chan hraft.RPC

	mu    sync.Mutex
	term  uint64
	knows map[hraft.ServerID]known
}

// known is the newest entry that a server was heard to have, and when that was.
type known struct {
	entry uint64
	at    time.Time
}

// Consumer returns the channel from which the library takes requests.
func (t *transport) Consumer() <-chan hraft.RPC { return t.incoming }

// AppendEntries is how a leader sends the log.
func (t *transport) AppendEntries(id hraft.ServerID, to hraft.ServerAddress, q *hraft.AppendEntriesRequest, a *hraft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, to, q, a)
	if entry := q.PrevLogEntry + uint64(len(q.Entries)); err == nil && a.Success && entry > 0 { // heartbeats have none
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.knows == nil || t.term != q.Term {
			t.term = q.Term
			t.knows = map[hraft.ServerID]known{}
		}
		t.knows[id] = known{entry, time.Now()}
	}
	return err
}

// has is the newest entry that a server has by what it has said within this time; 0: it has said nothing.
func (t *transport) has(id hraft.ServerID, within time.Duration) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.knows[id]; time.Since(k.at) <= within {
		return k.entry
	}
	return 0
}
