package kafka

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/share"
)

// Special epochs of a share session.
const (
	openSession  = 0
	closeSession = -1
)

// Estimates of the memory of a session, and of each of its partitions.
const (
	shareSessionSize     = 2048
	shareSessionPartSize = 40
)

type shareMember struct{ group, member string }

// shareSession has the partitions that a member fetches. It ends with the connection that has opened it.
type shareSession struct {
	owner     *connection
	nextEpoch int32
	// partitions is replaced and never modified, so a copy remains valid without the lock.
	partitions []sharePartitionID
}

// shareRequest is a ShareFetch or a ShareAcknowledge in progress.
type shareRequest struct {
	*request
	shareMember
	lockDuration  time.Duration
	deliveryLimit int16
	catalog       *streamlog.Catalog
	partitions    []sharePartitionID // of the session
	results       map[sharePartitionID]*kmsg.ShareFetchResponseTopicPartition
	// commits must precede the response.
	commits []*streamlog.Commit
	hints   leaderHints
}

func (r *request) newShareRequest(group, member *string) (*shareRequest, error) {
	r.releaseFrame()
	if group == nil || member == nil || *member == "" || len(*member) > maxGroupName {
		return nil, errorf(kerr.InvalidRequest, "the request needs a group and a member id")
	}
	s := &shareRequest{request: r, shareMember: shareMember{*group, *member}, results: map[sharePartitionID]*kmsg.ShareFetchResponseTopicPartition{}}
	if r.log == nil {
		return s, nil
	}
	s.lockDuration = r.groupDuration(*group, "share.record.lock.duration.ms")
	s.deliveryLimit = r.deliveryLimitOf(*group)
	return s, cmp.Or(checkGroupName(*group), r.authorise(UseGroup, *group))
}

func (s *Server) deliveryLimitOf(group string) int16 {
	return int16(s.groupNumber(group, "share.delivery.count.limit"))
}

func (r *shareRequest) lease() share.Lease {
	return share.Lease{Member: r.member, Until: time.Now().Add(r.lockDuration), DeliveryLimit: r.deliveryLimit}
}

func (r *shareRequest) result(id sharePartitionID) *kmsg.ShareFetchResponseTopicPartition {
	if r.results[id] == nil {
		r.results[id] = &kmsg.ShareFetchResponseTopicPartition{Partition: id.index, Records: []byte{},
			CurrentLeader: kmsg.ShareFetchResponseTopicPartitionCurrentLeader{LeaderID: -1, LeaderEpoch: -1}}
	}
	return r.results[id]
}

// resolve returns the name of a partition that the client may consume, and its leader.
func (r *shareRequest) resolve(id sharePartitionID) (streamlog.Partition, *Server, error) {
	st, ok := r.catalog.ByID[id.topic]
	name := streamlog.Partition{Stream: st.Name, Index: id.index}
	if !ok {
		return name, nil, kerr.UnknownTopicID
	} else if id.index < 0 || id.index >= st.Partitions {
		return name, nil, kerr.UnknownTopicOrPartition
	}
	at, err := r.leaderNow(name)
	return name, at, cmp.Or(r.authorise(Consume, st.Name), err)
}

// storeLocked queues the acknowledgements in some partitions.
func (r *shareRequest) storeLocked(ids []sharePartitionID) error {
	for _, at := range r.shards.servers {
		commit, gone, err := at.shares.storeLocked(r.ctx, r.group, ids)
		if err != nil {
			return err
		} else if commit != nil {
			r.commits = append(r.commits, commit)
		}
		for _, id := range gone {
			r.result(id).AcknowledgeErrorCode = kerr.NotLeaderForPartition.Code
		}
	}
	return nil
}

