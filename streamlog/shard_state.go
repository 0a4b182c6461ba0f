package streamlog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/streamlog/internal/orders"
)

// The stream numbers from these on, and below firstBlobStream, are those of hidden partitions.
const (
	firstStagedStream = 3 << 29
)

// shardState is what a log stores about all shards. It is empty until the log has spread.
type shardState struct {
	// rootID is zero in the root, and in a shard that has not yet received the definitions.
	rootID [16]byte
	owners map[Shard]shardOwner
	// cursor is the number of the latest order that this log has applied.
	cursor uint64
	// queues are empty except in the root.
	queues *orders.Queues[partitionID]
}

// shardOwner is the agent that has opened a shard last.
type shardOwner struct {
	Shard Shard  `msgpack:"shard"`
	Name  string `msgpack:"name"`
	Epoch int32  `msgpack:"epoch"`
}

// placement says which shard leads a partition. The leader epoch is EpochBase plus the epoch of that shard's owner, so a
// failover raises the epochs of any number of partitions with one small command.
type placement struct {
	Shard     Shard
	EpochBase int32
}

// placed is the stored form of a placement.
type placed struct {
	_msgpack  struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Stream    uint32
	Index     int32
	Shard     Shard
	EpochBase int32
}

func (at placement) of(id partitionID) placed {
	return placed{Stream: id.Stream, Index: id.Index, Shard: at.Shard, EpochBase: at.EpochBase}
}

// shardsChange is a command that the root applies, and copies to all shards.
type shardsChange struct {
	RootID *[16]byte    `msgpack:"root_id,omitempty"`
	Owners []shardOwner `msgpack:"owners,omitempty"`
	// Assign makes shards lead partitions. Publish only announces a leader, which a move appoints.
	Assign  []placed `msgpack:"assign,omitempty"`
	Publish []placed `msgpack:"publish,omitempty"`
}

type shardSnapshot struct {
	Self   Shard        `msgpack:"self"`
	Cursor uint64       `msgpack:"cursor"`
	Shards shardsChange `msgpack:"shards"`
	// Exceptions are the partitions that this log has released although they are placed on it, or the reverse.
	Exceptions []partitionID                 `msgpack:"exceptions,omitempty"`
	Queues     *orders.Snapshot[partitionID] `msgpack:"queues"`
}

func newShardState() shardState {
	return shardState{owners: map[Shard]shardOwner{}, queues: orders.NewQueues(partitionID.compare)}
}

func (s *state) spread() bool { return s.shard != Root || len(s.shards.owners) > 0 }

// clusterID returns the id of the root, or zero if that is not yet known.
func (s *state) clusterID() [16]byte {
	if s.shard == Root {
		return s.id
	}
	return s.shards.rootID
}

// shardNumbers returns all shards in order, including the root.
func (s *state) shardNumbers() []Shard {
	if len(s.shards.owners) == 0 {
		return []Shard{Root}
	}
	return slices.Sorted(maps.Keys(s.shards.owners))
}

// leads reports whether this log accepts writes for the partition.
func (p *partition) leads() bool { return !p.foreign && !p.releasing }

// lookupLed is like lookup for a partition that this log must lead.
func (s *state) lookupLed(name Partition) (*stream, *partition, error) {
	st, p, err := s.lookup(name)
	if err == nil && !p.leads() {
		return nil, nil, fmt.Errorf("%w of %s", ErrNotLeader, name)
	}
	return st, p, err
}

// nameOf returns the name of a partition whose stream exists.
func (s *state) nameOf(id partitionID) Partition {
	return Partition{s.streams[id.Stream].Name, id.Index}
}

func (s *state) changeShards(c *shardsChange) {
	if c.RootID != nil {
		s.shards.rootID = *c.RootID
	}
	for _, o := range c.Owners {
		s.shards.owners[o.Shard] = o
	}
	for _, at := range c.Assign {
		if p := s.place(at); p != nil {
			p.foreign = at.Shard != s.shard
		}
	}
	for _, at := range c.Publish {
		s.place(at)
	}
	s.countDefinition()
}

// place returns nil if the stream has been deleted.
func (s *state) place(at placed) *partition {
	p := s.partition(partitionID{at.Stream, at.Index})
	if p != nil {
		p.home = placement{at.Shard, at.EpochBase}
	}
	return p
}

func (s *state) sortedOwners() (all []shardOwner) {
	for _, shard := range slices.Sorted(maps.Keys(s.shards.owners)) {
		all = append(all, s.shards.owners[shard])
	}
	return all
}

// snapshotShards returns nil for a log that has not spread, which earlier releases can therefore open.
func (s *state) snapshotShards() *shardSnapshot {
	if !s.spread() {
		return nil
	}
	out := &shardSnapshot{Self: s.shard, Cursor: s.shards.cursor, Queues: s.shards.queues.Snapshot()}
	out.Shards = shardsChange{RootID: new(s.shards.rootID), Owners: s.sortedOwners()}
	for p := range s.streamPartitions() {
		out.Shards.Assign = append(out.Shards.Assign, p.home.of(p.id))
		if p.foreign == (p.home.Shard == s.shard) {
			out.Exceptions = append(out.Exceptions, p.id)
		}
	}
	return out
}

func (s *state) restoreShards(from *shardSnapshot) {
	if from == nil {
		return
	}
	s.shard = from.Self
	s.shards.cursor = from.Cursor
	s.shards.queues.Restore(from.Queues)
	s.changeShards(&from.Shards)
	for _, id := range from.Exceptions {
		p := s.partition(id)
		p.foreign = !p.foreign
	}
}
