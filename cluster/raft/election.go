package raft

import (
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"
)

// firstElection is the delay before a single server elects itself, and before a new cluster elects its first leader.
const firstElection = 50 * time.Millisecond

// watchContact starts an election as soon as the leader has been silent for the election timeout.
//
// The library looks only once in every one to two timeouts, so it notices a dead leader after one to three. A timeout that
// tolerates a stall of a second would then stop the cluster for up to four. The followers take turns instead of waiting at
// random, which avoids split votes as well. The library still decides whether the timeout has passed.
func (n *Node) watchContact() {
	wait := firstElection
	if len(n.Servers()) > 1 { // A leader probably exists. If so, the other servers refuse the pre-vote.
		wait = n.o.Heartbeat/2 + n.electionTurn()
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-n.closing:
			return
		case <-n.bootstrapped:
			timer.Reset(firstElection)
		case <-timer.C:
			wait = time.Until(n.raft.LastContact().Add(n.o.Heartbeat + n.electionTurn()))
			if wait <= 0 {
				wait = n.o.Heartbeat
				n.checkLeaderNow()
			}
			timer.Reset(wait)
		}
	}
}

// electionTurn returns how long this server waits after the timeout. By default the step is above 100 ms, by which the
// followers' last contacts may differ.
func (n *Node) electionTurn() time.Duration {
	leader, _ := n.Leader()
	before := slices.DeleteFunc(n.members(), func(m member) bool { return m.NonVoter || m.ID == leader || m.ID >= n.o.ID })
	return time.Duration(len(before)) * n.o.Heartbeat / 10
}

// checkLeaderNow makes a follower check its last contact, which the library does whenever its timeout is lowered.
func (n *Node) checkLeaderNow() {
	if n.raft.State() != hraft.Follower || !n.Started() {
		return
	}
	config := n.raft.ReloadableConfig()
	for _, timeout := range []time.Duration{n.o.Heartbeat + 1, n.o.Heartbeat} {
		config.HeartbeatTimeout = timeout
		if err := n.raft.ReloadConfig(config); err != nil {
			n.o.Logger.Error("raft: cannot check the contact with the leader", "error", err)
		}
	}
}

// RequestPreVote asks again after a refusal. The first candidate is refused by the followers whose turn has not come. If it
// has the longest log, none of them can win, and the library would wait for another one to two timeouts.
func (t *transport) RequestPreVote(id hraft.ServerID, to hraft.ServerAddress, q *hraft.RequestPreVoteRequest, a *hraft.RequestPreVoteResponse) error {
	if t.abstains.Load() {
		return errAbstains
	}
	ask := func() error {
		if err := t.NetworkTransport.RequestPreVote(id, to, q, a); err != nil {
			return err
		}
		return checkResponder(id, to, a.RPCHeader)
	}
	if err := ask(); err != nil || a.Granted || a.Term > q.Term {
		return err
	}
	select {
	case <-time.After(t.preVotePause):
		return ask()
	case <-t.closing:
		return nil
	}
}
