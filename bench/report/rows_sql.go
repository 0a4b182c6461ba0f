//go:build unix

package main

import "github.com/weirflow/weir/bench/report/page"

// ofSQL are the sections about SQL.
func ofSQL(events string) []page.Section {
	suite := func(name, what string) page.Row {
		on := func(title, engine string) page.Side {
			return page.Side{Name: title, Command: []string{"bench/peers/sql/run", engine, name}}
		}
		return page.Row{Name: name, What: what, Sides: []page.Side{on("Weir", "weir"), on("DuckDB", "duckdb")}}
	}
	var streams []page.Row
	for _, q := range []string{"q0", "q5", "q7", "q9", "q17", "q20"} {
		streams = append(streams, row(q+"-sql", "", weir("nexmark", "--sql", "--query", q, "--events", events, "--checkpoint", "10s", "--memory", "512MB"), flink(q, events)))
	}
	return []page.Section{
		{Name: "sql", Title: "SQL over files", Metrics: []page.Metric{{Name: cpu.Name, Of: cpu.Of, Less: true}, memory},
			Text: "[All queries in turn](../bench/peers/sql/run), over Parquet at scale 1.",
			Rows: []page.Row{suite("tpch", "22 queries"), suite("ssb", "13 queries")}},
		{Name: "sql-streams", Title: "SQL over streams", Metrics: []page.Metric{{Name: rate.Name, Of: rate.Of}},
			Text: "Flink's texts of [Nexmark](#nexmark) on both sides: the plainest one, and those that keep most, over " + events + " events.\n" +
				"Once its state outgrows memory, q9 takes several times as long for each.", Rows: streams},
	}
}
