//go:build integration

package pgwire

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// dateSpellings returns valid and invalid texts: each part alone, each abbreviation of a zone, and random combinations.
func dateSpellings(t *testing.T, postgres *pgx.Conn) []string {
	dates := strings.Split("2024-01-05|2024-1-5|2024/07/05|2024.01.05|1/5/2024|13/5/2024|5/13/2024|05.01.2024|1-5-24|01/02/03|1/2/69|70/1/2|"+
		"5 Jan 2024|Jan 5, 2024|05-Jan-2024|Jan-05-2024|2024-Jan-05|99-Jan-08|08-Jan-99|Jan-08-99|January 8 99|8 SEPT 24|2024 March 10|"+
		"Fri, 05 Jan 2024|Sunday, November 3, 2024|05/Jan/2024|5Jan2024|20240105|240105|2024.060|2024-366|J2451187|1 5 2024|12345-01-05|0099-01-05|"+
		"2024-02-30|2/29/2023|2/29/2024|31 Apr 2024|Jan 2024|5 Foo 2024|1/5|45292|1/5/2024 AD|Jan. 5, 2024|5th Jan 2024|2005-07-01", "|")
	clocks := strings.Split("| 10:00| 1:30:00| 2:30| 1:2:3|T10:20:30| 10:20:30.1234565| 10:00 PM| 12:05am| 12:00 pm| 13:00 PM| 24:00| 24:01| 23:59:60|"+
		" 10:61| 102030| 1020|T102030.5| 20:30.5| at 4:05|, 10:00:00 AM| allballs", "|")
	zones := strings.Split("|||| Z| +2| -0800| +05:30| -03:30:15| UTC| est| CEST| MSK| America/New_York| europe/berlin| Japan| UTC+3| EST5|"+
		" MET DST| Mars/Olympus| +25", "|")
	all := append([]string{"", "epoch", "2024-07-05 10:00 EST5EDT", "Fri Jan 5 10:00:00 2024", "Fri Jan 05 10:00:00 PST 2024", "10:00 Jan 5 2024", "10:00 1/5/2024",
		"20240105T102030Z", "20240105T102030-08", "J2451187.5", "1/5/2024 10:00-08", "04:05:06-08:00", "040506+0730", "2005-07-01 10:00 MSK"}, dates...)
	all = append(all, clocks...)
	abbreviated := must(postgres.Query(t.Context(), "SELECT '2020-01-05 10:00 ' || abbrev FROM pg_timezone_abbrevs WHERE abbrev <> 'LMT'"))(t)
	all = append(all, must(pgx.CollectRows(abbreviated, pgx.RowTo[string]))(t)...)
	r := rand.New(rand.NewPCG(1, 1))
	for range 3000 {
		all = append(all, dates[r.IntN(len(dates))]+clocks[r.IntN(len(clocks))]+zones[r.IntN(len(zones))])
	}
	return all
}

// TestDateInputInPostgreSQL compares casts, COPY, literals and parameters with PostgreSQL, in each date order.
func TestDateInputInPostgreSQL(t *testing.T) {
	postgres := connect(t, newPostgreSQLDatabase(t))
	weir := connect(t, startServer(t, Options{}).url)
	rows := func(c *pgx.Conn, format string, args ...any) [][]string {
		t.Helper()
		return must(lastResult(t.Context(), c.PgConn(), fmt.Sprintf(format, args...)))(t)
	}
	load := func(c *pgx.Conn, table, typ string, values []string) {
		t.Helper()
		var data strings.Builder
		for i, v := range values {
			fmt.Fprintf(&data, "%d\t%s\n", i, v)
		}
		rows(c, "DROP TABLE IF EXISTS %s; CREATE TABLE %[1]s (id int, v %s)", table, typ)
		must(c.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()), "COPY "+table+" FROM STDIN"))(t)
	}
	texts := dateSpellings(t, postgres)
	load(postgres, "texts", "text", texts)
	load(weir, "texts", "text", texts)
	for _, typ := range []string{"date", "time", "timestamp", "timestamptz"} {
		rows(postgres, `CREATE OR REPLACE FUNCTION attempt(v text) RETURNS text LANGUAGE plpgsql
			AS $$ BEGIN RETURN v::%s::text; EXCEPTION WHEN data_exception THEN RETURN 'invalid'; END $$`, typ)
		for _, order := range []string{"MDY", "DMY", "YMD"} {
			const settings = "SET TimeZone = 'America/New_York'; SET DateStyle = 'ISO, %s';"
			want := rows(postgres, settings+"SELECT attempt(v) FROM texts ORDER BY id", order)
			got := rows(weir, settings+"SELECT coalesce(try_cast(v AS %s)::text, 'invalid') FROM texts ORDER BY id", order, typ)
			check := func(form, text, got, want string) {
				if got != want {
					t.Errorf("%s of %q as %s in %s: got %s, want %s", form, text, typ, order, got, want)
				}
			}
			var valid, values []string
			for i, text := range texts {
				if want[i][0] != "invalid" || typ != "time" { // Weir takes the time of any timestamp, and PostgreSQL only of some.
					check("cast", text, got[i][0], want[i][0])
				}
				if want[i][0] != "invalid" && got[i][0] != "invalid" {
					valid = append(valid, text)
					values = append(values, want[i][0])
				}
			}
			if len(valid) < 500 {
				t.Fatalf("only %d texts are a valid %s", len(valid), typ)
			}
			load(weir, "copied", typ, valid)
			copied := rows(weir, "SELECT v::text FROM copied ORDER BY id")
			for i, text := range valid {
				check("COPY", text, copied[i][0], values[i])
				if i >= 50 && i%50 != 0 {
					continue
				}
				query := fmt.Sprintf(`SELECT '%s'::%s::text, $1::%[2]s::text, ('{"%[1]s"}'::%[2]s[])[1]::text`, text, typ)
				result := weir.PgConn().ExecParams(t.Context(), query, [][]byte{[]byte(text)}, nil, nil, nil).Read()
				if result.Err != nil {
					t.Fatalf("%s: %v", query, result.Err)
				}
				for j, form := range []string{"literal", "parameter", "array"} {
					check(form, text, string(result.Rows[0][j]), values[i])
				}
			}
		}
	}
}
