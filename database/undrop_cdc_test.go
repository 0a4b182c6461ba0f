//go:build integration

package database

import "testing"

func TestUndropCapturedSources(t *testing.T) {
	eachUpstream(t, func(t *testing.T, u upstream) {
		for _, mode := range []string{"all", "append"} {
			t.Run(mode, func(t *testing.T) {
				c := newCaptureTest(t, u, "")
				c.create("a")
				c.do("INSERT INTO @a VALUES (1, 1, 1)")
				c.exec(c.source("a", "(id int, v int)", ", 'changelog-mode' = '"+mode+"'") + "; CREATE MATERIALIZED VIEW copied AS SELECT id, v FROM a")
				c.exec("DROP SOURCE a CASCADE")
				c.do("UPDATE @a SET v = 2")
				c.otherContinues()
				c.exec("UNDROP SOURCE a")
				if mode == "append" {
					c.noticed("has missed the changes")
					c.blocked("REFRESH SOURCE a")
					c.exec("REFRESH SOURCE a")
					c.has("1|1", "1|2")
					return
				}
				c.want("TABLE copied", "1|2")
				c.otherContinues()
				c.exec("DROP SECRET upstream CASCADE") // The slot goes too.
				c.do("UPDATE @a SET v = 3")
				c.exec("UNDROP SECRET upstream")
				c.do("INSERT INTO @a VALUES (2, 2, 2)")
				c.has("1|3", "2|2")
			})
		}
	})
}
