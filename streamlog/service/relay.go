package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

// A log can read any partition, but with several calls for each. These methods pass a whole request to its leader instead. If that fails, as
// during a move, the caller uses its own log, which follows the move and has the final errors.
const (
	awaitMethod streamlog.Method[remoteWait, struct{}]  = "service-await"
	readMethod  streamlog.Method[shardRead, readResult] = "service-read"
)

// pingMethod returns why a shard rejects records, if it does.
const pingMethod streamlog.Method[struct{}, string] = "service-ping"

type remoteWait struct {
	Stream string
	Fetch  streams.Fetch
}

// Register lets a log answer the services of the other shards.
func Register(l *streamlog.Log) {
	s := &Service{Log: l, local: true}
	awaitMethod.Handle(l, func(ctx context.Context, w remoteWait) (struct{}, error) {
		return struct{}{}, s.Await(ctx, w.Stream, w.Fetch)
	})
	readMethod.Handle(l, func(ctx context.Context, part shardRead) (readResult, error) {
		if len(part.Indexes) != len(part.Splits) {
			return readResult{}, fmt.Errorf("a read has %d splits and %d indexes", len(part.Splits), len(part.Indexes))
		}
		_, replaced := s.find(part.Stream, part.ID) // This shard may still have an earlier stream of that name.
		read, err := s.readSplits(ctx, nil, &part)
		return read, cmp.Or(replaced, err)
	})
	pingMethod.Handle(l, func(context.Context, struct{}) (string, error) { return textOf(l.Stats().Rejecting), nil })
}

// shardOf returns the shard that should execute a read.
func (s *Service) shardOf(p streamlog.Partition) streamlog.Shard {
	if !s.local && s.Log.Spread() {
		if leader, err := s.Log.Leader(p); err == nil {
			return leader.Shard
		}
	}
	return s.Log.Shard()
}

// awaitRemotely reports whether one other shard leads all partitions of a fetch, and has done its waiting.
func (s *Service) awaitRemotely(ctx context.Context, partitions []streamlog.Partition, request streams.Fetch) bool {
	shard := s.shardOf(partitions[0])
	if shard == s.Log.Shard() || slices.ContainsFunc(partitions, func(p streamlog.Partition) bool { return s.shardOf(p) != shard }) {
		return false
	}
	_, err := awaitMethod.Call(ctx, s.Log, shard, remoteWait{partitions[0].Stream, request})
	return err == nil
}

// readPart is like readSplits, and uses the part's leader.
func (s *Service) readPart(ctx context.Context, dst []byte, part *shardRead) (readResult, error) {
	if part.shard == s.Log.Shard() {
		return s.readSplits(ctx, dst, part)
	}
	read, err := readMethod.Call(ctx, s.Log, part.shard, *part)
	if err == nil {
		read.Frames = append(dst, read.Frames...)
	} else {
		read, err = s.readSplits(ctx, dst, part)
	}
	s.relayed.Add(int64(read.Bytes))
	return read, err
}

// shardHealth says why a shard does not answer, or why it rejects records.
type shardHealth struct{ silent, rejecting string }

// pingShards asks each shard, because the root does not notice the loss of an idle one.
func (s *Service) pingShards(ctx context.Context, shards []streamlog.ShardStatus) []shardHealth {
	ctx, cancel := context.WithTimeout(ctx, partialTimeout)
	defer cancel()
	all := make([]shardHealth, len(shards))
	var pings sync.WaitGroup
	for i, shard := range shards {
		pings.Go(func() {
			rejecting, err := pingMethod.Call(ctx, s.Log, shard.Shard, struct{}{})
			all[i] = shardHealth{textOf(err), rejecting}
		})
	}
	pings.Wait()
	return all
}
