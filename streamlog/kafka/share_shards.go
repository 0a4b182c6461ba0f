package kafka

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/share"
)

// sharedTopic names a topic that a share group consumes.
type sharedTopic struct {
	Group string   `msgpack:"group"`
	Topic [16]byte `msgpack:"topic"`
}

// beginSharingMethod asks the root where a group begins in each partition of a topic.
const beginSharingMethod streamlog.Method[sharedTopic, []int64] = "kafka.begin_sharing"

// beginSharing gives a group a position in each partition of a topic that lacks one. A partition that is added to a topic
// which the group already consumes begins at its first record.
func (s *Server) beginSharing(ctx context.Context, of sharedTopic) ([]int64, error) {
	st, ok := s.log.Catalog().ByID[of.Topic]
	if !ok {
		return nil, streamlog.ErrNotFound
	}
	var ends []streamlog.PartitionStatus
	if s.groupSetting(of.Group, "share.auto.offset.reset") == "latest" && !s.shares.consumes(of.Group, st) {
		ends = s.log.DescribeStream(ctx, st)
	}
	starts := make([]int64, st.Partitions) // A fetch skips the deleted records.
	for i, end := range ends {
		if end.Err != nil {
			return nil, end.Err
		}
		starts[i] = end.Stable
	}
	return starts, s.shares.begin(ctx, of, starts, s.log.BeginPositions)
}

// beginSharingAt gives a group its positions in the partitions of a topic that a shard leads.
func beginSharingAt(ctx context.Context, at *Server, of sharedTopic) error {
	if at.log.Spread() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rootPatience)
		defer cancel()
	}
	starts, err := beginSharingMethod.Call(ctx, at.log, streamlog.Root, of)
	if err != nil || at.isRoot() {
		return err
	}
	return at.shares.begin(ctx, of, starts, at.log.UpdatePositions)
}

// sharePositions returns the root's copy of a group's positions. The caller may modify it.
func (s *Server) sharePositions(group string) map[streamlog.Partition]*share.Partition {
	catalog := s.shares.lock()
	defer s.shares.mu.Unlock()
	all := map[streamlog.Partition]*share.Partition{}
	if g := s.shares.groups[group]; g != nil {
		for id, p := range g.partitions {
			if st, ok := catalog.ByID[id.topic]; ok {
				all[streamlog.Partition{Stream: st.Name, Index: id.index}] = p.Clone()
			}
		}
	}
	return all
}

// ShareProgress returns the positions of a share group. It is empty for other groups. The start is -1 in a partition whose
// leader does not answer.
func (s *Server) ShareProgress(name string) map[streamlog.Partition]share.Progress {
	positions := s.sharePositions(name)
	all := map[streamlog.Partition]share.Progress{}
	if len(positions) == 0 {
		return all
	}
	names := slices.Collect(maps.Keys(positions))
	statuses := s.log.Sample(names) // Metrics ask for each group in turn.
	var online []streamlog.Partition
	for i, in := range names {
		if statuses[i].Err == nil {
			online = append(online, in)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), rootPatience)
	defer cancel()
	unknown := s.askLeaders(ctx, name, online, positions)
	for len(unknown) > 0 && retry.Sleep(ctx, leaderPoll) == nil {
		unknown = s.askLeaders(ctx, name, unknown, positions)
	}
	for _, in := range unknown {
		delete(positions, in)
	}
	for i, in := range names {
		switch p := positions[in]; {
		case errors.Is(statuses[i].Err, streamlog.ErrNotFound):
		case statuses[i].Err != nil || p == nil:
			all[in] = share.Progress{Start: -1}
		default:
			p.Skip(0, statuses[i].Start)
			all[in] = share.Progress{Start: p.Start(), Lag: p.Lag(statuses[i].End)}
		}
	}
	return all
}

// askLeaders updates the positions in the partitions of other shards, and returns those that it could not read.
func (s *Server) askLeaders(ctx context.Context, group string, of []streamlog.Partition, positions map[streamlog.Partition]*share.Partition) (unknown []streamlog.Partition) {
	byShard := map[streamlog.Shard][]streamlog.Partition{}
	for _, in := range of {
		if leader, err := s.log.Leader(in); err == nil && !leader.Local {
			byShard[leader.Shard] = append(byShard[leader.Shard], in)
		}
	}
	var calls sync.WaitGroup
	var merging sync.Mutex
	for shard, names := range byShard {
		calls.Go(func() {
			values, err := s.log.PositionsAt(ctx, shard, group, names)
			merging.Lock()
			defer merging.Unlock()
			if err != nil {
				unknown = append(unknown, names...)
				return
			}
			for i, value := range values {
				if len(value) > 0 { // Otherwise no member has fetched there yet.
					positions[names[i]], _ = share.Decode(value) // After an error it is nil, and thus unknown.
				}
			}
		})
	}
	calls.Wait()
	return unknown
}

// refuseAll answers for a broker without shards. A session must be opened again, which names all its partitions.
func (r *shareRequest) refuseAll(req *kmsg.ShareFetchRequest) error {
	if len(req.Topics) == 0 {
		return kerr.ShareSessionNotFound
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			out := r.result(sharePartitionID{t.TopicID, p.Partition})
			out.ErrorCode = kerr.NotLeaderForPartition.Code
			if len(p.AcknowledgementBatches) > 0 {
				out.AcknowledgeErrorCode = out.ErrorCode
			}
		}
	}
	return nil
}

// nameLeaders adds the hints to the results.
func (r *shareRequest) nameLeaders() {
	for id, out := range r.results {
		if failure := cmp.Or(out.ErrorCode, out.AcknowledgeErrorCode); failure != 0 && r.catalog != nil {
			name := streamlog.Partition{Stream: r.catalog.ByID[id.topic].Name, Index: id.index}
			out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = r.hints.leaderOf(r.request, name, failure)
		}
	}
}
