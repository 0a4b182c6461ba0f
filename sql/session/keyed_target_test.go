//go:build integration

package session

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/sql/parse"
)

// keyedJob runs versions of a job that writes to a database table with a primary key.
type keyedJob struct {
	database
	t              *testing.T
	state          string
	source, target string // the names of the tables in the database
	// from and to define them as t and c; %s stands for more options. read defines them for a SELECT.
	from, to, read string

	stop  func()
	ended chan error
	mu    sync.Mutex
	said  []string
}

// newKeyedJob creates a source and a target table with the same columns, of which the first is the key id.
func newKeyedJob(t *testing.T, d database, columns, declared string) *keyedJob {
	j := &keyedJob{database: d, t: t, state: t.TempDir(), stop: func() {}}
	var from, to string
	j.source, from = d.table(t, columns)
	j.target, to = d.table(t, columns)
	if d.connector == "postgres" {
		d.do("ALTER TABLE " + j.source + " REPLICA IDENTITY FULL")
		t.Cleanup(func() {
			d.do("SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = '" + j.source + "' AND active")
			d.do("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '" + j.source + "'")
			d.do("DROP PUBLICATION IF EXISTS " + j.source)
		})
		j.from = ", slot = '" + j.source + "'"
	}
	j.from = fmt.Sprintf("CREATE TABLE t WITH (connector = '%s-cdc', %s%s%%s); ", d.connector, from, j.from)
	j.to = fmt.Sprintf("CREATE TABLE c (%s, PRIMARY KEY (id) NOT ENFORCED) WITH (connector = '%s', %s%%s); ", declared, d.connector, to)
	j.read = fmt.Sprintf("CREATE TABLE t WITH (connector = '%s', %s); CREATE TABLE c WITH (connector = '%[1]s', %[3]s); ",
		d.connector, from, to)
	t.Cleanup(func() { j.stop() })
	return j
}

// do runs statements in which $t and $c stand for the tables.
func (j *keyedJob) do(statements ...string) {
	for _, s := range statements {
		j.database.do(strings.NewReplacer("$t", j.source, "$c", j.target).Replace(s))
	}
}

// copying is the script that copies the table, with more options for the target.
func (j *keyedJob) copying(options string) string {
	return fmt.Sprintf(j.from, "") + fmt.Sprintf(j.to, options) + "INSERT INTO c SELECT * FROM t"
}

// start stops the running version, and starts a script.
func (j *keyedJob) start(script string, o Options) {
	j.t.Helper()
	j.stop()
	statements, err := parse.Parse(script)
	if err != nil {
		j.t.Fatal(err)
	}
	s := withServers()
	o.Parallelism, o.Drivers, o.SayJobLog, j.said = s.Parallelism, s.Drivers, true, nil
	if o.State == "" {
		o.State = j.state
	}
	o.Say = func(text string) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.said = append(j.said, text)
	}
	s.Options, s.testing.node.Interval = o, 100*time.Millisecond
	ctx, cancel := context.WithTimeout(j.t.Context(), time.Minute)
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		for _, statement := range statements {
			if err := s.Run(ctx, statement, nil); err != nil {
				ended <- err
				return
			}
		}
	}()
	j.ended, j.stop = ended, func() {
		cancel()
		<-ended
	}
}

func (j *keyedJob) rows(query string) []string {
	j.t.Helper()
	rows, err := ask(j.t, j.read+query, withServers())
	if err != nil {
		j.t.Fatal(err)
	}
	slices.Sort(rows)
	return rows
}

// reaches waits until the target has the given rows. It must never be empty meanwhile, unless it was or is to be.
func (j *keyedJob) reaches(want ...string) {
	j.t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for hadRows := false; ; {
		got := j.rows("TABLE c")
		if slices.Equal(got, want) {
			return
		}
		if hadRows && len(got) == 0 {
			j.t.Fatal("the target was empty")
		}
		select {
		case err := <-j.ended:
			j.t.Fatalf("the job has ended with %v: %s", err, difference(got, want))
		case <-tick.C:
			hadRows = len(got) > 0
		}
	}
}

