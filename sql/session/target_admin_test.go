//go:build integration

package session

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// newReplica returns a running job that has copied three rows.
func newReplica(t *testing.T, d database) *keyedJob {
	j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
	j.do(threeRows)
	j.start(j.copying(""), Options{})
	j.catchesUp()
	return j
}

// insert adds rows to the source, each in a checkpoint of its own.
func (j *keyedJob) insert(ids ...int) {
	j.t.Helper()
	for _, id := range ids {
		j.do(fmt.Sprintf("INSERT INTO $t (id) VALUES (%d)", id))
		j.catchesUp()
	}
}

func TestEmptiedTarget(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newReplica(t, d)
		j.do("DELETE FROM $t")
		j.reaches()
		j.insert(4)
		j.do("TRUNCATE $c", "INSERT INTO $t VALUES (5, 50)")
		j.fails("is empty although", "--fresh")
		j.start(j.copying(""), Options{Fresh: true})
		j.catchesUp()

		j.stop()
		j.do("DROP TABLE $c", "CREATE TABLE $c ("+idAndValue+")")
		j.start(j.copying(""), Options{})
		j.fails("is empty although", "'stale-rows' = 'keep'")
		j.do("INSERT INTO $t VALUES (6, 60)")
		j.start(j.copying(", 'stale-rows' = 'keep'"), Options{})
		j.reaches("6|60")
	})
}

func TestRestoredTarget(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		script := j.copying(", 'epoch-table' = '" + j.target + "_e'")
		j.start(script, Options{})
		j.insert(1)
		j.do("CREATE TABLE $c_b AS SELECT * FROM $c_e")
		defer j.do("DROP TABLE $c_b, $c_e")
		defer func() { j.stop() }()
		j.insert(2, 3)
		j.do("BEGIN", "DELETE FROM $c_e", "INSERT INTO $c_e SELECT * FROM $c_b", "DELETE FROM $c WHERE id > 1", "COMMIT")
		j.do("DELETE FROM $t WHERE id = 1")
		j.fails("may have lost changes", "--fresh")
		j.start(script, Options{})
		j.fails("may have lost changes")
		j.start(script, Options{Fresh: true})
		j.catchesUp()
	})
}

func TestRestoredState(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j, backup := newReplica(t, d), t.TempDir()
		j.stop()
		if err := os.CopyFS(backup, os.DirFS(j.state)); err != nil {
			t.Fatal(err)
		}
		j.start(j.copying(""), Options{})
		j.insert(4)
		j.stop()
		j.do("DELETE FROM $t WHERE id = 4")
		j.start(j.copying(""), Options{State: backup})
		j.fails("restore of its state", "--fresh")
		j.start(j.copying(""), Options{State: backup, Fresh: true})
		j.catchesUp()
	})
}

func TestLockedTargetIsReported(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newReplica(t, d)
		lock, unlock, want := "LOCK TABLES $c WRITE", "UNLOCK TABLES", "still writing to table"
		if d.connector == "postgres" {
			lock, unlock, want = "BEGIN; LOCK $c", "COMMIT", "s; the transaction of process"
		}
		j.stop()
		j.do(lock)
		defer j.do(unlock)
		for j.start(j.copying(""), Options{}); !j.hasSaid(want); {
			select {
			case err := <-j.ended:
				t.Fatalf("the job has ended with %v", err)
			case <-time.After(50 * time.Millisecond):
			}
		}
	})
}

func TestTargetConstraints(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		j.do("ALTER TABLE $c ADD CONSTRAINT $c_f FOREIGN KEY (v) REFERENCES $c (id), ADD CONSTRAINT $c_k CHECK (id < 9)",
			"INSERT INTO $t VALUES (1, 2), (2, 1), (3, 3)")
		j.start(j.copying(""), Options{})
		j.catchesUp()
		j.stop()
		j.do("DELETE FROM $t WHERE id < 3") // The stale rows refer to each other.
		j.start(j.copying(""), Options{Fresh: true})
		j.catchesUp()
		j.do("INSERT INTO $t VALUES (9, 3)")
		j.fails("(9, 3)", "the table so that it accepts the row")
		j.do("ALTER TABLE $c DROP CONSTRAINT $c_k")
		j.start(j.copying(""), Options{})
		j.catchesUp()
	})
}
