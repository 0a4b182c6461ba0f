package session

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

const nestedTables = `CREATE TABLE e (r ROW<City text, n int>, m MAP<text, int>) WITH (connector = 'file', path = 'e', format = 'json', follow = '1 s');
	CREATE TABLE o (k text PRIMARY KEY, n bigint) WITH (connector = 'changes');
	CREATE TABLE renamed (r ROW<x text, y int> PRIMARY KEY) WITH (connector = 'changes');`

// nestedJob returns the SQL of an INSERT over nestedTables.
func nestedJob(t *testing.T, insert string) jobSQL {
	t.Helper()
	write := func(*connector.Definition) (operator.Sink[connector.Message], error) {
		return collect.New[connector.Message](), nil
	}
	s := &Session{Options: Options{Drivers: []connector.Driver{{Name: "changes", Takes: flow.AllChanges, Write: write}}}}
	if err := run(t.Context(), t, nestedTables, s); err != nil {
		t.Fatal(err)
	}
	statements, err := parse.Parse(insert)
	if err != nil {
		t.Fatal(err)
	}
	return jobSQL{session: s, digest: insert, compile: func(o compile.Options) (*physical.Plan, error) {
		return s.compileInserts(t.Context(), []*parse.Insert{statements[0].(*parse.Insert)}, o)
	}}
}

// A job that an earlier release has started keeps its state when it is edited, although fields are now read differently.
func TestEditOfJobWithRowsAsText(t *testing.T) {
	t.Chdir(t.TempDir())
	const insert = "INSERT INTO o SELECT r.city, sum(r.n + m['k']) FROM e GROUP BY r.city"
	for _, c := range []struct {
		stored compile.Options
		noted  bool
	}{{compile.Options{}, false}, {compile.Options{RowsAsText: true}, true}, {version1Options(), true}} {
		text := insert
		if c.stored.Rules.Version1 {
			text = strings.Replace(insert, " + m['k']", "", 1)
		}
		p, err := nestedJob(t, text).plan(c.stored)
		if err != nil {
			t.Fatal(err)
		}
		stored := &version{evolve.Query{Digest: "before the edit", Version1: c.stored.Rules.Version1}, p}
		_, result, err := nestedJob(t, text).continueFrom(t.Context(), stored, evolve.Options{Generation: 1})
		if err != nil {
			t.Fatal(err)
		}
		noted := len(result.Effects) > 0 && result.Effects[len(result.Effects)-1].Text == rowsAsTextNote
		if result.Losses() > 0 || len(result.Dropped) > 0 || noted != c.noted {
			t.Errorf("with %+v, the edit drops %v and has the effects %v", c.stored, result.Dropped, result.Effects)
		}
	}
}

// The ids of version 1 are hashes of expressions, which must therefore be compiled as they were then.
func TestVersion1HasNoNestedOperators(t *testing.T) {
	t.Chdir(t.TempDir())
	for insert, want := range map[string]string{
		"INSERT INTO o SELECT r.city, sum(r.n) FROM e GROUP BY r.city": "->>",
		"INSERT INTO renamed SELECT DISTINCT ON (r) r FROM e":          "",
	} {
		p, err := nestedJob(t, insert).plan(version1Options())
		if err != nil {
			t.Fatal(err)
		}
		var plan string
		for _, o := range p.Operators {
			if o.Node != nil {
				plan += o.Node.Describe() + "\n"
			}
		}
		if strings.Contains(plan, "canonical") || strings.Contains(plan, "name fields") || !strings.Contains(plan, want) {
			t.Errorf("%s has the plan\n%s", insert, plan)
		}
	}
}

func TestDistinctOnRowInStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newEditedJob(t)
		script := followed("e", "e", "r ROW<a int>, v int") +
			"CREATE TABLE o (a int PRIMARY KEY, n bigint) WITH (connector = 'changes');" +
			"INSERT INTO o SELECT r.a, count(*) FROM (SELECT DISTINCT ON (r) r, v FROM e ORDER BY v) d GROUP BY r"
		j.add("e", `{"r":{"a":1},"v":2}`, `{"r":{"a":2},"v":2}`)
		j.mustRun(script, false)
		j.add("e", `{"r":{"A":"1"},"v":1}`, `{"r":{"a":2,"z":0},"v":3}`)
		j.mustRun(script, false)
		j.want("", "1 1, 2 1")
	})
}

func TestExplainNested(t *testing.T) {
	t.Chdir(t.TempDir())
	s := Session{Options: Options{Drivers: []connector.Driver{{Name: "changes"}}}}
	rows, err := ask(t, nestedTables+"EXPLAIN SELECT r, sum(r.n), max(m['k']) FROM e GROUP BY r", s)
	plan := strings.Join(rows, "\n")
	for _, want := range []string{"canonical(r#0 as row<City text, n integer>)", `r#0."n"::integer`, "[text 'k']::integer"} {
		if err != nil || !strings.Contains(plan, want) || strings.ContainsAny(plan, "\x00") || strings.Contains(plan, `"Kind"`) {
			t.Errorf("the plan lacks %s, or has internal text: %v\n%s", want, err, plan)
		}
	}
}

func TestHeaderOfTwoRows(t *testing.T) {
	book, err := os.ReadFile("testdata/two_row_header.xlsx")
	t.Chdir(t.TempDir())
	if err == nil {
		err = os.WriteFile("h.xlsx", book, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	runCases(t, `SELECT * FROM 'h.xlsx'
		! if this row has the column names, set skip = 1

		SELECT count(*) FROM read_xlsx('h.xlsx', skip = 1)
		> 4`)
}

func TestCopyJobName(t *testing.T) {
	for path, want := range map[string]string{
		"/data/out/":                          "copy-to-data-out",
		"s3://me:secret@bucket/a.b/?token=x/": "copy-to-bucket-a-b",
		"./":                                  "copy-to-",
		"données/":                            "copy-to-donn-es-",
		strings.Repeat("long/", 40):           "copy-to-long-",
	} {
		job, err := (&Session{}).DescribeJob("COPY (SELECT 1 a) TO '" + path + "'")
		if err != nil {
			t.Fatal(err)
		}
		if checksum := strings.HasSuffix(want, "-"); job.Name != want && !(checksum && strings.HasPrefix(job.Name, want)) || CheckJobName(job.Name) != nil {
			t.Errorf("the job of a COPY to %s is named %s, want %s", path, job.Name, want)
		}
	}
}
