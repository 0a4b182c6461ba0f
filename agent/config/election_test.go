package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/cluster/raft"
)

func TestElection(t *testing.T) {
	const s = Duration(time.Second)
	for _, c := range []struct {
		lease, election, quorum Duration
		want                    string
	}{
		{Default().Lease, 0, 0, raft.DefaultHeartbeat.String() + " <nil>"},
		{2 * s, 0, 0, "700ms <nil>"},
		{10 * s, 5 * s, 4 * s, "5s <nil>"},
		{4 * s, 5 * s, 0, "raise lease to at least 10s"},
		{4 * s, 0, 2 * s, "server.quorum_timeout: 2s must"},
	} {
		config := Default()
		config.Lease = c.lease
		config.Server = Server{Enabled: true, BootstrapExpect: 1, ElectionTimeout: c.election, QuorumTimeout: c.quorum}
		if got := fmt.Sprint(config.ElectionTimeout(), config.Check()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
