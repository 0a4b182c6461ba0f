//go:build integration

package cdcmodel

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/ports"
)

const (
	badValues       = "sources that a bad value has blocked"
	followedColumns = "columns that a source has added by itself"
)

// lostLog matches the only causes for which all sources may need REFRESH SOURCE.
var lostLog = regexp.MustCompile(`slot|binlog`)

// TestViewModel runs the scripts against the sources of a SQL server, whose views have the targets as their sinks.
func TestViewModel(t *testing.T) {
	runSeeds(t, adapterSeeds, []string{kills, badValues, followedColumns}, func(t *testing.T, s *server, seed int, count *counters) {
		sc := newTypedScript(seed, s.flavour)
		runSeed(t, s, seed, sc, count, func(r *run) {
			v := &viewRun{run: r, script: sc, address: ports.Address(t)}
			t.Cleanup(v.creating.Wait)
			r.job = newJob(t, "server\n"+t.TempDir()+"\n"+v.address)
			r.job.own = true
			for _, to := range sc.targets {
				r.observers = append(r.observers, observe(t, r.db, to))
			}
			mode := ""
			if sc.declaresKey && !sc.keyless && !sc.textKey && seed%5 < 2 {
				mode = ", 'changelog-mode' = 'upsert'"
			}
			r.start()
			v.createSource("accounts", "("+sc.sourceColumns()+")", mode)
			r.pending = v.tend
			columns := "(id int, v smallint)"
			v.infers = seed%8 == 2 || seed%8 == 7
			if v.infers {
				columns = ""
			}
			r.extend = func() { v.createSource(addedTable, columns, "") }
			r.hasRows = func() bool { return v.exists("name = 'accounts' AND (rows > 0 OR error IS NOT NULL)") }
		})
	})
}

// viewRun is the administrator of a SQL server.
type viewRun struct {
	*run
	script   script
	address  string
	creating sync.WaitGroup
	hasSinks bool
	// spoiled indicates that the added table has a bad value, and spoiledAt is the step that has last written one.
	spoiled   bool
	spoiledAt int
	// infers indicates that the added table gets new columns instead. widenedAt is the step that has added the last.
	infers    bool
	widenedAt int
}

// query uses a connection of its own, because the server is killed often.
func (v *viewRun) query(sql string) ([][][]byte, error) {
	ctx, cancel := context.WithTimeout(v.t.Context(), patience)
	defer cancel()
	conn, err := pgconn.Connect(ctx, "postgres://weir@"+v.address+"/weir?sslmode=disable")
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	return results[len(results)-1].Rows, nil
}

func (v *viewRun) exists(condition string) bool {
	rows, _ := v.query("SELECT name FROM weir_catalog.objects WHERE " + condition) // The server may be starting.
	return len(rows) > 0
}

// createSource does not wait for the snapshot. The explicit transaction keeps a source whose snapshot fails.
func (v *viewRun) createSource(name, columns, options string) {
	create := fmt.Sprintf("SET parallelism = %d; BEGIN; CREATE SOURCE %s %s WITH (%s%s); COMMIT", 1+v.rand.IntN(2), name, columns,
		v.script.sourceOptions(v.db), options)
	if !await(func() bool { return v.exists("true") }) {
		v.t.Fatalf("the server has not started:\n%s", v.job.output())
	}
	v.creating.Go(func() {
		if _, err := v.query(create); err != nil {
			v.t.Logf("%s: %v", create, err)
		}
	})
	if !await(func() bool { return v.exists("name = '" + name + "'") }) {
		v.t.Fatalf("the source %s was not created", name)
	}
}

// tend applies the remedies that the catalog names, and returns what a comparison must wait for besides the targets.
func (v *viewRun) tend() (pending string) {
	throttle(v.t, 2)
	if v.job.ended() {
		v.t.Fatalf("the server has ended:\n%s", v.job.output())
	}
	rows, err := v.query("SELECT name, state, error FROM weir_catalog.objects WHERE kind = 'source' AND state <> 'ready'")
	if err != nil {
		return err.Error()
	}
	blockedByValue := false
	for _, row := range rows {
		if name, state, cause := string(row[0]), string(row[1]), string(row[2]); state == "blocked" && strings.Contains(cause, "'70000'") {
			blockedByValue = true
		} else {
			pending += fmt.Sprintf("%s is %s: %s\n", name, state, cause)
			v.remedy(name, state, cause)
		}
	}
	switch {
	case pending != "":
		return pending
	case !v.hasSinks:
		v.createSinks()
	case v.extended && v.infers:
		return v.checkFollowed()
	case v.extended:
		return v.checkAdded(blockedByValue)
	}
	return ""
}

