package warehouse

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// awaitStandbys returns the leader and the other two servers, once those follow it.
func (c *cluster) awaitStandbys() (leader, first, second *localcluster.Node) {
	c.t.Helper()
	c.eventually(func() error {
		leader = c.leader()
		catalog, err := leader.Client(token.Read).Catalog(c.ctx)
		if err == nil && (len(catalog.Standbys) != 2 || slices.ContainsFunc(catalog.Standbys, func(s api.Standby) bool { return !s.Ready })) {
			return fmt.Errorf("the standbys are %+v", catalog.Standbys)
		}
		return err
	})
	return leader, c.Servers()[(leader.Index()+1)%3], c.Servers()[(leader.Index()+2)%3]
}

// connectReadOnly opens a session that has the right to write.
func (c *cluster) connectReadOnly(n *localcluster.Node) *pgx.Conn {
	c.t.Helper()
	conn, err := pgx.Connect(c.ctx, n.DatabaseURL(token.Submit)+"&default_transaction_read_only=on")
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (c *cluster) wantValue(conn *pgx.Conn, want any, query string, args ...any) {
	c.t.Helper()
	var got any
	if err := conn.QueryRow(c.ctx, query, args...).Scan(&got); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("%s: got %v, %v, want %v", query, got, err, want)
	}
}

// interrupted wants an action to end a subscription with a SQLSTATE.
func (c *cluster) interrupted(conn *pgx.Conn, code string, action func()) {
	c.t.Helper()
	changes := conn.PgConn().Exec(c.ctx, "SUBSCRIBE t")
	if !changes.NextResult() || !changes.ResultReader().NextRow() {
		c.t.Fatalf("SUBSCRIBE has no snapshot: %v", changes.Close())
	}
	action()
	c.refused(changes.Close(), code, "")
}

func TestSessionsOnStandbys(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3, Secure: true, Streams: map[string]any{"storage": "replicated"}, Configure: keepLeader})
	leader, first, second := c.awaitStandbys()
	owner := c.connect(second, token.Submit)
	c.exec(owner, "CREATE TABLE t (n integer); CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t")
	c.exec(owner, "INSERT INTO t VALUES (1)")
	reader := c.connect(first, token.Data)
	c.wantValue(reader, 1, "SELECT n FROM t")
	c.wantValue(reader, true, "SELECT rows_in > 0 FROM weir_catalog.objects WHERE name = 'v'")
	c.wantValue(reader, true, "SELECT checkpoint > 0 FROM weir_catalog.status")
	_, err := pgx.Connect(c.ctx, strings.Replace(first.DatabaseURL(token.Data), "weir_", "wrong_", 1))
	c.refused(err, "28P01", "must be a token")

	_, err = c.Run(c.ctx, "stream", "create", "events")
	c.must(err)
	c.exec(owner, "CREATE TABLE appended (n integer) APPEND ONLY; INSERT INTO appended VALUES (7)")
	c.exec(owner, "CREATE SINK events FROM appended WITH (connector = 'stream', format = 'json', 'commit-interval' = '10 ms')")
	c.exec(owner, "CREATE SOURCE copied (n integer) WITH (connector = 'stream', stream = 'events', format = 'json')")
	c.eventually(func() error { return reader.QueryRow(c.ctx, "SELECT n FROM copied WHERE n = 7").Scan(nil) })
	c.must(reader.QueryRow(c.ctx, "SHOW STREAMS").Scan(nil, nil))

	pid := int64(reader.PgConn().PID())
	c.wantValue(owner, "SHOW STREAMS", "SELECT query FROM pg_stat_activity WHERE pid = $1", pid)
	c.wantValue(reader, "<insufficient privilege>", "SELECT query FROM pg_stat_activity WHERE pid = $1", int64(owner.PgConn().PID()))
	for _, conn := range []*pgx.Conn{reader, owner} {
		c.interrupted(conn, "57014", func() { c.must(conn.PgConn().CancelRequest(c.ctx)) })
	}
	c.interrupted(reader, "57P01", func() { c.wantValue(c.connectReadOnly(second), true, "SELECT pg_terminate_backend($1)", pid) })

	for _, n := range []*localcluster.Node{leader, first} {
		for _, turn := range []string{"SET default_transaction_read_only = off", "BEGIN; SAVEPOINT a; SET TRANSACTION READ WRITE; INSERT INTO t VALUES (3); ROLLBACK TO a"} {
			conn := c.connectReadOnly(n)
			c.exec(conn, "SET application_name = 'moved'; PREPARE count_of(integer) AS SELECT count(*) FROM t WHERE n = $1")
			_, err := conn.Prepare(c.ctx, "add", "INSERT INTO t VALUES ($1) RETURNING n")
			c.must(err)
			c.refused(conn.QueryRow(c.ctx, "add", 2).Scan(nil), "25006", "")
			c.exec(conn, turn)
			c.wantValue(conn, 2, "add", 2)
			c.exec(conn, "COMMIT")
			c.wantValue(conn, 1, "EXECUTE count_of(2)")
			c.wantValue(conn, "moved", "SHOW application_name")
			c.wantValue(conn, conn.PgConn().PID(), "SELECT pg_backend_pid()")
			c.interrupted(conn, "57014", func() { c.must(conn.PgConn().CancelRequest(c.ctx)) })
			c.wantValue(owner, 2, "SELECT count(*) FROM t")
			c.exec(owner, "DELETE FROM t WHERE n = 2")
		}
	}
}

// read checks in one session that each query sees the writes that were acknowledged before it, until stop is called.
func (w *writer) read(conn *pgx.Conn) (stop func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		for last := false; !last; <-time.After(5 * time.Millisecond) {
			last = ctx.Err() != nil
			w.mu.Lock()
			want := len(w.acknowledged)
			w.mu.Unlock()
			var got int
			if err := conn.QueryRow(w.ctx, "SELECT numbers FROM total").Scan(&got); err != nil || got < want {
				w.t.Errorf("a reader got %d, %v, want at least %d", got, err, want)
				return
			}
		}
	})
	stop = func() {
		cancel()
		reading.Wait()
	}
	w.t.Cleanup(stop)
	return stop
}

func TestReadersOutlastTheLeader(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3, Workers: 1, Secure: true, Streams: map[string]any{"storage": "replicated"}})
	w := c.write(c.Workers()[0])
	for _, how := range []string{"move", "stop", "kill"} {
		leader, first, second := c.awaitStandbys()
		readers := []func(){w.read(c.connect(first, token.Data)), w.read(c.connectReadOnly(second))}
		w.awaitMore()
		w.takePause()
		switch how {
		case "move":
			readers = append(readers, w.read(c.connect(leader, token.Data)))
			c.eventually(func() (err error) { // A transfer can time out on a busy machine.
				if c.leader() == leader {
					_, err = leader.Client(token.Admin).MoveLeader(c.ctx, "")
				}
				return err
			})
		case "stop":
			c.must(leader.Stop(c.ctx))
			c.must(leader.Start(c.ctx))
		case "kill":
			c.must(leader.Kill())
		}
		w.awaitMore()
		t.Logf("%s: writes paused for %s", how, w.takePause())
		for _, stop := range readers {
			stop()
		}
	}
	w.check()
}

// takePause returns the longest time between two acknowledgements since the previous call.
func (w *writer) takePause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	pause := w.pause
	w.pause = 0
	return pause
}
