//go:build integration

package postgres_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

const (
	ownSlots        = "pg_replication_slots WHERE starts_with(slot_name, '$name')"
	ownPublications = "pg_publication WHERE starts_with(pubname, '$name')"
)

// TestJobWithoutState runs a job without checkpoints alone, and beside a stopped job with the same slot name.
func TestJobWithoutState(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable)
	query := func(change string, remaining int) {
		q := s.sqlJob("v")
		q.state = ""
		q.start().follows()
		s.do(change)
		q.follows()
		await(t, "the snapshot's slot to be dropped", func() bool { return s.count(ownSlots+" AND temporary") == 1 })
		q.suspend()
		await(t, "the temporary slot to be dropped", func() bool { return s.count(ownSlots) == remaining })
		if n := s.count(ownPublications); n != remaining {
			t.Fatalf("%d publications remain, want %d", n, remaining)
		}
		s.do("DELETE FROM journal")
	}
	// This publication is what a killed job leaves.
	s.do("CREATE PUBLICATION $name_0p FOR TABLE t; COMMENT ON PUBLICATION $name_0p IS 'Weir: temporary publication of process 0'")
	query("INSERT INTO t VALUES (4, 40)", 0)

	j := s.sqlJob("v").start().follows()
	j.suspend()
	s.do("CREATE TABLE saved AS TABLE journal; DELETE FROM journal")
	query("DELETE FROM t WHERE id = 1", 1)
	s.do("INSERT INTO journal TABLE saved")
	j.start().follows()
}

// TestTemporarySlotLost checks that a job without checkpoints does not continue without its slot or its publication.
func TestTemporarySlotLost(t *testing.T) {
	t.Parallel()
	const (
		terminate = "SELECT pg_terminate_backend(active_pid) FROM " + ownSlots
		drop      = "DO 'BEGIN EXECUTE (SELECT format(''DROP PUBLICATION %I'', pubname) FROM pg_publication WHERE starts_with(pubname, ''$name'')); END'"
	)
	for name, statements := range map[string][]string{
		"slot":        {terminate},
		"publication": {drop, "INSERT INTO t VALUES (4, 40)"},
		"both":        {drop, terminate},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSchema(t, plainTable)
			j := s.sqlJob("v")
			j.state = ""
			j.start().follows()
			await(t, "the snapshot's slot to be dropped", func() bool { return s.count(ownSlots+" AND slot_name LIKE '%s'") == 0 })
			for _, statement := range statements {
				s.do(statement)
			}
			j.fails("the temporary replication slot has ended", "--state")
		})
	}
}

// TestSlotOfAnotherJob starts a second job with the slot name of a running job, and of a stopped one.
func TestSlotOfAnotherJob(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+"CREATE PUBLICATION $name FOR TABLE t; COMMENT ON PUBLICATION $name IS 'the DBA''s \\ note'")
	first, second := s.sqlJob("v").start().follows(), s.sqlJob("v")
	second.startWith(true).fails("belongs to job", "the table option slot")
	first.suspend()
	message := second.startWith(true).fails("belongs to job")
	s.do("DELETE FROM t WHERE id = 1")
	first.start().follows().suspend()
	if s.count(ownPublications+` AND starts_with(obj_description(oid, 'pg_publication'), E'the DBA''s \\ note\n')`) != 1 {
		t.Error("the comment on the publication was overwritten")
	}
	s.applyRemedy(message)
	second.startFresh().follows().suspend()
	first.start().fails("changes are missing")
	first.startWith(true).fails("belongs to job")
}

// TestSlotWithoutOwner checks that a slot of another program is not dropped.
func TestSlotWithoutOwner(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable)
	s.do("SELECT pg_create_logical_replication_slot('$name', 'pgoutput')")
	j := s.job().start()
	s.applyRemedy(j.fails("no record shows that it belongs to this job", "postgres.Slot"))
	j.start().follows().suspend()
	s.do("DROP PUBLICATION $name")
	s.applyRemedy(j.start().fails("was dropped", "--fresh"))
	j.startFresh().follows()
}

func TestTwoSourcesWithOneSlot(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+likeT)
	p := sdk.New("two " + s.name)
	for _, name := range []string{"t", "n"} {
		sdk.Write(sdk.Read(p, postgres.Changes[pair](s.url, name, postgres.Slot(s.name))), blackhole.New[sdk.Change[pair]]())
	}
	err := run.Run(t.Context(), p, run.Options{Durable: run.Durable{State: t.TempDir()}})
	if err == nil || !strings.Contains(err.Error(), "both use the replication slot") || s.count(ownPublications) > 0 {
		t.Errorf("the job has ended with %v, and has left %d publications", err, s.count(ownPublications))
	}
}

