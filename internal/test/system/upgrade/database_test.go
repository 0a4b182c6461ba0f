package upgrade

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/kit/released"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

const databaseArchive = "database.tar.zst"

// TestStoredDatabase opens the databases that each release was killed with. It compares every relation with what the
// release returned, writes more, and compares the tables and sources with what was written, the views with their queries,
// and the sinks with their inputs.
func TestStoredDatabase(t *testing.T) {
	t.Parallel()
	weir := program.Path(t, "cmd/weir")
	if released.Update() {
		t.Run("record", func(t *testing.T) { recordDatabase(newSite(t, weir)) })
	}
	eachStorageRelease(t, func(t *testing.T, r release) {
		s := newSite(t, weir)
		s.unpack(r.file(databaseArchive))
		d := s.startDatabase(localcluster.Options{})
		d.awaitReady()
		s.must(s.compare(Results{snapshot: d.snapshot()}, snapshot))
		d.check(1)
		d.writeRound(2)
		d.check(2)

		// The secret can still be decrypted, and new objects can read the old ones.
		d.exec(`CREATE SOURCE uploads_again (id bigint) WITH (connector = 'file', path = '${input}', format = 'json', 'source.monitor-interval' = '1 s')`)
		d.exec(`CREATE MATERIALIZED VIEW backfilled AS SELECT * FROM revenue`)
		s.eventually(func() error { return d.equal("TABLE uploads_again", "SELECT * FROM uploads WHERE id >= 0") })
		s.must(d.equal("TABLE backfilled", "TABLE revenue"))
	})
}

// recordDatabase writes two rounds. The first is in a base snapshot and in the checkpoints of the jobs. The second is in
// the tail of the write-ahead log, and the jobs of the views have to replay it.
func recordDatabase(s *site) {
	d := s.startDatabase(localcluster.Options{Host: privateHosts()})
	d.create()
	const stateSizes = "SELECT name, state_bytes FROM weir_catalog.objects WHERE kind = 'materialized view'"
	empty := d.rows(stateSizes)
	d.writeRound(0)
	d.check(0)
	for range 10_000 {
		d.exec("UPDATE filler SET n = n + 1")
	}
	s.eventually(func() error {
		if bases, _ := os.ReadDir(s.path("database/databases/1/base")); len(bases) == 0 {
			return errors.New("the database has no base snapshot")
		}
		for _, row := range d.rows(stateSizes) {
			if slices.Contains(empty, row) {
				return fmt.Errorf("a view has no checkpoint with the first round: %s", row)
			}
		}
		return d.equal("SELECT count(*) FROM expiring WHERE id < 50", "VALUES (0)")
	})
	d.writeRound(1)
	d.check(1)
	d.sampleUploads()
	s.want[snapshot] = d.snapshot()
	s.killAndPack(databaseArchive, "database", "server1/data")
}

// sqlSession is a connection to a database of a site.
type sqlSession struct {
	*site
	conn *pgconn.PgConn
}

// startDatabase starts a cluster with streams and a SQL server, and connects to the database weir.
func (s *site) startDatabase(o localcluster.Options) sqlSession {
	key := base64.StdEncoding.EncodeToString([]byte("the key of the archives' secrets"))
	s.must(os.WriteFile(s.path("secret.key"), []byte(key), 0o600))
	o.Database = map[string]any{"storage": s.path("database"), "secret_key_file": s.path("secret.key")}
	if o.Streams == nil {
		o.Streams = map[string]any{}
	}
	s.startCluster(o)
	return s.connect("weir")
}

func (s *site) connect(database string) sqlSession {
	s.t.Helper()
	config, err := pgconn.ParseConfig(s.Servers()[0].DatabaseURL(token.Submit))
	s.must(err)
	config.Database = database
	d := sqlSession{site: s}
	s.eventually(func() (err error) {
		d.conn, err = pgconn.ConnectConfig(s.ctx, config)
		return err
	})
	s.t.Cleanup(func() { _ = d.conn.Close(context.Background()) }) // the server may have been killed
	return d
}

func (d sqlSession) exec(statements string) {
	d.t.Helper()
	d.rows(statements)
}

// rows runs statements, and returns their rows with the values in text format, separated by spaces.
func (d sqlSession) rows(statements string) (rows []string) {
	d.t.Helper()
	results, err := d.conn.Exec(d.ctx, statements).ReadAll()
	if err != nil {
		d.t.Fatalf("%.300s: %v", statements, err)
	}
	for _, result := range results {
		for _, row := range result.Rows {
			values := make([]string, len(row))
			for i, v := range row {
				values[i] = string(v)
				if v == nil {
					values[i] = "NULL"
				}
			}
			rows = append(rows, strings.Join(values, " "))
		}
	}
	return rows
}

