//go:build integration

package mysql_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// loadJob is a restartable job in a database with the tables t, n and journal.
type loadJob struct {
	database
	t     *testing.T
	state string
	ended chan error
	stop  func()
	log   strings.Builder // to be read while the job is stopped
}

type loadedRow struct {
	B     []byte
	ID, V int
}

func eachLoadJob(t *testing.T, key string, test func(*testing.T, *loadJob)) {
	over(t, func(t *testing.T, d database) {
		j := &loadJob{database: d.again(t), t: t, state: t.TempDir()}
		j.url += "_loads"
		j.run("DROP DATABASE IF EXISTS weir_loads; CREATE DATABASE weir_loads; USE weir_loads; CREATE TABLE journal (id int, v int, weight int); " +
			"CREATE TABLE t (b binary(2) NOT NULL DEFAULT '', id int NOT NULL, v int DEFAULT 0, PRIMARY KEY (" + key + ")); CREATE TABLE n LIKE t")
		t.Cleanup(func() { j.run("DROP DATABASE weir_loads") })
		test(t, j)
	})
}

func (j *loadJob) run(script string) { j.do(j.t, strings.Split(script, "; ")...) }

func (j *loadJob) start(build func(*sdk.Pipeline)) {
	p := sdk.New("loads")
	build(p)
	ctx, cancel := context.WithCancel(j.t.Context())
	j.ended = make(chan error, 1)
	var work sync.WaitGroup
	work.Go(func() {
		j.ended <- run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 20 * time.Millisecond, Log: slog.New(slog.NewTextHandler(&j.log, nil)), Durable: run.Durable{State: j.state}})
	})
	j.stop = func() {
		cancel()
		work.Wait()
	}
	j.t.Cleanup(j.stop)
}

// journal appends the changes to the journal, which adds up only if each row is emitted once, and each retraction matches.
func (j *loadJob) journal(source operator.Source[sdk.Change[loadedRow]]) {
	type entry struct{ ID, V, Weight int }
	j.start(func(p *sdk.Pipeline) {
		sdk.Write(sdk.Map(sdk.Read(p, source, sdk.ID("source")), func(c sdk.Change[loadedRow]) entry {
			if c.Kind.There() {
				return entry{c.Row.ID, c.Row.V, 1}
			}
			return entry{c.Row.ID, c.Row.V, -1}
		}), mysql.Sink[entry](j.url, "journal"), sdk.ID("sink"))
	})
}

