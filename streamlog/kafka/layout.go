package kafka

import (
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// assignment has the lists of replicas that clients have assigned to the partitions of a topic. Only the first of a list has
// an effect. The others are stored because tools compare the metadata with what they have asked for.
type assignment map[int32][]int32

// assignmentTable is a copy of [streamlog.AssignedReplicas], which has an assignment in JSON for the id of a topic.
type assignmentTable struct {
	copied  streamlog.ValuesCache
	byTopic atomic.Pointer[map[uuid.UUID]assignment]
	// changing is held during a reassignment.
	changing chan struct{}
}

// assignments returns an immutable map.
func (s *Server) assignments() map[uuid.UUID]assignment {
	_ = s.assigned.copied.Refresh(s.log, streamlog.AssignedReplicas, func() error {
		all := map[uuid.UUID]assignment{}
		for key, value := range s.log.Values(streamlog.AssignedReplicas) {
			var a assignment
			if id, err := uuid.Parse(key); err == nil && json.Unmarshal(value, &a) == nil {
				all[id] = a
			}
		}
		s.assigned.byTopic.Store(&all)
		return nil
	})
	return *s.assigned.byTopic.Load()
}

// layout describes the leaders and replicas of partitions during one request.
type layout struct {
	*connection
	live []kmsg.MetadataResponseBroker
	// own has the replicas of this broker's log.
	own placement
	// The other fields are set only in a spread cluster.
	alive    map[int32]bool
	lists    map[uuid.UUID]assignment
	byLeader map[int32]placement
	byOwner  map[string]int32
}

func (c *connection) newLayout() *layout {
	l := &layout{connection: c, live: c.brokers(), own: c.placement()}
	if c.spread {
		l.lists = c.assignments()
		l.byLeader = map[int32]placement{}
		l.byOwner = map[string]int32{}
		l.alive = map[int32]bool{}
		for _, b := range l.live {
			l.alive[b.NodeID] = true
		}
	}
	return l
}

// partitions describes a topic. A partition whose owner is not alive has no leader, since old clients fail on an unlisted one.
func (l *layout) partitions(st streamlog.Stream) []kmsg.MetadataResponseTopicPartition {
	all := make([]kmsg.MetadataResponseTopicPartition, st.Partitions)
	var leaders []streamlog.Leader
	if l.spread {
		leaders = l.shards.leaders(st)
	}
	for i := range st.Partitions {
		p := kmsg.MetadataResponseTopicPartition{Partition: i, Leader: l.o.BrokerID, LeaderEpoch: l.leaderEpoch}
		placed := l.own
		if l.spread {
			p.Leader = l.idOf(leaders[i].Owner)
			p.LeaderEpoch = leaders[i].Epoch
			placed = l.replicasOf(st, i, p.Leader)
		}
		if l.spread && !l.alive[p.Leader] {
			p.Leader = noBroker
			p.ErrorCode = kerr.LeaderNotAvailable.Code
		}
		p.Replicas = placed.all
		p.ISR = placed.inSync
		p.OfflineReplicas = placed.offline
		all[i] = p
	}
	return all
}

// leaders returns the latest leader that any shard knows for each partition.
func (set *shardSet) leaders(st streamlog.Stream) []streamlog.Leader {
	latest := make([]streamlog.Leader, st.Partitions)
	for _, s := range set.servers {
		known := s.log.Leaders(st.Name)
		if s.log.Catalog().ByName[st.Name].ID != st.ID {
			continue
		}
		for i := range min(len(known), len(latest)) {
			if known[i].Epoch >= latest[i].Epoch {
				latest[i] = known[i]
			}
		}
	}
	return latest
}

func (l *layout) idOf(owner string) int32 {
	if _, known := l.byOwner[owner]; !known {
		l.byOwner[owner] = l.brokerOf(owner)
	}
	return l.byOwner[owner]
}

// replicasOf returns the assigned list while that has the leader, and no broker that is gone.
func (l *layout) replicasOf(st streamlog.Stream, index, leader int32) placement {
	if list := l.lists[st.ID][index]; slices.Contains(list, leader) && l.knowsAll(list) {
		return l.describe(list)
	}
	if _, known := l.byLeader[leader]; !known {
		l.byLeader[leader] = l.describe(l.defaultReplicas(leader))
	}
	return l.byLeader[leader]
}

func (l *layout) knowsAll(ids []int32) bool {
	return !slices.ContainsFunc(ids, func(id int32) bool { return !l.alive[id] && !slices.Contains(l.own.all, id) })
}

// defaultReplicas lists the leader, then the machines that are not in sync, so that monitoring sees them, and then the
// brokers with the next ids, on which all brokers agree.
func (l *layout) defaultReplicas(leader int32) (list []int32) {
	ids := slices.Sorted(maps.Keys(l.alive))
	at, _ := slices.BinarySearch(ids, leader)
	for _, id := range slices.Concat([]int32{leader}, slices.DeleteFunc(slices.Clone(l.own.all), l.inSync), ids[at:], ids[:at], l.own.all) {
		if len(list) < len(l.own.all) && id != noBroker && !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}

func (l *layout) inSync(id int32) bool {
	return slices.Contains(l.own.inSync, id) || l.alive[id] && !slices.Contains(l.own.all, id)
}

func (l *layout) describe(list []int32) placement {
	p := placement{all: list}
	for _, id := range list {
		if l.inSync(id) {
			p.inSync = append(p.inSync, id)
		} else if slices.Contains(l.own.offline, id) || !slices.Contains(l.own.all, id) {
			p.offline = append(p.offline, id)
		}
	}
	return p
}