// remedy never refreshes a blocked source, which must recover by itself.
func (v *viewRun) remedy(name, state, cause string) {
	refresh := state == "retrying" && strings.Contains(cause, "REFRESH SOURCE")
	if event := fmt.Sprintf("at step %d, %s was %s: %s", v.step, name, state, cause); cause != "" && !strings.Contains(strings.Join(v.events, ""), event) {
		v.events = append(v.events, event)
		v.count.add("sources that were "+state, 1)
	}
	switch {
	case (refresh || state == "blocked") && !v.disrupted && v.loaded:
		v.t.Fatal("a source has stopped after harmless operations")
	case refresh && !lostLog.MatchString(cause):
		v.t.Fatal("one table has stopped all sources")
	}
	if m := suggestedSQL.FindStringSubmatch(cause); m != nil {
		if strings.Count(m[1], ")") > strings.Count(m[1], "(") { // The remedy is in parentheses.
			m[1] = strings.TrimSuffix(m[1], ")")
		}
		for sql := range strings.SplitSeq(m[1], "; ") {
			_, _ = v.application.query(sql) // It may have been applied.
		}
		v.record()
	}
	if refresh || state == "failed" {
		v.stopped = true
		_, _ = v.query("REFRESH SOURCE " + name) // The catalog has the next cause.
	}
}

func (v *viewRun) createSinks() {
	v.hasSinks = true
	for _, to := range v.script.targets {
		key, _, _ := strings.Cut(to.names, ",")
		for _, sql := range []string{fmt.Sprintf("CREATE MATERIALIZED VIEW view_%s AS %s", to.name, to.query),
			fmt.Sprintf("CREATE SINK %s FROM view_%[1]s WITH (connector = '%s', url = '%s', table = '%[1]s', 'primary-key' = '%[4]s', 'inexact-key' = 'accept')",
				to.name, v.db.connector(), &v.db.url, key)} {
			if _, err := v.query(sql); err != nil {
				v.t.Fatalf("%s: %v", sql, err)
			}
		}
	}
}

// checkAdded leaves a bad value in the added table from each comparison until the targets have passed the next.
func (v *viewRun) checkAdded(blocked bool) string {
	switch {
	case v.spoiledAt == v.step:
		return ""
	case !v.targetsEqual():
		return "the targets differ"
	case v.spoiled && !blocked:
		return "the bad value has not blocked its source"
	case v.spoiled:
		v.count.add(badValues, 1)
		v.spoiled = false
		v.application.do("DELETE FROM " + addedTable + " WHERE id < 0")
	}
	rows, err := v.query(addedRows + addedTable)
	if err != nil {
		return err.Error()
	} else if text := v.addedDifference(string(rows[0][0])); text != "" {
		return text
	}
	v.spoiled = true
	v.spoiledAt = v.step
	v.application.do("INSERT INTO " + addedTable + " VALUES (-1, 70000)")
	return ""
}

// checkFollowed adds a column to the added table at each comparison, and expects its values at the next.
func (v *viewRun) checkFollowed() string {
	if v.widenedAt == v.step {
		return ""
	}
	query := addedRows + addedTable
	if v.widenedAt > 0 {
		query += fmt.Sprintf(" WHERE c%d = 7", v.widenedAt)
	}
	rows, err := v.query(query)
	if err != nil {
		return err.Error()
	} else if text := v.addedDifference(string(rows[0][0])); text != "" {
		return text
	} else if !v.targetsEqual() {
		return "the targets differ"
	}
	v.count.add(followedColumns, min(v.widenedAt, 1))
	v.widenedAt = v.step
	v.application.do(fmt.Sprintf("ALTER TABLE %s ADD c%d int DEFAULT 7", addedTable, v.step))
	return ""
}
