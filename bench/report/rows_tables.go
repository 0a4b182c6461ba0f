//go:build unix

package main

import (
	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

// tablesProgram is bench/tables, as make builds it.
const tablesProgram = ".cache/bin/bench-tables"

var wall = page.Metric{Name: "s", Of: func(r bench.Result) float64 { return r.WallS }, Less: true}

// besideClients are the sections where connectors are compared with the usual clients of their tables.
func besideClients() []page.Section {
	commit := lake("iceberg-commit", "ten commits to a table with 1,000 snapshots", "commit", "snapshots")
	commit.Sides[2] = page.Side{Name: "DuckDB", Missing: "it writes only through a REST catalog"}
	return []page.Section{
		{Name: "lake", Title: "Iceberg against pyiceberg and DuckDB", Metrics: []page.Metric{wall, memory}, Text: lakeText, Rows: []page.Row{
			lake("iceberg-1M", "a million rows", "scan", "trips-1M"),
			lake("iceberg-10M", "ten million", "scan", "trips-10M"),
			lake("parquet-10M", "the same data as plain Parquet files; pyiceberg is Arrow alone here", "scan-files", "trips-10M"),
			commit,
		}},
		{Name: "postgres", Title: "PostgreSQL against its own clients", Metrics: []page.Metric{{Name: "rows/s", Of: rate.Of}, memory}, Text: postgresText, Rows: []page.Row{
			database("postgres-1M", "a table of a million rows", "snapshot", "copy", "1000000"),
			database("postgres-10M", "of ten million", "snapshot", "copy", "10000000"),
			database("postgres-log", "the WAL of 500,000 updates", "log", "recvlogical", "500000"),
		}},
	}
}

const lakeText = `[A Go program](../bench/tables/iceberg.go) and [the other engines](../bench/peers/lake/on_lake.py) read and sum all five columns of a table on the local disk, with
two threads. Times are wall-clock times without process start-up. pyiceberg loads the whole table before it sums, which explains its memory.
In the commit row the catalogs differ: Weir commits to the table's folder, and pyiceberg to a SQLite catalog.`

const postgresText = "[Weir](../bench/tables/postgres.go) decodes the rows into structs, at parallelism 2. `psql` (`COPY … TO STDOUT`) and `pg_recvlogical` use one connection,\nand only write bytes to `/dev/null`. The server runs on the same two cores."

func lake(name, what, how, input string) page.Row {
	peer := func(name, engine string) page.Side {
		return page.Side{Name: name, Command: []string{"bench/peers/lake/run", engine, how, inputs + input}}
	}
	return page.Row{Name: name, What: what, Sides: []page.Side{
		{Name: "Weir", Command: []string{tablesProgram, how, inputs + input}}, peer("pyiceberg", "pyiceberg"), peer("DuckDB", "duckdb"),
	}}
}

func database(name, what, ours, theirs, rows string) page.Row {
	side := func(name, how string) page.Side {
		return page.Side{Name: name, Command: []string{"bench/peers/postgres/run", tablesProgram, how, rows}}
	}
	return page.Row{Name: name, What: what, Sides: []page.Side{side("Weir", ours), side("client", theirs)}}
}
