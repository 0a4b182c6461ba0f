package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/replica"
)

func configuredServer(id string) gossip.Member {
	return gossip.Member{Status: gossip.Alive, Meta: gossip.Meta{
		Node: api.Node{ID: api.NodeID(id), Name: id, Server: true}, Level: registry.Level,
		Streams: gossip.Streams{Replica: "r", Storage: 1}, Database: gossip.Database{Relay: "w", Checksum: 1, KeyChecksum: 1},
	}}
}

func TestConfigurationAgreement(t *testing.T) {
	servers := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	for key, change := range map[string]func(*gossip.Member){
		"":                         func(m *gossip.Member) { m.Database.KeyChecksum = 0 }, // an older release
		"streams.storage":          func(m *gossip.Member) { m.Streams = gossip.Streams{Storage: 2} },
		"streams.bucket":           func(m *gossip.Member) { m.Streams.Storage = 2 },
		"listen.postgres":          func(m *gossip.Member) { m.Database = gossip.Database{} },
		"database.storage":         func(m *gossip.Member) { m.Database.Checksum = 2 },
		"database.secret_key_file": func(m *gossip.Member) { m.Database = gossip.Database{Relay: "w", Checksum: 2, KeyChecksum: 2} },

		"database.storage or database.secret_key_file": func(m *gossip.Member) { m.Database = gossip.Database{Relay: "w", Checksum: 2} },
	} {
		all := []gossip.Member{configuredServer("a"), configuredServer("b"), configuredServer("c"), configuredServer("new")}
		change(&all[3])
		if _, got, _ := strings.Cut(joinRefusal(all[3], servers, all), " in "); got != key {
			t.Errorf("the new server is rejected for %q, want %q", got, key)
		}
		change(&all[0]) // A rolling change begins.
		if why := joinRefusal(all[0], servers, all) + joinRefusal(all[3], servers, all); why != "" {
			t.Errorf("a rolling change of %s is rejected: %s", key, why)
		}
		if minorityKeys(all[0], servers, all) != key || minorityKeys(all[1], servers, all) != "" {
			t.Errorf("%s: the changed server must be the only one in the minority", key)
		}
		if err := databaseAgreement(all[1], servers, all); err != nil {
			t.Errorf("%s: the minority blocks the databases: %v", key, err)
		}
		if err := databaseAgreement(all[0], servers, all); (err != nil) != strings.HasPrefix(key, "database.") {
			t.Errorf("%s: the minority opens the databases with %v", key, err)
		}
	}
}

// serversIn returns the voters a, b, c and so on, each in the state that one word names.
func serversIn(states string) (all []serverState) {
	for i, state := range strings.Fields(states) {
		s := serverState{Member: configuredServer(string(rune('a' + i))), voter: state != "joining", down: state == "down", drained: state == "drained"}
		s.lagging = s.down || state == "lagging"
		switch state {
		case "full":
			s.Disk = gossip.DiskFull
		case "old":
			s.Level = registry.StreamLevel
		case "no-sql":
			s.Database = gossip.Database{}
		case "minority":
			s.Database.Checksum = 2
			s.minority = "database.storage"
		}
		all = append(all, s)
	}
	return all
}

func TestSuccessors(t *testing.T) {
	for states, want := range map[string]string{
		"ok ok ok": "", "full": "", "full full full": "", "drained drained full": "", "full down lagging joining minority no-sql": "",
		"full ok ok": "bc", "full drained ok": "c", "full drained full": "b", "drained old down": "b", "minority ok ok": "bc",
	} {
		all := serversIn(states)
		got := ""
		for _, m := range successors(all[0], all, all[0].fitness()+1) {
			got += m.Node.Name
		}
		if got != want {
			t.Errorf("%s: the leader resigns in favour of %q, want %q", states, got, want)
		}
	}
}

