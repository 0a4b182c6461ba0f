//go:build unix

package main

import (
	"fmt"
	"slices"
)

// markers is a table whose new row follows a backlog. A target that has the row has caught up.
const (
	markers       = "markers"
	markersSchema = "CREATE TABLE markers (id int PRIMARY KEY)"
	newMarker     = "INSERT INTO markers SELECT count(*) FROM markers"
)

// workload is the tables of the source, and the transactions of a backlog.
type workload struct {
	tables []string
	// schema creates the tables, and rows fills them.
	schema, rows []string
	// backlog is a block of PL/pgSQL that commits each transaction.
	backlog string
}

// pgbench is pgbench's TPC-B-like script. The scale factor is 5 for 100,000 transactions.
func pgbench(transactions int) workload {
	scale := max(transactions/20_000, 1)
	return bank(transactions, scale, 10*scale, 100_000*scale, "floor(random() * %d)")
}

// distinct has a branch and a teller for each transaction, so that no key repeats. The factor is a prime.
func distinct(transactions int) workload {
	return bank(transactions, transactions, transactions, 5*transactions, "i * 1000003::bigint %% %d")
}

// bank has the schema of pgbench. choose formats the expression that chooses one of so many rows for transaction i.
func bank(transactions, branches, tellers, accounts int, choose string) workload {
	return workload{
		tables: []string{"pgbench_branches", "pgbench_tellers", "pgbench_accounts", "pgbench_history"},
		schema: []string{
			"CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int, filler char(88))",
			"CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, bid int, tbalance int, filler char(84))",
			"CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int, filler char(84))",
			"CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp, filler char(22))",
			"ALTER TABLE pgbench_history REPLICA IDENTITY FULL",
		},
		rows: []string{
			fmt.Sprintf("INSERT INTO pgbench_branches SELECT i, 0 FROM generate_series(1, %d) i", branches),
			fmt.Sprintf("INSERT INTO pgbench_tellers SELECT i, 1 + i %% %d, 0 FROM generate_series(1, %d) i", branches, tellers),
			fmt.Sprintf("INSERT INTO pgbench_accounts SELECT i, 1 + i %% %d, 0, '' FROM generate_series(1, %d) i", branches, accounts),
		},
		backlog: fmt.Sprintf(`DECLARE b int; t int; a int; d int; BEGIN FOR i IN 1..%d LOOP
			b := 1 + %s; t := 1 + %s; a := 1 + %s; d := floor(random() * 10001) - 5000;
			UPDATE pgbench_accounts SET abalance = abalance + d WHERE aid = a;
			UPDATE pgbench_tellers SET tbalance = tbalance + d WHERE tid = t;
			UPDATE pgbench_branches SET bbalance = bbalance + d WHERE bid = b;
			INSERT INTO pgbench_history VALUES (t, b, a, d, clock_timestamp());
			COMMIT;
		END LOOP; END`, transactions, fmt.Sprintf(choose, branches), fmt.Sprintf(choose, tellers), fmt.Sprintf(choose, accounts)),
	}
}

// manyTables has 100 tables, with 20,000 rows each for 100,000 transactions. Each transaction updates ten rows of the next table.
func manyTables(transactions int) (w workload) {
	const tables = 100
	rows := transactions / 5
	for i := range tables {
		name := fmt.Sprint("t", i)
		w.tables = append(w.tables, name)
		w.schema = append(w.schema, "CREATE TABLE "+name+" (id int PRIMARY KEY, amount bigint, name text, note text, mtime timestamp)")
		w.rows = append(w.rows, fmt.Sprintf("INSERT INTO %s SELECT i, 0, md5(random()::text), repeat(md5(random()::text), 4), clock_timestamp() "+
			"FROM generate_series(0, %d) i", name, rows-1))
	}
	w.backlog = fmt.Sprintf(`DECLARE k int; BEGIN FOR i IN 1..%d LOOP
		k := floor(random() * %d);
		EXECUTE format('UPDATE t%%s SET amount = amount + 1, mtime = clock_timestamp() WHERE id BETWEEN $1 AND $1 + 9', i %% %d) USING k;
		COMMIT;
	END LOOP; END`, transactions, rows-9, tables)
	return w
}

// create fills the source.
func (r *rig) create(w workload) error {
	say("filling the source")
	return r.source.exec(slices.Concat(w.schema, []string{markersSchema, "SELECT setseed(0)"}, w.rows, []string{newMarker, "VACUUM ANALYZE"})...)
}

// write writes a backlog and its marker.
func (r *rig) write(w workload) error {
	say("writing %d transactions", r.transactions)
	return r.source.exec("SET synchronous_commit = off", "DO $$"+w.backlog+"$$", "RESET synchronous_commit", newMarker)
}
