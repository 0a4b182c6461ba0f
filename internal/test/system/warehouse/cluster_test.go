package warehouse

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// The tests start real clusters, so they have no short form.
func TestMain(m *testing.M) {
	flag.Parse()
	if !testing.Short() {
		m.Run()
	}
}

// cluster is the cluster of a test. Its methods fail the test.
type cluster struct {
	*localcluster.Cluster
	t   *testing.T
	ctx context.Context
}

func start(t *testing.T, o localcluster.Options) *cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	t.Cleanup(cancel)
	o.Binary, o.Dir, o.Database = program.Path(t, "cmd/weir"), t.TempDir(), map[string]any{}
	artifacts := t.ArtifactDir()
	started, err := localcluster.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := started.Close(); err != nil {
			t.Error(err)
		}
		for _, n := range started.Nodes() {
			if t.Failed() {
				t.Logf("%s:\n%s", n.Name, n.Tail(15))
			}
			// go test -artifacts keeps the whole logs.
			log, err := os.ReadFile(n.LogPath())
			if err := errors.Join(err, os.WriteFile(filepath.Join(artifacts, n.Name+".log"), log, 0o600)); err != nil {
				t.Error(err)
			}
		}
	})
	return &cluster{started, t, ctx}
}

// keepLeader configures a server so that a stall of a busy machine causes no election, which would end the writing sessions.
func keepLeader(_ int, config map[string]any) {
	config["lease"] = "10s"
	config["server"].(map[string]any)["election_timeout"] = "5s"
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) eventually(check func() error) {
	c.t.Helper()
	deadline := time.After(time.Minute)
	for err := check(); err != nil; err = check() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-deadline:
			c.t.Fatal(err)
		}
	}
}

func (c *cluster) leader() *localcluster.Node {
	c.t.Helper()
	n, err := c.Leader(c.ctx)
	c.must(err)
	return n
}

func (c *cluster) connect(n *localcluster.Node, role token.Role) *pgx.Conn {
	c.t.Helper()
	conn, err := pgx.Connect(c.ctx, n.DatabaseURL(role))
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (c *cluster) exec(conn *pgx.Conn, sql string) {
	c.t.Helper()
	_, err := conn.Exec(c.ctx, sql)
	c.must(err)
}

// refused checks the SQLSTATE, unless code is empty, and a part of the message.
func (c *cluster) refused(err error, code, message string) {
	c.t.Helper()
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || code != "" && e.Code != code || !strings.Contains(e.Message+e.Hint, message) {
		c.t.Errorf("got %v, want the error %s %q", err, code, message)
	}
}

var readyLine = regexp.MustCompile(`the SQL server is ready" pid=(\d+)`)

// child returns the process id of a node's latest SQL server.
func (c *cluster) child(n *localcluster.Node) int {
	c.t.Helper()
	log, err := os.ReadFile(n.LogPath())
	c.must(err)
	all := readyLine.FindAllSubmatch(log, -1)
	if all == nil {
		c.t.Fatalf("%s has not run the SQL server", n.Name)
	}
	pid, err := strconv.Atoi(string(all[len(all)-1][1]))
	c.must(err)
	return pid
}

// writer inserts increasing numbers, and reconnects after errors.
type writer struct {
	*cluster
	through *localcluster.Node
	stop    func()

	mu           sync.Mutex
	acknowledged []int64
	failure      error
	latest       time.Time
	pause        time.Duration
}

func (c *cluster) write(through *localcluster.Node) *writer {
	c.t.Helper()
	c.exec(c.connect(through, token.Submit), `CREATE TABLE numbers (n bigint PRIMARY KEY);
		CREATE MATERIALIZED VIEW total AS SELECT count(*) AS numbers, sum(n) AS sum FROM numbers`)
	ctx, cancel := context.WithCancel(c.ctx)
	var writing sync.WaitGroup
	w := &writer{cluster: c, through: through, stop: func() { cancel(); writing.Wait() }}
	c.t.Cleanup(w.stop)
	writing.Go(func() {
		for n := int64(0); ctx.Err() == nil; {
			conn, err := pgx.Connect(ctx, through.DatabaseURL(token.Submit))
			for err == nil {
				n++
				if _, err = conn.Exec(ctx, "INSERT INTO numbers VALUES ($1)", n); err != nil {
					_ = conn.Close(ctx)
					break
				}
				w.mu.Lock()
				w.acknowledged = append(w.acknowledged, n)
				w.pause = max(w.pause, time.Since(w.latest))
				w.latest = time.Now()
				w.mu.Unlock()
			}
			w.mu.Lock()
			w.failure = err
			w.mu.Unlock()
			<-time.After(20 * time.Millisecond)
		}
	})
	return w
}

// awaitMore waits until some more writes are acknowledged.
func (w *writer) awaitMore() {
	w.t.Helper()
	w.mu.Lock()
	want := len(w.acknowledged) + 20
	w.mu.Unlock()
	w.eventually(func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.acknowledged) < want {
			return fmt.Errorf("%d writes are acknowledged, want %d; the latest error: %v", len(w.acknowledged), want, w.failure)
		}
		return nil
	})
}

// check stops writing. The table must have every acknowledged number, and the view must agree with the table.
func (w *writer) check() {
	w.t.Helper()
	w.stop()
	tx, err := w.connect(w.through, token.Data).BeginTx(w.ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	w.must(err)
	rows, _ := tx.Query(w.ctx, "SELECT n FROM numbers")
	stored := map[int64]bool{}
	var n, sum, viewCount, viewSum int64
	_, err = pgx.ForEachRow(rows, []any{&n}, func() error {
		stored[n], sum = true, sum+n
		return nil
	})
	w.must(err)
	for _, n := range w.acknowledged {
		if !stored[n] {
			w.t.Errorf("%d was acknowledged, and is lost", n)
		}
	}
	w.must(tx.QueryRow(w.ctx, "SELECT numbers, sum::bigint FROM total").Scan(&viewCount, &viewSum))
	if viewCount != int64(len(stored)) || viewSum != sum {
		w.t.Errorf("the view has %d numbers with the sum %d, but the table has %d with %d", viewCount, viewSum, len(stored), sum)
	}
}
