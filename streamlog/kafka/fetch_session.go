package kafka

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

const (
	// The epochs of a request that names all its partitions.
	noSession  = -1
	newSession = 0

	// maxFetchSessions is the number of sessions of one connection. One more replaces the oldest.
	maxFetchSessions = 8
	// fetchPartSize estimates the memory of a partition in a session, and in the envelope of its response.
	fetchPartSize = 384
)

// fetchSession remembers the partitions of a consumer (KIP-227), so that requests and responses name only those that
// have changed, and only those are looked up in the log. A fetch without a session has a temporary one, whose id is 0.
//
// A session belongs to its connection, so it needs no lock and no eviction. Clients start a new one when they reconnect.
type fetchSession struct {
	// epoch is that of the next request.
	id, epoch int32
	committed bool
	parts     []fetchPart
	// index has the positions in parts. A temporary session may have none.
	index map[streamlog.Partition]int
	// first is the partition that the next response serves first.
	first int
	// watcher is nil, or has the partitions in the order of parts.
	watcher *streamlog.Watcher
	// size is the session's memory, and charged is how much of that has been admitted.
	size, charged int64
}

type fetchPart struct {
	name        streamlog.Partition
	offset      int64
	maxBytes    int
	leaderEpoch int32
	// quiet means that there is nothing to read until the partition changes.
	quiet    bool
	extract  streamlog.Extract
	err      error
	reported partitionStatus
}

// partitionStatus is what a client has been told about a partition.
type partitionStatus struct {
	streamlog.Range
	stable int64
	valid  bool
}

// fetchSessionFor creates, continues or closes a session. If the token's share is used, the client fetches without one.
func (r *request) fetchSessionFor(req *kmsg.FetchRequest) (*fetchSession, error) {
	if req.SessionEpoch != noSession && req.SessionEpoch != newSession {
		return r.continueFetchSession(req)
	}
	r.closeFetchSession(req.SessionID)
	s := new(fetchSession)
	if req.SessionEpoch == newSession {
		s.index = map[streamlog.Partition]int{}
	}
	s.update(req)
	if len(s.index) > 0 && r.chargeFetchSession(s) {
		if len(r.fetchSessions) == maxFetchSessions {
			r.closeFetchSession(r.fetchSessions[0].id)
		}
		for s.id == 0 || r.findFetchSession(s.id) >= 0 {
			s.id = rand.Int32()
		}
		r.fetchSessions = append(r.fetchSessions, s)
	}
	return s, nil
}

func (r *request) continueFetchSession(req *kmsg.FetchRequest) (*fetchSession, error) {
	at := r.findFetchSession(req.SessionID)
	if at < 0 {
		return nil, kerr.FetchSessionIDNotFound
	}
	s := r.fetchSessions[at]
	if s.epoch != req.SessionEpoch {
		return nil, kerr.InvalidFetchSessionEpoch
	}
	s.update(req)
	s.forget(req.ForgottenTopics)
	switch {
	case !r.chargeFetchSession(s):
		r.closeFetchSession(s.id)
		return nil, kerr.FetchSessionIDNotFound
	case len(s.parts) == 0:
		r.closeFetchSession(s.id)
	default:
		s.watch(r.log)
	}
	return s, nil
}

func (c *connection) chargeFetchSession(s *fetchSession) bool {
	if s.size == s.charged {
		return true
	}
	if err := c.sessionTable.add(c.token, s.size-s.charged); err != nil {
		c.warn("a consumer fetches without a session", "client", c.socket.RemoteAddr(), "err", err)
		return false
	}
	s.charged = s.size
	return true
}

func (c *connection) findFetchSession(id int32) int {
	return slices.IndexFunc(c.fetchSessions, func(s *fetchSession) bool { return s.id == id })
}

func (c *connection) closeFetchSession(id int32) {
	if at := c.findFetchSession(id); at >= 0 {
		s := c.fetchSessions[at]
		s.id = 0
		s.unwatch()
		c.sessionTable.remove(c.token, s.charged)
		c.fetchSessions = slices.Delete(c.fetchSessions, at, at+1)
	}
}

// update adds and changes the partitions that a request names.
func (s *fetchSession) update(req *kmsg.FetchRequest) {
	s.epoch = s.epoch%math.MaxInt32 + 1
	if committed := req.IsolationLevel == readCommitted; committed != s.committed {
		s.committed = committed
		s.unwatch()
	}
	for _, t := range req.Topics {
		for _, in := range t.Partitions {
			p := s.part(streamlog.Partition{Stream: t.Topic, Index: in.Partition})
			p.offset = in.FetchOffset
			p.maxBytes = int(in.PartitionMaxBytes)
			p.leaderEpoch = in.CurrentLeaderEpoch
			p.quiet = false
		}
	}
}

// part finds or adds a partition.
func (s *fetchSession) part(name streamlog.Partition) *fetchPart {
	if at, ok := s.index[name]; ok {
		return &s.parts[at]
	}
	s.unwatch()
	if s.index != nil {
		s.index[name] = len(s.parts)
	}
	s.size += fetchPartSize + int64(len(name.Stream))
	s.parts = append(s.parts, fetchPart{name: name})
	return &s.parts[len(s.parts)-1]
}

func (s *fetchSession) forget(topics []kmsg.FetchRequestForgottenTopic) {
	for _, t := range topics {
		for _, i := range t.Partitions {
			delete(s.index, streamlog.Partition{Stream: t.Topic, Index: i})
		}
	}
	if len(s.index) == len(s.parts) {
		return
	}
	s.unwatch()
	old := *s
	s.parts = make([]fetchPart, 0, len(old.index))
	s.index = make(map[streamlog.Partition]int, len(old.index))
	s.size = 0
	s.first = 0
	for _, p := range old.inTurn() {
		if _, kept := old.index[p.name]; kept {
			*s.part(p.name) = *p
		}
	}
}

// watch gives the session a current watcher.
func (s *fetchSession) watch(log *streamlog.Log) {
	if s.watcher != nil && !s.watcher.Outdated() {
		return
	}
	s.unwatch()
	names := make([]streamlog.Partition, len(s.parts))
	for i := range s.parts {
		names[i] = s.parts[i].name
		s.parts[i].quiet = false
	}
	s.watcher = log.Watch(names)
}

func (s *fetchSession) unwatch() {
	if s.watcher != nil {
		s.watcher.Close()
		s.watcher = nil
	}
}