// TestExhaustedSlots leaves one free slot. It keeps the others only until the job has reported that it is waiting.
func TestExhaustedSlots(t *testing.T) {
	s := newSchema(t, plainTable)
	other := s.session()
	const surplus = "generate_series((SELECT count(*) FROM pg_replication_slots) + 2, current_setting('max_replication_slots')::int)"
	j := s.job()
	for taken := 0; ; {
		for ; s.count(surplus) > 0; taken++ {
			// The tests of another package may take the slot first.
			_, _ = other.Exec(t.Context(), fmt.Sprintf("SELECT pg_create_physical_replication_slot('filler_%s_%d', false, true)", s.name, taken))
		}
		j.startFresh()
		waits := func() bool { return strings.Contains(j.log.String(), "needs 2 free replication slots") }
		// They may also release one, and then the job starts.
		await(t, "the job to wait or to start", func() bool { return waits() || s.count("journal") > 0 })
		if waits() {
			break
		}
		j.follows().suspend()
		dropSlot(t, s.conn, s.name)
	}
	must(t, other.Close(t.Context()))
	j.follows()
}

// TestRewriteBeforeLock commits a rewrite between the snapshot and the lock. A new slot waits twice for open
// transactions, and its snapshot excludes those that begin during the second wait.
func TestRewriteBeforeLock(t *testing.T) {
	s := newSchema(t, plainTable)
	first, second, migration := s.session(), s.session(), s.session()
	awaited := func(conn *pgx.Conn) {
		await(t, "the slot to wait for a transaction", func() bool {
			return s.count(fmt.Sprintf(ownSlots+" AND %d = ANY (pg_blocking_pids(active_pid))", conn.PgConn().PID())) > 0
		})
	}
	do(t, first, "BEGIN; SELECT pg_current_xact_id()")
	j := s.job().start()
	awaited(first)
	j.logs(fmt.Sprintf("waiting to create a replication slot; the transaction of process %d", first.PgConn().PID()))
	do(t, second, "BEGIN; SELECT pg_current_xact_id()")
	do(t, first, "COMMIT")
	awaited(second)
	do(t, migration, "BEGIN; ALTER TABLE t ALTER x TYPE bigint")
	do(t, second, "COMMIT")
	s.awaitBlockedBy(migration)
	do(t, migration, "COMMIT")
	j.follows().logs("taking another snapshot")
}

func (s *schema) awaitBlockedBy(conn *pgx.Conn) {
	s.t.Helper()
	await(s.t, "the source to wait for a lock", func() bool {
		return s.count(fmt.Sprintf("pg_locks WHERE relation = 't'::regclass AND %d = ANY (pg_blocking_pids(pid))", conn.PgConn().PID())) > 0
	})
}

// TestFailedSnapshotLeavesNothing fails a job on a row of its snapshot.
func TestFailedSnapshotLeavesNothing(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+"UPDATE t SET v = 1000")
	type small struct{ V int8 }
	p := sdk.New("failed " + s.name)
	sdk.Write(sdk.Read(p, postgres.Changes[small](s.url, "t", postgres.Slot(s.name))), blackhole.New[sdk.Change[small]]())
	err := run.Run(t.Context(), p, run.Options{Durable: run.Durable{State: t.TempDir()}})
	if err == nil || !strings.Contains(err.Error(), "1000") {
		t.Fatalf("the job has ended with %v", err)
	}
	await(t, "the slot to be dropped", func() bool { return s.count(ownSlots) == 0 })
	if s.count(ownPublications) > 0 {
		t.Error("the publication remains")
	}
}

