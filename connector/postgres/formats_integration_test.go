//go:build integration

package postgres_test

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// bothFormats has fields that are decoded from the binary and from the text format.
type bothFormats struct {
	ID      int16
	Big     int64
	Object  uint32
	Single  float64
	Double  float64
	Flag    bool
	Raw     []byte
	Name    string
	Day     time.Time
	Clock   time.Time
	Moment  flow.Time
	Token   []byte
	Amount  string
	Ratio   float64
	Doc     map[string]any
	Singles []float32
	Address netip.Addr
	Small   int32
}

// TestSwitchToText reads the same rows from a stream in the binary format, and after the stream has switched to text.
func TestSwitchToText(t *testing.T) {
	address, slot, conn := typeDatabase(t)
	do(t, conn, "CREATE EXTENSION seg; CREATE DOMAIN whole AS int; CREATE DOMAIN nested AS whole")
	for _, change := range []string{
		"CREATE DOMAIN span AS int4range; ALTER TABLE source ALTER name TYPE span USING name::span",
		"ALTER TABLE source ADD unread seg[] DEFAULT '{1}'", // seg has no binary format.
	} {
		dropSlot(t, conn, slot)
		do(t, conn, `DROP PUBLICATION IF EXISTS `+slot+`; DROP TABLE IF EXISTS source;
			CREATE TABLE source (id smallint PRIMARY KEY, big bigint, object oid, single real, double float8, flag bool, raw bytea,
				name text, day date, clock timestamp, moment timestamptz, token uuid, amount numeric, ratio numeric, doc jsonb,
				singles real[], address inet, small nested);
			ALTER TABLE source REPLICA IDENTITY FULL;
			INSERT INTO source VALUES
				(1, -9223372036854775808, 4294967295, 0.1, 0.1::float8 + 0.2, true, '\x005c', '[1,5)', '0044-03-15 BC',
					'0044-03-15 12:00:00.05 BC', '12345-01-02 03:04:05.000006+01', md5('a')::uuid, 0.000, 1.25,
					'{"a": [1]}', '{0.1}', '10.0.0.1', 7),
				(2, 0, 0, '-Infinity', 5e-324, false, '', 'empty', '5874897-12-31', '1970-01-01', 'epoch', md5('b')::uuid, 'NaN', 0,
					'{}', '{}', '::1', -7)`)
		source := postgres.Changes[bothFormats](address, "source", postgres.Slot(slot), postgres.SkipAlter())
		job := dbtest.Start(t, runSource, source, t.TempDir())
		snapshot := job.Next(2)
		if r := snapshot[0].Row; r.Amount != "0.000" || r.Single != float64(float32(0.1)) || len(r.Token) != 16 || r.Day.Year() != -43 {
			t.Errorf("the snapshot has %+v", r)
		}
		for _, sql := range []string{"SELECT", change} {
			do(t, conn, sql+"; UPDATE source SET id = id")
			for _, c := range job.Next(4) {
				if want := snapshot[c.Row.ID-1].Row; !reflect.DeepEqual(c.Row, want) {
					t.Errorf("after %s, the WAL has %+v, but the snapshot has %+v", sql, c.Row, want)
				}
			}
		}
		job.Stop()
	}
}

// TestFieldsOfUserTypes reads types that pgx does not know into fields that are not strings.
func TestFieldsOfUserTypes(t *testing.T) {
	address, slot, conn := typeDatabase(t)
	do(t, conn, userTypes+`; CREATE TABLE source (moods mood[], pairs hstore, path ltree, small small, singles real[]);
		ALTER TABLE source REPLICA IDENTITY FULL; INSERT INTO source VALUES ('{sad}', 'a=>b', 'a.b', 7, '{0.1}')`)
	type row struct {
		Moods   []string
		Pairs   map[string]string
		Path    pgtype.Text
		Small   int
		Singles []float64
	}
	job := dbtest.Start(t, runSource, postgres.Changes[row](address, "source", postgres.Slot(slot)), t.TempDir())
	got := job.Next(1)[0].Row
	want := row{[]string{"sad"}, map[string]string{"a": "b"}, pgtype.Text{String: "a.b", Valid: true}, 7, got.Singles}
	do(t, conn, "DELETE FROM source")
	if deleted := job.Next(1)[0].Row; !reflect.DeepEqual(got, want) || !reflect.DeepEqual(deleted, want) || len(got.Singles) != 1 {
		t.Errorf("the snapshot has %+v and the WAL %+v, want %+v", got, deleted, want)
	}
	job.Stop()
}

// TestBadValues applies each policy to values that the inferred types cannot hold.
func TestBadValues(t *testing.T) {
	address, slot, conn := typeDatabase(t)
	values := []dbtest.BadValue{
		{Column: "moment", Type: "timestamptz", Good: "2026-01-02 00:00:00+00", Bad: "infinity"},
		{Column: "late", Type: "timestamp", Good: "2026-01-02 00:00:00", Bad: "294276-01-01 00:00:00"},
		{Column: "day", Type: "date", Good: "2026-01-02", Bad: "-infinity"},
		{Column: "ratio", Type: "numeric(5,2)", Good: "1.50", Bad: "NaN"},
		{Column: "huge", Type: "numeric", Good: "1", Bad: strings.Repeat("9", 39)},
		{Column: "shifted", Type: "int[]", Good: "{1}", Bad: "[0:1]={1,2}"},
		{Column: "matrix", Type: "int[]", Good: "{1}", Bad: "{{1},{2}}"},
	}
	d := dbtest.Database{Engine: runSource[dbtest.Row], Changes: postgres.ChangeDriver(), Table: postgres.Driver(),
		Options: map[string]string{"url": address, "slot": slot},
		Do:      func(sql string) { do(t, conn, sql) },
		Literal: func(_ dbtest.BadValue, value string) string { return "'" + value + "'" },
		Create: func(definition string) string {
			dropSlot(t, conn, slot)
			do(t, conn, "DROP PUBLICATION IF EXISTS "+slot+"; DROP TABLE IF EXISTS source; CREATE TABLE source "+definition+
				"; ALTER TABLE source REPLICA IDENTITY FULL")
			return "source"
		}}
	dbtest.CheckBadValues(t, d, values)
	dbtest.CheckBadValues(t, d, values[:1]) // Without the arrays, the stream has the binary format.
}

// TestUnreadableColumns expects advice for SQL about a column that cannot be read as it is declared.
func TestUnreadableColumns(t *testing.T) {
	address, slot, conn := typeDatabase(t)
	do(t, conn, `CREATE TABLE source (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED);
		ALTER TABLE source REPLICA IDENTITY FULL; INSERT INTO source VALUES (1)`)
	start := func(columns ...table.Column) *dbtest.Job[dbtest.Row] {
		options := map[string]string{"url": address, "slot": slot}
		source := dbtest.Open(t, postgres.ChangeDriver(), "source", table.Schema{Columns: columns}, options)
		return dbtest.Start(t, runSource, source.All(), t.TempDir())
	}
	start(table.Column{Name: "id", Type: table.Date.Of()}).Fails(`column "id"`, "has type integer", "declare it as text")
	job := start()
	if conn.PgConn().ParameterStatus("server_version") < "18" {
		job.Fails(`column "twice"`, `make it a computed column: "twice" AS id * 2`)
		return
	}
	dbtest.Expect(job, "+1|2")
	do(t, conn, "UPDATE source SET id = 2")
	dbtest.Expect(job, "-1|2", "+2|4")
	job.Stop()
}