func (j *loadJob) await(what string, done func() bool) {
	j.t.Helper()
	for deadline := time.After(time.Minute); !done(); {
		select {
		case err := <-j.ended:
			j.t.Fatalf("the job has ended before %s: %v", what, err)
		case <-deadline:
			j.t.Fatalf("still waiting for %s", what)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (j *loadJob) awaitQuery(condition string) {
	j.t.Helper()
	j.await(condition, func() bool { return j.ask(j.t, "SELECT "+condition) == "1" })
}

// addsUp waits until some weighted rows equal those of t and n.
func (j *loadJob) addsUp(rows string) {
	j.t.Helper()
	j.awaitQuery("NOT EXISTS (SELECT 1 FROM (SELECT id, v, -1 AS w FROM t UNION ALL SELECT id, v, -1 FROM n UNION ALL SELECT id, v, " + rows +
		") AS u GROUP BY id, v HAVING SUM(w) <> 0)")
}

// churn fills a table, and then updates, moves, deletes and inserts rows, also in XA transactions, until stop is called.
func (j *loadJob) churn(table string, keys int) (stop func()) {
	var rows []string
	for i := range keys {
		rows = append(rows, fmt.Sprintf("(x'%02x', %d)", i%3*120, i-keys/2))
	}
	j.run("INSERT INTO " + table + " (b, id) VALUES " + strings.Join(rows, ", ") + "; ANALYZE TABLE " + table)
	var stopped atomic.Bool
	var work sync.WaitGroup
	conn := j.again(j.t)
	work.Go(func() {
		for r := newRand(7); !stopped.Load(); {
			frame := []string{"BEGIN; %s; COMMIT", "XA START 'c'; %s; XA END 'c'; XA PREPARE 'c'; XA COMMIT 'c'"}[r.IntN(2)]
			script := fmt.Sprintf("UPDATE %s SET v = v + 1 WHERE id BETWEEN %d AND %[2]d + 10; DELETE FROM %[1]s WHERE id = %[3]d; "+
				"UPDATE %[1]s SET id = %[3]d WHERE id = %[2]d; INSERT INTO %[1]s (id) VALUES (%[2]d)", "weir_loads."+table, r.IntN(keys)-keys/2, r.IntN(keys)-keys/2)
			for sql := range strings.SplitSeq(fmt.Sprintf(frame, script)+"; DO SLEEP(0.002)", "; ") {
				if _, err := conn.Execute(sql); err != nil {
					j.t.Errorf("%s: %v", sql, err)
					return
				}
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		work.Wait()
	}
	j.t.Cleanup(stop)
	return stop
}

// TestIncrementalSnapshot restarts a job between the chunks of a table that keeps changing.
func TestIncrementalSnapshot(t *testing.T) {
	for key, connections := range map[string]int{"id": 1, "b, id": 3} {
		eachLoadJob(t, key, func(_ *testing.T, j *loadJob) {
			source := mysql.Changes[loadedRow](j.url, "t", mysql.IncrementalSnapshot(10), mysql.SnapshotConnections(connections))
			stop := j.churn("t", 400)
			for _, rows := range []string{"10", "100", "200"} {
				j.journal(source)
				j.awaitQuery("SUM(weight) > " + rows + " FROM journal")
				j.stop()
			}
			stop()
			if connections > 1 { // The rest is read as one chunk.
				j.run("ALTER TABLE t DROP PRIMARY KEY; INSERT INTO t SELECT * FROM t")
			}
			j.journal(source)
			j.addsUp("weight FROM journal")
		})
	}
}

// TestIncrementalSnapshotKeys has a key whose order is not that of its text. Each change also moves its row to another key.
func TestIncrementalSnapshotKeys(t *testing.T) {
	eachLoadJob(t, "id", func(t *testing.T, j *loadJob) {
		j.run("ALTER TABLE t ADD k varchar(9) COLLATE latin1_swedish_ci DEFAULT '', ADD d decimal(5, 1) DEFAULT 0, " +
			"ADD at timestamp(2) DEFAULT '2020-01-01', DROP PRIMARY KEY, ADD PRIMARY KEY (k, d, at, id)")
		for _, event := range []string{"INSERT", "UPDATE"} {
			j.run("CREATE TRIGGER on_" + event + " BEFORE " + event + " ON t FOR EACH ROW SET NEW.d = NEW.id % 2 * 9.5 + 0.5, " +
				"NEW.k = ELT(1 + ABS(NEW.id + NEW.v) % 7, '', 'a', 'A ', 'B', 'ä', 'Z', '\\''), NEW.at = FROM_UNIXTIME(1000000 + NEW.id % 3 / 4)")
		}
		type keyed struct {
			K, D, At string
			ID, V    int
		}
		source := connector.ConvertEach(mysql.Changes[keyed](j.url, "t", mysql.IncrementalSnapshot(10), mysql.SnapshotConnections(2)),
			func(c sdk.Change[keyed]) sdk.Change[loadedRow] {
				return sdk.Change[loadedRow]{Row: loadedRow{ID: c.Row.ID, V: c.Row.V}, Kind: c.Kind}
			})
		stop := j.churn("t", 400)
		for _, rows := range []string{"10", "250"} {
			j.journal(source)
			j.awaitQuery("SUM(weight) > " + rows + " FROM journal")
			j.stop()
		}
		if strings.Contains(j.log.String(), "in one piece") {
			t.Error(&j.log)
		}
		stop()
		j.journal(source)
		j.addsUp("weight FROM journal")
	})
}

// TestAddedTable adds a table to a job. Reading the first table again would repeat its rows in the journal.
func TestAddedTable(t *testing.T) {
	mysql.SmallParts(t)
	eachLoadJob(t, "id", func(t *testing.T, j *loadJob) {
		j.run("INSERT INTO t (id) VALUES (1), (2)")
		j.journal(mysql.Changes[loadedRow](j.url, "t"))
		j.addsUp("weight FROM journal")
		j.stop()
		j.run("DELETE FROM t WHERE id = 1; TRUNCATE n")
		type both struct{ T, N *loadedRow }
		source := connector.ConvertEach(mysql.AllChanges[both](j.url, mysql.SnapshotConnections(3)), func(c sdk.Change[both]) sdk.Change[loadedRow] {
			return sdk.Change[loadedRow]{Row: *cmp.Or(c.Row.T, c.Row.N), Kind: c.Kind}
		})
		stop := j.churn("n", 4000)
		j.journal(source)
		j.awaitQuery("COUNT(*) > 2000 FROM journal")
		stop()
		j.addsUp("weight FROM journal")
		j.stop()
		j.run("DELETE FROM n LIMIT 3")
		j.journal(source)
		j.addsUp("weight FROM journal")
		j.run("TRUNCATE n")
		select {
		case err := <-j.ended:
			if err == nil || !strings.Contains(err.Error(), "it removed the table's rows") {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Error("the job ignores TRUNCATE of the added table")
		}
	})
}

// TestParallelReplication loads a changing table over connections that do not share a snapshot.
func TestParallelReplication(t *testing.T) {
	eachLoadJob(t, "b, id", func(t *testing.T, j *loadJob) {
		j.run("DROP DATABASE IF EXISTS weir_loads_copy; CREATE DATABASE weir_loads_copy; CREATE TABLE weir_loads_copy.t LIKE t")
		t.Cleanup(func() { j.run("DROP DATABASE weir_loads_copy") })
		stop := j.churn("t", 1000)
		j.start(func(p *sdk.Pipeline) {
			sdk.Replicate(p, replicate.Tables(mysql.Database(j.url, mysql.SnapshotConnections(3)), mysql.Replica(j.url+"_copy"),
				replicate.Only("t"), replicate.ChunkRows(50)))
		})
		j.awaitQuery("COUNT(*) > 700 FROM weir_loads_copy.t")
		stop()
		j.addsUp("1 FROM weir_loads_copy.t")
	})
}

// TestSupervisedTables checks the events of a table that is truncated, blocked, corrected and requested again.
func TestSupervisedTables(t *testing.T) {
	eachLoadJob(t, "id", func(t *testing.T, j *loadJob) {
		var generation atomic.Int64
		type event struct{ ID, V int }
		const row dbrow.EventKind = 0
		j.run("ALTER TABLE journal ADD seq int AUTO_INCREMENT PRIMARY KEY; INSERT INTO t (id) VALUES (1)")
		start := func() {
			j.start(func(p *sdk.Pipeline) {
				source := connector.ConvertEach(mysql.Supervised(j.url, generation.Load), func(c sdk.Change[dbrow.Held]) sdk.Change[event] {
					return sdk.Change[event]{Row: event{V: int(cmp.Or(c.Row.Event(), &dbrow.Event{}).Kind)}}
				})
				sdk.Write(sdk.Map(sdk.Read(p, source), func(c sdk.Change[event]) event { return c.Row }), mysql.Sink[event](j.url, "journal"))
			})
		}
		var want []string
		step := func(script string, events ...dbrow.EventKind) {
			t.Helper()
			j.run(script)
			for _, e := range events {
				want = append(want, strconv.Itoa(int(e)))
			}
			j.await("the events of "+script, func() bool {
				var got []string
				blocked := false
				for e := range strings.FieldsSeq(j.ask(t, "SELECT v FROM journal ORDER BY seq")) {
					kind, _ := strconv.Atoi(e)
					if !blocked || kind != int(dbrow.Blocked) { // The cause of a blocked table may change.
						got = append(got, e)
					}
					blocked = kind == int(dbrow.Blocked) || blocked && kind == int(row)
				}
				if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
					t.Fatalf("after %s, the events are %v, want %v", script, got, want)
				}
				return len(got) == len(want)
			})
		}
		start()
		step("DO 1", row)
		step("TRUNCATE n; INSERT INTO n (id) VALUES (1)", dbrow.Truncated, row)
		step("SET SESSION binlog_row_image = MINIMAL; UPDATE n SET v = 1; SET SESSION binlog_row_image = FULL", dbrow.Blocked, dbrow.LoadBegun, row, dbrow.LoadEnded)
		step("ALTER TABLE n ADD CONSTRAINT k FOREIGN KEY (v) REFERENCES t (id) ON DELETE CASCADE; INSERT INTO n (id, v) VALUES (5, 1)", dbrow.Blocked)
		j.stop()
		start()
		step("INSERT INTO t (id) VALUES (5)", row)
		step("ALTER TABLE n DROP FOREIGN KEY k", dbrow.LoadBegun, row, row, dbrow.LoadEnded)
		j.stop()
		j.run("DROP TABLE n")
		start()
		step("DO 1", dbrow.Blocked)
		step("CREATE TABLE m LIKE t; INSERT INTO m (id) VALUES (1); RENAME TABLE m TO n", dbrow.LoadBegun, row, dbrow.LoadEnded)
		j.stop()
		generation.Add(1)
		start()
		step("DO 1", dbrow.LoadBegun, row, dbrow.LoadEnded)
		step("DELETE FROM n", row)
	})
}

// TestManyIncrementalTables has enough tables for pages without a position. One that cannot be locked must not hold back the others.
func TestManyIncrementalTables(t *testing.T) {
	eachLoadJob(t, "id", func(t *testing.T, j *loadJob) {
		const tables = 24
		for i := range tables {
			j.run(fmt.Sprintf("CREATE TABLE m%d LIKE t; INSERT INTO m%[1]d (id) VALUES (%[1]d); INSERT INTO t (id) VALUES (%[1]d)", i))
		}
		writer := j.again(t)
		writer.do(t, "BEGIN", "UPDATE weir_loads.m20 SET v = 1")
		source := connector.ConvertEach(mysql.Numbered(j.url, tables), func(c sdk.Change[struct{ ID int }]) sdk.Change[loadedRow] {
			return sdk.Change[loadedRow]{Row: loadedRow{ID: c.Row.ID}, Kind: c.Kind}
		})
		j.journal(source)
		j.awaitQuery(fmt.Sprint("COUNT(*) = ", tables-1, " FROM journal"))
		j.stop()
		writer.do(t, "COMMIT")
		j.journal(source)
		j.addsUp("weight FROM journal")
	})
}
