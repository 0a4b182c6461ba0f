package agent

import (
	"slices"

	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/streamlog"
)

// allServersReadFormat reports whether every server that could become the leader has announced a format.
func (s *streams) allServersReadFormat(format int) bool {
	if s.sharded.Load() {
		return format <= streamlog.ShardFormat
	}
	servers := s.agent.raft.Servers()
	return len(servers) > 0 && !slices.ContainsFunc(servers, func(server raft.Server) bool {
		m, known := s.agent.member(server.ID)
		return !known || m.Streams.Format < format
	})
}