// catchesUp waits until the target equals the source.
func (j *keyedJob) catchesUp() {
	j.t.Helper()
	j.reaches(j.rows("TABLE t")...)
}

// fails waits for the job to end with an error that has all of the given parts.
func (j *keyedJob) fails(parts ...string) {
	j.t.Helper()
	err := <-j.ended
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			j.t.Fatalf("got %v, want %q", err, part)
		}
	}
}

func (j *keyedJob) hasSaid(part string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Contains(strings.Join(j.said, "\n"), part)
}

const (
	idAndValue      = "id int PRIMARY KEY, v int"
	idAndValueInSQL = "id int, v int"
	threeRows       = "INSERT INTO $t VALUES (1, 10), (2, 20), (3, 30)"
)

func TestNewSnapshotDeletesStaleRows(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		j.do(threeRows)
		j.start(j.copying(""), Options{})
		j.catchesUp()
		j.do("UPDATE $t SET v = v + 1", "DELETE FROM $t WHERE id = 2", "INSERT INTO $t VALUES (5, 50)", "UPDATE $t SET id = 6 WHERE id = 1")
		j.catchesUp()
		j.do("TRUNCATE $t", "INSERT INTO $t VALUES (3, 31), (4, 40)")
		j.fails("--fresh")
		j.start(j.copying(""), Options{Fresh: true})
		j.reaches("3|31", "4|40")
		if d.connector == "mysql" { // A job in another state location would have to drop PostgreSQL's slot first.
			j.stop()
			j.do("DELETE FROM $t WHERE id = 3")
			j.state = t.TempDir()
			j.start(j.copying(""), Options{})
			j.reaches("4|40")

			// A job that has the same name, but another query, is another writer.
			j.stop()
			j.do("INSERT INTO $t VALUES (9, 90)")
			j.start(j.copying("")+" WHERE id > 5", Options{State: t.TempDir()})
			j.reaches("4|40", "9|90")
			j.do("DELETE FROM $t WHERE id = 9")
			j.reaches("4|40")
		}

		// The source is empty, and the first attempt ends before its snapshot.
		j.stop()
		j.do("TRUNCATE $t")
		j.start(j.copying("")+" UNION ALL SELECT 1, 1 / (n - 1) FROM generate_series(1, 1) g (n)", Options{Fresh: true})
		j.fails("division by zero")
		j.start(j.copying(""), Options{Fresh: true})
		j.reaches()
	})
}

func TestNewSnapshotSparesOtherWriters(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		j.do(threeRows, "INSERT INTO $c VALUES (100, 0)")
		j.start(j.copying(""), Options{})
		j.reaches("100|0", "1|10", "2|20", "3|30")
		if !j.hasSaid("already has rows") {
			t.Errorf("the job has not warned of the other row: %q", j.said)
		}
		j.stop()
		j.do("DELETE FROM $t WHERE id = 1", "UPDATE $t SET v = 21 WHERE id = 2")
		j.start(j.copying(""), Options{Fresh: true})
		j.fails("has 2 rows that", "'stale-rows' = 'delete'", "'stale-rows' = 'keep'")
		j.reaches("100|0", "1|10", "2|20", "3|30")
		j.start(j.copying(", 'stale-rows' = 'keep'"), Options{})
		j.reaches("100|0", "1|10", "2|21", "3|30")

		j.start(j.copying(""), Options{Fresh: true})
		j.fails("'stale-rows' = 'delete'")
		j.start(j.copying(", 'stale-rows' = 'delete'"), Options{})
		j.reaches("2|21", "3|30")

		// The job has written all rows, until a user adds one.
		j.stop()
		j.do("INSERT INTO $c VALUES (200, 0)")
		j.start(j.copying(""), Options{Fresh: true})
		j.fails("has 1 row that")

		to := fmt.Sprintf(j.to, ", 'stale-rows' = 'delete'")
		gives(t, to+"INSERT INTO c VALUES (7, 70), (3, 33); SELECT * FROM c ORDER BY 1", "3|33", "7|70")
		gives(t, fmt.Sprintf(j.to, "")+"INSERT INTO c VALUES (8, 80); SELECT count(*) FROM c", "3")
		gives(t, strings.Replace(to, "'delete'", "'all'", 1)+"INSERT INTO c VALUES (1, 1)", "error: must be 'delete' or 'keep'")
	})
}

