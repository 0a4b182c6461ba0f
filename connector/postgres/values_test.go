//go:build integration

package postgres_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// cell is a row of one column.
type cell[T any] struct{ V T }

func cellJob[T any](table string) *sinktest.Job[cell[T]] {
	return &sinktest.Job[cell[T]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
}

// store writes a value to a new table with a column of a type. The column's text is what it has become; an
// error says who has refused the value, and never is that the commit.
func store[T any](t *testing.T, s server, kind string, value T, opts ...postgres.Option) string {
	t.Helper()
	table, conn := newTable(t, s, "(v "+kind+")")
	j := cellJob[T](table)
	defer j.Stop()
	if err := j.Start(t.Context(), postgres.Sink[cell[T]](s.url, table, opts...)); err != nil {
		return "start: " + err.Error()
	}
	if err := j.Write(cell[T]{value}); err != nil {
		return "record: " + err.Error()
	}
	if in, err := j.End(t.Context()); in && err != nil {
		t.Errorf("%s: an epoch that can't be committed: %v", kind, err)
		return ""
	} else if err != nil {
		return "record: " + err.Error()
	}
	var text *string
	must(t, conn.QueryRow(t.Context(), "SELECT v::text FROM "+table).Scan(&text))
	if text == nil {
		return "NULL"
	}
	return *text
}

// TestValues: each value is stored as what it is, or refused before its epoch is committed.
func TestValues(t *testing.T) { over(t, testValues) }

func testValues(t *testing.T, s server) {
	conn := dial(t, s.direct)
	defer conn.Close(t.Context())
	for _, e := range []string{"ltree", "hstore", "citext"} {
		do(t, conn, "CREATE EXTENSION IF NOT EXISTS "+e)
	}
	do(t, conn, `DROP DOMAIN IF EXISTS mail; CREATE DOMAIN mail AS varchar(9) CHECK (VALUE LIKE '%@%');
		DROP TYPE IF EXISTS mood; CREATE TYPE mood AS ENUM ('fine', 'bad')`)
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.FixedZone("", 3600))
	long := strings.Repeat("[", 9000) + strings.Repeat("]", 9000)
	for _, c := range []struct{ got, want string }{
		{store(t, s, "money", int64(5)), "$5.00"},
		{store(t, s, "money", 1.5), "$1.50"},
		{store(t, s, "money", "12345678"), "$12,345,678.00"},
		{store(t, s, "money", 1e30), "record: out of range"},
		{store(t, s, "timetz", at), "02:04:05+00"},
		{store(t, s, "timetz", "03:04:05+02"), "03:04:05+02"},
		{store(t, s, "timetz", "25 o'clock"), "record: invalid input syntax"},
		{store(t, s, "timestamp[]", []time.Time{at}), `{"2026-01-02 02:04:05"}`},
		{store(t, s, "timestamptz", "2026-01-02 03:04"), "2026-01-02 03:04:00+00"},
		{store(t, s, "date", at), "2026-01-02"},
		{store(t, s, "date", "2026-02-30"), "record: out of range"},
		{store(t, s, "date", true), "start: has type date, to which bool cannot be converted"},
		{store(t, s, "ltree", "Top.Science"), "Top.Science"},
		{store(t, s, "ltree", "Top..Science"), "record: ltree"},
		{store(t, s, "hstore", "a=>1"), `"a"=>"1"`},
		{store(t, s, "hstore", map[string]string{"a": "b"}), `"a"=>"b"`},
		{store(t, s, "citext", "Abc"), "Abc"},
		{store(t, s, "xml", "<a/>"), "<a/>"},
		{store(t, s, "xml", "<a>"), "record: XML"},
		{store(t, s, "mood", "fine"), "fine"},
		{store(t, s, "mood[]", []string{"fine", "bad"}), "{fine,bad}"},
		{store(t, s, "mood[]", []string{"fine", "mad"}), "record: mad"},
		{store(t, s, "mail", "a@b"), "a@b"},
		{store(t, s, "mail", "a.b"), "record: check constraint"},
		{store(t, s, "mail", "aaaa@aaaaa"), "record: 10 characters"},
		{store(t, s, "numeric", "1.10"), "1.10"},
		{store(t, s, "numeric(5,2)", "1.5e2"), "150.00"},
		{store(t, s, "numeric(5,2)", "1234.5"), "record: too large"},
		{store(t, s, "numeric", "1e20000"), "1" + strings.Repeat("0", 20000)},
		{store(t, s, "numeric[]", []string{"1.10"}), "{1.10}"},
		{store(t, s, "int", "12"), "12"},
		{store(t, s, "int", "1.5"), "record: 1.5"},
		{store(t, s, "uuid", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"), "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{store(t, s, "real", 1e300), "record: too large"},
		{store(t, s, "bit(3)", "101"), "101"},
		{store(t, s, "bit(3)", "10"), "record: 2 bits"},
		{store(t, s, "inet", "10.0.0.1"), "10.0.0.1/32"},
		{store(t, s, "name", strings.Repeat("a", 64)), "record: too long"},
		{store(t, s, "int4range", pgtype.Range[pgtype.Int4]{Lower: pgtype.Int4{Int32: 2, Valid: true}, Upper: pgtype.Int4{Int32: 1, Valid: true},
			LowerType: pgtype.Inclusive, UpperType: pgtype.Exclusive, Valid: true}), "record: range lower bound"},
		{store[*string](t, s, "text NOT NULL", nil), "record: NOT NULL"},
		{store[*string](t, s, "text", nil), "NULL"},
		{store(t, s, "jsonb", json.RawMessage(`{"a":"cut \ud83d"}`)), "record: surrogate"},
		{store(t, s, "json", json.RawMessage(`{"a":"cut \ud83d"}`)), `{"a":"cut \ud83d"}`},
		{store(t, s, "jsonb", json.RawMessage(`{"a":1e200000}`)), "record: numeric"},
		{store(t, s, "jsonb", json.RawMessage(long)), long},
		{store(t, s, "text", "Zürich"), "Zürich"},
	} {
		who, why, refused := strings.Cut(c.want, ": ")
		if !refused && c.got != c.want || refused && (!strings.HasPrefix(c.got, who+": ") || !strings.Contains(c.got, why)) {
			t.Errorf("got %.300s, want %.100s", c.got, c.want)
		}
	}
}

// TestOtherEncoding: a database that is not in UTF-8 gets the characters that it has. Of others the record
// is named.
func TestOtherEncoding(t *testing.T) {
	s := servers(t)["latin1"]
	table, conn := newTable(t, s, "(v text)")
	j := cellJob[string](table)
	must(t, j.Start(t.Context(), postgres.Sink[cell[string]](s.url, table)))
	defer j.Stop()
	must(t, j.Write(cell[string]{"Zürich"}))
	_, err := j.End(t.Context())
	must(t, err)
	var hex string
	must(t, conn.QueryRow(t.Context(), "SELECT encode(convert_to(v, 'LATIN1'), 'hex') FROM "+table).Scan(&hex))
	if hex != "5afc72696368" {
		t.Errorf("Zürich is %s", hex)
	}
	for i := range 1200 {
		v := fmt.Sprint("Zürich ", i)
		if i == 776 {
			v = "東京"
		}
		must(t, j.Write(cell[string]{v}))
	}
	if in, err := j.End(t.Context()); in || err == nil || !strings.Contains(err.Error(), "record 778 of this subtask") || flow.FailureOf(err).Domain != flow.DomainUser {
		t.Error(in, err)
	}
}

// TestChangedColumn: rows that were written before a column got another type are written after it, and so
// are later ones, also such as the old type did not take.
func TestChangedColumn(t *testing.T) { over(t, testChangedColumn) }

func testChangedColumn(t *testing.T, s server) {
	for _, c := range []struct{ from, to, want string }{
		{"int", "bigint", "{7,8,1099511627776}"},
		{"int", "float8", "{7,8,1099511627776}"},
		{"int", "text", "{7,8,1099511627776}"},
	} {
		table, conn := newTable(t, s, "(v "+c.from+")")
		j := cellJob[int64](table)
		must(t, j.Start(t.Context(), postgres.Sink[cell[int64]](s.url, table)))
		must(t, j.Write(cell[int64]{7}))
		do(t, conn, "ALTER TABLE "+table+" ALTER v TYPE "+c.to)
		must(t, j.Write(cell[int64]{8}))
		if c.to != "text" { // which takes no integers: that is told at a start
			must(t, j.Write(cell[int64]{1 << 40}))
		} else {
			c.want = "{7,8}"
		}
		_, err := j.End(t.Context())
		must(t, err)
		j.Stop()
		var got string
		must(t, conn.QueryRow(t.Context(), "SELECT array_agg(v)::text FROM "+table).Scan(&got))
		if got != c.want {
			t.Errorf("%s to %s: %s, want %s", c.from, c.to, got, c.want)
		}
	}
}

// TestStuck: an epoch that can't be written says so once, and how to go on, in both ways.
func TestStuck(t *testing.T) { over(t, testStuck) }

func testStuck(t *testing.T, s server) {
	table, conn := newTable(t, s, "(v int)")
	sink := postgres.Sink[cell[int64]](s.url, table)
	j := cellJob[int64](table)
	must(t, j.Start(t.Context(), sink))
	stuck := func(v int64) error {
		t.Helper()
		must(t, j.Write(cell[int64]{v}))
		do(t, conn, "ALTER TABLE "+table+" ALTER v TYPE date USING NULL")
		in, err := j.End(t.Context())
		if !in || err == nil || flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), "restore the old type") {
			t.Fatal(in, err)
		}
		return err
	}
	_ = stuck(1)
	do(t, conn, "ALTER TABLE "+table+" ALTER v TYPE int USING NULL")
	must(t, j.Start(t.Context(), sink))
	_, way, _ := strings.Cut(stuck(2).Error(), "without the rows of this checkpoint, run ")
	do(t, conn, way)
	do(t, conn, "ALTER TABLE "+table+" ALTER v TYPE int USING extract(day FROM v)")
	must(t, j.Start(t.Context(), sink))
	must(t, j.Write(cell[int64]{3}))
	_, err := j.End(t.Context())
	must(t, err)
	j.Stop()
	var got string
	must(t, conn.QueryRow(t.Context(), "SELECT array_agg(v)::text FROM "+table).Scan(&got))
	if got != "{NULL,3}" {
		t.Errorf("rows are %s", got)
	}
}

