//go:build integration && unix

package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/internal/test/kit/pgcluster"
)

// node is a running server, as a schema that has the table t.
type node struct {
	*schema
	address string
	// kill ends the server without a shutdown checkpoint.
	kill func()
}

func urlOf(nodes ...*node) string {
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.address)
	}
	return "postgres://weir@" + strings.Join(hosts, ",") + "/postgres"
}

func newNode(t *testing.T, name string, s *pgcluster.Server) *node {
	n := &node{schema: &schema{t: t, name: name}, address: s.Address, kill: s.Kill}
	n.url = urlOf(n)
	n.conn = dial(t, n.url)
	t.Cleanup(func() { _ = n.conn.Close(context.WithoutCancel(t.Context())) })
	return n
}

// startPair starts a primary and its standby, and returns a SQL job whose journal is on the shared server.
func startPair(t *testing.T, c *pgcluster.Cluster) (primary, standby *node, j *journalJob) {
	j = newSchema(t, "CREATE TABLE t (id int, v int)").sqlJob("v")
	primary = newNode(t, j.name, c.Primary(t, j.name+"_primary"))
	primary.do("SELECT pg_create_physical_replication_slot('standby', true)", plainTable)
	standby = newNode(t, j.name, c.Standby(t, j.name+"_standby", "primary_slot_name=standby"))
	standby.set("hot_standby_feedback", "on")
	standby.set("primary_conninfo", primary.url)
	standby.replays(primary)
	return primary, standby, j
}

func (n *node) set(name, value string) {
	n.t.Helper()
	n.do(fmt.Sprintf("ALTER SYSTEM SET %s = '%s'", name, value), "SELECT pg_reload_conf()")
	n.awaits(fmt.Sprintf("current_setting('%s') = '%s'", name, value))
}

func (n *node) awaits(condition string) {
	n.t.Helper()
	await(n.t, condition, func() bool { return n.count("(SELECT) AS one WHERE "+condition) == 1 })
}

func (n *node) text(query string) (text string) {
	n.t.Helper()
	must(n.t, n.conn.QueryRow(n.t.Context(), query).Scan(&text))
	return text
}

func (n *node) replays(primary *node) {
	n.t.Helper()
	n.awaits("pg_last_wal_replay_lsn() >= '" + primary.text("SELECT pg_current_wal_flush_lsn()::text") + "'")
}

// confirmOften makes the server ask the job for its position every half second.
const confirmOften = "?wal_sender_timeout=1s"

// synchronises waits until the standby has a permanent copy of the job's slot, for which the slot must advance.
func (n *node) synchronises(primary *node) {
	n.t.Helper()
	primary.awaits("EXISTS (SELECT FROM " + ownSlots + " AND failover)")
	await(n.t, "the slot to be synchronised", func() bool {
		primary.do("SELECT pg_log_standby_snapshot()", "SELECT pg_logical_emit_message(false, '', '', true)")
		n.replays(primary)
		n.do("SELECT pg_sync_replication_slots()")
		return n.count(ownSlots+" AND synced AND NOT temporary") == 1
	})
}

// isCopiedBy waits until the job's journal adds up to the table of the server.
func (n *node) isCopiedBy(j *journalJob) {
	n.t.Helper()
	j.want = n.text("SELECT 'VALUES ' || string_agg(format('(%s, %L)', id, v), ', ') FROM t")
	j.follows()
}

func TestStandbys(t *testing.T) {
	t.Parallel()
	c := pgcluster.New(t, servers(t)["direct"].url)

	t.Run("failover", func(t *testing.T) {
		primary, standby, j := startPair(t, c)
		primary.set("synchronized_standby_slots", "standby")
		j.from, j.options["failover"] = standby.url+"?target_session_attrs=standby", "true"
		j.start().fails("a failover slot can be read only on the primary", "'failover' = 'true'")
		j.from = urlOf(standby, primary) + confirmOften
		primary.isCopiedBy(j.start())
		standby.synchronises(primary)
		primary.do("UPDATE t SET v = v + 1") // The copy of the slot is now behind the job.
		primary.isCopiedBy(j)
		if strings.Contains(j.log.String(), "synchronized_standby_slots") {
			t.Errorf("the job has warned of a safe configuration: %s", j.log)
		}
		primary.kill()
		j.logs("fetch failed")
		standby.do("SELECT pg_promote()", "DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (4, 40)")
		standby.isCopiedBy(j)
		j.suspend()
		// The job also resumes with a changed URL.
		standby.do("UPDATE t SET v = 0 WHERE id = 2")
		j.from = standby.url
		standby.isCopiedBy(j.start())
		if n := j.count("journal"); n != 3+6+2+2 {
			t.Errorf("the journal has %d entries, so changes were repeated", n)
		}
	})

	t.Run("diverged", func(t *testing.T) {
		primary, standby, j := startPair(t, c)
		j.columns, j.from, j.sourceOptions = nil, primary.url+confirmOften, []postgres.SourceOption{postgres.Failover()}
		primary.isCopiedBy(j.start())
		j.logs("synchronized_standby_slots is empty")
		standby.synchronises(primary)
		standby.do("SELECT pg_promote()")
		primary.do("DELETE FROM t WHERE id = 1")
		primary.isCopiedBy(j)
		j.suspend()
		// The promoted server's WAL passes the job's LSN, and its slot is intact.
		standby.do("INSERT INTO t SELECT generate_series(1000, 2000), 0")
		j.from = standby.url
		j.start().fails("the timelines have diverged", "--fresh")
		if !errors.Is(j.err, postgres.ErrGap) {
			t.Errorf("%v is not ErrGap", j.err)
		}
		standby.isCopiedBy(j.startFresh())
		standby.do("DELETE FROM t WHERE id > 1000")
		standby.isCopiedBy(j)
		j.suspend()
		j.from = primary.url
		j.start().fails("is not in the history", "former primary")
	})

	t.Run("standby", func(t *testing.T) {
		primary, standby, j := startPair(t, c)
		j.from = standby.url
		primary.applyRemedy(j.start().fails("the server is a standby", "on the primary, run CREATE PUBLICATION"))
		snapshot := func() {
			standby.replays(primary)
			j.startFresh()
			await(t, "the slot to be created", func() bool {
				primary.do("SELECT pg_log_standby_snapshot()")
				return j.hasEnded() || standby.count(ownSlots+" AND confirmed_flush_lsn IS NOT NULL") > 0
			})
			primary.do("UPDATE t SET v = v + 1")
			primary.isCopiedBy(j)
		}
		snapshot()
		j.suspend()

		standby.set("hot_standby_feedback", "off")
		primary.awaits("EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'standby' AND catalog_xmin IS NULL AND xmin IS NULL)")
		primary.do("CREATE TABLE dropped ()", "DROP TABLE dropped", "VACUUM pg_class", "UPDATE t SET v = v + 1")
		standby.replays(primary)
		j.start().fails("has invalidated the replication slot", "rows_removed", "pg_drop_replication_slot")
		standby.do("SELECT pg_drop_replication_slot('$name')")
		snapshot()
		j.logs("set hot_standby_feedback = on")

		standby.do("SELECT pg_promote()", "DELETE FROM t WHERE id = 1")
		standby.isCopiedBy(j)
		j.suspend()
		standby.do("INSERT INTO t VALUES (4, 40)")
		standby.isCopiedBy(j.start())
	})
}
