//go:build integration

package cdcmodel

import (
	"fmt"
	"slices"
)

// transactions are the ways in which the application commits changes, or does not.
var transactions = []operation{
	{"autocommit", func(g *generator) bool { return pick(g, statements...)(g) }},
	{"transaction", func(g *generator) bool { return g.transaction(g.changes) }},
	{"update of all rows", func(g *generator) bool {
		return g.sql("UPDATE accounts SET balance = balance + %d", 1+g.IntN(9))
	}},
	{"rollback", func(g *generator) bool { return g.between("BEGIN", "ROLLBACK", g.changes) }},
	{"savepoint", func(g *generator) bool {
		return g.transaction(func() {
			g.changes()
			g.sql("SAVEPOINT s")
			g.changes()
			g.sql("ROLLBACK TO SAVEPOINT s")
			g.changes()
		})
	}},
	{"exchange of two keys", func(g *generator) bool {
		a, b := g.key(g.recentID()), g.key(g.recentID())
		return g.transaction(func() { g.exchange("id", a, b, g.key(g.newID())) })
	}},
	{"exchange of two unique values", func(g *generator) bool {
		a, b := fmt.Sprint(g.recentID()%partitionWidth), fmt.Sprint(g.recentID()%partitionWidth)
		return g.transaction(func() { g.exchange("code", a, b, fmt.Sprint(g.next())) })
	}},
	{"delete and insert of a key", func(g *generator) bool {
		key := g.key(g.recentID())
		return g.transaction(func() {
			g.sql("DELETE FROM accounts WHERE id = %s", key)
			g.sql("INSERT INTO accounts (id, grp, balance, code) VALUES (%s, 1, 5, %d)", key, g.next())
		})
	}},
	{"XA transaction", func(g *generator) bool {
		if g.flavour == postgres {
			return false
		}
		xid := fmt.Sprintf("'x%d'", g.Uint64()) // XA ids are global, and seeds share the server.
		onePhase, last := g.chance(30), pick(g, "XA COMMIT ", "XA COMMIT ", "XA ROLLBACK ")+xid
		if onePhase {
			last = "XA COMMIT " + xid + " ONE PHASE"
		}
		return g.between("XA START "+xid, last, func() {
			g.changes()
			g.sql("XA END %s", xid)
			if !onePhase {
				g.sql("XA PREPARE %s", xid)
				g.act(pause)
			}
		})
	}},
}

// statements each add one DML statement.
var statements = []func(*generator) bool{
	func(g *generator) bool {
		return g.insert("accounts", pick(g, g.partitions...), pick(g, 1, 5, g.bulk/4))
	},
	func(g *generator) bool {
		return g.sql("UPDATE accounts SET balance = balance + %d WHERE %s", 1+g.IntN(99), g.someRows())
	},
	func(g *generator) bool {
		return g.sql("UPDATE accounts SET grp = %d WHERE %s", g.IntN(7), g.someRows())
	},
	func(g *generator) bool {
		return g.sql("UPDATE accounts SET note = %s WHERE %s", pick(g, "NULL", "'Grüße ✓'", "'trailing '"), g.someRows())
	},
	func(g *generator) bool { return g.sql("DELETE FROM accounts WHERE %s", g.someRows()) },
	func(g *generator) bool { return g.sql("INSERT INTO other VALUES (%d)", g.next()) },
	func(g *generator) bool { // This may move the row to another partition.
		old := g.recentID()
		return g.sql("UPDATE accounts SET id = %s WHERE id = %s", g.key(g.newID()), g.key(old))
	},
	func(g *generator) bool {
		if !g.textKey {
			return g.sql("UPDATE accounts SET balance = balance WHERE %s", g.someRows())
		}
		return g.sql("UPDATE accounts SET id = %s(id) WHERE %s", pick(g, "upper", "lower"), g.someRows())
	},
	func(g *generator) bool { // The value is stored out of line, and later updates do not change it.
		value := fmt.Sprintf("repeat(md5('%d'), 1500)", g.next())
		if g.flavour == postgres {
			value = fmt.Sprintf("(SELECT string_agg(md5((n + %d)::text), '') FROM numbers WHERE n < 400)", g.next())
		}
		return g.sql("UPDATE accounts SET body = %s WHERE id = %s", value, g.key(g.recentID()))
	},
}

