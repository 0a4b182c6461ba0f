//go:build integration

package mysql

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/table"
)

// TestUnevenRanges changes a table between the snapshots of a chunk's connections. The chunk must still have exactly its limit.
func TestUnevenRanges(t *testing.T) {
	eachOwner(t, func(t *testing.T, newOwner func(*testing.T) *owner) {
		for change, want := range map[string]string{
			"DELETE FROM t WHERE id IN (30, 40)":    "[10 20 50 60 70 80]",
			"INSERT INTO t VALUES (21), (22), (23)": "[10 20 21 22 23 30]",
		} {
			o := newOwner(t)
			o.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (10), (20), (30), (40), (50), (60), (70), (80), (90)")
			c := chunk{table: name{table: "t"}, selected: []replica.Column{{Name: "id", Type: table.Int32.Of()}}, key: []int{0}, limit: 6,
				reader: &binlogReader{decoder: &decoder{source: newSource(o.url, false)}}}
			for range 3 {
				c.lanes = append(c.lanes, newFeed(o.reconnect().session))
			}
			check(t, c.lanes[0].do(t.Context(), beginSnapshot))
			o.run(change)
			check(t, c.startRanges(t.Context(), len(c.lanes)))
			var got []int64
			for {
				size, err := c.next(t.Context())
				check(t, err)
				if size == 0 {
					break
				}
				got = append(got, c.row[0].int)
			}
			if fmt.Sprint(got) != want {
				t.Errorf("after %s, the chunk has %v, want %s", change, got, want)
			}
		}
	})
}
