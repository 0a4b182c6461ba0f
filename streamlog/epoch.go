package streamlog

import (
	"context"
	"strconv"
)

// properties has what the log records about itself, as decimal numbers.
const properties Namespace = "properties of the log"

const leaderEpochKey = "leader.epoch"

// number returns 0 for a key that is not set.
func (s *state) number(in Namespace, key string) int64 {
	n, _ := strconv.ParseInt(string(s.values[in][key]), 10, 64)
	return n
}

func putNumber(in Namespace, key string, n int64) *valuesChange {
	return &valuesChange{in, map[string][]byte{key: strconv.AppendInt(nil, n, 10)}}
}

// CurrentEpoch returns the leader epoch of all partitions (KIP-320) or, once the log has spread, this shard's part of
// [Leader.Epoch]. It is 0 until [Log.RaiseEpoch] is called.
func (l *Log) CurrentEpoch() (epoch int32) {
	l.inspect(func(s *state) { epoch = int32(s.number(properties, leaderEpochKey)) })
	return epoch
}

// RaiseEpoch durably raises the leader epoch by one, or to atLeast if that is higher. A new leader calls it once, before
// it serves clients, some of which ignore a leader whose epoch has not risen.
func (l *Log) RaiseEpoch(ctx context.Context, atLeast int32) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		owner := l.ownerLocked()
		owner.Epoch = max(owner.Epoch+1, atLeast)
		if s.spread() && s.shard == Root { // Other shards announce their owners.
			l.decideLocked(&command{Shards: &shardsChange{Owners: []shardOwner{owner}}})
		}
		return &command{Values: putNumber(properties, leaderEpochKey, int64(owner.Epoch))}, nil
	})
}
