//go:build integration

package postgres_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// churn updates, moves, deletes and inserts rows of a table, in transactions that stay open for a moment, until stop is called.
func (s *schema) churn(table string, keys int) (stop func()) {
	var stopped atomic.Bool
	var work sync.WaitGroup
	conn := s.session()
	work.Go(func() {
		for r := newRand(7); !stopped.Load(); {
			_, err := conn.Exec(s.t.Context(), fmt.Sprintf(`UPDATE %s SET v = v + 1 WHERE id BETWEEN %d AND %[2]d + 40; DELETE FROM %[1]s WHERE id = %[3]d;
				UPDATE %[1]s SET id = %[3]d WHERE id = %[2]d; SELECT pg_sleep(0.002); INSERT INTO %[1]s (id, v) VALUES (%[2]d, 0) ON CONFLICT DO NOTHING`,
				table, r.IntN(keys)-keys/2, r.IntN(keys)-keys/2))
			if err != nil {
				s.t.Error(err)
				return
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		work.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

// TestIncrementalSnapshot restarts a job between the chunks of a table that keeps changing. The journal adds up only if each row is
// emitted once, and each retraction matches.
func TestIncrementalSnapshot(t *testing.T) {
	t.Parallel()
	for _, connections := range []int{1, 3} {
		t.Run(fmt.Sprint(connections), func(t *testing.T) {
			s := newSchema(t, plainTable+"INSERT INTO t SELECT generate_series(-200, 200), 0 ON CONFLICT DO NOTHING")
			j := s.job()
			j.sourceOptions = []postgres.SourceOption{postgres.IncrementalSnapshot(25), postgres.SnapshotConnections(connections)}
			stop := s.churn("t", 400)
			for _, key := range []int{-190, -100, 0, 190} {
				j.start()
				await(t, "the snapshot to advance", func() bool { return j.hasEnded() || s.count(fmt.Sprint("journal WHERE id > ", key)) > 0 })
				j.suspend()
			}
			stop()
			j.start().follows()
		})
	}
}

// TestIncrementalSnapshotKeys has keys whose order is not that of their bytes. Each change also moves its row to another key.
func TestIncrementalSnapshotKeys(t *testing.T) {
	t.Parallel()
	for typ, expression := range map[string]string{
		`varchar(9) COLLATE "und-x-icu"`: "(ARRAY['', 'a', 'B', 'ä', 'Z'])[1 + n % 5]",
		"numeric":                        "n % 23 - 11.5",
		"timestamptz":                    "'2000-01-01'::timestamptz + (n % 23 - 11) * interval '1 day'",
		"mood":                           "(enum_range(NULL::mood))[1 + n % 3]",
	} {
		t.Run(typ, func(t *testing.T) {
			s := newSchema(t, plainTable+fmt.Sprintf(`CREATE TYPE mood AS ENUM ('sad', 'fine', 'happy'); TRUNCATE t;
				ALTER TABLE t DROP CONSTRAINT t_pkey, ADD k %s, ADD PRIMARY KEY (k, id), ADD UNIQUE (id);
				CREATE FUNCTION place() RETURNS trigger LANGUAGE plpgsql AS $$DECLARE n int = abs(NEW.id + NEW.v); BEGIN NEW.k = %s; RETURN NEW; END$$;
				CREATE TRIGGER place BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION place();
				INSERT INTO t SELECT generate_series(-100, 100), 0`, typ, expression))
			type keyed struct {
				ID int64
				V  *string
				K  string
			}
			j := s.job()
			source := postgres.Changes[keyed](s.url, "t", postgres.Slot(s.name), postgres.IncrementalSnapshot(15), postgres.SnapshotConnections(2))
			j.custom = connector.ConvertEach(source, func(c sdk.Change[keyed]) sdk.Change[pair] {
				return sdk.Change[pair]{Row: pair{ID: c.Row.ID, V: c.Row.V}, Kind: c.Kind}
			})
			stop := s.churn("t", 200)
			for _, rows := range []int{0, 120} {
				j.start()
				await(t, "the snapshot to advance", func() bool { return j.hasEnded() || s.count("(SELECT DISTINCT id FROM journal) AS ids") > rows })
				j.suspend()
				if strings.Contains(j.log.String(), "in one piece") {
					t.Fatal(j.log)
				}
			}
			stop()
			j.start().follows()
		})
	}
}

func TestIncrementalSnapshotWithColumnPrivileges(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+`CREATE ROLE $name LOGIN REPLICATION PASSWORD 'reader'; GRANT USAGE ON SCHEMA $name TO $name;
		GRANT SELECT (id, v) ON t TO $name; CREATE PUBLICATION $name FOR TABLE t; ALTER PUBLICATION $name OWNER TO $name`)
	defer s.do("DROP OWNED BY $name; DROP ROLE $name")
	j := s.job()
	j.custom = postgres.Changes[pair](strings.Replace(s.url, "weir:weir", s.name+":reader", 1), "t", postgres.Slot(s.name),
		postgres.IncrementalSnapshot(2), postgres.SnapshotConnections(2))
	j.start().follows().suspend()
}

// TestAddedTable adds a table to a job. Reading the first table again would repeat its rows in the journal.
func TestAddedTable(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+likeT+"ALTER TABLE n SET (fillfactor = 10); INSERT INTO n SELECT generate_series(-5000, 5000), 7")
	j := s.job().start().follows()
	j.suspend()
	s.do("DELETE FROM t WHERE id = 1")
	type both struct{ T, N *pair }
	j.custom = connector.ConvertEach(postgres.AllChanges[both](s.url, postgres.Slot(s.name), postgres.SnapshotConnections(3)),
		func(c sdk.Change[both]) sdk.Change[pair] {
			if c.Row.T != nil {
				return sdk.Change[pair]{Row: *c.Row.T, Kind: c.Kind}
			}
			return sdk.Change[pair]{Row: *c.Row.N, Kind: c.Kind}
		})
	j.want = "SELECT id, v::text FROM t UNION ALL SELECT id, v::text FROM n"
	stop := s.churn("n", 10000)
	j.start()
	await(t, "the table to be loaded", func() bool { return j.hasEnded() || s.count("journal") > 5000 })
	stop()
	j.follows().suspend()
	s.do("DELETE FROM n WHERE id = 3")
	j.start().follows()
	s.do("ALTER TABLE n ALTER v TYPE int USING v + 1")
	j.fails(`its column "v" was altered`)
}

// TestSupervisedTables checks the events of a table that is truncated, blocked, corrected and requested again.
func TestSupervisedTables(t *testing.T) {
	t.Parallel()
	s := newSchema(t, plainTable+likeT)
	var generation atomic.Int64
	var mu sync.Mutex
	var got []dbrow.EventKind
	var last dbrow.EventKind
	const row dbrow.EventKind = 0
	type held = operator.Records[sdk.Change[dbrow.Held]]
	type pairs = operator.Records[sdk.Change[pair]]
	j := s.job()
	j.custom = connector.Convert(postgres.Supervised(s.url, s.name, generation.Load), func(*operator.ReaderContext) func(*held, *pairs) error {
		return func(read *held, _ *pairs) error {
			mu.Lock()
			defer mu.Unlock()
			for _, c := range read.Values {
				if e := c.Row.Event(); e == nil {
					got = append(got, row)
				} else if e.Kind != last { // The cause of a blocked table may change, also after a row of the other table.
					last = e.Kind
					got = append(got, e.Kind)
				}
			}
			return nil
		}
	})
	var want []dbrow.EventKind
	step := func(statement string, events ...dbrow.EventKind) {
		t.Helper()
		s.do(statement)
		want = append(want, events...)
		await(t, "the events of "+statement, func() bool {
			mu.Lock()
			defer mu.Unlock()
			if j.hasEnded() || len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
				t.Fatalf("the events are %v, want %v; the job has logged:\n%s", got, want, j.log)
			}
			return len(got) == len(want)
		})
	}
	j.start()
	step("SELECT", row, row, row)
	step("TRUNCATE n; INSERT INTO n VALUES (1, 1)", dbrow.Truncated, row)
	step("ALTER TABLE n ALTER id TYPE int USING id + 1", dbrow.Blocked, dbrow.LoadBegun, row, dbrow.LoadEnded)
	step("CREATE TABLE child () INHERITS (n); INSERT INTO n VALUES (5, 5)", dbrow.Blocked)
	j.suspend()
	j.start()
	step("INSERT INTO t VALUES (5, 5)", row)
	step("DROP TABLE child", dbrow.LoadBegun, row, row, dbrow.LoadEnded)
	step("DROP TABLE n;"+likeT+"INSERT INTO n VALUES (1, 1)", dbrow.Blocked, dbrow.LoadBegun, row, dbrow.LoadEnded)
	j.suspend()
	generation.Add(1)
	j.start()
	step("SELECT", dbrow.LoadBegun, row, dbrow.LoadEnded)
	step("DELETE FROM n", row)
	step("ALTER TABLE n REPLICA IDENTITY NOTHING; CREATE TABLE child () INHERITS (n)", dbrow.Blocked)
	await(t, "the table to leave the publication", func() bool { return s.count("pg_publication_rel WHERE prrelid = 'n'::regclass") == 0 })
	step("INSERT INTO n VALUES (1, 1); UPDATE n SET v = 2")
	step("DROP TABLE child; ALTER TABLE n REPLICA IDENTITY FULL", dbrow.LoadBegun, row, dbrow.LoadEnded)
	step("DELETE FROM n", row)
}
