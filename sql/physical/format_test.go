package physical_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "github.com/cockroachdb/datadriven" // defines the flag -rewrite

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

const (
	tumble = "TABLE(TUMBLE(TABLE clicks, DESCRIPTOR(at), INTERVAL '10' SECOND))"
	hop    = "TABLE(HOP(TABLE views, DESCRIPTOR(at), INTERVAL '5' SECOND, INTERVAL '10' SECOND))"
)

// goldenPlans are the statements from which -rewrite generates the files in testdata/format. Together they must use
// every operator and every message.
var goldenPlans = map[string][]query{
	"expressions": {{text: `SELECT true, 1::smallint, -2, 3.5::real, 'NaN'::double precision, -1.25, 'é"', '\xff00'::bytea, DATE '2026-01-02',
		INTERVAL '1 month 2 days 3 seconds', NULL::text, ARRAY[v, 1], CASE WHEN v > 1 THEN s ELSE 'x' END, twice(k) FROM declared`}},
	"batch_aggregate": {
		{text: `SELECT k, sum(v) FILTER (WHERE v > 0) FROM large WHERE s <> '' GROUP BY k ORDER BY 2 DESC, k LIMIT 3 OFFSET 1`},
		{text: `SELECT count(DISTINCT v), string_agg(s, ',' ORDER BY at), total(v) FROM small WHERE k > 1 GROUP BY ROLLUP (k)`},
		{text: `SELECT k FROM large LIMIT 5`},
	},
	"batch_join": {
		{text: `SELECT l.v, s.s FROM large l JOIN small s ON l.k = s.k AND s.s = 'x' WHERE l.v > (SELECT avg(v) FROM small)`},
		{text: `SELECT l.v FROM large l FULL JOIN (VALUES (1), (2)) x (k) ON l.k = x.k AND l.v > x.k`},
		{text: `WITH c AS (SELECT k, sum(v) AS v FROM large GROUP BY k) SELECT k FROM c WHERE v = (SELECT max(v) FROM c)`},
	},
	"batch_window": {
		{text: `SELECT lag(s, 2) OVER w, sum(v) OVER (w RANGE BETWEEN 1 PRECEDING AND CURRENT ROW), rank() OVER w FROM small
			WINDOW w AS (PARTITION BY k ORDER BY v)`},
		{text: `SELECT k, n, i FROM small, generate_series(1, v) WITH ORDINALITY g (n, i) UNION ALL SELECT count(*), 1, 2 FROM large`},
		{text: `SELECT * FROM (SELECT k FROM large ORDER BY v LIMIT 3) top ORDER BY k`},
	},
	"stream_aggregate": {
		{`SELECT k, count(*) FROM clicks GROUP BY k`, physical.Sink{Table: "counts", Key: []int{0}}},
		{`SELECT k, window_end, max(v) FROM ` + hop + ` GROUP BY k, window_start, window_end`,
			physical.Sink{Table: "latest", Key: []int{0}, Partitioned: true}},
		{text: `SELECT k, count(*) FROM TABLE(SESSION(TABLE clicks PARTITION BY k, DESCRIPTOR(at), INTERVAL '1' MINUTE))
			GROUP BY k, window_start, window_end`},
	},
	"stream_slices": {{text: `SELECT k, window_end, count(*) FROM ` + hop + ` GROUP BY k, window_end`}},
	"stream_time": {
		{text: `SELECT k FROM clicks WHERE at > now() - INTERVAL '1' HOUR OR v = 0`},
		{text: `SELECT k, count(*), random() FROM clicks GROUP BY k`},
		{text: `SELECT k, v FROM (SELECT k, v, row_number() OVER (PARTITION BY k ORDER BY proctime()) AS n FROM views) r WHERE n = 1`},
		{text: `SELECT k, count(*) AS n FROM views GROUP BY k ORDER BY n DESC LIMIT 3`},
	},
	"stream_order": {
		{text: `SELECT k, current_watermark(at) FROM clicks ORDER BY at, k`},
		{text: `SELECT /*+ STATE_TTL('clicks' = '1 d') */ lag(v, 2) IGNORE NULLS OVER w, sum(v) OVER (w RANGE INTERVAL '1' MINUTE PRECEDING)
			FROM clicks WINDOW w AS (PARTITION BY k ORDER BY at)`},
		{text: `SELECT /*+ STATE_TTL('c' = '1 h', 'd' = '0') */ c.v, d.v FROM clicks c LEFT JOIN views d ON c.v < d.v`},
		{text: `SELECT * FROM clicks MATCH_RECOGNIZE (PARTITION BY k ORDER BY at MEASURES FIRST(b.v, 1) AS v, sum(b.v) AS total
			AFTER MATCH SKIP TO LAST b PATTERN (a b{2,}? c) WITHIN INTERVAL '1' HOUR DEFINE b AS v > PREV(v))`},
	},
	"upserts": {{`SELECT k, count(*) FROM clicks GROUP BY k`, physical.Sink{Table: "counts", Key: []int{0}}}},
	"stream_tables": {
		{`SELECT k, v FROM upserts`, physical.Sink{Table: "changelog", Key: []int{0}, UpdateBefore: true}},
		{text: `SELECT c.v, d.s FROM clicks c JOIN upserts FOR SYSTEM_TIME AS OF c.at d ON c.k = d.k`},
		{text: `SELECT c.v, d.s FROM clicks c LEFT JOIN external FOR SYSTEM_TIME AS OF PROCTIME() d ON c.k = d.k AND c.v < d.v`},
	},
	"stream_join": {
		{text: `SELECT c.v, d.s FROM clicks c LEFT JOIN changes d ON c.k = d.k`},
		{text: `SELECT c.v, d.s FROM clicks c JOIN small d ON c.k = d.k`},
		{text: `SELECT c.v, d.s FROM clicks c JOIN changes FOR SYSTEM_TIME AS OF PROCTIME() d ON c.k = d.k`},
		{text: `SELECT c.v, d.s FROM clicks c LEFT JOIN versions FOR SYSTEM_TIME AS OF c.at d ON c.k = d.k`},
		{text: `SELECT c.v FROM clicks c JOIN views d ON c.k = d.k AND c.v < d.v AND c.at BETWEEN d.at AND d.at + INTERVAL '1' MINUTE`},
		{text: `SELECT c.v FROM ` + tumble + ` c JOIN ` + hop + ` d ON c.k = d.k AND c.window_end = d.window_end`},
	},
	"stream_rank": {
		{text: `SELECT k, v FROM changes ORDER BY v DESC LIMIT 10`},
		{text: `SELECT k FROM (SELECT k, row_number() OVER (PARTITION BY window_end ORDER BY v) AS n FROM ` + tumble + `) r WHERE n = 1`},
		{text: `SELECT k, sum(v) OVER (PARTITION BY window_end) FROM ` + tumble},
		{text: `SELECT k, lag(v) OVER (PARTITION BY at ORDER BY v) FROM clicks`},
		{text: `SELECT c.k FROM clicks c JOIN (SELECT max(v) AS v, window_start, window_end FROM ` + tumble + `
			GROUP BY window_start, window_end) m ON c.v = m.v AND c.at >= m.window_start AND c.at < m.window_end`},
	},
}