func TestOlderSavepointRewindsTheTarget(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j, files := newKeyedJob(t, d, idAndValue, idAndValueInSQL), newEditedJob(t)
		script := func(having string) string {
			return strings.ReplaceAll(followed("e", "events", "k int, v int"), "$DIR", files.dir) + fmt.Sprintf(j.to, "") +
				"INSERT INTO c SELECT k, sum(v) FROM e GROUP BY k " + having
		}
		original := Options{State: filepath.Join(files.dir, "state"), Job: "edited"}
		files.add("events", event(1, 10, 0), event(2, 20, 0))
		j.start(script(""), original)
		j.reaches("1|10", "2|20")
		j.stop()
		saved := files.savepoint()
		files.add("events", event(2, 1, 0), event(3, 3, 0))
		j.start(script(""), original)
		j.reaches("1|10", "2|21", "3|3")
		j.stop()

		// The edited query does not produce key 3 again. The job has another name.
		renamed := Options{Job: j.target, From: saved, Fresh: true}
		j.start(script("HAVING sum(v) > 5"), renamed)
		j.reaches("1|10", "2|21")
		files.add("events", event(4, 40, 0), event(1, 1, 0))
		j.reaches("1|11", "2|21", "4|40")
		j.stop()

		// The query is unchanged, but the later input is gone.
		if err := os.Truncate(filepath.Join(files.dir, "events"), int64(len(event(1, 10, 0)+event(2, 20, 0))+2)); err != nil {
			t.Fatal(err)
		}
		j.start(script(""), renamed)
		j.reaches("1|10", "2|20")
		j.stop()

		j.do("INSERT INTO $c VALUES (100, 0)")
		j.start(script(""), renamed)
		j.fails("has 1 row that", "'stale-rows' = 'keep'")

		// A stream that is read again from its start deletes nothing, even under the same name.
		j.start(script("HAVING sum(v) > 15")+" UNION ALL SELECT 7, 7", Options{State: t.TempDir(), Job: "edited"})
		j.reaches("100|0", "1|10", "2|20", "7|7")
		if !j.hasSaid("already has rows") {
			t.Errorf("the job has not warned of the earlier rows: %q", j.said)
		}
	})
}

func TestColumnIsAddedToAReplica(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		j.do(threeRows)
		j.start(j.copying(""), Options{})
		j.catchesUp()
		j.do("ALTER TABLE $t ADD s varchar(10) NOT NULL DEFAULT 'new'", "ALTER TABLE $c ADD s varchar(10)")
		j.stop()
		j.do("DELETE FROM $t WHERE id = 1")
		j.to = strings.Replace(j.to, idAndValueInSQL, idAndValueInSQL+", s text", 1)
		j.start(j.copying(""), Options{})
		j.fails("--allow-dropped-state")
		j.start(j.copying(""), Options{AllowDroppedState: true})
		j.reaches("2|20|new", "3|30|new")

		j.start(j.copying("")+" WHERE v > 25", Options{})
		j.fails("--fresh")
		j.start(j.copying("")+" WHERE v > 25", Options{Fresh: true})
		j.reaches("3|30|new")
		j.do("DELETE FROM $t")
		j.reaches()
	})
}

// rewrite multiplies the column v by 100 without a log record, and returns the options with which the source continues.
func (j *keyedJob) rewrite() (statements []string, options string) {
	if j.connector == "postgres" {
		return []string{"ALTER TABLE $t ALTER v TYPE int USING v * 100"}, ", 'skip-alter' = 'true'"
	}
	return []string{"SET sql_log_bin = 0", "UPDATE $t SET v = v * 100", "SET sql_log_bin = 1"}, ""
}

