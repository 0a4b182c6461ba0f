package session

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/sql/session/host"
)

func explained(t *testing.T, s *Session, text string) string {
	t.Helper()
	lines, err := s.ask(t, text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return strings.Join(lines, "\n")
}

func TestExplainAnalyze(t *testing.T) {
	t.Chdir("testdata")
	const query = "SELECT city, count(*) FROM 'people.csv' WHERE age > 40 GROUP BY city ORDER BY city LIMIT 2"
	s := &Session{Options: Options{Parallelism: 2}}
	text := explained(t, s, "EXPLAIN ANALYZE "+query)
	for operator, counted := range map[string]string{
		"TableScan":     "SELECT count(*) FROM 'people.csv'",
		"Filter":        "SELECT count(*) FROM 'people.csv' WHERE age > 40",
		"HashAggregate": "SELECT count(*) FROM (SELECT DISTINCT city FROM 'people.csv' WHERE age > 40) c",
		"Sink":          "SELECT 2",
	} {
		want := `(?m)^ *` + operator + `.*\(rows=` + explained(t, s, counted) + ` time=\d+\.\d ms\)$`
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("no line matches %s:\n%s", want, text)
		}
	}
	measurements := regexp.MustCompile(`  \(rows=.*\)|\n(planning|execution) time: .* ms`)
	if got, want := measurements.ReplaceAllString(text, ""), explained(t, s, "EXPLAIN "+query); got != want {
		t.Errorf("without its measurements, the plan is\n%s\nwant\n%s", got, want)
	}

	// Time is attributed to the operator that spends it.
	text = explained(t, s, "EXPLAIN ANALYZE SELECT count(*) FROM generate_series(1, 200000) g (n) WHERE md5(n::text) LIKE '%a%'")
	if !regexp.MustCompile(`Filter .* time=[1-9]`).MatchString(text) {
		t.Errorf("the filter took less than a millisecond:\n%s", text)
	}
}

func TestExplainRejects(t *testing.T) {
	t.Chdir("testdata")
	out := filepath.Join(t.TempDir(), "out")
	define := "CREATE TABLE o (a bigint) WITH (connector = 'file', path = '" + out + "', format = 'json');"
	for text, want := range map[string]string{
		"EXPLAIN ANALYZE SELECT * FROM 'people.csv'":              "reads an unbounded table",
		"EXPLAIN ANALYZE INSERT INTO o SELECT 1":                  "runs only queries",
		"EXPLAIN SHOW TABLES":                                     "has no plan",
		"EXPLAIN INSERT INTO o SELECT count(*) FROM 'people.csv'": "table o is append-only",
	} {
		s := &Session{}
		s.testing.endless = true
		if _, err := s.ask(t, define+text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
	explained(t, &Session{}, define+"EXPLAIN INSERT INTO o SELECT 1")
	if _, err := os.Stat(out); !os.IsNotExist(err) {
		t.Errorf("EXPLAIN has created the table's folder: %v", err)
	}
}

// The job graph of a statement set has the operators that EXPLAIN prints, under the same names, and one source.
func TestExplainMatchesJobGraph(t *testing.T) {
	definition, driver := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl'", "", 1)
	definition += `CREATE TABLE totals (person bigint, n bigint, PRIMARY KEY (person) NOT ENFORCED) WITH (connector = 'blackhole');
		CREATE TABLE large (id bigint) WITH (connector = 'blackhole');`
	const set = `STATEMENT SET BEGIN INSERT INTO totals SELECT person, count(*) FROM orders GROUP BY person;
		INSERT INTO large SELECT id FROM orders WHERE amount > 100; END`
	newSession := func() *Session {
		s := &Session{Options: Options{State: t.TempDir(), Drivers: []connector.Driver{driver, blackhole.Driver()}}}
		s.testing.live = true
		return s
	}
	text := explained(t, newSession(), definition+"EXPLAIN "+set)
	var printed, built []string
	for _, m := range regexp.MustCompile(`(?m)^ *(?:@\d+ )?([A-Z]\w+)`).FindAllStringSubmatch(text, -1) {
		if m[1] != "Reused" {
			printed = append(printed, m[1])
		}
	}
	job, err := newSession().PrepareJob(t.Context(), definition+"EXECUTE "+set, host.Options{State: host.State{Location: t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range job.Plan.Graph.Operators {
		switch name, _, _ := strings.Cut(o.Name, " "); name {
		case "ToRecords": // It is a part of the sink.
		case "LocalAggregate": // It also partitions its output.
			built = append(built, name, "Exchange")
		default:
			built = append(built, name)
		}
	}
	slices.Sort(printed)
	slices.Sort(built)
	if !slices.Equal(built, printed) || strings.Count(text, "TableScan") != 1 {
		t.Errorf("the job graph has %v, and the plan is\n%s", built, text)
	}
	for _, want := range []string{"Sink totals key=[person#0]", "UpsertMaterialize", "Sink large", "Reused @1"} {
		if !strings.Contains(text, want) {
			t.Errorf("the plan lacks %q:\n%s", want, text)
		}
	}
}