func goldenPath(name string) string { return filepath.Join("testdata", "format", name+".json") }

func golden(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(goldenPath(name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func decoded(t testing.TB, data []byte) *physical.Plan {
	t.Helper()
	p, err := physical.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func encoded(t testing.TB, p *physical.Plan) []byte {
	t.Helper()
	data, err := physical.Encode(p)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// withLines puts each operator on a line of its own. White space is not part of the format.
func withLines(data []byte) []byte {
	return append(bytes.ReplaceAll(data, []byte(`{"kind":`), []byte("\n"+`{"kind":`)), '\n')
}

// TestGoldenFormat checks that stored plans are read completely, and written again with the same bytes. It does not
// depend on what the optimizer produces today.
func TestGoldenFormat(t *testing.T) {
	used := map[physical.Kind]bool{}
	for name, queries := range goldenPlans {
		if flag.Lookup("rewrite").Value.String() == "true" {
			p := compiled(t, compile.Options{Checkpoints: strings.HasPrefix(name, "stream")}, queries...)
			if err := os.WriteFile(goldenPath(name), withLines(encoded(t, p)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		p := decoded(t, golden(t, name))
		if got := withLines(encoded(t, p)); !bytes.Equal(got, golden(t, name)) {
			t.Errorf("%s is written as\n%s", goldenPath(name), got)
		}
		for _, o := range p.Operators {
			used[o.Kind] = true
		}
	}
	for _, kind := range sourceMatches(t, kindDeclaration) {
		if !used[physical.Kind(kind)] {
			t.Errorf("no golden file has the operator %s: add a statement to goldenPlans, and run with -rewrite", kind)
		}
	}
}

const kindDeclaration = `\w+ +Kind = "(\w+)"`

// sourceMatches returns the first group of each match of a pattern in the package's source.
func sourceMatches(t *testing.T, pattern string) (all []string) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			all = append(all, string(m[1]))
		}
	}
	if len(all) < 20 {
		t.Fatalf("%s matches only %v", pattern, all)
	}
	return all
}

// TestRoundTrip checks that decoding loses nothing of what the compiler produces today.
func TestRoundTrip(t *testing.T) {
	for name, queries := range goldenPlans {
		for _, checkpoints := range []bool{false, true} {
			p := compiled(t, compile.Options{Checkpoints: checkpoints}, queries...)
			data := encoded(t, p)
			again := decoded(t, data)
			if err := compile.Resolve(t.Context(), newCatalog(), again); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got, want := again.Explain(), p.Explain(); got != want {
				t.Errorf("%s is decoded as\n%swant\n%s", name, got, want)
			}
			if got := encoded(t, again); !bytes.Equal(got, data) {
				t.Errorf("%s is encoded as\n%s\nand then as\n%s", name, data, got)
			}
			if got := encoded(t, compiled(t, compile.Options{Checkpoints: checkpoints}, queries...)); !bytes.Equal(got, data) {
				t.Errorf("%s has two different plans:\n%s\n%s", name, data, got)
			}
		}
	}
}

// An expression may be deeper than the nesting that a JSON parser accepts.
func TestDeepExpression(t *testing.T) {
	p := compiled(t, compile.Options{}, query{text: "SELECT k" + strings.Repeat(" + v", 12_000) + " FROM small"})
	if data := encoded(t, p); !bytes.Equal(encoded(t, decoded(t, data)), data) {
		t.Error("the decoded plan differs")
	}
}

// body returns the compact plan message of a stored plan.
func body(t testing.TB, data []byte) string {
	t.Helper()
	var envelope struct{ Plan json.RawMessage }
	var compact bytes.Buffer
	if err := errors.Join(json.Unmarshal(data, &envelope), json.Compact(&compact, envelope.Plan)); err != nil {
		t.Fatal(err)
	}
	return compact.String()
}

// sealed returns a stored plan with a valid envelope.
func sealed(body string) []byte {
	sum := crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli))
	return fmt.Appendf(nil, `{"format":"weir-sql-plan","version":1,"checksum":"%08x","plan":%s}`, sum, body)
}

func TestDecodeRejects(t *testing.T) {
	data := golden(t, "stream_aggregate")
	valid := body(t, data)
	decoded(t, sealed(valid))
	replaced := func(in, old, with string) string {
		if !strings.Contains(in, old) {
			t.Fatalf("the plan has no %s", old)
		}
		return strings.Replace(in, old, with, 1)
	}
	inEnvelope := func(old, with string) []byte { return []byte(replaced(string(data), old, with)) }
	inPlan := func(old, with string) []byte { return sealed(replaced(valid, old, with)) }
	for _, c := range []struct {
		data []byte
		want string
	}{
		{nil, "unexpected end"},
		{data[:len(data)/2], "unexpected end"},
		{append(bytes.Clone(data), "{}"...), "after top-level value"},
		{make([]byte, physical.MaxEncodedSize+1), "the limit is"},
		{inEnvelope(`"weir-sql-plan"`, `"other"`), `its format is "other"`},
		{inEnvelope(`"version":1`, `"version":0`), "version 0 is unknown"},
		{inEnvelope(`"version":1`, `"version":2,"new":1`), "format version 2, and this release reads up to version 1; upgrade Weir"},
		{inEnvelope(`"version":1`, `"version":1,"new":1`), `unknown field "new"`},
		{inEnvelope(`"count"`, `"sum"`), "checksum does not match"},
		{inPlan(`"kind":"GroupAggregate"`, `"kind":"SortAggregate"`), `unknown operator "SortAggregate"`},
		{inPlan(`"function":"count"`, `"function":"count","approximate":true`), `spec.aggregates.0: unknown field "approximate"`},
		{inPlan(`"exchange":"hash"`, `"exchange":"range"`), `unknown value "range"`},
		{inPlan(`"type":"bigint"`, `"type":"hugeint"`), `unknown type "hugeint"`},
		{inPlan(`"type":"bigint"`, `"type":"bigint`+strings.Repeat("[]", 1000)+`"`), "unknown type"},
		{inPlan(`"from":0`, `"from":1000`), "index out of range"},
		{inPlan(`"index":0`, `"index":1000`), "index out of range"},
		{inPlan(`"index":0`, `"index":-1`), "negative"},
		{inPlan(`"index":0`, `"index":"0"`), "not a number"},
		{inPlan(`"expression":[`, `"expression":[{"op":"call","function":"+","operands":2,"type":"bigint"},`), "lacks operands"},
		{inPlan(`"expression":[`, `"expression":[{"op":"constant","type":"bigint"},`), "surplus operands"},
		{inPlan(`"expression":[`, `"expression":[{"op":"constant","type":"bigint"},`+
			strings.Repeat(`{"op":"call","function":"-","operands":1,"type":"bigint"},`, 100_001)), "nested too deeply"},
		{sealed(`{"operators":[]}`), "there is no sink"},
		{sealed(`{"operators":[{"kind":"Sink"}]}`), "wrong number of inputs"},
	} {
		_, err := physical.Decode(c.data)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
		if newer := errors.Is(err, physical.ErrNewerFormat); newer != strings.Contains(c.want, "upgrade") {
			t.Errorf("%v is ErrNewerFormat: %t", err, newer)
		}
	}
}

// use checks that a plan that was accepted can be explained, resolved and stored again.
func use(t *testing.T, data []byte) (accepted bool) {
	p, err := physical.DecodeBody(data)
	if err != nil {
		return false
	}
	p.Explain()
	again := encoded(t, p)
	if !bytes.Equal(encoded(t, decoded(t, again)), again) {
		t.Errorf("the encoding of %s is not stable", data)
	}
	_ = compile.Resolve(t.Context(), newCatalog(), p) // It may fail, but must not panic.
	return true
}

func FuzzDecode(f *testing.F) {
	for name := range goldenPlans {
		f.Add([]byte(body(f, golden(f, name))))
		f.Add(golden(f, name))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = physical.Decode(data) // It may fail, but must not panic.
		use(t, data)
	})
}

// TestDamagedFields removes and changes each distinct field of the golden plans, which reaches the validation more
// reliably than random bytes do.
func TestDamagedFields(t *testing.T) {
	seen, accepted, rejected := map[string]bool{}, 0, 0
	for name := range goldenPlans {
		var root any
		d := json.NewDecoder(strings.NewReader(body(t, golden(t, name))))
		d.UseNumber()
		if err := d.Decode(&root); err != nil {
			t.Fatal(err)
		}
		eachField(root, "", func(path string, object map[string]any, key string) {
			if seen[path] {
				return
			}
			seen[path] = true
			original := object[key]
			for _, damaged := range []any{nil, 7, []any{map[string]any{}}} {
				object[key] = damaged
				data, err := json.Marshal(root)
				if err != nil {
					t.Fatal(err)
				}
				if use(t, data) {
					accepted++
				} else {
					rejected++
				}
			}
			object[key] = original
		})
	}
	if accepted < 100 || rejected < 500 {
		t.Errorf("%d damaged plans were accepted and %d rejected", accepted, rejected)
	}
}

// eachField calls f for each field of a JSON value. Fields with the same meaning have the same path.
func eachField(v any, path string, f func(path string, object map[string]any, key string)) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			eachField(element, path, f)
		}
	case map[string]any:
		if v["op"] != nil {
			path = fmt.Sprint(v["op"])
		}
		for key, value := range v {
			at := path + "." + key
			if key == "spec" || key == "inputs" {
				at += fmt.Sprint(v["kind"])
			}
			f(at, v, key)
			eachField(value, at, f)
		}
	}
}

