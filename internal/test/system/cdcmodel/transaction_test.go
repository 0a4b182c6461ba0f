//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"testing"
)

// TestLargeTransactions runs three updates of 100,000 rows, each of which takes many checkpoint intervals to read. The
// targets must go from one committed state of the source to the next.
func TestLargeTransactions(t *testing.T) {
	servers := findServers(t)
	for _, f := range []flavour{postgres, mariadb} {
		t.Run(string(f), func(t *testing.T) {
			t.Parallel()
			db := servers[f].createDatabase(t, fmt.Sprintf("large_%d", os.Getpid()))
			application := db.connect(t)
			application.do("CREATE TABLE accounts (" + copyTarget.columns("int") + ")")
			if f == postgres {
				application.do("ALTER TABLE accounts REPLICA IDENTITY FULL")
			}
			application.do("CREATE TABLE digits (n int PRIMARY KEY)")
			application.do("INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)")
			application.do("INSERT INTO accounts (id, grp, balance) SELECT a.n + 10 * b.n + 100 * c.n + 1000 * d.n + 10000 * e.n, a.n, 0 " +
				"FROM digits a, digits b, digits c, digits d, digits e")
			sample := copyTarget
			sample.query += " WHERE id % 100 = 0"
			targets := []target{sample, totalsTarget}
			var observers []*observer
			for _, to := range targets {
				application.do(fmt.Sprintf("CREATE TABLE %s (%s)", to.name, to.columns("int")))
				observers = append(observers, observe(t, db, to))
			}
			r := &run{t: t, db: db, application: application, observers: observers, count: &counters{of: map[string]int{}},
				job: newJob(t, jobText(db, layout{declaresKey: true, targets: targets}, false))}
			defer func() {
				for _, event := range r.events {
					t.Log(event)
				}
			}()
			r.job.start(2)
			r.record()
			r.compare()
			for range 3 {
				r.do(step{sql: "UPDATE accounts SET balance = balance + 1"})
			}
			r.compare()
		})
	}
}
