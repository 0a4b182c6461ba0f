package session

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// pushdownFiles writes Parquet files of 12 rows each, whose values grow from file to file.
func pushdownFiles(t *testing.T) (path string) {
	t.Helper()
	dir := t.TempDir()
	for part := range 6 {
		err := run(t.Context(), t, fmt.Sprintf(`CREATE TABLE o (i int, b bigint, n numeric(8,2), r real, f double precision, s text, d date,
				ts timestamp, tz timestamptz, flag boolean) WITH (connector = 'file', path = '%s/%d/', format = 'parquet');
			INSERT INTO o SELECT nullif(x, 7), x, x / 4.0, x / 10.0, CASE x %% 17 WHEN 3 THEN 'NaN'::float8 WHEN 0 THEN '-0' ELSE x / 2.0 END,
				CASE WHEN x < 30 THEN chr(104 + x / 4) || (ARRAY['', 'a', '%%', ' '])[1 + (x + 24) %% 4] END, DATE '1970-01-01' + x::int,
				TIMESTAMP '1970-01-01' + x * INTERVAL '12' HOUR, TIMESTAMP '1970-01-01' + x * INTERVAL '1' HOUR, nullif(x > 0, x = 5)
			FROM (SELECT g::int AS x FROM generate_series(%d, %d) AS s (g)) AS v`, dir, part, 12*part-24, 12*part-13),
			&Session{Options: Options{Parallelism: 1}})
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir + "/*/*.parquet"
}

// randomCondition returns a condition on one column, with constants and casts of various types.
func randomCondition(r *rand.Rand) string {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	n := func() int { return r.IntN(76) - 26 }
	var column string
	var constant func() string
	switch r.IntN(7) {
	case 0, 1, 2:
		column = one("i", "b", "n", "r", "f", "i::bigint", "b::int", "i::numeric", "i::float8", "n::numeric(8,1)", "n::int",
			"r::float8", "f::real")
		constant = func() string {
			return one(fmt.Sprint(n()), fmt.Sprint(n()/3), fmt.Sprintf("%d.5", n()/2), fmt.Sprintf("%d.1::real", n()/10),
				"0", "'NaN'::float8", "NULL")
		}
	case 3:
		column, constant = "s", func() string { return fmt.Sprintf("'%c%s'", 104+n()/4, one("", "a", " ", "%")) }
		if r.IntN(2) == 0 {
			return "s " + one("LIKE ", "LIKE ", "NOT LIKE ", "ILIKE ") + one(constant(), constant()+" || '%'", `'j\%'`, "'_a'")
		}
	case 4, 5:
		column = one("d", "ts", "tz", "d::timestamp", "ts::date", "tz::timestamp")
		constant = func() string {
			return one(fmt.Sprintf("DATE '1970-01-01' + %d", n()/2), fmt.Sprintf("TIMESTAMP '1970-01-01' + %d * INTERVAL '6' HOUR", n()),
				"TIMESTAMPTZ '1970-01-01 02:00+02'")
		}
	default:
		return one("flag", "NOT flag", "flag IS TRUE", "flag IS NOT TRUE", "flag IS NULL", "flag = false")
	}
	compare := one("=", "=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM")
	return one("", "", "NOT ") + "(" + one(column+" "+compare+" "+constant(), constant()+" "+compare+" "+column,
		column+" "+compare+" "+constant(), column+" IN ("+constant()+", "+constant()+")",
		column+" = "+constant()+" OR "+column+" = "+constant(),
		column+" BETWEEN "+constant()+" AND "+constant(), column+" IS NULL") + ")"
}

// trusting is a connector over Parquet files that evaluates the conditions of an equivalent predicate instead of its
// row filter, as a database does, and records the requests.
type trusting struct {
	*file.Table
	properties table.Properties
	mu         sync.Mutex
	requests   []table.ScanRequest
}

func (c *trusting) Properties() table.Properties { return c.properties }

func (c *trusting) Supports(p table.Predicate) table.Support {
	switch {
	case p.Equivalent:
		return table.Exact
	case len(p.Conditions) > 0:
		return table.Inexact
	}
	return table.Unsupported
}

func (c *trusting) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, r)
	own, schema := table.ScanRequest{Columns: r.Columns, Limit: r.Limit}, c.Schema()
	for _, p := range r.Predicates {
		for _, w := range p.Conditions {
			of, err := table.PredicateOf(w, schema.Columns[schema.Find(w.Column)].Type)
			if err != nil {
				panic(err)
			}
			own.Predicates = append(own.Predicates, of)
		}
	}
	return c.Table.Source(own)
}

