package streamlog

import (
	"context"
	"maps"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/weirflow/weir/streamlog/tenant"
)

// sharePositions has the keys STREAM_ID/PARTITION/GROUP.
const sharePositions Namespace = "positions of share groups"

// PositionKey names the position of a share group in a partition.
type PositionKey struct {
	Stream uuid.UUID
	Index  int32
	Group  string
}

// Positions has encoded positions of share groups. In a change, an empty value deletes its key.
//
// The leader of a partition stores its positions, so acknowledgements do not involve the root, and they travel in the
// handover. The root also has a value for every position, by which it knows the groups and limits their size. For a partition
// of another shard, that value only tells where the group begins if the leader has no position yet.
type Positions map[PositionKey][]byte

func (k PositionKey) String() string {
	return k.Stream.String() + "/" + strconv.Itoa(int(k.Index)) + "/" + k.Group
}

func parsePositionKey(text string) PositionKey {
	stream, rest, _ := strings.Cut(text, "/")
	number, group, _ := strings.Cut(rest, "/")
	id, _ := uuid.Parse(stream) // The journal's checksum covers the key.
	index, _ := strconv.ParseInt(number, 10, 32)
	return PositionKey{id, int32(index), group}
}

func (all Positions) values() map[string][]byte {
	values := make(map[string][]byte, len(all))
	for key, value := range all {
		values[key.String()] = value
	}
	return values
}

// FollowPositions returns all positions, and begins to collect changes for [Log.TakePositions]. A log has one follower.
func (l *Log) FollowPositions() Positions {
	all := Positions{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.state.imposedPositions = Positions{}
	_ = l.awaitObeyedLocked(l.ctx) // A reset may be in flight. After an error the log accepts no change.
	for key, value := range l.mu.state.values[sharePositions] {
		all[parsePositionKey(key)] = value
	}
	return all
}

// TakePositions returns the positions that moves and orders have changed since the previous call.
func (l *Log) TakePositions() (changed Positions) {
	if !l.Spread() {
		return nil
	}
	l.inspect(func(s *state) {
		if len(s.imposedPositions) > 0 {
			changed = s.imposedPositions
			s.imposedPositions = Positions{}
		}
	})
	return changed
}

func (s *state) imposePositions(values map[string][]byte) {
	if s.imposedPositions == nil {
		return
	}
	for key, value := range values {
		s.imposedPositions[parsePositionKey(key)] = value
	}
}

// partitionAtLocked returns nil if the stream has been deleted.
func (l *Log) partitionAtLocked(key PositionKey) *partition {
	_, p, _ := l.mu.state.lookup(Partition{l.catalogLocked().ByID[key.Stream].Name, key.Index})
	return p
}

// UpdatePositions queues changes like [Log.PutValues]. It refuses those in partitions that the log does not lead, and those
// that would overwrite what the follower has yet to take, and removes them from the map.
func (l *Log) UpdatePositions(ctx context.Context, put Positions) (*Commit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return nil, err
	}
	maps.DeleteFunc(put, func(key PositionKey, _ []byte) bool {
		_, outdated := l.mu.state.imposedPositions[key]
		p := l.partitionAtLocked(key)
		return p != nil && (outdated || !p.leads())
	})
	if len(put) == 0 {
		return l.requestCommitLocked(), nil
	}
	return l.putValuesLocked(sharePositions, put.values(), "")
}

// BeginPositions queues new positions in the root, like [Log.PutOwnedValues].
func (l *Log) BeginPositions(ctx context.Context, put Positions) (*Commit, error) {
	return l.PutOwnedValues(ctx, sharePositions, put.values())
}