// changes adds a few DML statements.
func (g *generator) changes() {
	for range 1 + g.IntN(3) {
		pick(g, statements...)(g)
	}
}

// insert adds a statement that inserts n rows with new ids and codes, in the range of a partition.
func (g *generator) insert(table string, partition, n int) bool {
	first := g.serial + 1
	g.serial += n
	base := partition*partitionWidth + first
	g.recent = append(g.recent, base, base+n/2, base+n-1)
	return g.sql("INSERT INTO %s (id, grp, balance, code, note) "+
		"SELECT %s, n %% 5, n + %d, n + %[3]d, 'opened today' FROM numbers WHERE n < %d", table, g.key(fmt.Sprint("n + ", base)), first, n)
}

// exchange adds statements that exchange two values of a unique column.
func (g *generator) exchange(column, a, b, unused string) {
	for _, move := range [][2]string{{a, unused}, {b, a}, {unused, b}} {
		g.sql("UPDATE accounts SET %s = %s WHERE %[1]s = %[3]s", column, move[1], move[0])
	}
}

// key returns the key of an id, which is a number or a numeric expression.
func (g *generator) key(id any) string {
	switch {
	case !g.textKey:
		return fmt.Sprint(id)
	case g.flavour == postgres:
		return fmt.Sprintf("concat('key', %v)::citext", id)
	}
	return fmt.Sprintf("concat('key', %v)", id)
}

func (g *generator) newID() int {
	id := pick(g, g.partitions...)*partitionWidth + g.next()
	g.recent = append(g.recent, id)
	return id
}

// recentID returns an id that was used, and whose partition exists.
func (g *generator) recentID() int {
	g.recent = slices.DeleteFunc(g.recent, func(id int) bool { return !slices.Contains(g.partitions, id/partitionWidth) })
	if len(g.recent) == 0 {
		return g.newID()
	}
	return pick(g, g.recent...)
}

// someRows returns a predicate that selects a fraction of the rows.
func (g *generator) someRows() string {
	modulus := 3 + g.IntN(8)
	return fmt.Sprintf("code %% %d = %d", modulus, g.IntN(modulus))
}

// addColumn adds a column that the job does not read.
func (g *generator) addColumn() bool {
	name := g.name("added")
	g.addedColumns = append(g.addedColumns, name)
	definition := pick(g, "int", "varchar(10) NOT NULL DEFAULT 'new'")
	if g.flavour != postgres {
		definition += pick(g, "", " FIRST", " AFTER grp")
	}
	return g.sql("ALTER TABLE accounts ADD COLUMN %s %s", name, definition)
}

func (g *generator) dropColumn() bool {
	if len(g.addedColumns) == 0 {
		return false
	}
	name := g.addedColumns[0]
	g.addedColumns = g.addedColumns[1:]
	return g.sql("ALTER TABLE accounts DROP COLUMN %s", name)
}

// newPartition extends the ranges of ids, and returns the number of the new range.
func (g *generator) newPartition() int {
	g.lastPartition++
	g.partitions = append(g.partitions, g.lastPartition)
	return g.lastPartition
}

// removePartition removes a range of ids, unless it is the last one.
func (g *generator) removePartition() (partition int, ok bool) {
	if len(g.partitions) < 2 {
		return 0, false
	}
	i := g.IntN(len(g.partitions))
	partition = g.partitions[i]
	g.partitions = slices.Delete(g.partitions, i, i+1)
	return partition, true
}

// buildReplacement creates a table with some or none of the rows of accounts, and returns its name.
func (g *generator) buildReplacement() string {
	name := g.name("replacement")
	g.createTable(name)
	g.sql("INSERT INTO %s (%s) %s WHERE %s", name, copyTarget.names, copyTarget.query, pick(g, "1 = 0", "1 = 1", g.someRows()))
	return name
}
