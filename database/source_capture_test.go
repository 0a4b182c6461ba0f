//go:build integration

package database

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/postgres"
)

// captureTest has a database with the source other, whose table must be read only once.
type captureTest struct {
	*testConn
	server          *testServer
	u               upstream
	prefix, options string
	others          int
}

func newCaptureTest(t *testing.T, u upstream, options string) *captureTest {
	s := newTestServer(t, inMemory(t), func(o *Options) { o.Drivers = append(o.Drivers, postgres.ChangeDriver(), mysql.ChangeDriver()) })
	c := &captureTest{testConn: s.connect(), server: s, u: u, prefix: fmt.Sprintf("capture_%d_", rand.Uint32()), options: options}
	t.Cleanup(func() {
		c.exec("DROP SECRET upstream CASCADE")
		awaitDeletions(c.testConn)
		c.do("DROP TABLE IF EXISTS @other, @a")
	})
	c.create("other")
	c.do("INSERT INTO @other VALUES (0, 0, 0)")
	c.exec("CREATE SECRET upstream AS '" + u.url + "'")
	// The position is NULL in the rows of a snapshot.
	c.exec(c.source("other", "(id int PRIMARY KEY, at text METADATA FROM 'position')", ", 'changelog-mode' = 'upsert'"))
	c.otherContinues()
	return c
}

// do runs statements upstream. @ stands for the prefix of the tables.
func (c *captureTest) do(statements string) {
	for text := range strings.SplitSeq(statements, ";") {
		c.u.do(strings.ReplaceAll(text, "@", c.prefix))
	}
}

func (c *captureTest) create(name string) {
	c.do("CREATE TABLE @" + name + " (id int PRIMARY KEY, v int, w int)")
	if c.u.connector == "postgres" {
		c.do("ALTER TABLE @" + name + " REPLICA IDENTITY FULL")
	}
}

func (c *captureTest) source(name, columns, options string) string {
	return fmt.Sprintf("CREATE SOURCE %s %s WITH (connector = '%s-cdc', url = '${upstream}', table = '%s'%s)", name, columns, c.u.connector,
		c.prefix+name, c.options+options)
}

func (c *captureTest) otherContinues() {
	c.t.Helper()
	c.others++
	c.do(fmt.Sprintf("INSERT INTO @other VALUES (%d, 0, 0)", c.others))
	c.eventually("SELECT count(at), count(*) - 1 FROM other", fmt.Sprint(c.others, "|", c.others))
}

func (c *captureTest) blocked(cause string) {
	c.t.Helper()
	c.eventually("SELECT state, CASE WHEN error NOT LIKE '%"+cause+"%' THEN error END FROM weir_catalog.objects WHERE name = 'a'", "blocked|null")
	c.otherContinues()
}

func (c *captureTest) has(rows ...string) {
	c.t.Helper()
	c.eventually("SELECT * FROM copied", rows...)
	c.eventually("SELECT name, state, error FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')")
}

const inChunks = ", 'scan.incremental.snapshot.enabled' = 'true', 'scan.incremental.snapshot.chunk.size' = '2'"

func TestBadValueBlocksOneSource(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		for name, options := range map[string][2]string{"plain": {}, "incremental": {inChunks, ""}, "upsert": {"", ", 'changelog-mode' = 'upsert'"}} {
			t.Run(name, func(t *testing.T) {
				c := newCaptureTest(t, u, options[0])
				c.create("a")
				c.do("INSERT INTO @a VALUES (1, 1, 1), (2, 2, 2), (3, 99999, 3)")
				create := c.source("a", "(id int PRIMARY KEY, v smallint, w smallint)", options[1])
				if _, err := c.try(t.Context(), create); err == nil || !strings.Contains(err.Error(), "99999") {
					t.Fatalf("a bad value in the snapshot gives %v", err)
				}
				c.do("UPDATE @a SET v = id")
				c.exec(create + "; CREATE MATERIALIZED VIEW copied AS SELECT id, v FROM a")
				c.do("UPDATE @a SET v = v * 20000")
				c.blocked("ALTER SOURCE a SET %''bad-values.null-columns'' = ''v''")
				c.eventually("SELECT blocked_tables FROM weir_catalog.cdc", "1")
				c.testConn = c.server.restart()
				c.want("SELECT * FROM copied", "1|1", "2|2", "3|3")
				c.noticed("source a is blocked")
				c.do("DELETE FROM @a WHERE id = 2")
				c.blocked("60000")
				c.do("UPDATE @a SET v = 4 WHERE id = 3")
				c.has("1|20000", "3|4")

				c.do("INSERT INTO @a VALUES (4, 70000, 80000)")
				c.blocked("0000")
				c.exec("ALTER SOURCE a SET ('bad-values.null-columns' = 'v')")
				c.blocked("''v,w''")
				c.do("UPDATE @a SET w = 0")
				c.has("1|20000", "3|4", "4|null")

				c.do("BEGIN; INSERT INTO @a VALUES (5, 5, 5); TRUNCATE @a; INSERT INTO @a VALUES (1, 6, 6); COMMIT")
				c.has("1|6")
				c.fails("ALTER SOURCE a ADD COLUMN x int", "42703", "add it there first")
				c.do("ALTER TABLE @a ADD COLUMN x int DEFAULT 7")
				c.fails("ALTER SOURCE a ADD COLUMN x date", "42804", "declare that type")
				c.exec("ALTER SOURCE a ADD COLUMN x int")
				c.want("SELECT * FROM a", "1|6|6|7")
				c.do("UPDATE @a SET v = 8")
				c.has("1|8")
				c.otherContinues()
			})
		}
	})
}