// update advances the session, and applies the acknowledgements. With fetches, the named partitions join the session.
func (r *shareRequest) update(req *kmsg.ShareFetchRequest, fetches bool) error {
	if r.log == nil {
		return r.refuseAll(req)
	}
	r.catalog = r.shares.lock()
	defer r.shares.mu.Unlock()
	for _, other := range r.shards.servers[1:] {
		other.shares.refreshLocked()
	}
	session, err := r.sessionLocked(req.ShareSessionEpoch, fetches)
	if err != nil {
		return err
	}
	var named []sharePartitionID
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := sharePartitionID{t.TopicID, p.Partition}
			out := r.result(id)
			err := r.acknowledgeLocked(id, p.AcknowledgementBatches)
			named = append(named, id)
			out.AcknowledgeErrorCode = code(err)
			out.AcknowledgeErrorMessage = message(err)
		}
	}
	err = r.storeLocked(named)
	if req.ShareSessionEpoch == closeSession {
		r.closeSessionLocked(r.ctx, r.shareMember)
	} else if fetches {
		r.partitions = mergePartitions(session.partitions, named, req.ForgottenTopicsData)
		if err := r.chargeShareSession(session.owner, shareSessionPartSize*(len(r.partitions)-len(session.partitions))); err != nil {
			r.closeSessionLocked(r.ctx, r.shareMember)
			return err
		}
		session.partitions = r.partitions
	}
	return err
}

func (s *Server) chargeShareSession(owner *connection, bytes int) error {
	if err := s.shareSessionTable.add(owner.token, int64(bytes)); err != nil {
		return errorf(kerr.ShareSessionLimitReached, "%v", err)
	}
	return nil
}

func mergePartitions(known, added []sharePartitionID, forgotten []kmsg.ShareFetchRequestForgottenTopicsData) []sharePartitionID {
	if len(added)+len(forgotten) == 0 {
		return known
	}
	skipped := map[sharePartitionID]bool{}
	for _, t := range forgotten {
		for _, i := range t.Partitions {
			skipped[sharePartitionID{t.TopicID, i}] = true
		}
	}
	return slices.DeleteFunc(slices.Concat(known, added), func(id sharePartitionID) bool {
		skip := skipped[id]
		skipped[id] = true
		return skip
	})
}

func (r *shareRequest) sessionLocked(epoch int32, mayOpen bool) (*shareSession, error) {
	all := r.shares.mu.sessions
	session := all[r.shareMember]
	switch {
	case epoch == openSession && mayOpen:
		r.closeSessionLocked(r.ctx, r.shareMember)
		if err := r.chargeShareSession(r.connection, shareSessionSize); err != nil {
			return nil, err
		}
		session = &shareSession{owner: r.connection}
		r.hasShareSession = true
		all[r.shareMember] = session
	case session == nil:
		return nil, kerr.ShareSessionNotFound
	case epoch != session.nextEpoch && epoch != closeSession:
		return nil, kerr.InvalidShareSessionEpoch
	}
	session.nextEpoch = session.nextEpoch%math.MaxInt32 + 1
	return session, nil
}

// closeSessionLocked ends a member's session, if it has one, and releases its records.
func (h *host) closeSessionLocked(ctx context.Context, of shareMember) {
	session := h.sharing.mu.sessions[of]
	if session == nil {
		return
	}
	delete(h.sharing.mu.sessions, of)
	h.shareSessionTable.remove(session.owner.token, int64(shareSessionSize+shareSessionPartSize*len(session.partitions)))
	for _, s := range h.current.Load().servers {
		s.releaseRecordsLocked(ctx, of)
	}
}

func (s *Server) releaseRecordsLocked(ctx context.Context, of shareMember) {
	g := s.shares.groups[of.group]
	if g == nil {
		return
	}
	ids := make([]sharePartitionID, 0, len(g.partitions))
	limit := s.deliveryLimitOf(of.group)
	for id, p := range g.partitions {
		p.Release(of.member, time.Now(), limit)
		ids = append(ids, id)
	}
	_, _, _ = s.shares.storeLocked(ctx, of.group, ids) // Only delivery counts have changed, and the next request stores them too.
}

