package raft

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
)

// transport carries the Raft RPCs. On the leader it also records each follower's match index, which the library tracks
// but does not expose (hashicorp/raft, replication.go: replicateTo).
type transport struct {
	*hraft.NetworkTransport
	// incoming delivers the requests of other servers, after [Node.relay] has inspected them.
	incoming chan hraft.RPC
	// requests numbers the AppendEntries requests in the order in which they are sent.
	requests atomic.Uint64
	// abstains is set while this server may lack entries that it has acknowledged.
	abstains atomic.Bool
	// preVotePause is the delay before a refused pre-vote is repeated, unless closing is closed first.
	preVotePause time.Duration
	closing      <-chan struct{}

	mu      sync.Mutex
	term    uint64
	matches map[hraft.ServerID]match
	// accepted has the number of the latest request that each follower has accepted in the term.
	accepted map[hraft.ServerID]uint64
}

// match is the last index that a follower has acknowledged, and the time of that acknowledgement.
type match struct {
	index uint64
	at    time.Time
}

// Consumer returns the channel from which the library takes requests.
func (t *transport) Consumer() <-chan hraft.RPC { return t.incoming }

// checkResponder returns an error unless a response is from the server for which the request was meant.
//
// The library trusts whoever answers at an address. A server that has lost its disk returns there with a new ID, and would
// vote as its predecessor without having that one's log. A server that lacks committed entries could then be elected.
func checkResponder(id hraft.ServerID, at hraft.ServerAddress, response hraft.RPCHeader) error {
	if string(response.ID) != string(id) {
		return fmt.Errorf("the address %s of server %s now belongs to %s", at, id, response.ID)
	}
	return nil
}

// RequestVote asks a server for its vote.
func (t *transport) RequestVote(id hraft.ServerID, to hraft.ServerAddress, q *hraft.RequestVoteRequest, a *hraft.RequestVoteResponse) error {
	if t.abstains.Load() {
		return errAbstains
	}
	if err := t.NetworkTransport.RequestVote(id, to, q, a); err != nil {
		return err
	}
	return checkResponder(id, to, a.RPCHeader)
}

// AppendEntries sends entries to a follower, and records its match index.
func (t *transport) AppendEntries(id hraft.ServerID, to hraft.ServerAddress, q *hraft.AppendEntriesRequest, a *hraft.AppendEntriesResponse) error {
	request := t.requests.Add(1)
	if err := t.NetworkTransport.AppendEntries(id, to, q, a); err != nil {
		return err
	}
	if err := checkResponder(id, to, a.RPCHeader); err != nil || !a.Success {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if q.Term < t.term {
		return nil
	}
	if t.matches == nil || t.term != q.Term {
		t.term = q.Term
		t.matches = map[hraft.ServerID]match{}
		t.accepted = map[hraft.ServerID]uint64{}
	}
	t.accepted[id] = max(t.accepted[id], request)
	if entry := q.PrevLogEntry + uint64(len(q.Entries)); entry > 0 { // 0 for a heartbeat
		t.matches[id] = match{entry, time.Now()}
	}
	return nil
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