// TestReleasedFiles: staged files of older versions don't say which types they have.
func TestReleasedFiles(t *testing.T) { over(t, testReleasedFiles) }

func testReleasedFiles(t *testing.T, s server) {
	for _, opts := range [][]postgres.Option{nil, {postgres.Key("id")}} {
		table, _ := orderTable(t, s, "PRIMARY KEY")
		sink := postgres.Sink[order](s.url, table, opts...)
		j := newJob(table)
		must(t, j.Start(t.Context(), sink))
		must(t, j.Write(orders(0, 10)...))
		j.BeforeManifest = func() error { return nil }
		committer := j.Committer
		j.Committer = without{committer}
		_, err := j.End(t.Context())
		must(t, err)
		j.Committer = committer
		j.Stop()
		wantRows(t, s, table, orders(0, 10))
	}
}

// without is a committer that gets files without types.
type without struct{ operator.Committer }

func (w without) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	for i, d := range data {
		var p map[string]any
		if err := msgpack.Unmarshal(d, &p); err != nil {
			return err
		}
		for _, f := range p["files"].([]any) {
			delete(f.(map[string]any), "types")
		}
		var err error
		if data[i], err = msgpack.Marshal(p); err != nil {
			return err
		}
	}
	return w.Committer.Commit(ctx, epoch, data)
}

