//go:build integration

// Package browser_test drives the page in Chromium, over a cluster with TLS and tokens.
package browser_test

import (
	"bytes"
	"context"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/ports"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
	"github.com/weirflow/weir/web/ui"
)

// TestPage has an admin submit, watch, rescale, save and stop a job, one of whose processes is killed, while
// others look on, and looks at one of many operators. What people see and do is written down in web/ui/app/test.
func TestPage(t *testing.T) {
	app, err := filepath.Abs("../../../../web/ui/app")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(app, "node_modules", "playwright-core")); err != nil {
		t.Skip("the tools of the page are not installed; scripts/ui/tools installs them")
	}
	ctx, stop := context.WithTimeout(t.Context(), 20*time.Minute)
	defer stop()
	dir := t.TempDir()
	weir, shop, city := build(t, dir, "cmd/weir"), build(t, dir, "internal/test/system/browser/shop"), build(t, dir, "internal/test/system/browser/city")
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: weir, Dir: filepath.Join(dir, "cluster"), Workers: 2, Secure: true,
		Configure: func(i int, c map[string]any) {
			c["sql"] = map[string]any{"locations": []string{dir}}
			if i == 0 { // the server
				c["listen"].(map[string]any)["kafka"] = "127.0.0.1:0"
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	cmd := exec.CommandContext(ctx, "node", "--test", "--test-concurrency=1", "test/")
	cmd.Dir = app
	// The SQL page of a cluster with a SQL server differs from that of the first.
	database := start(ctx, t, localcluster.Options{Binary: weir, Dir: filepath.Join(dir, "database"), Secure: true, Database: map[string]any{}})
	objects := start(ctx, t, localcluster.Options{Binary: weir, Dir: filepath.Join(dir, "objects"), Database: map[string]any{}, Streams: map[string]any{},
		// The test fills the cluster and turns pages much faster than a person.
		Configure: func(_ int, c map[string]any) { c["limits"] = map[string]any{"requests_per_second": 10_000} }})
	cmd.Env = append(os.Environ(), "ADMIN="+link(t, c.Client(token.Admin)), "DATA="+link(t, c.Client(token.Data)), "READER="+link(t, c.Client(token.Read)),
		"ANALYST="+link(t, c.Client(token.Submit)), "VISITOR="+link(t, c.Client(token.Data)),
		"OPERATOR="+link(t, c.Client(token.Submit)), "DATED="+build(t, dir, "cmd/weir/testdata/jobs/dated"),
		"LEDGERS="+link(t, slowLedgers(ctx, t, weir, dir)), "STREAMS="+link(t, c.Client(token.Admin)), "BROKERS="+link(t, threeBrokers(t)),
		"DATABASE="+link(t, database.Client(token.Submit)), "DATABASE_READER="+link(t, database.Client(token.Data)),
		"OBJECTS="+link(t, objects.Client(token.Admin)), "KAFKA="+objects.Nodes()[0].Kafka, "POSTGRES="+objects.Nodes()[0].Postgres,
		"CITY="+link(t, alone(t, city)), "HUNG="+link(t, hungJob(t)), "SHOP="+shop, "STATE="+filepath.Join(dir, "state"))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}

// start runs a cluster until the test ends.
func start(ctx context.Context, t *testing.T, o localcluster.Options) *localcluster.Cluster {
	t.Helper()
	c, err := localcluster.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func build(t *testing.T, dir, pkg string) string {
	t.Helper()
	file, err := program.Build(t.Context(), dir, pkg)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// link lets in one browser, as weir ui does.
func link(t *testing.T, c *client.Client) string {
	s := httptest.NewUnstartedServer(nil)
	g := ui.NewGate(s.Listener.Addr().String(), c.Proxy())
	s.Config.Handler = g
	s.Start()
	t.Cleanup(s.Close)
	return g.Link()
}

// alone runs a job in one process, with more than 1,000 tasks, until the test ends.
func alone(t *testing.T, program string) *client.Client {
	t.Helper()
	at := ports.Address(t)
	cmd := exec.CommandContext(t.Context(), program, "--parallelism", "9", "--metrics", at)
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has ended it
		if t.Failed() {
			t.Logf("%s: %.2000s", program, said.String())
		}
	})
	c, err := client.New(client.Config{Addresses: []string{"http://" + at}, Rounds: 30})
	if err == nil {
		_, err = c.Members(t.Context(), client.Page{Limit: 1})
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}
