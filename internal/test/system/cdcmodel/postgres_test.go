//go:build integration

package cdcmodel

import "fmt"

// publication stands for the name of the job's publication in a statement.
const publication = "{publication}"

// postgresMaintenance changes no row that the job reads, so the job must not stop.
var postgresMaintenance = []operation{
	{"VACUUM FULL", func(g *generator) bool { return g.reorganise("VACUUM FULL accounts") }},
	{"VACUUM", func(g *generator) bool { return g.sql("VACUUM (FREEZE, ANALYZE) accounts") }},
	{"CLUSTER", func(g *generator) bool {
		index := g.name("index")
		g.sql("CREATE INDEX %s ON accounts (grp)", index)
		g.reorganise("CLUSTER accounts USING " + index)
		return g.sql("DROP INDEX %s", index)
	}},
	{"ADD COLUMN", (*generator).addColumn},
	{"DROP COLUMN", (*generator).dropColumn},
	{"rewrite of an unread column", func(g *generator) bool {
		if g.partitioned {
			g.act(disrupt) // See reorganise; this rewrite preserves no row version.
		}
		return g.sql("ALTER TABLE accounts ALTER spare TYPE %s USING spare + 1", pick(g, "int", "bigint"))
	}},
	{"rename and back", func(g *generator) bool {
		return g.transaction(func() {
			g.sql("ALTER TABLE accounts RENAME TO renamed")
			g.insert("renamed", pick(g, g.partitions...), 2)
			g.sql("ALTER TABLE renamed RENAME TO accounts")
		})
	}},
	{"new empty partition", func(g *generator) bool {
		return g.partitioned && g.transaction(func() { g.createPostgresPartition("accounts", g.newPartition(), true) })
	}},
}

// postgresDisruptions may stop the job.
var postgresDisruptions = []operation{
	{"TRUNCATE", func(g *generator) bool { return g.sql("TRUNCATE accounts") }},
	{"table swap", func(g *generator) bool {
		g.dropChildren()
		name := g.buildReplacement()
		return g.transaction(func() {
			old := g.name("old")
			g.sql("ALTER TABLE accounts RENAME TO %s", old)
			g.sql("ALTER TABLE %s RENAME TO accounts", name)
			g.renamePartitions("accounts", old)
			g.renamePartitions(name, "accounts")
		})
	}},
	{"DROP and CREATE", func(g *generator) bool {
		g.dropChildren()
		return g.transaction(func() { g.sql("DROP TABLE accounts"); g.createTable("accounts") })
	}},
	{"rewrite of a column", func(g *generator) bool {
		return g.sql("ALTER TABLE accounts ALTER balance TYPE bigint USING balance * 2 + 1")
	}},
	{"ATTACH PARTITION", func(g *generator) bool {
		if !g.partitioned {
			return false
		}
		p := g.newPartition()
		name := fmt.Sprint("accounts_p", p)
		g.sql("CREATE TABLE %s (LIKE accounts INCLUDING DEFAULTS)", name)
		g.sql("ALTER TABLE %s REPLICA IDENTITY FULL", name)
		g.insert(name, p, 5)
		return g.sql("ALTER TABLE accounts ATTACH PARTITION %s %s", name, postgresBounds(p))
	}},
	{"DETACH or DROP of a partition", func(g *generator) bool {
		p, ok := g.removePartition()
		return ok && g.sql(pick(g, "ALTER TABLE accounts DETACH PARTITION accounts_p%d", "DROP TABLE accounts_p%d"), p)
	}},
	{"DETACH, change and ATTACH", func(g *generator) bool {
		p := pick(g, g.partitions...)
		return g.partitioned && g.sql("ALTER TABLE accounts DETACH PARTITION accounts_p%d", p) &&
			g.sql("UPDATE accounts_p%d SET balance = balance + 1", p) &&
			g.sql("ALTER TABLE accounts ATTACH PARTITION accounts_p%d %s", p, postgresBounds(p))
	}},
	{"TRUNCATE of a partition", func(g *generator) bool {
		return g.partitioned && g.sql("TRUNCATE accounts_p%d", pick(g, g.partitions...))
	}},
	{"partition with the default replica identity", func(g *generator) bool {
		if !g.partitioned || g.keyless {
			return false
		}
		g.createPostgresPartition("accounts", g.newPartition(), false)
		g.insert("accounts", g.lastPartition, 20)
		return g.sql("DELETE FROM accounts WHERE %s", g.someRows())
	}},
	{"inheritance", func(g *generator) bool {
		if g.partitioned {
			return false
		}
		name := g.name("child")
		g.children = append(g.children, name)
		g.sql("CREATE TABLE %s (PRIMARY KEY (id)) INHERITS (accounts)", name)
		g.sql("ALTER TABLE %s REPLICA IDENTITY FULL", name)
		return g.insert(name, 0, 3)
	}},
	{"replica identity", func(g *generator) bool {
		if g.keyless {
			return false
		}
		table := "accounts"
		if g.partitioned && g.chance(70) {
			table = fmt.Sprint("accounts_p", pick(g, g.partitions...))
		}
		g.sql("ALTER TABLE %s REPLICA IDENTITY DEFAULT", table)
		g.changes()
		return g.chance(50) || g.sql("ALTER TABLE %s REPLICA IDENTITY FULL", table)
	}},
	{"publication", func(g *generator) bool {
		g.compare() // The publication exists now.
		g.act(disrupt)
		change := pick(g, [2]string{"SET TABLE other", "SET TABLE accounts"},
			[2]string{"SET (publish = 'insert')", "SET (publish = 'insert, update, delete, truncate')"})
		g.sql("ALTER PUBLICATION %s %s", publication, change[0])
		g.changes()
		return g.chance(50) || g.sql("ALTER PUBLICATION %s %s", publication, change[1])
	}},
	{"DROP PUBLICATION", func(g *generator) bool { return g.sql("DROP PUBLICATION IF EXISTS %s", publication) }},
	{"lost slot", (*generator).loseLog},
}