// limited is the server for a user whom row-level security holds for, and whose statements may take 200 ms.
func limited(s server) server {
	s.url = strings.Replace(s.url, "weir:weir@", "limited:limited@", 1)
	return s
}

// TestRowSecurity: COPY is refused on tables with row-level security, and INSERT is not.
func TestRowSecurity(t *testing.T) { over(t, testRowSecurity) }

func testRowSecurity(t *testing.T, s server) {
	for _, key := range []string{"", "PRIMARY KEY"} {
		table, conn := orderTable(t, s, key)
		var opts []postgres.Option
		rights := "INSERT"
		if key != "" {
			opts, rights = append(opts, postgres.Key("id")), "INSERT, SELECT, UPDATE"
		}
		epochs := table + "_e"
		do(t, conn, "CREATE TABLE "+epochs+" (job text, sink text, attempt bigint NOT NULL, epoch bigint NOT NULL, nonce text NOT NULL, written timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (job, sink))")
		defer do(t, conn, "DROP TABLE "+epochs)
		do(t, conn, "GRANT INSERT, SELECT, UPDATE ON "+epochs+" TO limited; GRANT "+rights+" ON "+table+" TO limited")
		sink := postgres.Sink[order](limited(s).url, table, append(opts, postgres.EpochTable(epochs))...)
		j := newJob(table)
		must(t, j.Start(t.Context(), sink))
		epoch(t, j, orders(0, 10)...)
		// It is switched on while the job runs.
		do(t, conn, "ALTER TABLE "+table+" ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON "+table+" TO limited USING (true) WITH CHECK (id < 100)")
		epoch(t, j, orders(10, 20)...)
		must(t, j.Start(t.Context(), sink))
		epoch(t, j, orders(20, 30)...)
		must(t, j.Write(orders(95, 105)...))
		if _, err := j.End(t.Context()); err == nil || !strings.Contains(err.Error(), "a row-level security policy of the table rejects a row") || flow.FailureOf(err).Retryable {
			t.Error(err)
		}
		j.Stop()
		wantRows(t, s, table, orders(0, 30))
	}
}

