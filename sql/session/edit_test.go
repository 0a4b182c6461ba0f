package session

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/checkpoint/store"
)

const (
	editedColumns = "k text, v int, ts timestamp, WATERMARK FOR ts AS ts - INTERVAL '1' SECOND"
	keyedColumns  = "k text, n bigint, PRIMARY KEY (k) NOT ENFORCED"
	sums          = "SELECT k, sum(v) FROM e GROUP BY k"
	tumbling      = "SELECT k, count(*) FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '10' SECOND)) " +
		"GROUP BY k, window_start, window_end"
)

// insertInto returns a script that reads the growing files e and r, and writes the table o.
func insertInto(columns, query string) string {
	return followed("e", "e", editedColumns) + followed("r", "r", editedColumns+", PRIMARY KEY (k) NOT ENFORCED") +
		"CREATE TABLE o (" + columns + ") WITH (connector = 'changes');\nINSERT INTO o " + query
}

// targetAt returns a script that writes the sums to a table on a server.
func targetAt(url string) string {
	return strings.Replace(insertInto(keyedColumns, sums), "'changes'", "'changes', url = '"+url+"'", 1)
}

// editCase runs a script over the first input, edits it, and continues with the second input.
type editCase struct {
	script string
	edit   []string // pairs of old and new text
	// rejects is a part of the message that rejects the edit, or "" if the edit is accepted. A rejected edit is run again
	// with --allow-dropped-state.
	rejects string
	want    string // the rows of o in the end
}

