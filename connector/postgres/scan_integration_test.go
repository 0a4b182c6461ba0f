//go:build integration

package postgres_test

import (
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/scantest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/table"
)

const scanColumns = `(id int PRIMARY KEY, small smallint, big bigint, flag boolean, single real, wide float8, money numeric(12,3),
	word text, folded text COLLATE scan_folded, sorted varchar(20) COLLATE "und-x-icu", padded char(6), mood scan_mood, raw bytea,
	token uuid, day date, clock timestamp, moment timestamptz, lunch time)`

const scanRows = ` SELECT i, nullif(i % 9, 0), (i - 60)::bigint << 40, nullif(i % 3, 2) = 1, f / 10, f / 10, (i - 60) * 1.125, w, w, w, w,
		(ARRAY['sad', 'ok', 'happy'])[1 + i % 4]::scan_mood, convert_to(w, 'UTF8'), md5(i::text)::uuid, date '1969-12-01' + i,
		timestamp '2026-03-29 00:00' + i * interval '10 minutes 1 microsecond', timestamptz '2026-03-29 00:00Z' + i * interval '10 minutes',
		time '12:00' + i * interval '1 minute'
	FROM generate_series(1, 120) AS i,
		LATERAL (SELECT (ARRAY['a', 'A', 'a ', 'ä', 'b', 'B', 'Z', '', 'a''\', NULL])[1 + i % 10] AS w,
			(ARRAY['NaN', '-0', '0', 'Infinity', NULL, '1', '-1', i::text, i::text, i::text, i::text])[1 + i % 11]::float8 AS f) AS v`

func TestScanContract(t *testing.T) {
	for _, name := range []string{"direct", "latin1"} {
		t.Run(name, func(t *testing.T) { testScanContract(t, servers(t)[name]) })
	}
}

func testScanContract(t *testing.T, s server) {
	setup := dial(t, s.direct)
	do(t, setup, `CREATE COLLATION IF NOT EXISTS scan_folded (provider = icu, locale = 'und-u-ks-level1', deterministic = false);
		DROP TYPE IF EXISTS scan_mood CASCADE; CREATE TYPE scan_mood AS ENUM ('sad', 'ok', 'happy')`)
	must(t, setup.Close(t.Context()))
	name, conn := newTable(t, s, scanColumns)
	do(t, conn, "INSERT INTO "+name+scanRows+"; ANALYZE "+name)
	open := func(d connector.Driver, columns ...table.Column) connector.TableProvider {
		options := map[string]string{"url": s.direct + "?timezone=Europe/Berlin", "slot": "unused"}
		opened, err := d.Open(t.Context(), connector.Define(name, table.Schema{Columns: columns}, options))
		must(t, err)
		return opened.(connector.TableProvider)
	}
	p := open(postgres.Driver())
	scantest.Check(t, p, scantest.Options{Rounds: 100, Snapshot: true})
	// The declared types round, or differ in their time zone.
	scantest.Check(t, open(postgres.Driver(), table.Column{Name: "money", Type: table.Type{Kind: table.Decimal, Digits: 10, Scale: 1}},
		table.Column{Name: "wide", Type: table.Float32.Of()}, table.Column{Name: "clock", Type: table.Instant.Of()},
		table.Column{Name: "moment", Type: table.Timestamp.Of()}, table.Column{Name: "big", Type: table.Text.Of()},
	), scantest.Options{Rounds: 40, Snapshot: true})

	for want, w := range map[int]table.Condition{1: table.Equal("id", int64(5)), 12: table.Equal("folded", "a")} {
		if rows := scantest.Examined(t, p, w); rows != want {
			t.Errorf("the server sends %d rows for %s, want %d", rows, w, want)
		}
	}
	after, err := table.PredicateOf(table.Greater("id", int64(5)), table.Int32.Of())
	must(t, err)
	j := sourcetest.Start(t, p.Source(table.ScanRequest{Predicates: []table.Predicate{after}, Limit: 3}), sourcetest.Options{Real: true}, nil)
	j.ReadAll()
	if len(j.Records) != 1 || j.Records[0].Value.Len() != 3 {
		t.Errorf("a scan with a limit of 3 returns %+v", j.Values())
	}
	if estimate := p.Statistics(); estimate.Rows != 120 || estimate.Bytes == 0 {
		t.Errorf("the statistics are %+v", estimate)
	}
	if changes := open(postgres.ChangeDriver()); changes.Supports(after) != table.Unsupported || !changes.Properties().Retracting {
		t.Error("change data capture accepts a predicate")
	}
}
