package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	hraft "github.com/hashicorp/raft"

	"github.com/weirflow/weir/internal/base/atomicfile"
)

// A server whose directory was deleted keeps its ID, but has forgotten the entries that it acknowledged. Its vote could elect
// a server that lacks committed entries, so it abstains from elections until it has a leader's whole log. It cannot take a new
// ID instead, because the ID also identifies its stream replicas.
//
// Options.Marker shows that the server has had a log, and intactKey in the stable store that it has lost nothing of it.
const intactKey = "LogIntact"

var errAbstains = errors.New("a server that has lost its Raft log takes no part in elections until a leader has restored that log")

func (s *storage) markIntact() error { return s.stable.Set([]byte(intactKey), []byte{1}) }

// hasLostLog also creates the marker. It does so after the key, so that a crash in between does not look like a loss.
func (s *storage) hasLostLog(o *Options) (bool, error) {
	if o.Marker == "" {
		return false, nil
	}
	owner, err := os.ReadFile(o.Marker)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if string(owner) == o.ID+"\n" {
		intact, err := s.stable.Get([]byte(intactKey))
		return len(intact) == 0, err
	}
	if err := s.markIntact(); err != nil {
		return false, err
	}
	return false, atomicfile.WriteFile(o.Marker, []byte(o.ID+"\n"), 0o600)
}

func (n *Node) lostLogError() error {
	return fmt.Errorf("%w; without a leader, run weir agent recover on a server that has its log; if none has, restore a backup, "+
		"or delete %s on all servers to start an empty cluster", errAbstains, n.o.Marker)
}

func (n *Node) endAbstention() error {
	if err := n.storage.markIntact(); err != nil {
		return fmt.Errorf("raft: record that the log is complete: %w", err)
	}
	n.network.abstains.Store(false)
	return nil
}

// answerAbstaining handles the requests that matter to a server that abstains, and reports whether this was one.
func (n *Node) answerAbstaining(r hraft.RPC) bool {
	switch q := r.Command.(type) {
	case *hraft.RequestVoteRequest, *hraft.RequestPreVoteRequest:
		r.Respond(nil, errAbstains)
		return true
	case *hraft.AppendEntriesRequest:
		if q.PrevLogEntry > 0 && len(q.Entries) < maxAppend { // It is no heartbeat, and reaches the end of the leader's log.
			n.appendLastEntries(r)
			return true
		}
	}
	return false
}

// appendLastEntries ends the abstention if the library accepts a request.
func (n *Node) appendLastEntries(r hraft.RPC) {
	answered := make(chan hraft.RPCResponse, 1)
	select {
	case n.network.incoming <- hraft.RPC{Command: r.Command, RespChan: answered}:
	case <-n.ended:
	}
	select {
	case answer := <-answered:
		if a, ok := answer.Response.(*hraft.AppendEntriesResponse); ok && a.Success {
			answer.Error = n.endAbstention()
		}
		r.Respond(answer.Response, answer.Error)
	case <-n.ended:
	}
}
