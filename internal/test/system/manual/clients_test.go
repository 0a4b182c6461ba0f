//go:build integration && unix

package manual

import "testing"

func TestStreams(t *testing.T) {
	walk{page: "docs/guide/streams.md", sections: []string{"Getting started"}, prints: []string{`{"page": "/home"}`, "/home 1"}}.run(t)
}

func TestReadmeStreams(t *testing.T) {
	walk{page: "README.md", sections: []string{"Stream storage"}, checkout: true, prints: []string{`{"page":"/`, "page count"}}.run(t)
}

func TestViews(t *testing.T) {
	walk{page: "docs/guide/views.md", sections: []string{"Materialized views", "A first view", "Queries", "Backfill", "Changing a view",
		"Verifying a view", "Subscribing to changes"}}.run(t)
}

func TestSQLServer(t *testing.T) {
	// The page names a view and a script of the reader's.
	const own = "weir sql -d weir -e 'CREATE VIEW revenue AS SELECT 42 AS total'; echo 'DROP VIEW revenue' >views.sql\n"
	walk{page: "docs/guide/sql-server.md", sections: []string{"On one machine"}, prints: []string{`{"total":42}`},
		edits: []string{"-d weir\n", "-d weir\n" + own}}.run(t)
}