// closeShareSessions ends the sessions of a connection. It does nothing if the server stops, which is no fault of the records.
func (c *connection) closeShareSessions(serving context.Context) {
	if !c.hasShareSession || serving.Err() != nil {
		return
	}
	c.sharing.mu.Lock()
	defer c.sharing.mu.Unlock()
	for member, session := range c.sharing.mu.sessions {
		if session.owner == c {
			c.closeSessionLocked(serving, member)
		}
	}
}

type ackBatch = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func (r *shareRequest) acknowledgeLocked(id sharePartitionID, batches []ackBatch) error {
	if len(batches) == 0 {
		return nil
	}
	_, at, err := r.resolve(id)
	if err != nil {
		return err
	}
	acks, valid := parseAcks(batches)
	p := at.shares.partitionLocked(r.group, id)
	switch {
	case !valid:
		return errorf(kerr.InvalidRequest, "the acknowledgements are not in order, or have invalid types")
	case p == nil:
		return share.ErrNotAcquired
	}
	p.Release("", time.Now(), r.deliveryLimit)
	return p.Acknowledge(r.lease(), acks)
}

// parseAcks converts batches, each of which has one type for all its offsets or one for each.
func parseAcks(batches []ackBatch) (acks []share.Ack, valid bool) {
	next := int64(0)
	for _, b := range batches {
		size, types := b.LastOffset+1-b.FirstOffset, int64(len(b.AcknowledgeTypes))
		if b.FirstOffset < next || b.LastOffset < b.FirstOffset || b.LastOffset == math.MaxInt64 || types != 1 && types != size {
			return nil, false
		}
		next = b.FirstOffset
		for i, t := range b.AcknowledgeTypes {
			if share.Outcome(t) < share.Gap || share.Outcome(t) > share.Renew {
				return nil, false
			} else if i == 0 || t != b.AcknowledgeTypes[i-1] {
				acks = append(acks, share.Ack{Start: next, Outcome: share.Outcome(t)})
			}
			next += size / types
			acks[len(acks)-1].End = next
		}
	}
	return acks, true
}

// finish waits until the acknowledgements are durable, and groups the results by topic. If they cannot be stored it closes the
// connection, which every client takes for an unknown outcome.
func (r *shareRequest) finish(err error) (topics []kmsg.ShareFetchResponseTopic, _ error) {
	for i := 0; i < len(r.commits) && err == nil; i++ {
		err = r.commits[i].Wait(r.ctx)
	}
	if err != nil {
		if c := code(err); c == kerr.KafkaStorageError.Code || c == kerr.RequestTimedOut.Code {
			r.abandon(err)
		}
		return nil, err
	}
	r.nameLeaders()
	byTopic := map[[16]byte][]kmsg.ShareFetchResponseTopicPartition{}
	for id, out := range r.results {
		byTopic[id.topic] = append(byTopic[id.topic], *out)
	}
	for id, partitions := range byTopic {
		topics = append(topics, kmsg.ShareFetchResponseTopic{TopicID: id, Partitions: partitions})
	}
	return topics, nil
}

func (r *request) shareAcknowledge(req *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	s, err := r.newShareRequest(req.GroupID, req.MemberID)
	if err != nil {
		return &kmsg.ShareAcknowledgeResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	asFetch := &kmsg.ShareFetchRequest{ShareSessionEpoch: req.ShareSessionEpoch}
	for _, t := range req.Topics {
		topic := kmsg.ShareFetchRequestTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			partition := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, ackBatch(b))
			}
			topic.Partitions = append(topic.Partitions, partition)
		}
		asFetch.Topics = append(asFetch.Topics, topic)
	}
	topics, err := s.finish(s.update(asFetch, false))
	resp := &kmsg.ShareAcknowledgeResponse{ErrorCode: code(err), ErrorMessage: message(err), AcquisitionLockTimeoutMillis: int32(s.lockDuration.Milliseconds())}
	for _, b := range s.hints.named {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(b))
	}
	for _, t := range topics {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{Partition: p.Partition, ErrorCode: p.AcknowledgeErrorCode,
				ErrorMessage: p.AcknowledgeErrorMessage, CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(p.CurrentLeader)})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
