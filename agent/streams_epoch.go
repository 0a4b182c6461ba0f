package agent

import (
	"context"

	"github.com/weirflow/weir/streamlog"
)

// raiseEpoch gives the new owner of a shard its leader epoch.
//
// The epoch stays 0 until every server supports it: clients that have seen a higher one would ignore a server of an
// older release, which always reports 0.
func (s *streams) raiseEpoch(ctx context.Context, log *streamlog.Log, claimed uint64) error {
	if log.Shard() != streamlog.Root || s.isLocal() && log.Spread() {
		return log.RaiseEpoch(ctx, int32(claimed))
	}
	if !log.Redundant() {
		return nil
	}
	a := s.agent
	for _, server := range a.raft.Servers() {
		if m, _ := a.member(server.ID); !m.Streams.LeaderEpochs && log.CurrentEpoch() == 0 {
			return nil
		}
	}
	// An unclean recovery can lose the stored epoch, but not that of the catalog.
	return log.RaiseEpoch(ctx, int32(a.raft.Registry().View().StreamCatalog().Epoch))
}
