package database

import (
	"context"
	"errors"
	"testing"
)

func TestDropInterruptsView(t *testing.T) {
	for _, kind := range []string{"", "APPEND ONLY"} {
		s := newTestServer(t, inMemory(t))
		c := s.connect()
		c.exec("CREATE TABLE events (id int, g int) " + kind + `; CREATE MATERIALIZED VIEW fine AS SELECT count(*) FROM events;
			CREATE MATERIALIZED VIEW heavy AS SELECT count(*) FROM events a JOIN events b ON a.g = b.g AND md5(a.id::text || b.id::text) < '0'`)
		inserted := s.background(t.Context(), "INSERT INTO events SELECT i, 1 FROM generate_series(1, 100000) s (i)")
		c.eventually("SELECT waiting_for FROM weir_catalog.status", "heavy")
		c.eventually("SELECT busy_seconds > 1 FROM weir_catalog.objects WHERE name = 'heavy'", "true")
		c.want("SELECT wait_event FROM pg_stat_activity WHERE query LIKE 'INSERT%'", "CheckpointDone")
		c.exec("BEGIN; DROP MATERIALIZED VIEW heavy; ROLLBACK")
		c.want("SELECT waiting_for FROM weir_catalog.status", "heavy")
		c.exec("DROP MATERIALIZED VIEW heavy")
		if err := inserted(); err != nil {
			t.Fatal(err)
		}
		s.restart().want("TABLE fine", "100000")
	}
}

func TestDropInterruptsRecovery(t *testing.T) {
	var storage outage
	s := newTestServer(t, storage.configure(t))
	c := s.connect()
	c.exec("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t")
	storage.keys.Store(new(c.jobKeys("v")))
	c = s.restart()
	c.fails("INSERT INTO t VALUES (1)", "58030", "materialized view v")
	c.exec("DROP MATERIALIZED VIEW v")
	c.exec("INSERT INTO t VALUES (2)")
	c.want("TABLE t", "2")
}

func TestCancellationInterruptsViews(t *testing.T) {
	s := newTestServer(t, inMemory(t))
	c := s.connect()
	c.exec(`CREATE TABLE events (id int, g int); CREATE TABLE other (n int); CREATE INDEX ON events (g);
		CREATE MATERIALIZED VIEW fine AS SELECT count(*) FROM (SELECT id FROM events UNION ALL TABLE other) x;
		CREATE MATERIALIZED VIEW heavy AS SELECT count(*) FROM events a JOIN events b ON a.g = b.g AND md5(a.id::text || b.id::text) > ''`)
	c.exec("INSERT INTO events VALUES (0, 1)")
	// The loop waits until both transactions are queued, so that they share an epoch.
	taken, queued := make(chan struct{}), make(chan struct{})
	c.d.requests <- &request{done: make(chan error, 1), apply: func(*epoch) error { close(taken); <-queued; return nil }}
	<-taken
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	large := s.background(ctx, "INSERT INTO events SELECT i, 1 FROM generate_series(1, 100000) s (i)")
	small := s.background(t.Context(), "INSERT INTO other VALUES (1)")
	c.await("both commits", func() bool { return len(c.d.requests) == 2 })
	close(queued)
	c.eventually("SELECT waiting_for FROM weir_catalog.status", "heavy")
	cancel()
	if e, ok := errors.AsType[*Error](large()); !ok || e.Code != "57014" {
		t.Fatalf("the cancelled transaction has ended with %v", e)
	} else if err := small(); err != nil {
		t.Fatal(err)
	}
	c.exec("INSERT INTO events VALUES (1, 1)")
	const all = "SELECT fine.count, heavy.count, (SELECT count(*) FROM events WHERE g = 1) FROM fine, heavy"
	c.want(all, "3|4|2")
	s.restart().want(all, "3|4|2")
}