// readBesideTruncate reads t, and truncates the partition t2 before the source has reached it.
func readBesideTruncate(t *testing.T, s *schema) ([]pair, error) {
	other, truncated := s.session(), make(chan error, 1)
	var once sync.Once
	p, got := sdk.New("locked "+s.name), collect.New[pair]()
	reached, proceed := make(chan struct{}), make(chan struct{})
	sdk.Write(sdk.Map(sdk.Read(p, postgres.Table[pair](s.url, "t")), func(r pair) pair {
		once.Do(func() {
			close(reached)
			select {
			case <-proceed:
			case <-t.Context().Done():
			}
		})
		return r
	}), got)
	ended := make(chan error, 1)
	go func() { ended <- run.Run(t.Context(), p, run.Options{Parallelism: 1}) }()
	select {
	case <-reached:
	case err := <-ended:
		t.Fatalf("the job has ended: %v", err)
	}
	go func() {
		_, err := other.Exec(t.Context(), "TRUNCATE t2; INSERT INTO t VALUES (150, 1)")
		truncated <- err
	}()
	await(t, "TRUNCATE to wait", func() bool { return s.count("pg_locks WHERE relation = 't2'::regclass AND NOT granted") > 0 })
	close(proceed)
	err := <-ended
	must(t, <-truncated)
	return got.Results(), err
}

// TestTableLocksPartitions checks that TRUNCATE waits for a bounded source. On a stalled machine the reader may have
// closed its idle connection meanwhile, and must then give way.
func TestTableLocksPartitions(t *testing.T) {
	t.Parallel()
	for range 3 {
		rows, err := readBesideTruncate(t, newSchema(t, partitioned))
		if err != nil && strings.Contains(err.Error(), "was abandoned") {
			continue
		}
		if err != nil || sumOfIDs(rows) != 104 {
			t.Errorf("the rows are %v, and the error is %v", rows, err)
		}
		return
	}
	t.Error("the snapshot was abandoned every time")
}

// TestReaderGivesWayToDDL uses more partitions than a reader locks in advance, so the reader queues behind TRUNCATE,
// which in turn waits for the enumerator.
func TestReaderGivesWayToDDL(t *testing.T) {
	t.Parallel()
	s := newSchema(t, keylessRoot+partitions+`DO $$ BEGIN FOR i IN 1000..1256 LOOP
		EXECUTE format('CREATE TABLE u%s PARTITION OF t FOR VALUES FROM (%1$s) TO (%s)', i, i + 1); END LOOP; END $$`)
	_, err := readBesideTruncate(t, s)
	if err == nil || !strings.Contains(err.Error(), "another session is waiting to alter or truncate it") {
		t.Errorf("the job has ended with %v", err)
	}
}

func sumOfIDs(rows []pair) (sum int64) {
	for _, r := range rows {
		sum += r.ID
	}
	return sum
}

// TestTableIncludesChildren reads a table with inheritance children, also as a user who may read only the parent.
func TestTableIncludesChildren(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+`CREATE TABLE a (y int) INHERITS (t); CREATE TABLE b () INHERITS (t); CREATE TABLE c () INHERITS (a, b);
		INSERT INTO a VALUES (1000); INSERT INTO c VALUES (10000);
		CREATE ROLE $name LOGIN PASSWORD 'reader'; GRANT USAGE ON SCHEMA $name TO $name; GRANT SELECT (id, v) ON t TO $name`)
	defer s.do("DROP OWNED BY $name; DROP ROLE $name")
	pooled := servers(t)["pooled"].url
	for _, url := range []string{s.url, pooled, strings.Replace(s.url, "weir:weir", s.name+":reader", 1)} {
		p, got := sdk.New("children "+s.name), collect.New[pair]()
		sdk.Write(sdk.Read(p, postgres.Table[pair](url, s.name+".t")), got)
		must(t, run.Run(t.Context(), p, run.Options{Parallelism: 2}))
		if sumOfIDs(got.Results()) != 11104 {
			t.Errorf("%s: the rows are %v", url, got.Results())
		}
	}
}

// TestPositionWithoutBaselines resumes from a position of the first release, whose slot has no recorded owner.
func TestPositionWithoutBaselines(t *testing.T) {
	t.Parallel()
	s := newSchema(t, partitioned+"INSERT INTO journal SELECT id, v, 1 FROM t;"+
		"CREATE PUBLICATION $name FOR TABLE t WITH (publish_via_partition_root = true)")
	j := s.job()
	const create = "SELECT lsn::text FROM pg_create_logical_replication_slot($1, 'pgoutput')"
	must(t, s.conn.QueryRow(t.Context(), create, s.name).Scan(&j.releasedAt))
	s.do("UPDATE t SET v = v + 1")
	j.start().follows().suspend()
	s.do("TRUNCATE t2")
	j.start().fails("t2 of table", "--fresh")
	j.releasedAt = ""
	j.startFresh().follows()
}
