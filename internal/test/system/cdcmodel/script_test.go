//go:build integration

package cdcmodel

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// action is a step of a script that is not a statement of the application.
type action string

const (
	start      action = "start the job"
	kill       action = "kill the job"
	suspend    action = "stop the job with a checkpoint"
	compare    action = "wait for equality or a stop"
	pause      action = "pause"
	disconnect action = "terminate the replication connection"
	loseLog    action = "drop the replication slot, or purge the binlog"
	settle     action = "wait for the open transactions of other seeds"
	addTable   action = "make the job read another table"
	awaitRows  action = "wait for the first rows of the snapshot"
	// disrupt announces a disruptive operation, after which the job may stop.
	disrupt action = "a disruptive operation follows"
)

// step is an action or one statement.
type step struct {
	action action
	sql    string
	// uncommitted is true if the statement leaves a transaction open.
	uncommitted bool
	operation   string // set on the first step of an operation
}

// script is everything that a seed does. It depends only on the seed and the flavour.
type script struct {
	layout
	setup, steps []step
}

// layout is the definition of the source table and of the job.
type layout struct {
	flavour flavour
	// textKey selects a case-insensitive text key instead of an integer.
	textKey, partitioned, uniqueCode bool
	// keyless tables have no primary key, although their ids are unique.
	keyless     bool
	declaresKey bool // in Weir's CREATE TABLE
	targets     []target
	bulk        int // the number of rows of a large statement
	chunkRows   int // of an incremental snapshot, or 0
}

// partitionWidth is the size of a partition's range of ids.
const partitionWidth = 1_000_000

// generator writes a script. It tracks the schema but not the rows: all its statements are valid for any rows that
// earlier statements may have left.
type generator struct {
	layout
	*rand.Rand
	steps         []step
	inTransaction bool
	serial        int   // the last number that was used for an id, a code or a name
	partitions    []int // partition n has the ids from n*partitionWidth
	lastPartition int
	recent        []int // ids that were used, some of which still exist
	addedColumns  []string
	children      []string // tables that inherit from accounts
	extraTables   []string // that a replication has found by their pattern
}

// operation adds steps to a script. It returns false, and adds nothing, if it does not apply to the schema.
type operation struct {
	name string
	add  func(*generator) bool
}

// newScript returns the script of a seed. It chooses among more operations as it does among those of maintenance.
func newScript(seed int, f flavour, more ...operation) script {
	g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), partitions: []int{0}}
	g.layout = layout{flavour: f, bulk: 40, partitioned: g.chance(40), declaresKey: g.chance(50),
		targets: [][]target{{copyTarget}, {totalsTarget}, {copyTarget, totalsTarget}, {copyTarget, totalsTarget}}[g.IntN(4)]}
	if g.partitioned {
		g.partitions, g.lastPartition = []int{0, 1, 2}, 2
	} else {
		g.textKey, g.uniqueCode = g.chance(40), g.chance(50)
	}
	g.keyless = g.chance(10)
	if g.chance(35) {
		g.bulk = 1500 // An update of all rows spans several pages of the source.
	}
	maintenance, disruptions := postgresMaintenance, postgresDisruptions
	if f != postgres {
		maintenance, disruptions = mysqlMaintenance, mysqlDisruptions
	}
	maintenance = slices.Concat(maintenance, more)
	g.setup()
	s := script{layout: g.layout, setup: g.steps}
	g.steps = nil

	g.act(start)
	if g.chance(50) {
		g.act(compare) // Otherwise the next operations race with the snapshot.
	}
	disruptive := g.chance(65)
	for range 24 {
		switch n := g.IntN(100); {
		case n < 40:
			g.choose(transactions)
		case n < 60:
			g.choose(maintenance)
		case n < 72 && disruptive:
			g.act(disrupt)
			g.choose(disruptions)
		case n < 72:
			g.choose(transactions)
		case n < 82:
			g.act(pause, kill, start)
		case n < 86:
			g.act(pause, pick(g, kill, suspend)) // The job stays down until the next start or comparison.
		case n < 90:
			g.act(pause, disconnect)
		default:
			g.compare()
		}
	}
	g.compare()
	s.steps = g.steps
	return s
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) choose(from []operation) {
	for first := len(g.steps); ; {
		if op := pick(g, from...); op.add(g) {
			g.steps[first].operation = op.name
			return
		}
	}
}