// equal compares the rows of two queries, in any order.
func (d sqlSession) equal(query, oracle string) error {
	d.t.Helper()
	got := Results{}.addAll(query, d.rows(query))
	want := Results{}.addAll(query, d.rows(oracle))
	if difference := got.Differences(want); difference != "" || len(want) == 0 {
		return fmt.Errorf("expected the rows of %s, and at least one:\n%s", oracle, difference)
	}
	return nil
}

// awaitReady waits until the jobs of all objects have recovered.
func (d sqlSession) awaitReady() {
	d.t.Helper()
	d.eventually(func() error {
		if rows := d.rows("SELECT name, state, error FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')"); len(rows) > 0 {
			return fmt.Errorf("these objects are not ready: %q", rows)
		}
		return nil
	})
}

// verifyViews compares each materialized view with its query. The view remembered has seen rows that its input has deleted.
func (d sqlSession) verifyViews() {
	d.t.Helper()
	for _, view := range d.rows("SELECT name FROM weir_catalog.objects WHERE kind = 'materialized view' AND name <> 'remembered'") {
		if rows := d.rows("VERIFY MATERIALIZED VIEW " + view); len(rows) > 0 {
			d.t.Errorf("the view %s differs from its query: %q", view, rows)
		}
	}
}

// snapshot returns the objects of all databases, and the rows of their relations. It omits the source expiring, whose rows
// depend on the time.
func (d sqlSession) snapshot() map[string]int {
	all := Results{}
	for _, c := range []sqlSession{d, d.connect("archive")} {
		all.addAll(snapshot, c.rows("SELECT id, schema, name, kind, obj_description(id, 'pg_class') FROM weir_catalog.objects"))
		all.addAll(snapshot, c.rows("SELECT 'dependency', id, depends_on FROM weir_catalog.dependencies"))
		all.addAll(snapshot, c.rows(`SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns
			WHERE table_schema IN ('public', 'shop')`))
		for _, name := range c.rows(`SELECT schema || '.' || name FROM weir_catalog.objects
			WHERE kind IN ('table', 'source', 'view', 'materialized view') AND name <> 'expiring'`) {
			all.addAll(snapshot, c.rows(fmt.Sprintf("SELECT '%s', * FROM %[1]s", name)))
		}
	}
	return all[snapshot]
}

// check compares the database with what the rounds up to this one have written.
func (d sqlSession) check(round int) {
	d.t.Helper()
	d.eventually(func() error {
		got := Results{}
		for _, name := range writtenRelations {
			got.addAll(name, d.rows("TABLE "+name))
		}
		return d.compare(got, writtenRelations...)
	})
	indexed := Results{}
	for product := range products {
		indexed.addAll("orders", d.rows(fmt.Sprint("SELECT * FROM orders WHERE product = ", product)))
	}
	d.must(d.compare(indexed, "orders"))

	// VERIFY omits open windows, so it would accept a watermark that no longer advances.
	closed := fmt.Sprintf("VALUES (%d)", ((round+1)*eventsPerRound-2)/windowSeconds*windowSeconds)
	d.eventually(func() error {
		return errors.Join(
			d.equal("SELECT sum(n) FROM tumbling", closed),
			d.equal("SELECT sum(n) FROM tumbling_ticks", closed),
			d.equal("TABLE remembered", "SELECT page, count(*), sum(id) FROM clicks GROUP BY page"),
			d.equal("TABLE clicks_copy", "SELECT id, page FROM clicks"),
			d.equal("TABLE revenue_in_stream", "TABLE revenue"),
		)
	})
	d.eventually(d.checkLakeSink)
	d.verifyViews()
	d.eventually(d.checkChangeLog)
}

func (d sqlSession) checkLakeSink() error {
	_, err := d.conn.Exec(d.ctx, "TABLE revenue_in_lake").ReadAll()
	if err != nil {
		return err // The table exists after the first commit.
	}
	return d.equal("TABLE revenue_in_lake", "TABLE revenue")
}

// checkChangeLog adds up all changes of a view since its creation, and expects its rows.
func (d sqlSession) checkChangeLog() error {
	sum := map[string]int{}
	for _, change := range d.rows(fmt.Sprintf(`BEGIN; DECLARE changes CURSOR FOR SUBSCRIBE TO revenue AFTER %d;
		FETCH 10000 FROM changes WITH (timeout = '500 ms'); COMMIT`, d.want[subscription]["after"])) {
		fields := strings.SplitN(change, " ", 3)
		diff, err := strconv.Atoi(fields[1])
		d.must(err)
		sum[fields[2]] += diff
	}
	maps.DeleteFunc(sum, func(_ string, n int) bool { return n == 0 })
	if difference := (Results{subscription: sum}).Differences(Results{}.addAll(subscription, d.rows("TABLE revenue"))); difference != "" {
		return errors.New(difference)
	}
	return nil
}
