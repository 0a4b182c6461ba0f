package database

import (
	"fmt"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

// Tools such as dbt drop every model in each run. The allocated bytes stand for the work of the primary and its standby.
func TestDroppedObjectsDoNotSlowStatements(t *testing.T) {
	c := newTestCluster(t, 2, inMemory(t))
	writer := c.primary.connect()
	reader := c.nodes[1].replica()
	writer.exec("CREATE TABLE model (x int PRIMARY KEY)")
	cost := func() uint64 {
		least := uint64(math.MaxUint64) // Background work only adds to it.
		for i := range 20 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			writer.exec("CREATE TABLE fresh (x int PRIMARY KEY)")
			writer.exec(fmt.Sprintf("INSERT INTO fresh VALUES (%d)", i))
			writer.exec("BEGIN; ALTER TABLE model RENAME TO backup; ALTER TABLE fresh RENAME TO model; COMMIT")
			writer.exec("DROP TABLE backup")
			reader.want("TABLE model", fmt.Sprint(i))
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	few := cost()
	d := writer.d
	writer.must(d.submit(t.Context(), &request{alone: true, apply: func(e *epoch) error {
		return e.edit(func(c *metadata.Catalog) error {
			template := c.Dropped()[0]
			for range maxDropped / 2 {
				o := *template
				o.ID = d.newID()
				o.Storage = o.ID
				c.Put(&o)
				e.updateStats(o.ID, func(s *stats) { s.Changed = 1 })
			}
			return nil
		})
	}}, false))
	if many := cost(); many > few+512<<10 {
		t.Errorf("a run allocates %d bytes with many dropped objects, and %d with few", many, few)
	}
	writer.must(d.purgeExpired(time.Now().Add(2 * defaultWindow)))
	reader.want("SHOW DROPPED")
}

func TestTimeTravelHints(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("CREATE TABLE t (x int)")
	c.fails("SELECT * FROM t FOR SYSTEM_TIME AS OF INTERVAL '-1 s'", "42804", "a time or the number of a checkpoint")
	c.fails("SELECT * FROM t FOR SYSTEM_TIME AS OF 1798760557.5", "42804", "a time or the number of a checkpoint")
}