func TestResolve(t *testing.T) {
	data := encoded(t, compiled(t, compile.Options{}, query{text: "SELECT twice(k), s FROM small"}))
	for want, change := range map[string]func(*catalog, *testTable){
		`table small no longer has the column "s"`: func(_ *catalog, t *testTable) { t.schema.Columns[2].Name = "other" },
		`column "k" of table small has changed its type from bigint to text`: func(_ *catalog, t *testTable) {
			t.schema.Columns[0].Type = table.Text.Of()
		},
		`column "k" of table small was NOT NULL`: func(_ *catalog, t *testTable) { t.schema.Columns[0].Optional = true },
		"table small was bounded":                func(_ *catalog, t *testTable) { t.properties.Unbounded = true },
		"table small was append-only":            func(_ *catalog, t *testTable) { t.properties.Retracting = true },
		`"small"`:                                func(c *catalog, _ *testTable) { delete(c.tables, "small") },
		"function twice is no longer registered": func(c *catalog, _ *testTable) { delete(c.functions, "twice") },
		"function twice has changed its signature": func(c *catalog, _ *testTable) {
			c.functions["twice"].Result.Type = table.Text.Of()
		},
	} {
		c := newCatalog()
		change(c, c.tables["small"])
		if err := compile.Resolve(t.Context(), c, decoded(t, data)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %s", err, want)
		}
	}

	// Columns are found by name, wherever they are now.
	c, p := newCatalog(), decoded(t, data)
	slices.Reverse(c.tables["small"].schema.Columns)
	if err := compile.Resolve(t.Context(), c, p); err != nil {
		t.Fatal(err)
	}
	if got := p.Scans()[0].Projection; !slices.Equal(got, []int{3, 1}) {
		t.Errorf("the scan reads the columns %v, want [3 1]", got)
	}
	if f := p.Operators[1].Node.(*logical.Project).Items[0].Expr.(*logical.Call).UDF; f.Impl != "twice" {
		t.Errorf("the function is implemented by %v", f.Impl)
	}
}

// TestSpecification checks that the format's page mentions every operator and every field.
func TestSpecification(t *testing.T) {
	page, err := os.ReadFile("../../docs/format/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	names := sourceMatches(t, `(?:field|label)\(m, "(\w+)"`)
	for _, name := range append(names, sourceMatches(t, kindDeclaration)...) {
		if !bytes.Contains(page, []byte("`"+name+"`")) && !bytes.Contains(page, []byte(`"`+name+`"`)) {
			t.Errorf("docs/format/sql.md does not mention %s", name)
		}
	}
}