func TestMissingTableBlocksOneSource(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		c := newCaptureTest(t, u, "")
		c.create("a")
		c.do("INSERT INTO @a VALUES (1, 1, 1)")
		c.exec(c.source("a", "", "") + "; CREATE MATERIALIZED VIEW copied AS SELECT id, v FROM a")
		for i := range 2 {
			c.do("DROP TABLE @a")
			c.blocked(c.prefix + "a")
			if i == 1 { // The job cannot discover the columns.
				c.testConn = c.server.restart()
				if _, err := c.try(t.Context(), "REFRESH SOURCE a"); err == nil {
					t.Fatal("a missing table was refreshed")
				}
				c.blocked(c.prefix + "a")
			}
			c.create("a")
			c.do(fmt.Sprintf("INSERT INTO @a VALUES (2, %d, 2)", i))
			c.has(fmt.Sprint("2|", i))
		}
		c.do("ALTER TABLE @a ADD COLUMN x int DEFAULT 7")
		c.eventually("SELECT * FROM a", "2|1|2|7")

		before := c.d.catalog().Objects()
		c.do("BEGIN; INSERT INTO @a (id, v) VALUES (3, 3); TRUNCATE @a; INSERT INTO @a (id, v) VALUES (4, 4); COMMIT")
		c.has("4|4")
		for _, o := range before {
			if c.d.catalog().Get(o.ID).Load != o.Load {
				t.Errorf("the TRUNCATE has loaded %s again", o.Name)
			}
		}
		c.exec("DROP SOURCE a CASCADE")
		c.otherContinues()
		if u.count != nil && u.count("SELECT count(*) FROM pg_publication_tables WHERE tablename = '"+c.prefix+"a' AND pubname LIKE 'weir_"+c.d.unique+"%'") > 0 {
			t.Error("the table of a dropped source is still published")
		}
	})
}

func TestSourceFollowsColumns(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		c := newCaptureTest(t, u, "")
		c.create("a")
		c.do("INSERT INTO @a VALUES (1, 1, 1)")
		c.exec(c.source("a", "", "") + "; CREATE MATERIALIZED VIEW copied AS SELECT * FROM a; CREATE INDEX ON a (v)")
		unlogged := map[string]string{"postgres": "STORED", "mysql": "VIRTUAL"}[u.connector]
		c.do("ALTER TABLE @a ADD g int GENERATED ALWAYS AS (w + 1) " + unlogged + "; ALTER TABLE @a ADD x int DEFAULT 7; ALTER TABLE @other ADD x int")
		c.eventually("SELECT * FROM a", "1|1|1|7")
		c.do("ALTER TABLE @other DROP x; ALTER TABLE @a RENAME COLUMN x TO y; UPDATE @a SET v = 2")
		c.eventually("SELECT * FROM a", "1|2|1|null|7")
		c.do("ALTER TABLE @a DROP y")
		c.testConn = c.server.restart()
		c.do("ALTER TABLE @a ADD x int DEFAULT 8")
		c.eventually("SELECT * FROM a WHERE v = 2", "1|2|1|8|null")
		c.has("1|2|1")
		c.exec("CREATE MATERIALIZED VIEW later AS SELECT x FROM a")
		c.do("ALTER TABLE @a DROP x")
		c.blocked("x")
		c.want("SELECT * FROM later", "8")
	})
}

func TestInvalidTableInFirstSnapshot(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		c := newCaptureTest(t, u, "")
		c.exec("DROP SOURCE other")
		const columns = "(id int, v int)"
		if _, err := c.try(t.Context(), "BEGIN;"+c.source("other", columns, "")+";"+c.source("a", columns, "")+"; COMMIT"); err == nil {
			t.Fatal("a missing table was loaded")
		}
		c.do("INSERT INTO @other VALUES (2, 0, 0)")
		c.eventually("SELECT count(*) FROM other", "3")
		c.create("a")
		c.do("INSERT INTO @a VALUES (1, 1, 1)")
		c.eventually("SELECT state FROM weir_catalog.objects WHERE name = 'a'", "ready")
		c.want("SELECT * FROM a", "1|1")
	})
}
