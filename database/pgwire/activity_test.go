package pgwire

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// valueOf returns the single value of a query as text.
func valueOf(t *testing.T, c *pgx.Conn, query string, args ...any) string {
	t.Helper()
	var value any
	if err := c.QueryRow(t.Context(), query, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return fmt.Sprint(value)
}

func wantValue(t *testing.T, c *pgx.Conn, want, query string, args ...any) {
	t.Helper()
	if got := valueOf(t, c, query, args...); got != want {
		t.Fatalf("%s:\n got %s\nwant %s", query, got, want)
	}
}

func wantState(t *testing.T, c *pgx.Conn, want, statement string) {
	t.Helper()
	if _, err := c.Exec(t.Context(), statement); sqlState(err) != want {
		t.Fatalf("%s: got %v, want SQLSTATE %s", statement, err, want)
	}
}

func TestBlockingSessionIsFoundAndTerminated(t *testing.T) {
	s := startServer(t, Options{})
	admin, holder, waiter := connect(t, s.url), connect(t, s.url+"&application_name=holder"), connect(t, s.url)
	holderID, waiterID := holder.PgConn().PID(), waiter.PgConn().PID()
	wantValue(t, holder, fmt.Sprint(holderID), "SELECT pg_backend_pid()")
	execute(t, holder, "CREATE TABLE t (a int)", "INSERT INTO t VALUES (1)", "BEGIN", "UPDATE t SET a = 100")
	const describe = "SELECT concat_ws('|', datname, usename, application_name, state, wait_event_type, xact_start <= query_start, query) " +
		"FROM pg_stat_activity WHERE pid = $1"
	wantValue(t, admin, "weir|weir|holder|idle in transaction|Client|t|UPDATE t SET a = 100", describe, holderID)
	done := make(chan error)
	block := func() {
		go func() { _, err := waiter.Exec(t.Context(), "UPDATE t SET a = a + 1"); done <- err }()
		eventually(t, "the update waits", func() bool {
			return valueOf(t, admin, "SELECT pg_blocking_pids($1)", waiterID) == fmt.Sprint([]any{holderID})
		})
	}
	block()
	wantValue(t, admin, "weir|weir||active|Lock|t|UPDATE t SET a = a + 1", describe, waiterID)
	wantValue(t, admin, "true", "SELECT pg_cancel_backend($1)", waiterID)
	if err := <-done; sqlState(err) != "57014" {
		t.Fatalf("the cancelled update returned %v", err)
	}
	wantValue(t, admin, "weir|weir||idle|Client|UPDATE t SET a = a + 1", describe, waiterID)

	// None of these ends a session.
	wantValue(t, admin, "true", "SELECT pg_cancel_backend($1)", holderID)
	wantValue(t, admin, "false", "SELECT pg_terminate_backend($1)", 1<<32+int64(holderID))
	execute(t, admin, fmt.Sprintf("EXPLAIN SELECT pg_terminate_backend(%d)", holderID),
		"SELECT CASE WHEN pid < 0 THEN pg_terminate_backend(pid) END FROM pg_stat_activity",
		"SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a JOIN pg_database d ON d.oid = a.datid WHERE d.datname = 'other'",
		"SELECT pg_terminate_backend(pid) FROM (SELECT pid FROM pg_stat_activity ORDER BY pid OFFSET 10) s")
	wantState(t, admin, "0A000", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity ORDER BY xact_start LIMIT 1")
	wantState(t, admin, "0A000", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity LIMIT 1")

	block()
	wantValue(t, admin, "true", `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
		WHERE pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity)`)
	check(t, <-done)
	wantValue(t, admin, "2", "SELECT a FROM t")
	wantValue(t, admin, "2", "SELECT count(*) FROM pg_stat_activity")
	if _, err := holder.PgConn().ReceiveMessage(t.Context()); sqlState(err) != "57P01" {
		t.Fatalf("the terminated session received %v", err)
	}
	wantState(t, admin, "57P01", "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)")
}

func TestFailedTransactionReleasesItsLocks(t *testing.T) {
	s := startServer(t, Options{})
	a, b := connect(t, s.url), connect(t, s.url+"&lock_timeout=10")
	execute(t, a, "CREATE TABLE t (a int)", "BEGIN", "DELETE FROM t", "SAVEPOINT p")
	wantState(t, a, "42P01", "DELETE FROM missing")
	wantState(t, b, "55P03", "DELETE FROM t")
	execute(t, a, "ROLLBACK TO p", "RELEASE p")
	wantState(t, a, "42P01", "DELETE FROM missing")
	execute(t, b, "DELETE FROM t")
	wantValue(t, b, "idle in transaction (aborted)", "SELECT state FROM pg_stat_activity WHERE pid <> pg_backend_pid()")
}

func TestActivityHidesSecrets(t *testing.T) {
	s := startServer(t, Options{Authenticate: func(_ context.Context, _, password string) (bool, error) { return password == "reader", nil }})
	admin, reader := connect(t, s.url+"&password=admin"), connect(t, s.url+"&password=reader")
	execute(t, admin, "CREATE DATABASE other")
	other := connect(t, strings.Replace(s.url, "/weir?", "/other?", 1)+"&password=admin")
	const queryOf = "SELECT query FROM pg_stat_activity WHERE pid = $1"
	for statement, want := range map[string]string{
		"CREATE SECRET s AS 'hunter2'":                    "CREATE SECRET s AS '***'",
		"SELECT 'postgres://u:hunter2@h', 'plain'":        "SELECT 'postgres://u:***@h', 'plain'",
		"SELECT 1, '" + strings.Repeat("x", 10_000) + "'": "SELECT 1,…",
	} {
		_, _ = other.Exec(t.Context(), statement) // The server has no key for secrets.
		wantValue(t, admin, want, queryOf, other.PgConn().PID())
	}
	wantValue(t, reader, "<insufficient privilege>", queryOf, other.PgConn().PID())
	wantValue(t, reader, queryOf, queryOf, reader.PgConn().PID())
	wantState(t, reader, "42501", "SELECT pg_cancel_backend(pid) FROM pg_stat_activity")
	wantState(t, reader, "42501", fmt.Sprintf("SELECT pg_terminate_backend(%d)", admin.PgConn().PID()))
	wantValue(t, admin, "3", "SELECT count(DISTINCT pid) FROM pg_stat_activity")
}

func TestIdleTimeouts(t *testing.T) {
	s := startServer(t, Options{})
	c := connectRaw(t, s.url)
	c.expect("CREATE TABLE | SET | ready I", query("CREATE TABLE t (a int); SET idle_in_transaction_session_timeout = '20ms'"))
	connectRaw(t, s.url+"&idle_session_timeout=200").expect("FATAL 57P05 | closed") // The other session outlives this one.
	c.expect("BEGIN | DELETE 0 | columns pg_sleep:25 | row [\"\"] | SELECT 1 | ready T | FATAL 25P03 | closed",
		query("BEGIN; DELETE FROM t; SELECT pg_sleep(0.1)"))
	other := connect(t, s.url)
	execute(t, other, "DELETE FROM t")
	wantState(t, other, "22023", "SET idle_session_timeout = 'soon'")
}
