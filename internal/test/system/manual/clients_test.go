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

// TestCDCMetricsOfDatabase checks the series that docs/guide/observability.md promises, and on which the alerts depend.
func TestCDCMetricsOfDatabase(t *testing.T) {
	t.Parallel()
	out, err := shell(t, t.TempDir(), `weir dev
		psql "${WEIR_POSTGRES:?}" -c 'CREATE TABLE metered (id int PRIMARY KEY)'
		weir sql -d weir -e "CREATE JOB meter AS REPLICATE TABLES 'metered*'
			FROM (connector = 'postgres', url = '$WEIR_POSTGRES') TO (connector = 'stream', format = 'json')"
		psql "$WEIR_POSTGRES" -c 'INSERT INTO metered VALUES (1)'
		attempt() { weir stream consume metered; }
		repeat <<<'{"id":1}'
		psql "$WEIR_POSTGRES" -c 'CREATE TABLE metered_without_key (id int)'
		attempt() { curl -fsS http://127.0.0.1:7470/metrics | grep ^weir_source_cdc | sed 's/,operator="[0-9]*"//'; }
		repeat <<<'weir_source_cdc_blocked_tables{job_name="database:weir",name="meter"} 1'
		repeat <<<'weir_source_cdc_retained_wal_bytes{job_name="database:weir",name="meter"}'
		weir sql -d weir -e 'DROP JOB meter'
		psql "$WEIR_POSTGRES" -c 'DROP TABLE metered, metered_without_key'`)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