// Unless a case says otherwise, the sums are a 5 and b 70 before the edit, and a 0, b 70 and c 3 in the end.
var editCases = map[string]editCase{
	"alias in a view": {
		script: strings.Replace(insertInto(keyedColumns, "SELECT pp, count(*) FROM w GROUP BY pp"), "INSERT",
			"CREATE VIEW w AS SELECT k AS pp FROM e; INSERT", 1),
		edit: []string{"pp", "url"}, want: "a 3, b 1, c 1",
	},
	"table names": {
		script: insertInto("k text, v int", "SELECT k, v FROM e"),
		edit:   []string{"TABLE e ", "TABLE events ", "FROM e", "FROM events", "TABLE o ", "TABLE out ", "INTO o ", "INTO out "},
		want:   "a -5, a 2, a 3, b 70, c 3",
	},
	"tuning option and unused column": {
		script: insertInto(keyedColumns, sums), edit: []string{"500 ms", "400 ms", "(k text, v int,", "(more text, v int, k text,"},
		want: "a 0, b 70, c 3",
	},
	"password of the target": {script: targetAt("db://me:old@one/shop"), edit: []string{":old@", ":new@"}, want: "a 0, b 70, c 3"},
	"added server":           {script: targetAt("one:1"), edit: []string{"one:1", "two:1,one:1"}, want: "a 0, b 70, c 3"},
	"watermark delay": {
		script: insertInto("k text, n bigint", tumbling), edit: []string{"'1' SECOND", "'2' SECOND"}, want: "a 1, a 2, b 1",
	},
	"projection of a window before a keyed sink": {
		script: insertInto(keyedColumns, tumbling), edit: []string{"count(*)", "count(*) * 10"}, want: "a 20, b 10",
	},
	"grouping sets": {
		script: insertInto(keyedColumns, "SELECT coalesce(k, 'all'), sum(v) FROM e GROUP BY ROLLUP (k)"),
		edit:   []string{"'all'", "'total'", "FROM e", "FROM e AS x"}, want: "a 0, b 70, c 3, total 73",
	},
	"order of the keys of one of two aggregates": {
		script: insertInto("k text, n bigint", tumbling+" UNION ALL "+strings.Replace(tumbling, "count(*)", "max(v)", 1)),
		edit:   []string{"k, window_start, window_end UNION", "window_end, window_start, k UNION"}, want: "a 1, a 2, a 2, a 3, b 1, b 70",
	},
	"swapped join sides": {
		script: insertInto("v int, rate int", "SELECT e.v, r.v FROM e JOIN r ON e.k = r.k"),
		edit:   []string{"e JOIN r ON e.k = r.k", "r JOIN e ON r.k = e.k"}, want: "-5 7, 2 7, 3 7",
	},
	"removed aggregate": {
		script: insertInto(keyedColumns, "SELECT k, count(*) + sum(v) FROM e GROUP BY k"), edit: []string{" + sum(v)", ""},
		want: "a 3, b 1, c 1",
	},
	"projection of an aggregate": {
		script: insertInto(keyedColumns, sums+" HAVING sum(v) > 0"), edit: []string{"k, sum(v)", "k, sum(v) * 100"},
		want: "b 7000, c 300",
	},
	"stricter HAVING": {script: insertInto(keyedColumns, sums+" HAVING sum(v) < 100"), edit: []string{"< 100", "< 50"}, want: "a 0, c 3"},
	"column in the middle": {
		script: insertInto(keyedColumns, sums+" HAVING sum(v) > 0"),
		edit:   []string{"(k text, n", "(k text, s text, n", "SELECT k,", "SELECT k, upper(k),"}, want: "b B 70, c C 3",
	},
	"projection of a Top-N": {
		script: insertInto(keyedColumns,
			"SELECT k, v FROM (SELECT k, v, row_number() OVER (PARTITION BY k ORDER BY v DESC) AS n FROM e) t WHERE n = 1"),
		edit: []string{"SELECT k, v FROM", "SELECT k, v + 1 FROM"}, want: "a 4, b 71, c 4",
	},
	"aggregate over an aggregate": {
		script: insertInto("k text, a bigint, b bigint, PRIMARY KEY (k) NOT ENFORCED",
			"SELECT 'all', 1, sum(n) FROM (SELECT k, count(*) n FROM e GROUP BY k) x"),
		edit: []string{"1, sum(n)", "count(*), sum(n)"}, want: "all 3 5",
	},
	"new consumer of an equal aggregate": {
		script: insertInto(keyedColumns, sums), edit: []string{"BY k", "BY k UNION ALL SELECT upper(k), sum(v) FROM e GROUP BY k"},
		want: "A 0, B 70, C 3, a 0, b 70, c 3",
	},
	"filter of an append-only query": {
		script: insertInto("k text, v int", "SELECT k, v FROM e"), edit: []string{"FROM e", "FROM e WHERE v > 0"},
		want: "a 2, a 3, b 70, c 3",
	},
	"branch over a new source": {
		script: insertInto("k text, v int", "SELECT k, v FROM e WHERE v > 9"),
		edit:   []string{"INTO o", "INTO o SELECT k, v FROM r WHERE v > 0 UNION ALL"},
		want:   "a 7, b 70",
	},

	"server of the target": {
		script: targetAt("db://me:old@one/shop"), edit: []string{"@one", "@two"},
		rejects: "is at two instead of one, and lacks the rows", want: "a 0, b 70, c 3",
	},
	"filter before an aggregate": {
		script: insertInto(keyedColumns, sums+" HAVING sum(v) > 0"), edit: []string{"FROM e", "FROM e WHERE v < 1000"},
		rejects: "misses the rows already read from e", want: "c 3",
	},
	"added aggregate and column": {
		script:  insertInto(keyedColumns, sums),
		edit:    []string{"(k text, n", "(k text, s text, c int, n", "SELECT k,", "SELECT k, 'x', count(*),"},
		rejects: "are deleted unless", want: "a x 1 -5, c x 1 3",
	},
	"one of two aggregates with the same keys": {
		script: insertInto(keyedColumns, sums+" UNION ALL SELECT upper(k), count(*) FROM e GROUP BY k"),
		edit:   []string{"count(*)", "max(v)"}, rejects: "aggregates=[max(v#1)] (line 2) starts empty", want: "A -5, C 3, a 0, b 70, c 3",
	},
	"new consumer that would widen a shared aggregate": {
		script: insertInto(keyedColumns, "WITH t AS (SELECT k, sum(v) AS s, max(v) AS m FROM e GROUP BY k) SELECT k, s FROM t"),
		edit:   []string{"s FROM t", "s FROM t UNION ALL SELECT upper(k), m FROM t"}, rejects: "max(v#1)", want: "A -5, C 3, a 0, b 70, c 3",
	},
	"filter before a lookup join": {
		script: insertInto("v int, name text", "SELECT v, name FROM e LEFT JOIN '$DIR/users.csv' u ON e.k = u.k"),
		edit:   []string{"u.k", "u.k WHERE v < 1000"}, rejects: "users.csv", want: "-5 Ann, 2 Ann, 3 Ann, 3 Cy, 70 <nil>",
	},
	"filter before a temporal join": {
		script: insertInto("v int, rate int", "SELECT e.v, r.v FROM e LEFT JOIN r FOR SYSTEM_TIME AS OF e.ts ON e.k = r.k"),
		edit:   []string{"r.k", "r.k WHERE e.v < 1000"}, rejects: "TemporalJoin", want: "-5 <nil>, 2 7",
	},
	"window size": {
		script: insertInto("k text, n bigint", tumbling), edit: []string{"'10'", "'20'"}, rejects: "partial results", want: "a 1, a 1",
	},
	"added branch": {
		script:  insertInto("k text, v int", "SELECT 'big', v FROM e WHERE v > 2"),
		edit:    []string{"INTO o", "INTO o SELECT 'small', v FROM e WHERE v <= 2 UNION ALL"},
		rejects: "misses the rows already read from e", want: "big 3, big 3, big 70, small -5",
	},
	"removed branch": {
		script: insertInto("k text, v int", "SELECT k, v FROM r WHERE v > 0 UNION ALL SELECT k, v FROM e WHERE v < 0"),
		edit:   []string{"SELECT k, v FROM r WHERE v > 0 UNION ALL", ""}, rejects: "read positions of r", want: "a -5, a 7",
	},
	"other source": {
		script: insertInto(keyedColumns, sums), edit: []string{"$DIR/e'", "$DIR/r'"}, rejects: "read positions of e", want: "a 7, z 0",
	},
	"edited bounded branch": {
		script: insertInto("k text, v int", "SELECT 'users', count(*) FROM '$DIR/users.csv' UNION ALL SELECT k, v FROM e WHERE v < 0"),
		edit:   []string{"count(*)", "count(DISTINCT name)"}, rejects: "receives rows again", want: "a -5, users 2, users 2",
	},
	"order of the sink's key": {
		script: insertInto("k text, n bigint, PRIMARY KEY (k, n) NOT ENFORCED", sums), edit: []string{"(k, n)", "(n, k)"},
		rejects: "primary key of o", want: "a 0, a 5, b 70, b 70, c 3",
	},
}

