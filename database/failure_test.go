package database

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// await returns when a condition holds.
func (c *testConn) await(what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.After(time.Minute); !holds(); {
		select {
		case <-deadline:
			c.t.Fatal("timeout while waiting for " + what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// background runs statements on a new connection, and returns a function that waits for their outcome.
func (s *testServer) background(ctx context.Context, text string) func() error {
	c, done := s.connect(), make(chan error, 1)
	go func() {
		_, err := c.try(ctx, text)
		done <- err
	}()
	return func() error { return <-done }
}

// jobKeys returns the prefix of the checkpoints of an object.
func (c *testConn) jobKeys(name string) string {
	return "jobs/" + c.d.jobPrefix() + workerName(&c.lookup(c.d.catalog(), []string{name}).Version) + "/"
}

// expiredTotal creates a view that has counted two rows which its source has deleted.
func expiredTotal(s *testServer, dir string) *testConn {
	writeFile(s.t, dir, "1.json", `{"n": 1}`+"\n"+`{"n": 2}`)
	c := s.connect()
	c.exec("CREATE SOURCE numbers (n int)" + monitored(dir, "json") + "; ALTER SOURCE numbers SET (retention = '1 h')")
	c.eventually("SELECT count(*) FROM numbers", "2")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM numbers")
	if err := c.d.expire(time.Now().Add(2 * time.Hour)); err != nil {
		s.t.Fatal(err)
	}
	c.want("SELECT count(*) FROM numbers", "0")
	return c
}

func TestOutageKeepsTotals(t *testing.T) {
	var storage outage
	s, dir := newTestServer(t, storage.configure(t)), t.TempDir()
	c := expiredTotal(s, dir)
	storage.keys.Store(new(c.jobKeys("total")))
	c = s.restart()
	c.await("retries", func() bool { return storage.refused.Load() > dataLossAttempts+1 })
	c.want("SELECT state, error LIKE '%permission denied%' FROM weir_catalog.objects WHERE name = 'total'", "retrying|true")
	c.want("TABLE total", "2")
	storage.keys.Store(nil)
	writeFile(t, dir, "2.json", `{"n": 3}`)
	c.eventually("TABLE total", "3")
	c.want("SELECT state, s.error FROM weir_catalog.objects, weir_catalog.status s WHERE name = 'total'", "ready|null")
}

func TestAbortedFirstCheckpointIsRepeated(t *testing.T) {
	var storage outage
	s := newTestServer(t, storage.configure(t))
	c := s.connect()
	c.exec("CREATE TABLE t AS SELECT 1 AS k")
	storage.keys.Store(new("/blobs/"))
	created := s.background(t.Context(), "CREATE MATERIALIZED VIEW v AS SELECT k, count(*) FROM t GROUP BY k")
	c.await("a failed upload", func() bool { return storage.refused.Load() > 0 })
	storage.keys.Store(nil)
	if err := created(); err != nil {
		t.Fatal(err)
	}
	s.restart().want("TABLE v", "1|1")
}

func TestRebuildNeedsConsentToLoseHistory(t *testing.T) {
	s := newTestServer(t)
	c := expiredTotal(s, t.TempDir())
	c.exec("CREATE TABLE t AS SELECT 7 AS n; CREATE MATERIALIZED VIEW whole AS SELECT sum(n) FROM t")
	if e := c.fails("REFRESH MATERIALIZED VIEW total FULL", "55000", "would lose"); !strings.Contains(e.Hint, "SET allow_history_loss = on") {
		t.Errorf("the hint is %q", e.Hint)
	}
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT count(*) AS n, max(n) FROM numbers", "55000", "source numbers has deleted")
	c.want("TABLE total", "2")

	lost := []string{c.jobKeys("total"), c.jobKeys("whole")}
	s.stop()
	for _, keys := range lost {
		if err := os.RemoveAll(filepath.Join(s.options.Location, keys)); err != nil {
			t.Fatal(err)
		}
	}
	s.start()
	c = s.connect()
	c.exec("INSERT INTO t VALUES (1)")
	c.eventually("TABLE whole", "8")
	c.await("the refusal", func() bool {
		o := c.lookup(c.d.catalog(), []string{"total"})
		return o.Next == nil || o.Next.Failure != nil
	})
	c.fails("TABLE total", "XX000", "checkpoint of its job is missing")
	c.exec("SET allow_history_loss = on; REFRESH MATERIALIZED VIEW total")
	c.want("TABLE total", "0")
}

func TestMixedCopyIsRefused(t *testing.T) {
	for older, consequence := range map[string]string{"databases": "skip records", "jobs": "read records twice"} {
		t.Run(older, func(t *testing.T) {
			s, dir, saved := newTestServer(t), t.TempDir(), t.TempDir()
			c := s.connect()
			ingest := func(n int) {
				writeFile(t, dir, fmt.Sprint(n, ".json"), fmt.Sprintf(`{"n": %d}`, n))
				c.eventually("SELECT count(*) FROM numbers", fmt.Sprint(n))
			}
			copyWhileStopped := func(to, from string) {
				s.stop()
				if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
					t.Fatal(err)
				}
				s.start()
				c = s.connect()
			}
			c.exec("CREATE SOURCE numbers (n int)" + monitored(dir, "json"))
			ingest(1)
			copyWhileStopped(saved, filepath.Join(s.options.Location, older))
			ingest(2)
			ingest(3)
			copyWhileStopped(filepath.Join(s.options.Location, older), saved)
			for range 2 {
				c.eventually("SELECT state FROM weir_catalog.objects WHERE error LIKE '%"+consequence+"; restore a backup%'", "retrying")
				c = s.restart()
			}
		})
	}
}

func TestSinkAheadOfItsDatabaseIsRefused(t *testing.T) {
	s, out, saved := newTestServer(t), t.TempDir(), t.TempDir()
	c := s.connect()
	c.exec("CREATE TABLE t (n int) APPEND ONLY")
	c.exec("CREATE SINK copied FROM t WITH (connector = 'file', path = '" + out + "/', format = 'json', 'commit-interval' = '10 ms')")
	rows := filepath.Join(s.options.Location, "databases")
	err := os.CopyFS(saved, os.DirFS(rows))
	c.exec("INSERT INTO t VALUES (1)")
	c.eventually("SELECT n FROM '"+out+"/*.json*'", "1")
	s.stop()
	if err := errors.Join(err, os.RemoveAll(rows), os.CopyFS(rows, os.DirFS(saved))); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.connect().eventually("SELECT state FROM weir_catalog.objects WHERE error LIKE '%the database no longer has%'", "failed")
}
