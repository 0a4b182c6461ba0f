//go:build integration

package database

import "testing"

func TestComputedColumnBlocksOneSource(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		for _, mode := range []string{"all", "upsert"} {
			t.Run(mode, func(t *testing.T) {
				c := newCaptureTest(t, u, "")
				c.create("a")
				c.do("INSERT INTO @a VALUES (1, 1, 1)")
				c.exec(c.source("a", "(id int PRIMARY KEY, v int, q AS 12 / v)", ", 'changelog-mode' = '"+mode+"'") +
					"; CREATE MATERIALIZED VIEW copied AS SELECT id, q FROM a")
				c.do("INSERT INTO @a VALUES (2, 0, 0), (3, 3, 3)")
				c.blocked("division by zero")
				c.eventually("SELECT blocked_tables FROM weir_catalog.cdc", "1")
				c.want("SELECT * FROM copied", "1|12")
				c.do("UPDATE @a SET v = 2 WHERE id = 2")
				c.has("1|12", "2|6", "3|4")
				c.do("UPDATE @a SET v = 0 WHERE id = 1")
				c.blocked("division by zero")
				c.testConn = c.server.restart()
				c.do("DELETE FROM @a WHERE id = 1")
				c.has("2|6", "3|4")
			})
		}
	})
}

func TestAppendOnlySourceShowsItsGap(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		c := newCaptureTest(t, u, "")
		c.create("a")
		c.do("INSERT INTO @a VALUES (1, 1, 1)")
		c.exec(c.source("a", "(id int, v smallint)", ", 'changelog-mode' = 'append'") + "; CREATE MATERIALIZED VIEW copied AS SELECT id, v FROM a")
		const gaps = "SELECT name FROM weir_catalog.objects WHERE warning LIKE '%has a gap%'"
		c.want(gaps)
		c.do("INSERT INTO @a VALUES (2, 70000, 2)")
		c.blocked("70000%REFRESH SOURCE a")
		c.do("UPDATE @a SET v = 2")
		c.otherContinues()
		c.testConn = c.server.restart()
		c.blocked("70000")
		c.want("SELECT * FROM copied", "1|1")
		c.exec("REFRESH SOURCE a")
		c.has("1|1", "1|2", "2|2")
		c.want(gaps, "a")

		c.do("TRUNCATE @a; INSERT INTO @a VALUES (3, 3, 3)")
		c.blocked("truncated")
		c.exec("REFRESH SOURCE a")
		c.do("INSERT INTO @a VALUES (4, 4, 4)")
		c.has("1|1", "1|2", "2|2", "3|3", "4|4")
		c.do("DROP TABLE @a")
		c.blocked(c.prefix + "a")
	})
}
