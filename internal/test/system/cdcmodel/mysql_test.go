//go:build integration

package cdcmodel

import (
	"fmt"
	"strings"
)

// mysqlMaintenance changes no row that the job reads, so the job must not stop.
var mysqlMaintenance = []operation{
	{"OPTIMIZE", func(g *generator) bool { return g.sql("OPTIMIZE TABLE accounts") }},
	{"rebuild", func(g *generator) bool {
		return g.sql("ALTER TABLE accounts %s", pick(g, "FORCE", "ENGINE = InnoDB", "FORCE, ALGORITHM = COPY"))
	}},
	{"ADD COLUMN", (*generator).addColumn},
	{"DROP COLUMN", (*generator).dropColumn},
	{"rewrite of an unread column", func(g *generator) bool {
		return g.sql("ALTER TABLE accounts MODIFY spare %s DEFAULT 1", pick(g, "int", "bigint"))
	}},
	{"index", func(g *generator) bool {
		return g.sql("CREATE INDEX by_group ON accounts (grp)") && g.sql("DROP INDEX by_group ON accounts")
	}},
	{"binlog rotation", func(g *generator) bool { return g.sql("FLUSH BINARY LOGS") }},
	{"new empty partition", func(g *generator) bool {
		return g.partitioned && g.sql("ALTER TABLE accounts ADD PARTITION (%s)", mysqlPartition(g.newPartition()))
	}},
	{"TRUNCATE of another table", func(g *generator) bool { return g.sql("TRUNCATE TABLE other /* not accounts */") }},
	{"online schema change", func(g *generator) bool {
		g.sql("CREATE TABLE _accounts_gho LIKE accounts")
		g.sql("ALTER TABLE _accounts_gho MODIFY spare bigint DEFAULT 1")
		return g.cutOver()
	}},
}

// mysqlDisruptions may stop the job.
var mysqlDisruptions = []operation{
	{"TRUNCATE", func(g *generator) bool {
		if g.flavour == mariadb && g.chance(50) {
			return g.sql("SET STATEMENT lock_wait_timeout = 60 FOR TRUNCATE TABLE accounts")
		}
		return g.sql("%s", pick(g, "TRUNCATE accounts", "/* cleanup */ truncate table `accounts`"))
	}},
	{"table swap", func(g *generator) bool {
		name := g.buildReplacement()
		return g.sql("RENAME TABLE accounts TO %s, %s TO accounts", g.name("old"), name)
	}},
	{"online schema change with a new definition", func(g *generator) bool {
		g.createTable("_accounts_gho") // The binlog does not say which character set it takes from the database.
		return g.cutOver()
	}},
	{"DROP and CREATE", func(g *generator) bool {
		g.absent(func() { g.sql("DROP TABLE accounts"); g.createTable("accounts") })
		return true
	}},
	{"rename and back", func(g *generator) bool {
		g.absent(func() {
			g.sql("RENAME TABLE accounts TO renamed")
			g.insert("renamed", pick(g, g.partitions...), 2)
			g.sql("ALTER TABLE renamed RENAME TO accounts")
		})
		return true
	}},
	{"rewrite of a column", func(g *generator) bool {
		return g.withSetting("sql_mode", "''", func() {
			g.sql("ALTER TABLE accounts MODIFY note varchar(3)")
			g.sql("ALTER TABLE accounts MODIFY note varchar(40)")
		})
	}},
	{"ALTER IGNORE", func(g *generator) bool {
		return g.flavour == mariadb && !g.partitioned && g.sql("ALTER IGNORE TABLE accounts ADD UNIQUE one_per_group (grp)") &&
			g.sql("ALTER TABLE accounts DROP INDEX one_per_group")
	}},
	{"DROP PARTITION", func(g *generator) bool {
		p, ok := g.removePartition()
		return ok && g.sql("ALTER TABLE accounts DROP PARTITION p%d", p)
	}},
	{"TRUNCATE PARTITION", func(g *generator) bool {
		return g.partitioned && g.sql("ALTER TABLE accounts TRUNCATE PARTITION p%d", pick(g, g.partitions...))
	}},
	{"EXCHANGE PARTITION", func(g *generator) bool {
		if g.uniqueCode || g.keyless && !g.partitioned {
			return false // Such a table cannot be partitioned by its key.
		}
		name := g.name("exchanged")
		g.sql("ALTER TABLE accounts FORCE") // Columns that were added instantly prevent an exchange.
		g.sql("CREATE TABLE %s LIKE accounts", name)
		if !g.partitioned {
			g.sql("ALTER TABLE %s PARTITION BY KEY (id) PARTITIONS 1", name)
			g.insert(name, 0, 5)
			return g.sql("ALTER TABLE %s EXCHANGE PARTITION p0 WITH TABLE accounts", name)
		}
		p := pick(g, g.partitions...)
		g.sql("ALTER TABLE %s REMOVE PARTITIONING", name)
		g.insert(name, p, 5)
		return g.sql("ALTER TABLE accounts EXCHANGE PARTITION p%d WITH TABLE %s", p, name)
	}},
	{"session without full row logging", func(g *generator) bool {
		setting := pick(g, [2]string{"binlog_format", "STATEMENT"}, [2]string{"binlog_row_image", "MINIMAL"})
		return g.withSetting(setting[0], setting[1], g.changes)
	}},
	{"purged binlog", (*generator).loseLog},
}

// cutOver fills a shadow table and puts it in the place of accounts, as gh-ost does.
func (g *generator) cutOver() bool {
	g.sql("INSERT INTO _accounts_gho (%s) %s", copyTarget.names, copyTarget.query)
	g.sql("RENAME TABLE accounts TO _accounts_del, _accounts_gho TO accounts")
	return g.sql("DROP TABLE _accounts_del")
}

// withSetting adds statements that run with another value of a session variable.
func (g *generator) withSetting(variable, value string, body func()) bool {
	g.sql("SET SESSION %s = %s", variable, value)
	body()
	return g.sql("SET SESSION %s = DEFAULT", variable)
}

// absent adds statements between which the table does not exist. No job starts in the meantime: it would rightly
// report that the table is missing, which has no other remedy than to create it.
func (g *generator) absent(body func()) {
	if g.chance(50) {
		g.act(kill)
	} else {
		g.compare()
		g.act(disrupt)
	}
	g.inTransaction = true
	body()
	g.inTransaction, g.steps[len(g.steps)-1].uncommitted = false, false
}

func (g *generator) createMySQLTable(name string) {
	partitioning := ""
	if g.partitioned {
		var all []string
		for _, p := range g.partitions {
			all = append(all, mysqlPartition(p))
		}
		partitioning = " PARTITION BY RANGE (id) (" + strings.Join(all, ", ") + ")"
	}
	g.sql("CREATE TABLE %s (%s)%s", name, g.columns(), partitioning)
}

func mysqlPartition(p int) string {
	return fmt.Sprintf("PARTITION p%d VALUES LESS THAN (%d)", p, (p+1)*partitionWidth)
}
