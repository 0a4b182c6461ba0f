package agent

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/database"
)

// acceptedFormat returns the latest format of databases that a server accepts, given database.max_format.
func acceptedFormat(configured int) int {
	return min(cmp.Or(configured, database.LatestFormat), database.LatestFormat)
}

func (s childRequests) MaxFormat() int {
	return commonDatabaseFormat(s.meta.MaxFormat, s.agent.raft.Servers(), s.agent.members())
}

// commonDatabaseFormat returns the latest format that all servers accept, because any of them may lead next. It is 0 if one has not
// announced any.
func commonDatabaseFormat(own int, servers []raft.Server, members []gossip.Member) int {
	if len(servers) == 0 {
		return 0
	}
	for _, s := range servers {
		i := slices.IndexFunc(members, func(m gossip.Member) bool { return string(m.Node.ID) == s.ID })
		if i < 0 {
			return 0
		} else if d := members[i].Database; d.Relay != "" { // A server without listen.postgres never opens the databases.
			own = min(own, d.MaxFormat)
		}
	}
	return own
}