// ResetPositions is like [Log.BeginPositions] for any positions of one group. The same entry orders the leaders to change theirs.
func (l *Log) ResetPositions(ctx context.Context, put Positions) (*Commit, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitDefinitionsLocked(ctx); err != nil {
		return nil, err
	}
	o := &positionsOrder{Put: map[string][]byte{}}
	var ids []partitionID
	for key, value := range put {
		if p := l.partitionAtLocked(key); p != nil && !l.directLocked(p.id) {
			o.Group = key.Group
			o.Put[key.String()] = value
			ids = append(ids, p.id)
		}
	}
	if err := l.admitOrdersLocked(ids); err != nil {
		return nil, err
	}
	commit, err := l.putValuesLocked(sharePositions, put.values(), tenant.FromContext(ctx))
	if err != nil {
		return nil, err
	}
	for key := range put {
		delete(l.mu.state.imposedPositions, key)
	}
	l.orderLocked(&order{Positions: o}, positionsTag(o.Group), ids)
	return commit, nil
}

func positionsTag(group string) string { return "positions/" + group }

// AwaitPositions returns nil when the leaders have applied all resets of a group.
func (l *Log) AwaitPositions(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.awaitOrdersLocked(ctx, positionsTag(group))
}

// positionsOrder resets positions of a group. It may also name partitions of other shards.
type positionsOrder struct {
	Group string            `msgpack:"group"`
	Put   map[string][]byte `msgpack:"put"`
}

// obeyPositionsLocked tells the follower at once, so that it queues no outdated position behind the order.
func (l *Log) obeyPositionsLocked(o *positionsOrder, ids []partitionID) {
	put := map[string][]byte{}
	for _, id := range ids {
		key := l.mu.state.positionKey(id, o.Group)
		put[key] = o.Put[key]
	}
	l.mu.state.imposePositions(put)
	l.queueLocked(&command{Values: &valuesChange{sharePositions, put}})
}

func (s *state) positionKey(id partitionID, group string) string {
	return PositionKey{s.streams[id.Stream].ID, id.Index, group}.String()
}

// positionIndex has the stored keys of each partition, under a key without a group.
type positionIndex map[PositionKey]map[string]bool

func (x positionIndex) set(key string, exists bool) {
	of := parsePositionKey(key)
	of.Group = ""
	if x[of] == nil {
		x[of] = map[string]bool{}
	}
	x[of][key] = true
	if !exists {
		delete(x[of], key)
	}
	if len(x[of]) == 0 {
		delete(x, of)
	}
}

// positionsOf returns the values of all groups in a partition.
func (s *state) positionsOf(p *partition) map[string][]byte {
	stored := s.values[sharePositions]
	if s.positionIndex == nil {
		s.positionIndex = positionIndex{}
		for key := range stored {
			s.positionIndex.set(key, true)
		}
	}
	found := map[string][]byte{}
	for key := range s.positionIndex[PositionKey{Stream: s.streams[p.id.Stream].ID, Index: p.id.Index}] {
		found[key] = stored[key]
	}
	return found
}

func (s *state) adoptPositions(values map[string][]byte) {
	if len(values) > 0 {
		s.changeValues(&valuesChange{sharePositions, values})
		s.imposePositions(values)
	}
}

// forgetPositions deletes the positions in a partition that has left, except in the root.
func (s *state) forgetPositions(p *partition) {
	values := s.positionsOf(p)
	if s.shard != Root {
		for key := range values {
			values[key] = nil
		}
	}
	s.adoptPositions(values)
}

type positionsRequest struct {
	Group      string
	Partitions []Partition
}

const positionsMethod Method[positionsRequest, [][]byte] = "positions"

// PositionsAt returns the durable position of a group, or nil, in each of some partitions that one shard leads.
func (l *Log) PositionsAt(ctx context.Context, leader Shard, group string, of []Partition) ([][]byte, error) {
	return positionsMethod.Call(ctx, l, leader, positionsRequest{group, of})
}

func (l *Log) servePositions(_ context.Context, q positionsRequest) (values [][]byte, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	for _, name := range q.Partitions {
		_, p, err := s.lookupLed(name)
		if err != nil {
			return nil, err
		}
		values = append(values, s.values[sharePositions][s.positionKey(p.id, q.Group)])
	}
	return values, nil
}
