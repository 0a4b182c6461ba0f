package agent

import (
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
)

func TestCommonDatabaseFormat(t *testing.T) {
	servers := []raft.Server{{ID: "other"}}
	announcing := func(d gossip.Database) []gossip.Member {
		return []gossip.Member{{Meta: gossip.Meta{Node: api.Node{ID: "other"}, Database: d}}}
	}
	for name, c := range map[string]struct {
		members []gossip.Member
		want    int
	}{
		"unknown":           {nil, 0},
		"earlier release":   {announcing(gossip.Database{Relay: "other:1"}), 0},
		"limited":           {announcing(gossip.Database{Relay: "other:1", MaxFormat: acceptedFormat(1)}), 1},
		"later release":     {announcing(gossip.Database{Relay: "other:1", MaxFormat: 3}), 2},
		"without databases": {announcing(gossip.Database{}), 2},
	} {
		if got := commonDatabaseFormat(2, servers, c.members); got != c.want {
			t.Errorf("%s: got format %d, want %d", name, got, c.want)
		}
	}
}
