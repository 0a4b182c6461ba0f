//go:build integration

package cdcmodel

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// replicationSeeds is the number of seeds of a regular run: one for each pair of a source and a kind of destination.
const replicationSeeds = 15

// TestReplicationModel runs the scripts against REPLICATE. A seed divided by 3 selects the destination: the source's own database, a
// server of the other dialect, Iceberg, Delta Lake, or topics.
func TestReplicationModel(t *testing.T) {
	servers := findServers(t)
	runSeeds(t, replicationSeeds, []string{seedsEqual, kills, seedsObserved}, func(t *testing.T, s *server, seed int, count *counters) {
		sc := newScript(seed, s.flavour, slices.Concat(evolution, evolution)...)
		runSeed(t, s, seed, sc, count, func(r *run) {
			source := r.db.destination(t)
			to, from, interval := source, source.options, "50ms"
			with := ""
			check := func() {} // It is called whenever the tables are equal.
			kind := seed / len(flavours) % 5
			if kind == 4 && sc.keyless {
				kind = 0
			}
			switch kind {
			case 0:
				check = keepsIndex(t, r.db)
				copied := copyTarget
				if s.flavour == postgres {
					copied.query += withoutChildren
				}
				copied.name, copied.created = "copy_accounts", true
				r.observers = []*observer{observe(t, r.db, copied)}
			case 1:
				other := servers[postgres]
				if s.flavour == postgres {
					other = servers[mariadb]
				}
				other = other.createDatabase(t, fmt.Sprintf("copy_%d_%d", os.Getpid(), seed))
				to = other.destination(t)
				check = keepsIndex(t, other)
			case 2:
				to, interval = lakeDestination(t, "iceberg", ""), "200ms"
			case 4:
				to = startAgent(t).destination(t, []string{"stream", "kafka"}[seed%2], func(table string) []string {
					rows, _ := source.read(strings.TrimPrefix(table, "copy_")) // The comparison has just read it.
					return strings.Fields(rows[0])[1:]
				})
				with = ", 'stale-rows' = 'delete'"
			default:
				to, interval = lakeDestination(t, "delta", ""), "200ms"
				to.options += fmt.Sprintf(", 'delta.enableTypeWidening' = '%t'", r.rand.IntN(2) == 0)
			}
			if kind%4 != 0 && seed%2 == 1 {
				to, with = withSoftDeletes(to)
			}
			if to.dir != "" {
				r.application.do("CREATE TABLE extra_fixed (id int PRIMARY KEY)")
				r.application.do("INSERT INTO extra_fixed SELECT n FROM numbers WHERE n < 200")
				check = func() { checkVersions(t, to.dir+"/copy_extra_fixed", 200) }
			}
			if s.flavour == postgres {
				from += ", slot = '" + r.db.database() + "'"
			}
			r.job = newJob(t, fmt.Sprintf("REPLICATE TABLES 'accounts', 'other', 'extra_*' FROM (%s) TO (%s) "+
				"WITH ('table-name' = 'copy_{table}', 'scan.incremental.snapshot.chunk.size' = '%d'%s)", from, to.options, 20<<r.rand.IntN(8), with))
			r.job.interval = interval
			r.difference = func() string {
				tables := r.application.do("SELECT table_name FROM information_schema.tables WHERE table_name LIKE 'extra%' AND " +
					"table_schema IN ('public', '" + r.db.database() + "')")
				for _, table := range append([]string{"accounts", "other"}, slices.Concat(tables...)...) {
					if text := to.difference("copy_"+table, source, table); text != "" {
						r.unblock()
						throttle(t, 10)
						return text
					}
				}
				check()
				return ""
			}
		})
	})
}

// keepsIndex returns a function that adds an index to a target at its first call, and looks for it at each.
func keepsIndex(t *testing.T, target *server) func() {
	c := target.connect(t)
	create := sync.OnceFunc(func() { c.do("CREATE INDEX own_index ON copy_accounts (balance)") })
	return func() {
		create()
		checkIndex(c, target, "own_index")
	}
}

// unblock applies the remedy of a table that the job has left out with a warning.
func (r *run) unblock() {
	for line := range strings.Lines(r.job.output()) {
		if m := suggestedSQL.FindStringSubmatch(line); m != nil && r.disrupted && strings.Contains(line, "is not replicated until") {
			_, _ = r.application.query(m[1]) // It may have been applied.
		}
	}
}