// TestSlowStatement: a limit for queries is none for the writing of an epoch.
func TestSlowStatement(t *testing.T) { over(t, testSlowStatement) }

func testSlowStatement(t *testing.T, s server) {
	table, conn := orderTable(t, s, "")
	epochs := table + "_e"
	do(t, conn, "CREATE TABLE "+epochs+" (job text, sink text, attempt bigint NOT NULL, epoch bigint NOT NULL, nonce text NOT NULL, written timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (job, sink))")
	defer do(t, conn, "DROP TABLE "+epochs)
	do(t, conn, "GRANT INSERT, SELECT, UPDATE ON "+epochs+" TO limited; GRANT INSERT ON "+table+" TO limited")
	do(t, conn, "CREATE FUNCTION "+table+"_slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.03); RETURN NEW; END'")
	defer do(t, conn, "DROP FUNCTION "+table+"_slow CASCADE")
	do(t, conn, "CREATE TRIGGER slow BEFORE INSERT ON "+table+" FOR EACH ROW EXECUTE FUNCTION "+table+"_slow()")
	j := newJob(table)
	must(t, j.Start(t.Context(), postgres.Sink[order](limited(s).url, table, postgres.EpochTable(epochs))))
	epoch(t, j, orders(0, 10)...)
	j.Stop()
	wantRows(t, s, table, orders(0, 10))
}

// TestNullKeys: rows with NULL in a key are as many as a unique index takes, however they come.
func TestNullKeys(t *testing.T) { over(t, testNullKeys) }

func testNullKeys(t *testing.T, s server) {
	type line struct {
		ID *int64
		V  string
	}
	one := int64(1)
	rows := []line{{nil, "a"}, {nil, "b"}, {&one, "c"}, {nil, "d"}, {&one, "e"}}
	for index, want := range map[string]string{"UNIQUE": "{a,b,d,e}", "UNIQUE NULLS NOT DISTINCT": "{d,e}"} {
		for _, each := range []bool{false, true} {
			table, conn := newTable(t, s, "(id bigint "+index+", v text)")
			j := &sinktest.Job[line]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
			must(t, j.Start(t.Context(), postgres.Sink[line](s.url, table, postgres.Key("id"))))
			for _, r := range rows {
				must(t, j.Write(r))
				if each {
					_, err := j.End(t.Context())
					must(t, err)
				}
			}
			_, err := j.End(t.Context())
			must(t, err)
			j.Stop()
			var got string
			must(t, conn.QueryRow(t.Context(), "SELECT array_agg(v ORDER BY v)::text FROM "+table).Scan(&got))
			if got != want {
				t.Errorf("%s, an epoch each %v: %s, want %s", index, each, got, want)
			}
		}
	}
	if got := store[*int64](t, s, "bigint PRIMARY KEY", nil, postgres.Key("v")); !strings.HasPrefix(got, "record: ") {
		t.Error(got)
	}
}

// TestOwnColumns: columns that are GENERATED ALWAYS AS IDENTITY take what the rows have, in both modes; those
// that the table computes are refused at the start. Views take rows, too.
func TestOwnColumns(t *testing.T) { over(t, testOwnColumns) }

func testOwnColumns(t *testing.T, s server) {
	const identity = "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY"
	for _, opts := range [][]postgres.Option{nil, {postgres.Key("v")}} {
		if got := store(t, s, identity, int64(7), opts...); got != "7" {
			t.Error(got)
		}
	}
	if got := store(t, s, "int GENERATED ALWAYS AS (1 + 1) STORED", 7); !strings.HasPrefix(got, "start: ") || !strings.Contains(got, "exclude the field") {
		t.Error(got)
	}
	table, conn := orderTable(t, s, "")
	do(t, conn, "CREATE VIEW "+table+"_v AS SELECT * FROM "+table)
	defer do(t, conn, "DROP VIEW "+table+"_v")
	j := newJob(table)
	must(t, j.Start(t.Context(), postgres.Sink[order](s.url, table+"_v")))
	epoch(t, j, orders(0, 10)...)
	j.Stop()
	wantRows(t, s, table, orders(0, 10))
}
