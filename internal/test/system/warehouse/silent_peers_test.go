package warehouse

import (
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

func TestFrozenServerIsReplaced(t *testing.T) {
	c := start(t, localcluster.Options{})
	w := c.write(c.leader())
	w.awaitMore()
	frozen := c.child(c.leader())
	c.must(syscall.Kill(frozen, syscall.SIGSTOP))
	c.awaitExit(frozen)
	w.awaitMore()
	w.check()
}

func TestLostAgentReleasesLocks(t *testing.T) {
	c := start(t, localcluster.Options{Servers: 3})
	leader := c.leader()
	follower := c.Servers()[(leader.Index()+1)%3]
	conn := c.connect(leader, token.Submit)
	c.exec(conn, "CREATE TABLE t AS SELECT 0 AS n")
	c.exec(c.connect(follower, token.Submit), "BEGIN; UPDATE t SET n = 10")
	c.must(follower.Signal(syscall.SIGSTOP))
	defer func() { c.must(follower.Signal(syscall.SIGCONT)) }()
	c.exec(conn, "SET lock_timeout = '1 min'")
	var n int
	c.must(conn.QueryRow(c.ctx, "UPDATE t SET n = n + 1 RETURNING n").Scan(&n))
	if n != 1 {
		t.Errorf("got %d, want 1", n)
	}
}

func TestMonitoringHasReservedConnections(t *testing.T) {
	c := start(t, localcluster.Options{Configure: func(_ int, c map[string]any) { c["database"] = map[string]any{"max_connections": 1} }})
	c.connect(c.leader(), token.Submit)
	_, err := pgx.Connect(c.ctx, c.leader().DatabaseURL(token.Submit))
	c.refused(err, "53300", "too many connections")
	_, err = c.Run(c.ctx, "views")
	c.must(err)
}