func (j *editedJob) addFirstInput() {
	j.add("users.csv", "k,name", "a,Ann", "c,Cy")
	j.add("e", event("a", 2, 1), event("a", 3, 11), event("b", 70, 12))
	j.add("r", event("a", 7, 0), event("z", 0, 10))
}

func (j *editedJob) addSecondInput() {
	j.add("e", event("a", -5, 14), event("c", 3, 25))
	j.add("r", event("z", 0, 30))
}

func (j *editedJob) mustRun(script string, allowDropped bool) {
	j.t.Helper()
	if err := j.run(script, allowDropped); err != nil {
		j.t.Fatal(err)
	}
}

func (j *editedJob) want(table, rows string) {
	j.t.Helper()
	if got := j.values(table); got != rows {
		j.t.Errorf("the table has %s, want %s\n%s", got, rows, strings.Join(j.notes, "\n"))
	}
}

func TestEdits(t *testing.T) {
	for name, c := range editCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newEditedJob(t)
				j.addFirstInput()
				j.mustRun(c.script, false)
				edited := strings.NewReplacer(c.edit...).Replace(c.script)
				if edited == c.script {
					t.Fatal("the edit changes nothing")
				}
				j.addSecondInput()
				before := j.sink("").Len()
				switch err := j.run(edited, false); {
				case (err == nil) != (c.rejects == ""):
					t.Fatalf("got the rejection %v, want %q", err, c.rejects)
				case err != nil:
					if text := err.Error(); !strings.Contains(text, c.rejects) || !strings.Contains(text, "--allow-dropped-state") {
						t.Errorf("the rejection lacks %q or the choices:\n%v", c.rejects, err)
					}
					if j.sink("").Len() != before {
						t.Error("the rejected version has written rows")
					}
					j.mustRun(edited, true)
					if notes := strings.Join(j.notes, "\n"); !strings.Contains(notes, c.rejects) {
						t.Errorf("the notes lack %q:\n%s", c.rejects, notes)
					}
				}
				j.want("", c.want)

				// The new version resumes without the flag, and does not repeat the transition.
				before, j.parallelism = j.sink("").Len(), 3
				j.mustRun(edited, false)
				if j.sink("").Len() != before {
					t.Errorf("a restart has written %d more changes", j.sink("").Len()-before)
				}
			})
		})
	}
}

func TestMovedTargetHasOneEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newEditedJob(t)
		j.addFirstInput()
		j.mustRun(targetAt("one:1"), false)
		if err := j.run(targetAt("two:1"), false); err == nil || len(err.Effects) != 1 {
			t.Errorf("the rejection is %v", err)
		}
	})
}

// A rollback is an edit: it keeps the state if it can, and is rejected otherwise.
func TestEditsAreReversedLikeAnyOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, first := newEditedJob(t), insertInto(keyedColumns, sums)
		j.addFirstInput()
		j.mustRun(first, false)
		j.mustRun(strings.Replace(first, "sum(v)", "sum(v) + 1", 1), false)
		j.want("", "a 6, b 71")
		j.mustRun(first, false)
		j.want("", "a 5, b 70")
		j.mustRun(strings.Replace(first, "FROM e", "FROM e WHERE v > 0", 1), true)
		if j.run(first, false) == nil {
			t.Error("the rollback has emptied the state again")
		}
	})
}

// An aggregate that was removed has not seen the later rows, so it cannot be added back.
func TestRemovedAggregateDoesNotReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, first := newEditedJob(t), insertInto(keyedColumns, "SELECT k, count(*) + sum(v) FROM e GROUP BY k")
		j.addFirstInput()
		j.mustRun(first, false)
		j.addSecondInput()
		j.mustRun(strings.Replace(first, " + sum(v)", "", 1), false)
		if j.run(first, false) == nil {
			t.Errorf("the edit was accepted: %s", j.values(""))
		}
	})
}

func TestSavepointHoldsThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, first := newEditedJob(t), insertInto(keyedColumns, sums)
		j.addFirstInput()
		j.mustRun(first, false)
		saved := j.savepoint()
		j.restartFrom(saved)
		j.addSecondInput()
		if j.run(strings.Replace(first, "sum(v)", "max(v)", 1), false) == nil {
			t.Error("a different aggregate was restored from the savepoint")
		}
		j.mustRun(strings.Replace(first, "FROM e", "FROM e AS renamed", 1), false)
		j.want("", "a 0, b 70, c 3")
	})
}