func TestChangesAreAppliedByKey(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		rewrite, options := j.rewrite()
		j.do(threeRows)
		j.start(fmt.Sprintf(j.from, options)+fmt.Sprintf(j.to, "")+"INSERT INTO c SELECT * FROM t", Options{})
		j.catchesUp()
		j.do(rewrite...)
		j.do("DELETE FROM $t WHERE id = 1", "UPDATE $t SET v = 7 WHERE id = 2", "UPDATE $t SET id = 4 WHERE id = 3")
		j.reaches("2|7", "4|3000")
		j.do("UPDATE $t SET v = 2000 WHERE id = 2", "DELETE FROM $t WHERE id = 4")
		j.reaches("2|2000")
	})
}

func TestRowReplacesATruncatedOne(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		from := fmt.Sprintf(j.from, ", 'skip-truncate' = 'true'")
		j.do(threeRows)
		j.start(from+fmt.Sprintf(j.to, "")+"INSERT INTO c SELECT id, v + 0 FROM t WHERE v > 0", Options{})
		j.catchesUp()
		j.do("TRUNCATE $t", "INSERT INTO $t VALUES (1, 500), (2, 20)")
		j.reaches("1|500", "2|20", "3|30")
		j.do("DELETE FROM $t")
		j.reaches("3|30")
	})
}

func TestUnmatchedRetractionStopsTheJob(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		rewrite, options := j.rewrite()
		for _, query := range []string{
			"SELECT v, id FROM t",
			"SELECT v, count(*) FROM t GROUP BY v",
			"SELECT 1, max(v) FROM t",
			"SELECT a.id, a.v FROM t a JOIN t b ON a.id = b.id",
			"SELECT id, v FROM t ORDER BY v LIMIT 2",
		} {
			j.do("DELETE FROM $t", threeRows)
			script := fmt.Sprintf(j.from, options) + fmt.Sprintf(j.to, "") + "INSERT INTO c " + query
			j.start(script, Options{Fresh: true})
			j.reaches(j.rows(query)...)
			j.do(rewrite...)
			j.do("DELETE FROM $t WHERE id = 1")
			j.fails("table t has updated or deleted a row that the job never received", "--fresh")
		}
	})
}

func TestKeyChangesItsSpelling(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		key := "varchar(20)"
		if d.connector == "postgres" {
			key = "citext"
			d.do("CREATE EXTENSION IF NOT EXISTS citext")
		}
		j := newKeyedJob(t, d, "id "+key+" PRIMARY KEY, v int", "id text, v int")
		var rows []string
		for i := range 3000 {
			rows = append(rows, fmt.Sprintf("('User%d', %[1]d)", i))
		}
		j.do("INSERT INTO $t VALUES " + strings.Join(rows, ", "))
		j.start(j.copying(""), Options{})
		j.catchesUp()
		j.do("UPDATE $t SET id = lower(id)")
		j.catchesUp()
		j.do("BEGIN", "UPDATE $t SET id = upper(id)", "UPDATE $t SET id = lower(id)", "DELETE FROM $t WHERE v = 0", "COMMIT")
		j.catchesUp()
	})
}

func TestDeferrableKeyIsShifted(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		shift := "UPDATE $t SET id = id + 1 ORDER BY id DESC"
		if d.connector == "postgres" {
			j.do("ALTER TABLE $t DROP CONSTRAINT $t_pkey, ADD PRIMARY KEY (id) DEFERRABLE")
			shift = "UPDATE $t SET id = id + 1"
		}
		j.do(threeRows, "INSERT INTO $t VALUES (4, 30)")
		j.start(j.copying(""), Options{})
		j.catchesUp()
		j.do(shift)
		j.reaches("2|10", "3|20", "4|30", "5|30")
	})
}
