//go:build integration

package cdcmodel

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// adapterSeeds is the number of seeds of a regular run of the Go source and of the sources of views.
const adapterSeeds = 3

// The table that a job begins to read in the middle of a script, and its target.
const (
	addedTable = "accounts_added"
	addedCopy  = "added_copy"
	addedRows  = "SELECT concat(count(*), ' rows, sum ', sum(v)) FROM "
)

// newTypedScript returns a script for an adapter that names its tables. An odd seed has incremental snapshots, and kills the job
// during the first. Three of four seeds add a table.
func newTypedScript(seed int, f flavour) script {
	sc := newScript(seed, f)
	restart := []step{{action: pause}, {action: kill}, {action: start}}
	if seed%4 != 0 {
		at := slices.Index(sc.steps, step{action: compare}) + 1
		sc.steps = slices.Concat(sc.steps[:at], []step{{action: addTable, operation: "added table"}}, restart, sc.steps[at:], []step{{action: compare}})
	}
	if seed%2 == 1 {
		sc.chunkRows = sc.bulk/13 + 1
		sc.steps[0].operation = "incremental snapshot"
		sc.steps = slices.Concat(sc.steps[:1], []step{{action: awaitRows}}, restart[1:], sc.steps[1:])
	}
	return sc
}

// sourceOptions returns the options of the CDC tables in SQL.
func (l layout) sourceOptions(d *server) string {
	sharing := "shared-source"
	if d.flavour == postgres {
		sharing = "slot"
	}
	options := fmt.Sprintf("connector = '%s-cdc', url = '%s', '%s' = '%s'", d.connector(), &d.url, sharing, d.database())
	if l.chunkRows > 0 {
		options += fmt.Sprintf(", 'scan.incremental.snapshot.enabled' = 'true', 'scan.incremental.snapshot.chunk.size' = '%d'", l.chunkRows)
	}
	return options
}

// defineJob sets a job whose definition depends on whether it reads the added table.
func (r *run) defineJob(sc script, definition func(extended bool) string) {
	r.job = newJob(r.t, definition(false))
	r.incremental = sc.chunkRows > 0
	r.repairing = r.incremental
	for _, to := range sc.targets {
		r.observers = append(r.observers, observe(r.t, r.db, to))
	}
	r.hasRows = func() bool { return len(r.observers[0].observations()) > 1 }
	r.extend = func() {
		r.do(step{action: kill})
		r.job.sql = definition(true)
		r.start()
		r.pending = func() string { return r.addedDifference(r.application.value(addedRows + addedCopy)) }
	}
}

func (r *run) addTable() {
	for _, name := range []string{addedTable, addedCopy} {
		r.application.do("CREATE TABLE " + name + " (id int PRIMARY KEY, v int)")
	}
	if r.db.flavour == postgres {
		r.application.do("ALTER TABLE " + addedTable + " REPLICA IDENTITY FULL")
	}
	r.application.do("INSERT INTO " + addedTable + " SELECT n, n FROM numbers WHERE n < 30")
	r.extended = true
	r.extend()
}

func (r *run) addedDifference(got string) string {
	if want := r.application.value(addedRows + addedTable); got != want {
		return fmt.Sprintf("the copy of the added table has %s instead of %s", got, want)
	}
	return ""
}

// TestGoModel runs the scripts against a Go program that copies the tables.
func TestGoModel(t *testing.T) {
	runSeeds(t, adapterSeeds, []string{kills}, func(t *testing.T, s *server, seed int, count *counters) {
		sc := newTypedScript(seed, s.flavour)
		serverKey, key := sc.keyTypes()
		sc.targets = []target{copyTarget}
		sc.setup = append(sc.setup, step{sql: "CREATE TABLE IF NOT EXISTS " + copyTarget.name + " (" + copyTarget.columns(serverKey) + ")"})
		runSeed(t, s, seed, sc, count, func(r *run) {
			r.defineJob(sc, func(extended bool) string {
				return strings.Join([]string{"go", r.db.url.String(), r.db.database(), fmt.Sprint(extended), fmt.Sprint(sc.chunkRows), key}, "\n")
			})
			r.job.own = true
		})
	})
}