// reorganise adds a statement that moves the rows into new files. PostgreSQL records nothing that tells this from a
// TRUNCATE of a partition, except that older row versions survive. So the job must continue only if some certainly do.
func (g *generator) reorganise(statement string) bool {
	switch {
	case !g.partitioned:
	case g.chance(50):
		g.act(disrupt)
	default:
		for _, p := range g.partitions {
			g.insert("accounts", p, 1)
		}
		g.act(settle) // A row version counts as older only once all transactions before it have ended, in any database.
		g.compare()
		defer g.compare()
	}
	return g.sql("%s", statement)
}

// loseLog removes the log of some changes while the job is down.
func (g *generator) loseLog() bool {
	g.act(kill)
	g.changes()
	g.act(loseLog)
	return true
}

// createPostgresTable can set REPLICA IDENTITY FULL on the table and on its partitions.
func (g *generator) createPostgresTable(name string, full, fullPartitions bool) {
	if g.partitioned {
		g.sql("CREATE TABLE %s (%s) PARTITION BY RANGE (id)", name, g.columns())
		for _, p := range g.partitions {
			g.createPostgresPartition(name, p, fullPartitions)
		}
	} else {
		g.sql("CREATE TABLE %s (%s)", name, g.columns())
	}
	if full {
		g.sql("ALTER TABLE %s REPLICA IDENTITY FULL", name)
	}
}

func (g *generator) createPostgresPartition(table string, p int, full bool) {
	g.sql("CREATE TABLE %s_p%d PARTITION OF %[1]s %[3]s", table, p, postgresBounds(p))
	if full {
		g.sql("ALTER TABLE %s_p%d REPLICA IDENTITY FULL", table, p)
	}
}

func postgresBounds(p int) string {
	return fmt.Sprintf("FOR VALUES FROM (%d) TO (%d)", p*partitionWidth, (p+1)*partitionWidth)
}

func (g *generator) renamePartitions(from, to string) {
	for _, p := range g.partitions {
		if g.partitioned {
			g.sql("ALTER TABLE %s_p%d RENAME TO %s_p%[2]d", from, p, to)
		}
	}
}

func (g *generator) dropChildren() {
	for _, name := range g.children {
		g.sql("DROP TABLE %s", name)
	}
	g.children = nil
}
