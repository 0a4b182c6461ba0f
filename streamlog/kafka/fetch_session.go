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
	// byID means that the requests name topics by their ids. catalog is the one in which all were last looked up.
	byID    bool
	catalog *streamlog.Catalog
	parts   []fetchPart
	// index has the positions in parts. A temporary session may have none.
	index map[fetchKey]int
	// first is the partition that the next response serves first.
	first int
	// watchers have the partitions in the order of parts, in the shards of watched. Both may be nil.
	watchers watchers
	watched  *shardSet
	// size is the session's memory, and charged is how much of that has been admitted.
	size, charged int64
}

// fetchKey identifies a partition. A request has either the name or the id of its topic.
type fetchKey struct {
	name    streamlog.Partition
	topicID [16]byte
}

func (p *fetchPart) sameTopic(other *fetchPart) bool {
	return p.name.Stream == other.name.Stream && p.topicID == other.topicID
}

type fetchPart struct {
	// fetchKey also has the name that an id stands for, if that is known.
	fetchKey
	// at is the leader at the latest measurement.
	at          *Server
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
	s := &fetchSession{byID: req.Version >= fetchByID}
	if req.SessionEpoch == newSession {
		s.index = map[fetchKey]int{}
	}
	s.update(req)
	s.resolve(r.log)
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
	if s.byID != (req.Version >= fetchByID) {
		return nil, kerr.FetchSessionTopicIDError
	}
	s.update(req)
	s.forget(req.ForgottenTopics)
	s.resolve(r.log)
	switch {
	case !r.chargeFetchSession(s):
		r.closeFetchSession(s.id)
		return nil, kerr.FetchSessionIDNotFound
	case len(s.parts) == 0:
		r.closeFetchSession(s.id)
	default:
		s.watch(r.shards)
	}
	return s, nil
}

func (c *connection) chargeFetchSession(s *fetchSession) bool {
	if s.size == s.charged {
		return true
	}
	if err := c.sessionTable.add(c.token, s.size-s.charged); err != nil {
		c.warn("a consumer fetches without a session", "client", c.from, "err", err)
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
			p := s.part(fetchKey{streamlog.Partition{Stream: t.Topic, Index: in.Partition}, t.TopicID})
			p.offset = in.FetchOffset
			p.maxBytes = int(in.PartitionMaxBytes)
			p.leaderEpoch = in.CurrentLeaderEpoch
			p.quiet = false
		}
	}
}

// resolve looks up the names of topic ids. The log may be nil.
func (s *fetchSession) resolve(log *streamlog.Log) {
	if !s.byID || log == nil {
		return
	}
	if catalog := log.Catalog(); catalog != s.catalog {
		s.catalog = catalog
		s.unwatch()
		for i := range s.parts {
			s.parts[i].name.Stream = catalog.ByID[s.parts[i].topicID].Name
		}
	}
}

// part finds or adds a partition.
func (s *fetchSession) part(key fetchKey) *fetchPart {
	if at, ok := s.index[key]; ok {
		return &s.parts[at]
	}
	s.unwatch()
	if s.index != nil {
		s.index[key] = len(s.parts)
	}
	s.size += fetchPartSize + int64(len(key.name.Stream))
	s.catalog = nil
	s.parts = append(s.parts, fetchPart{fetchKey: key})
	return &s.parts[len(s.parts)-1]
}

func (s *fetchSession) forget(topics []kmsg.FetchRequestForgottenTopic) {
	for _, t := range topics {
		for _, i := range t.Partitions {
			delete(s.index, fetchKey{streamlog.Partition{Stream: t.Topic, Index: i}, t.TopicID})
		}
	}
	if len(s.index) == len(s.parts) {
		return
	}
	s.unwatch()
	old := *s
	s.parts = make([]fetchPart, 0, len(old.index))
	s.index = make(map[fetchKey]int, len(old.index))
	s.size = 0
	s.first = 0
	for _, p := range old.inTurn() {
		key := p.fetchKey
		if s.byID {
			key.name.Stream = ""
		}
		if _, kept := old.index[key]; kept {
			*s.part(key) = *p
		}
	}
}

// watch gives the session current watchers.
func (s *fetchSession) watch(shards *shardSet) {
	if s.watched == shards && !slices.ContainsFunc(s.watchers, (*streamlog.Watcher).Outdated) {
		return
	}
	s.unwatch()
	names := make([]streamlog.Partition, len(s.parts))
	for i := range s.parts {
		names[i] = s.parts[i].name
		s.parts[i].quiet = false
	}
	s.watchers = shards.watch(names)
	s.watched = shards
}

func (s *fetchSession) unwatch() {
	s.watchers.close()
	s.watchers = nil
	s.watched = nil
}
