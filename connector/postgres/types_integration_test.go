//go:build integration

package postgres_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/table"
)

// runSource implements [dbtest.Engine].
func runSource[T any](ctx context.Context, source operator.Source[T], state string, each func(T)) error {
	p := sdk.New("values")
	sdk.Write(sdk.Map(sdk.Read(p, source), func(v T) int { each(v); return 0 }), blackhole.New[int]())
	return run.Run(ctx, p, run.Options{Parallelism: 1, Epoch: 20 * time.Millisecond, Durable: run.Durable{State: state}})
}

// typeDatabase creates a database whose settings change the text of as many types as possible. Its name is also free
// as the name of a slot. conn has the server's default settings.
func typeDatabase(t *testing.T) (address, name string, conn *pgx.Conn) {
	t.Helper()
	s := servers(t)["direct"]
	admin := dial(t, s.direct)
	name = fmt.Sprint("types_", time.Now().UnixNano())
	do(t, admin, "CREATE DATABASE "+name)
	for _, setting := range []string{"DateStyle = 'SQL, DMY'", "IntervalStyle = sql_standard", "TimeZone = 'Asia/Kathmandu'",
		"extra_float_digits = -3", "bytea_output = escape"} {
		do(t, admin, "ALTER DATABASE "+name+" SET "+setting)
	}
	for _, locale := range []string{"de_DE.UTF-8", "ja_JP.UTF-8"} { // The server's machine may lack them.
		if _, err := admin.Exec(t.Context(), "ALTER DATABASE "+name+" SET lc_monetary = '"+locale+"'"); err == nil {
			t.Log("lc_monetary is", locale)
		}
	}
	u, err := url.Parse(s.direct)
	must(t, err)
	u.Path = "/" + name
	conn = dial(t, u.String())
	do(t, conn, "SET DateStyle = ISO; SET IntervalStyle = postgres; SET TimeZone = UTC; SET extra_float_digits = 1; "+
		"SET bytea_output = hex; SET lc_monetary = 'C'")
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		_ = conn.Close(ctx)
		dropSlot(t, admin, name)
		if _, err := admin.Exec(ctx, "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
			t.Error(err)
		}
		_ = admin.Close(ctx)
	})
	return u.String(), name, conn
}

const userTypes = `CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION citext; CREATE EXTENSION cube; CREATE EXTENSION seg;
	CREATE EXTENSION isn; CREATE EXTENSION intarray;
	CREATE TYPE mood AS ENUM ('sad', 'very "happy"'); CREATE TYPE entry AS (at timestamptz, note text, moods mood[]);
	CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE DOMAIN small AS positive CHECK (VALUE < 100);
	CREATE DOMAIN moments AS timestamptz[]; CREATE TYPE floatrange AS RANGE (subtype = float8)`

// candidates are offered to every type, whose input function selects the ones that are its values.
var candidates = []string{
	"", "0", "1", "7", "-32768", "4294967295", "-9223372036854775808", "0.000", "-0", "0.1", "-12345.6789", "10000.00001", "0.00000012",
	"1.7976931348623157e308", "1e-45", "123456789012345678901234567890123456789012345.50", "NaN", "Infinity", "-infinity", "t", "f",
	"-$92,233,720,368,547,758.08", "$1,234.56", `\351`, `\x00ff5c`, "sad", "YES", `very "happy"`, "NULL",
	" Größe\\ \"{,}\"\t\u3000", "a\u00a0",
	"2026-02-03 04:05:06.000007+05:45", "0044-03-15 12:00:00.5 BC", "294276-12-31 23:59:58.999999", "1800-01-02", "24:00:00",
	"10:00:00.25-02:30", "-1 year +2 mons -3 days 04:05:06.7", "-1 day -02:00", "-1 mon +1 day 02:00", "2562047788:00:54.775807",
	"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "null", `{"a": 12345678901234567890,  "b": [1.10, null]}`, `$.a[*] ? (@ > 1.50)`,
	`<?xml version="1.0" standalone="yes"?><a>ä</a>`, "10.0.0.1", "10.0.0.0/8", "::ffff:1.2.3.4", "08:00:2b:01:02:03", "101",
	"16/B374D848", "10:20:12,15", "(0,1)", "(0.1,1e-300)", "((0,0),(1,0.30000000000000004))", "{1,2,3}", "<(1,2),3>", "empty",
	"[1,5)",
	"(,0.30000000000000004]", "[2020-01-02,infinity)", "{}", "{[1,5),[7,)}", "{[2020-01-02,2020-03-04)}", `{"2026-02-03 04:05:06+00"}`,
	"1 2 3", "fat & !rat", `a=>1, "b c"=>NULL`, "top.science", "*.science.*{1,2}", "1 & 2", "6.25 .. 6.50", "978-0-393-04002-9",
	"979-0-2306-7118-7", "1436-4522", "220356483481", "=r/weir", "(,,)", `("2026-02-03 04:05:06+00","a ""b""",{sad})`, "pg_class", "int4",
	"now()", "||/", "+(int4,int4)", "english", "public", "weir", `"C"`,
}