func (g *generator) act(actions ...action) {
	for _, a := range actions {
		g.steps = append(g.steps, step{action: a})
	}
}

// sql adds a statement. It returns true, so that it can end an operation.
func (g *generator) sql(format string, args ...any) bool {
	g.steps = append(g.steps, step{sql: fmt.Sprintf(format, args...), uncommitted: g.inTransaction})
	return true
}

// between adds the statements of body, which are not visible until the last statement.
func (g *generator) between(first, last string, body func()) bool {
	g.inTransaction = true
	g.sql("%s", first)
	body()
	g.inTransaction = false
	return g.sql("%s", last)
}

func (g *generator) transaction(body func()) bool { return g.between("BEGIN", "COMMIT", body) }

// compare adds a comparison, which only a job that still receives changes can pass.
func (g *generator) compare() {
	g.insert("accounts", pick(g, g.partitions...), 1)
	g.act(start, compare)
}

func (g *generator) next() int { g.serial++; return g.serial }

func (g *generator) name(prefix string) string { return fmt.Sprint(prefix, "_", g.next()) }

// keyTypes returns the type of the key on the server and in Weir.
func (l layout) keyTypes() (server, weir string) {
	switch {
	case !l.textKey:
		return "int", "int"
	case l.flavour == postgres:
		return "citext", "text"
	}
	return "varchar(20)", "text"
}

// sourceColumns returns the definition of the source table in Weir.
func (l layout) sourceColumns() string {
	_, key := l.keyTypes()
	if l.declaresKey {
		return copyTarget.columns(key)
	}
	return strings.TrimSuffix(copyTarget.columns(key), ", PRIMARY KEY (id)")
}

// columns returns the definition of the source table on the server. Weir does not read the column spare.
func (g *generator) columns() string {
	key, _ := g.keyTypes()
	columns := "id " + key + " NOT NULL, spare int DEFAULT 1, grp int, balance bigint, code int, note varchar(40), body text"
	if !g.keyless {
		columns += ", PRIMARY KEY (id)"
	}
	if g.uniqueCode {
		columns += ", UNIQUE (code)"
	}
	return columns
}

func (g *generator) setup() {
	if g.flavour == postgres && g.textKey {
		g.sql("CREATE EXTENSION citext")
	}
	g.sql("CREATE TABLE digits (n int PRIMARY KEY)")
	g.sql("INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9), (10), (11)")
	g.sql("CREATE TABLE numbers AS SELECT a.n + 12 * b.n + 144 * c.n AS n FROM digits a, digits b, digits c")
	g.sql("CREATE TABLE other (id int PRIMARY KEY)")
	key, _ := g.keyTypes()
	for _, to := range g.targets {
		columns := to.columns(key)
		if g.uniqueCode && to.name == copyTarget.name {
			columns += ", UNIQUE (code)"
		}
		g.sql("CREATE TABLE %s (%s)", to.name, columns)
	}
	if g.flavour == postgres && g.chance(20) {
		g.act(disrupt)
		g.createPostgresTable("accounts", g.chance(50), false) // The owner has not prepared the table completely.
	} else {
		g.createTable("accounts")
	}
	if g.keyless && g.partitioned && g.flavour == postgres {
		g.act(disrupt) // A publication would make updates fail in a partition that is added later.
	}
	for _, p := range g.partitions {
		g.insert("accounts", p, g.bulk/len(g.partitions))
	}
}

// createTable creates an empty table that has the original columns of accounts, and its current partitions.
func (g *generator) createTable(name string) {
	if g.flavour == postgres {
		g.createPostgresTable(name, true, true)
	} else {
		g.createMySQLTable(name)
	}
	g.addedColumns = nil
}

// String lists the steps as SQL with comments.
func (s script) String() string {
	var b strings.Builder
	for i, steps := range [][]step{s.setup, s.steps} {
		for n, st := range steps {
			if i > 0 {
				fmt.Fprintf(&b, "/* %3d */ ", n)
			}
			if st.action != "" {
				fmt.Fprintf(&b, "-- %s\n", st.action)
			} else {
				fmt.Fprintf(&b, "%s;\n", st.sql)
			}
		}
	}
	return b.String()
}
