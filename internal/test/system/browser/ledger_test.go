//go:build integration

package browser_test

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// slowLedgers starts a cluster with three jobs, each with a different slow operator, for web/ui/app/test/slow.test.js.
// The operators sleep, so the jobs build up their lag while the other tests run, without using the CPU.
func slowLedgers(ctx context.Context, t *testing.T, weir, dir string) *client.Client {
	t.Helper()
	ledger := build(t, dir, "cmd/weir/testdata/jobs/ledger")
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: weir, Dir: filepath.Join(dir, "ledgers"), Slots: 6})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	for operator, flags := range map[string][]string{
		"enrich":   {"--timed", "--sleep", "4ms"}, // inside a chain
		"validate": {"--timed", "--sleep", "8ms"}, // in the source's chain
		"book":     {"--sleep", "4ms"},            // without event time
	} {
		args := []string{"submit", ledger, "--job", "slow-" + operator, "--parallelism", "2", "--state", filepath.Join(c.Dir(), "state"), "--", "--slow", operator}
		if _, err := c.Run(ctx, append(args, flags...)...); err != nil {
			t.Fatal(err)
		}
	}
	return c.Client(token.Admin)
}