// withoutInput are the types that have an array type, but of which no statement can write a value.
var withoutInput = []string{"gtsvector", "ghstore", "ltree_gist", "intbig_gkey"}

// fillWithAllTypes creates the table source with a column for every type and for its array, and returns the columns.
func fillWithAllTypes(t *testing.T, conn *pgx.Conn) (columns []string) {
	t.Helper()
	do(t, conn, userTypes)
	do(t, conn, `CREATE FUNCTION valid(candidate text, type text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
		EXECUTE format('SELECT %L::%s', candidate, type); RETURN true; EXCEPTION WHEN OTHERS THEN RETURN false; END $$`)
	// Types without an array type are arrays themselves, or internal ones without an input function. A regclass that
	// names no relation is left out, because the sink's cast from text rejects it.
	rows, _ := conn.Query(t.Context(), `SELECT typname::text, format_type(t.oid, -1),
			ARRAY(SELECT c FROM unnest($1::text[]) c WHERE valid(c, format_type(t.oid, -1)) AND (typname <> 'regclass' OR c = 'pg_class'))
		FROM pg_type t WHERE typtype <> 'p' AND typarray <> 0 AND (typtype <> 'c' OR typnamespace = 'public'::regnamespace)
			AND typname <> ALL ($2) ORDER BY t.oid`, candidates, withoutInput)
	var name, typ string
	var values, definitions []string
	var cells [][]string
	_, err := pgx.ForEachRow(rows, []any{&name, &typ, &values}, func() error {
		if len(values) == 0 {
			return fmt.Errorf("no candidate is a value of the type %s", typ)
		}
		var scalars []string
		for _, v := range values {
			scalars = append(scalars, "$v$"+v+"$v$::"+typ)
		}
		arrays := []string{"'{}'"}
		if name != "int2vector" && name != "oidvector" { // ARRAY takes these for arrays.
			all := "ARRAY[NULL, " + strings.Join(scalars, ", ") + "]::" + typ + "[]"
			arrays = append(arrays, all, "ARRAY["+all+", "+all+"]", "array_fill("+scalars[len(scalars)-1]+", '{2}', '{0}')")
		}
		columns = append(columns, "one_"+name, "many_"+name)
		definitions = append(definitions, "one_"+name+" "+typ, "many_"+name+" "+typ+"[]")
		cells = append(cells, scalars, arrays)
		return nil
	})
	must(t, err)
	do(t, conn, "CREATE TABLE source (id int PRIMARY KEY, "+strings.Join(definitions, ", ")+"); ALTER TABLE source REPLICA IDENTITY FULL")
	const groups = 5 // A row has values in one of these groups of columns, so that it fits into a page.
	var inserts []string
	for group := range groups {
		for i := range candidates {
			names, row := "id", fmt.Sprint(len(inserts))
			for j := group; j < len(columns); j += groups {
				if i < len(cells[j]) {
					names, row = names+", "+columns[j], row+", "+cells[j][i]
				}
			}
			if names != "id" {
				inserts = append(inserts, "INSERT INTO source ("+names+") VALUES ("+row+")")
			}
		}
	}
	do(t, conn, strings.Join(inserts, "; "))
	return columns
}