// evolution changes what only a replication reads. The job must not stop.
var evolution = []operation{
	{"ADD COLUMN with values", func(g *generator) bool { return g.addColumn() && g.fillColumn() }},
	{"update of an added column", (*generator).fillColumn},
	{"RENAME COLUMN", func(g *generator) bool {
		if len(g.addedColumns) == 0 {
			return false
		}
		i, name := g.IntN(len(g.addedColumns)), g.name("renamed")
		g.sql("ALTER TABLE accounts RENAME COLUMN %s TO %s", g.addedColumns[i], name)
		g.addedColumns[i] = name
		return g.fillColumn()
	}},
	{"exchange of two column names", func(g *generator) bool {
		if len(g.addedColumns) < 2 {
			return false
		}
		a, b := g.addedColumns[0], g.addedColumns[1]
		for _, move := range [][2]string{{a, "temporary_name"}, {b, a}, {"temporary_name", b}} {
			g.sql("ALTER TABLE accounts RENAME COLUMN %s TO %s", move[0], move[1])
		}
		return g.fillColumn()
	}},
	{"DROP and ADD of a column", func(g *generator) bool {
		if !g.fillColumn() {
			return false
		}
		name := pick(g, g.addedColumns...)
		return g.sql("ALTER TABLE accounts DROP COLUMN %s", name) && g.sql("ALTER TABLE accounts ADD COLUMN %s int", name)
	}},
	{"conversion of a column", func(g *generator) bool {
		return g.fillColumn() && g.retype("accounts", pick(g, g.addedColumns...), "varchar(30)")
	}},
	{"new table", func(g *generator) bool {
		name := g.name("extra")
		g.extraTables = append(g.extraTables, name)
		g.sql("CREATE TABLE %s (id int NOT NULL, part int NOT NULL, v smallint, PRIMARY KEY (id))", name)
		return g.sql("INSERT INTO %s SELECT n, n %% 3, n FROM numbers WHERE n < %d", name, g.IntN(g.bulk))
	}},
	{"change of a new table", func(g *generator) bool {
		if len(g.extraTables) == 0 {
			return false
		}
		name := pick(g, g.extraTables...)
		switch g.IntN(5) {
		case 0:
			g.sql("TRUNCATE TABLE %s", name)
		case 1:
			g.retype(name, pick(g, "v", "id"), "bigint")
		case 2:
			drop := "DROP PRIMARY KEY"
			if g.flavour == postgres {
				drop = "DROP CONSTRAINT " + name + "_pkey"
			}
			g.sql("ALTER TABLE %s %s, ADD PRIMARY KEY (%s)", name, drop, pick(g, "id", "part, id"))
		case 3:
			g.sql("DELETE FROM %s WHERE part = 1", name)
		default:
			g.sql("UPDATE %s SET v = v + 1, part = part + 1", name)
		}
		return g.sql("INSERT INTO %s VALUES (%d, 1, 1)", name, 10_000+g.next())
	}},
	{"table without its key for a time", func(g *generator) bool {
		g.compare() // A new job would reject the table.
		drop := "DROP PRIMARY KEY"
		if g.flavour == postgres {
			drop = "DROP CONSTRAINT other_pkey"
		}
		g.sql("ALTER TABLE other %s", drop)
		g.sql("INSERT INTO other VALUES (%d)", -g.next())
		g.act(pause)
		return g.sql("ALTER TABLE other ADD PRIMARY KEY (id)")
	}},
	{"signal", func(g *generator) bool {
		g.sql("CREATE TABLE IF NOT EXISTS weir_signals (id int PRIMARY KEY, resync text)")
		return g.sql("INSERT INTO weir_signals VALUES (%d, '%s')", g.next(), pick(g, "accounts", "*"))
	}},
}

func (g *generator) fillColumn() bool {
	return len(g.addedColumns) > 0 && g.sql("UPDATE accounts SET %s = '%d' WHERE %s", pick(g, g.addedColumns...), g.IntN(1000), g.someRows())
}

func (g *generator) retype(table, column, to string) bool {
	if g.flavour == postgres {
		return g.sql("ALTER TABLE %s ALTER %s TYPE %s", table, column, to)
	}
	return g.sql("ALTER TABLE %s MODIFY %s %s", table, column, to)
}
