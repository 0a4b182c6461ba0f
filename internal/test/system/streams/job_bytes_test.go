//go:build integration

package streams

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// A job with a client's certificate and token exchanges its records with brokers that are workers, and not with the coordinator.
func TestJobBypassesTheCoordinator(t *testing.T) {
	a := startCluster(t, localcluster.Options{Workers: 2, Brokers: 2, Secure: true, Streams: map[string]any{"storage": "replicated"}})
	a.must(a.AwaitBrokers(a.ctx))
	relayed := func() int64 {
		status, err := a.Client(token.Read).StreamStatus(a.ctx)
		a.must(err)
		return status.RelayedBytes
	}
	for round := 1; ; round++ { // On a busy machine, a broker may seem to be down.
		before := relayed()
		name := fmt.Sprint("rows", round)
		a.cli("stream", "create", name, "--if-not-exists")
		a.contains(a.cli("stream", "reassign", name, "--partition", "0,1", "--to", a.Workers()[0].Name), a.Workers()[0].Name)
		out, err := a.Run(a.ctx, "sql", "-o", "csv", "-e", fmt.Sprintf(`
			CREATE TABLE %s (n bigint, padding text) WITH (connector = 'stream', 'scan.bounded.mode' = 'latest-offset');
			INSERT INTO %[1]s SELECT n, repeat('x', 1000) FROM generate_series(1, 3000) g(n);
			SELECT count(*), count(DISTINCT n) FROM %[1]s`, name))
		a.must(err)
		a.contains(out, "3000,3000")
		bytes := relayed() - before
		if bytes < 100_000 {
			return
		}
		if round == 3 {
			t.Fatalf("the coordinator has relayed %d of the 6 MB that were written and read", bytes)
		}
	}
}