func trustingSession(t *testing.T, path string) (*Session, *trusting) {
	t.Helper()
	files, err := file.OpenTable(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	c := &trusting{Table: files}
	open := func(context.Context, *connector.Definition) (connector.Table, error) { return c, nil }
	return &Session{Options: Options{Parallelism: 1, Drivers: []connector.Driver{{Name: "trusting", Open: open}}}}, c
}

// TestPushdownKeepsResults compares random conditions over tables that accept pushdown with a table in memory.
func TestPushdownKeepsResults(t *testing.T) {
	path := pushdownFiles(t)
	s, c := trustingSession(t, path)
	if _, err := s.ask(t, "CREATE TABLE kept AS SELECT * FROM '"+path+"'; CREATE TABLE remote WITH (connector = 'trusting')"); err != nil {
		t.Fatal(err)
	}
	const rounds = 300
	r, partial := rand.New(rand.NewPCG(31, 5)), 0
	for range rounds {
		where := randomCondition(r)
		if r.IntN(4) == 0 {
			where += " AND " + randomCondition(r)
		}
		var want []string
		for i, from := range []string{"kept", "'" + path + "'", "remote"} {
			got, err := s.ask(t, "SELECT b FROM "+from+" WHERE "+where)
			slices.Sort(got)
			if i == 0 {
				want = got
			}
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s WHERE %s: %v %s", from, where, err, difference(got, want))
			}
		}
		if len(want) > 0 && len(want) < 72 {
			partial++
		}
	}
	pushed := slices.DeleteFunc(c.requests, func(r table.ScanRequest) bool { return len(r.Predicates) == 0 })
	if partial < rounds/2 || len(pushed) < rounds/4 {
		t.Errorf("of %d conditions, only %d select a part of the table, and %d are pushed down", rounds, partial, len(pushed))
	}
}

func TestScanRequests(t *testing.T) {
	s, c := trustingSession(t, pushdownFiles(t))
	_, err := s.ask(t, `CREATE TABLE remote WITH (connector = 'trusting');
		CREATE TABLE narrow (b int, n numeric(8,1), d timestamp) WITH (connector = 'trusting');
		CREATE TABLE timed (b bigint, ts timestamp, WATERMARK FOR ts AS ts) WITH (connector = 'trusting')`)
	if err != nil {
		t.Fatal(err)
	}
	const windows = "SELECT count(*) FROM TABLE(TUMBLE(TABLE timed, DESCRIPTOR(ts), INTERVAL '1' DAY)) " +
		"WHERE b = 5 GROUP BY window_start, window_end"
	for _, test := range []struct {
		query, request, explained string
		unbounded, retracting     bool
	}{
		{query: "SELECT s FROM remote WHERE b = 5 LIMIT 2 OFFSET 1", request: "[s] [b = 5] 3",
			explained: "columns=[s] filter=[(b#0 = bigint '5')] limit=3"},
		{query: "SELECT b FROM remote WHERE s LIKE 'j%' LIMIT 2", request: `[b s] [s >= "j" s < "k"] 0`, explained: "inexact_filter=[like(s#0, "},
		{query: "SELECT s FROM remote WHERE b % 2 = 0 AND i > 1 + 2 LIMIT 2", request: "[b s] [i > 3] 0"},
		{query: "SELECT s FROM remote ORDER BY s LIMIT 2", request: "[s] [] 0"},
		{query: "SELECT count(*) FROM remote WHERE f > 1 LIMIT 1", request: "[f] [] 0"},
		{query: "SELECT count(*) FROM remote WHERE b < random()", request: "[b] [] 0"},
		// The casts of CREATE TABLE: only the one that rounds prevents pushdown.
		{query: "SELECT b FROM narrow WHERE b = 5 AND d = '1970-01-06' AND n = 1.3",
			request: "[b n] [b = 5 d = 1970-01-06 00:00:00 +0000 UTC] 0"},
		{query: "SELECT s FROM remote WHERE b = 5 LIMIT 2", request: "[s] [b = 5] 0", unbounded: true},
		// A changelog must deliver the update that moves a row out of the filter.
		{query: "SELECT s FROM remote WHERE b = 5", request: "[b s] [] 0", unbounded: true, retracting: true},
		{query: windows, request: "[b ts] [] 0", unbounded: true},
	} {
		c.requests, c.properties = nil, table.Properties{Unbounded: test.unbounded, Retracting: test.retracting}
		if _, err := s.ask(t, test.query); err != nil || len(c.requests) != 1 {
			t.Fatalf("%s: %v, with %d scans", test.query, err, len(c.requests))
		}
		r, conditions := c.requests[0], []table.Condition{}
		for _, p := range r.Predicates {
			conditions = append(conditions, p.Conditions...)
		}
		if got := fmt.Sprint(r.Columns, conditions, r.Limit); got != test.request {
			t.Errorf("%s requests %s, want %s", test.query, got, test.request)
		}
		if plan, err := s.ask(t, "EXPLAIN "+test.query); err != nil || !strings.Contains(strings.Join(plan, "\n"), test.explained) {
			t.Errorf("EXPLAIN %s lacks %s: %v\n%s", test.query, test.explained, err, strings.Join(plan, "\n"))
		}
	}
}

// TestStoredPlanKeepsInferredTypes resolves a plan after a file was added from which other types would be inferred.
func TestStoredPlanKeepsInferredTypes(t *testing.T) {
	dir := filepath.Dir(writeLines(t, "b.jsonl", []string{`{"n":1}`}))
	q, err := parse.ParseQuery("SELECT n FROM '" + dir + "'")
	if err != nil {
		t.Fatal(err)
	}
	s := &Session{}
	p, err := compile.Compile(t.Context(), s, []compile.Statement{{Query: q}}, compile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	stored, err := physical.Encode(p)
	if err == nil {
		p, err = physical.Decode(stored)
	}
	if err = errors.Join(err, os.WriteFile(filepath.Join(dir, "a.jsonl"), []byte(`{"n":"text"}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := compile.Resolve(t.Context(), s, p); err != nil || p.Scans()[0].Columns()[0].Type.Kind != table.Int64 {
		t.Errorf("the plan reads %v: %v", p.Scans()[0].Columns(), err)
	}
}
