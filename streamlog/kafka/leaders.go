package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
)

const (
	// movePatience is how long a request waits for partitions that are arriving or leaving. Without the wait, the client
	// would learn of no new leader, and would back off for much longer than a move takes.
	movePatience = time.Second
	// impatience is how long a connection does not wait after it has waited in vain, so that one partition without a
	// leader does not slow the others down.
	impatience = 10 * time.Second
	// anyEpoch is the leader epoch of a request that names none.
	anyEpoch = -1
	noBroker = -1
)

// find returns the server that leads a partition. If there is none, it returns the latest leader that any of them knows.
func (set *shardSet) find(name streamlog.Partition) (*Server, streamlog.Leader, error) {
	latest := streamlog.Leader{Epoch: anyEpoch}
	var missing error
	for _, s := range set.servers {
		leader, err := s.log.Leader(name)
		switch {
		case err != nil:
			missing = err
		case leader.Local && leader.Epoch >= latest.Epoch && !s.hasEnded():
			return s, leader, nil
		case leader.Epoch > latest.Epoch:
			latest = leader
		}
	}
	if latest.Epoch == anyEpoch && missing != nil {
		return nil, latest, missing
	}
	return nil, latest, streamlog.ErrNotLeader
}

// leaderNow is like leaderFor without an epoch, but never waits.
func (c *connection) leaderNow(name streamlog.Partition) (*Server, error) {
	if !c.spread {
		return c.Server, nil
	}
	at, _, err := c.shards.find(name)
	return at, err
}

// leaderFor returns the server that leads a partition, and its epoch. It rejects a request that was meant for an earlier or
// a later leader. The log has the last word, because the partition may leave at any moment.
func (r *request) leaderFor(name streamlog.Partition, known int32) (*Server, int32, error) {
	if !r.spread && (known < 0 || known == r.leaderEpoch) {
		return r.Server, r.leaderEpoch, nil
	}
	at, leader, err := r.shards.find(name)
	if r.spread && (errors.Is(err, streamlog.ErrNotLeader) || err == nil && known > leader.Epoch) {
		r.awaitMove(name, known)
		at, leader, err = r.shards.find(name)
	}
	switch {
	case err != nil:
		return nil, 0, err
	case known > leader.Epoch:
		return nil, 0, kerr.UnknownLeaderEpoch
	case known >= 0 && known < leader.Epoch:
		return nil, 0, kerr.FencedLeaderEpoch
	}
	return at, leader.Epoch, nil
}

// moveWait is a request's part in waiting for moves.
type moveWait struct {
	deadline time.Time
	caughtUp bool
}

// awaitMove waits until this broker either leads a partition or knows which other one does.
func (r *request) awaitMove(name streamlog.Partition, known int32) {
	started := time.Now()
	if started.Before(r.impatientUntil) {
		return
	}
	if r.moveWait == nil {
		r.moveWait = &moveWait{deadline: started.Add(movePatience)}
	}
	ctx, cancel := context.WithDeadline(r.ctx, r.moveWait.deadline)
	defer cancel()
	for waited := false; ctx.Err() == nil; {
		r.shards = r.current.Load()
		at, leader, _ := r.shards.find(name)
		switch {
		case leader.Epoch == anyEpoch || at != nil && known <= leader.Epoch:
			return
		case at == nil && r.brokerOf(leader.Owner) == r.o.BrokerID:
			waited = true
			_ = retry.Sleep(ctx, time.Millisecond+time.Since(started)/8)
		case waited || r.moveWait.caughtUp || known >= 0 && known < leader.Epoch:
			return
		default: // The client may have heard of a move before this broker has.
			r.moveWait.caughtUp = true
			for _, s := range r.shards.servers {
				_ = s.log.CatchUp(ctx) // Without the root, the copy is the best answer.
			}
		}
	}
	r.impatientUntil = time.Now().Add(impatience)
}

func (h *host) brokerOf(owner string) int32 {
	if owner == "" {
		return noBroker
	}
	return h.o.Cluster.BrokerOf(owner)
}

// readError converts the error of a read. A shard that has left the broker fails in many ways.
func (s *Server) readError(err error) error {
	if err != nil && s.hasEnded() {
		return streamlog.ErrNotLeader
	}
	return err
}

// misdirected reports whether an error code only sends the client to another leader.
func misdirected(code int16) bool {
	return code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code || code == kerr.UnknownLeaderEpoch.Code
}

// confirmations has the results of [streamlog.Log.Confirm] during one request.
type confirmations map[*Server]error

// confirm returns nil if a shard has not been taken over. With a single shard, a failure also closes the connection, after
// which the broker relays the client.
func (c confirmations) confirm(r *request, at *Server) error {
	err, known := c[at]
	if !known {
		err = at.log.Confirm(r.ctx)
		c[at] = err
	}
	if err == nil {
		return nil
	}
	if !r.spread {
		r.abandon(err)
	}
	return streamlog.ErrNotLeader
}

// leaderHints names the new leaders in a response (KIP-951).
type leaderHints struct {
	live, named []kmsg.MetadataResponseBroker
}

// leaderOf returns -1 twice unless an error code sends the client to a live leader.
func (h *leaderHints) leaderOf(r *request, name streamlog.Partition, code int16) (id, epoch int32) {
	if !r.spread || !misdirected(code) {
		return noBroker, anyEpoch
	}
	if h.live == nil {
		h.live = r.brokers()
	}
	if code == kerr.NotLeaderForPartition.Code {
		r.awaitMove(name, 0) // It may have left since it was looked up.
	}
	at, leader, _ := r.shards.find(name)
	broker, live := findBroker(h.live, r.brokerOf(leader.Owner))
	if !live || at == nil && broker.NodeID == r.o.BrokerID {
		return noBroker, anyEpoch
	}
	if _, named := findBroker(h.named, broker.NodeID); !named {
		h.named = append(h.named, broker)
	}
	return broker.NodeID, leader.Epoch
}

// readers has a reader for each shard that a request reads.
type readers struct {
	committed bool
	open      []shardReader
	first     [1]shardReader // spares most requests an allocation
}

type shardReader struct {
	*streamlog.Reader
	at *Server
}

func (r *readers) of(at *Server) *streamlog.Reader {
	if i := slices.IndexFunc(r.open, func(open shardReader) bool { return open.at == at }); i >= 0 {
		return r.open[i].Reader
	}
	if r.open == nil {
		r.open = r.first[:0]
	}
	reader := at.log.NewReader()
	reader.Local = true
	reader.Committed = r.committed
	r.open = append(r.open, shardReader{reader, at})
	return reader
}

// close releases the files. The readers remain usable.
func (r *readers) close() {
	for _, reader := range r.open {
		reader.Close()
	}
}

// watchers watch the same partitions in each shard of a broker, because a partition may move between them.
type watchers []*streamlog.Watcher

func (set *shardSet) watch(names []streamlog.Partition) (all watchers) {
	for i, s := range set.servers {
		all = append(all, s.log.WatchLocal(names))
		if i > 0 {
			all[i].ReportTo(all[0])
		}
	}
	return all
}

func (all watchers) changed() <-chan struct{} {
	if len(all) == 0 {
		return nil
	}
	return all[0].Changed()
}

// takeChange reports whether a partition may have changed since the previous call.
func (all watchers) takeChange(i int) bool {
	changed := len(all) == 0
	for _, w := range all {
		changed = w.TakeChange(i) || changed
	}
	return changed
}

func (all watchers) close() {
	for _, w := range all {
		w.Close()
	}
}