func TestRemovalGuards(t *testing.T) {
	holds := func(replicas, irreplaceable int) *replica.Status {
		return &replica.Status{Nodes: []replica.NodeStatus{{Node: replica.Node{ID: "b"}, Replicas: replicas, Irreplaceable: irreplaceable}}}
	}
	for _, c := range []struct {
		servers  string
		status   api.NodeStatus
		replicas *replica.Status
		refusal  string
		forcible bool
	}{
		{"ok down ok", api.NodeLost, holds(5, 0), "<nil>", true},
		{"ok down full", api.NodeLost, holds(5, 0), "<nil>", true},
		{"ok down down ok ok", api.NodeLeft, holds(5, 0), "<nil>", true},
		{"ok drained ok", api.NodeDrained, holds(0, 0), "<nil>", true},
		{"ok ok ok", api.NodeReady, holds(0, 0), "not drained", false},
		{"ok drained down", api.NodeDrained, holds(0, 0), "lose its quorum", false},
		{"ok down old", api.NodeLost, holds(0, 0), "newer release", false},
		{"ok down ok", api.NodeLost, holds(5, 2), "last replica of 2", true},
		{"ok down ok", api.NodeLost, nil, "streams are unavailable", true},
		{"ok drained ok", api.NodeDrained, holds(5, 0), "still has 5", true},
	} {
		r := removal{leader: "a", servers: serversIn(c.servers), replicas: c.replicas, protectReplicas: true}
		r.node = &registry.Node{Info: r.servers[1].Node, Status: c.status}
		if got := fmt.Sprint(r.check()); !strings.Contains(got, c.refusal) {
			t.Errorf("%s: got %s, want %s", c.servers, got, c.refusal)
		}
		r.protectReplicas = false
		if err := r.check(); (err == nil) != c.forcible {
			t.Errorf("%s, with force: got %v", c.servers, err)
		}
	}
}

func TestRemovalOfAShardsOwner(t *testing.T) {
	for status, want := range map[api.NodeStatus]string{api.NodeDrained: "still serves partitions", api.NodeLost: "<nil>", api.NodeLeft: "<nil>"} {
		for _, force := range []bool{false, true} {
			r := removal{leader: "a", servers: serversIn("ok ok ok"), ownsShards: true, protectReplicas: !force, replicas: new(replica.Status)}
			r.node = &registry.Node{Info: r.servers[1].Node, Status: status}
			if got := fmt.Sprint(r.check()); !strings.Contains(got, want) {
				t.Errorf("%s, with force %v: got %s, want %s", status, force, got, want)
			}
		}
	}
}

func TestDiskVerdictDoesNotFlap(t *testing.T) {
	var v diskVerdict
	for i, step := range []struct {
		result error
		times  int
		want   gossip.DiskState
	}{
		{syscall.EIO, 1, gossip.DiskOK},
		{nil, 1, gossip.DiskOK},
		{syscall.ENOSPC, 2, gossip.DiskFull},
		{nil, 9, gossip.DiskFull},
		{syscall.ENOSPC, 1, gossip.DiskFull},
		{nil, 9, gossip.DiskFull},
		{nil, 1, gossip.DiskOK},
		{syscall.EROFS, 2, gossip.DiskFailing},
		{nil, 19, gossip.DiskFailing},
		{nil, 1 + maxDiskHold, gossip.DiskOK},
		{errWriteFailed, 1, gossip.DiskFailing},
		{nil, 10, gossip.DiskOK},
	} {
		for range step.times {
			v.record(step.result)
		}
		if v.state != step.want {
			t.Fatalf("step %d: the state is %d, want %d", i, v.state, step.want)
		}
	}
}

func TestDiskChecks(t *testing.T) {
	usage := func(dir string) (vfs.DiskUsage, error) {
		if filepath.Base(dir) != "database" {
			return vfs.DiskUsage{}, os.ErrNotExist
		}
		return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 100 << 20}, nil
	}
	if checkFreeSpace(usage, "data", false) != nil || !errors.Is(checkFreeSpace(usage, "data", true), syscall.ENOSPC) {
		t.Error("100 MiB must be enough to stay writable, but not to recover")
	}
	path := filepath.Join(t.TempDir(), "check")
	if checkWrite(path) != nil || checkWrite(filepath.Join(path, "check")) == nil {
		t.Error("a write must succeed exactly if its directory exists")
	}
}