// serverText returns the rows of a query as the server formats them.
func serverText(t *testing.T, conn *pgx.Conn, sql string) (rows []dbtest.Row) {
	t.Helper()
	result := conn.PgConn().ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
	must(t, result.Err)
	for _, values := range result.Rows {
		var row dbtest.Row
		for _, v := range values {
			row.Values = append(row.Values, connector.Value{Text: string(v), Null: v == nil})
		}
		rows = append(rows, row)
	}
	return rows
}

func textSchema(columns ...string) (s table.Schema) {
	for _, name := range columns {
		s.Columns = append(s.Columns, table.Column{Name: name, Type: table.Text.Of(), Optional: true})
	}
	return s
}

// TestAllTypesAsText reads values of every type in pg_type from the snapshot and the WAL, and writes them to a table.
func TestAllTypesAsText(t *testing.T) {
	address, slot, conn := typeDatabase(t)
	columns := append([]string{"id"}, fillWithAllTypes(t, conn)...)
	want := serverText(t, conn, "TABLE source")
	t.Logf("%d columns, %d rows", len(columns), len(want))
	if len(columns) < 200 || len(want) < 200 {
		t.Fatal("types or values are missing")
	}
	do(t, conn, "CREATE TABLE target (LIKE source); CREATE TABLE original AS TABLE source")
	source := dbtest.Open(t, postgres.ChangeDriver(), "source", textSchema(columns...), map[string]string{"url": address, "slot": slot})
	job := dbtest.Start(t, runSource, source.All(), t.TempDir())
	dbtest.Compare(t, "the snapshot", columns, job.Next(len(want)), want)
	do(t, conn, "DELETE FROM source; INSERT INTO source TABLE original")
	dbtest.Compare(t, "the deletions", columns, job.Next(len(want)), want)
	dbtest.Compare(t, "the insertions", columns, job.Next(len(want)), want)
	job.Stop()

	do(t, conn, "ALTER DATABASE "+slot+" SET lc_monetary = 'C'") // See TestMoney.
	must(t, writeText(t, address, columns, want))
	dbtest.Compare(t, "the target", columns, serverText(t, conn, "TABLE target"), want)
}

// writeText appends rows of text to the table target through the SQL driver.
func writeText(t *testing.T, address string, columns []string, rows []dbtest.Row) error {
	t.Helper()
	sink, err := postgres.Driver().Into(connector.Define("target", textSchema(columns...), map[string]string{"url": address}))
	must(t, err)
	j := &sinktest.Job[flow.Change[connector.Row]]{Name: "text", Staging: &sinktest.Staging{}, Subtasks: 1}
	if err := j.Start(t.Context(), sink); err != nil {
		return err
	}
	defer j.Stop()
	for _, r := range rows {
		if err := j.Write(flow.Change[connector.Row]{Row: r.Values}); err != nil {
			return err
		}
	}
	_, err = j.End(t.Context())
	return err
}

// TestMoney writes the text of money in a database whose lc_monetary is not C, if the server has such a locale.
func TestMoney(t *testing.T) {
	address, _, conn := typeDatabase(t)
	do(t, conn, "CREATE TYPE priced AS (price money); CREATE TABLE target (id int, price money, items priced[])")
	columns, want := []string{"id", "price"}, serverText(t, conn, "VALUES (1, '$1,234.56'::money), (2, '-$0.01')")
	must(t, writeText(t, address, columns, want))
	dbtest.Compare(t, "the target", columns, serverText(t, conn, "SELECT id, price FROM target"), want)

	local := len(serverText(t, conn, "SELECT FROM pg_settings WHERE name = 'lc_monetary' AND reset_val ~ '^(de|ja)_'")) > 0
	err := writeText(t, address, []string{"items"}, nil)
	if local != (err != nil) || local && !strings.Contains(err.Error(), "SET lc_monetary = 'C'") {
		t.Errorf("money in a composite type, with a local format: %t, gives %v", local, err)
	}
}