// savepoint copies the job's latest checkpoint to a savepoint, and returns its path.
func (j *editedJob) savepoint() string {
	j.t.Helper()
	st, err := store.Open(j.t.Context(), j.dir+"/state")
	if err != nil {
		j.t.Fatal(err)
	}
	job := store.OpenJob(st, "edited", store.JobOptions{})
	m, err := job.Load(j.t.Context(), 0)
	if err == nil {
		err = job.Savepoint(j.t.Context(), st, "saved", m)
	}
	if err = errors.Join(err, st.Close(), os.Rename(j.dir+"/state/saved", j.dir+"/saved")); err != nil {
		j.t.Fatal(err)
	}
	return filepath.Join(j.dir, "saved")
}

// restartFrom deletes the job's checkpoints, so that its next run starts from a savepoint.
func (j *editedJob) restartFrom(savepoint string) {
	j.t.Helper()
	j.from = savepoint
	if err := os.RemoveAll(j.dir + "/state"); err != nil {
		j.t.Fatal(err)
	}
}

// An edit must also write the rows that equal those in its savepoint, because the target may have changed since.
func TestEditFromOlderSavepoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, first := newEditedJob(t), insertInto(keyedColumns, sums)
		j.addFirstInput()
		j.mustRun(first, false)
		saved := j.savepoint()
		j.addSecondInput()
		j.mustRun(first, false)
		j.want("", "a 0, b 70, c 3")
		j.restartFrom(saved)
		j.mustRun(strings.Replace(first, "sum(v)", "CASE sum(v) WHEN 0 THEN 5 ELSE sum(v) END", 1), false)
		j.want("", "a 5, b 70, c 3")
	})
}

// The materializer must decode the old keys to delete their rows, whatever their type.
func TestOldRowsAreDeletedByKey(t *testing.T) {
	for typ, key := range map[string]string{
		"text": "k", "numeric(9, 2)": "v * 1.5", "double precision": "v / 4.0", "interval": "v * INTERVAL '1' DAY",
		"date":    "DATE '2026-01-01' + v",
		"boolean": "v > 9", "numeric[]": "ARRAY[v * 1.5, NULL]", "int[]": "ARRAY[v]",
	} {
		t.Run(typ, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newEditedJob(t)
				script := insertInto("n bigint, id "+typ+", PRIMARY KEY (id) NOT ENFORCED",
					fmt.Sprintf("SELECT count(*), %s FROM e GROUP BY 2", key))
				j.addFirstInput()
				j.mustRun(script, false)
				if len(j.content("")) < 2 {
					t.Fatalf("the table has only %s", j.values(""))
				}
				j.mustRun(script+" HAVING count(*) > 9", false)
				j.want("", "")
			})
		})
	}
}

func TestStatementsOfASetAreIndependent(t *testing.T) {
	script := func(statements ...string) string {
		text := followed("e", "e", editedColumns)
		for _, name := range []string{"sums", "counts", "large"} {
			text += fmt.Sprintf("CREATE TABLE %s (%s) WITH (connector = 'changes', 'table' = '%[1]s');", name, keyedColumns)
		}
		return text + "EXECUTE STATEMENT SET BEGIN " + strings.Join(statements, "; ") + "; END"
	}
	const (
		summed  = "INSERT INTO sums " + sums
		counted = "INSERT INTO counts SELECT k, count(*) FROM e WHERE v > 0 GROUP BY k"
		large   = "INSERT INTO large SELECT k, max(v) FROM e GROUP BY k" // It could share the aggregate of sums.
	)
	synctest.Test(t, func(t *testing.T) {
		j := newEditedJob(t)
		j.addFirstInput()
		j.mustRun(script(summed, counted), false)
		j.mustRun(script(counted, summed), false)
		j.addSecondInput()
		if j.run(script(counted), false) == nil || j.run(script(large, counted, summed), false) == nil {
			t.Error("a statement was removed, or added to a source that has advanced")
		}
		j.mustRun(script(large, counted, summed), true)
		j.want("sums", "a 0, b 70, c 3")
		j.want("counts", "a 2, b 1, c 1")
		j.want("large", "a -5, c 3")
	})
}
