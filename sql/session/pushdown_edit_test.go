package session

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// TestEditOfPushedPredicate widens the filter that a finished scan of a lookup table has applied.
func TestEditOfPushedPredicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newEditedJob(t)
		err := run(t.Context(), t, `CREATE TABLE u (k text, level int) WITH (connector = 'file', path = '`+j.dir+`/u/', format = 'parquet');
			INSERT INTO u VALUES ('a', 1), ('b', 2)`, &Session{})
		if err != nil {
			t.Fatal(err)
		}
		script := followed("e", "e", "k text, v int") + `CREATE TABLE o (k text, v int) WITH (connector = 'changes');
			INSERT INTO o SELECT k, v FROM e JOIN '$DIR/u/' AS u USING (k) WHERE level < 2`
		j.add("e", event("a", 1, 0), event("b", 2, 0))
		j.mustRun(script, false)
		j.want("", "a 1")
		j.add("e", event("a", 3, 0), event("b", 4, 0))
		j.mustRun(strings.Replace(script, "level < 2", "level < 3", 1), true)
		j.want("", "a 1, a 3, b 4")
	})
}

// TestEditOfPredicateOverFollowedTable resumes at the same snapshot with a predicate on another column.
func TestEditOfPredicateOverFollowedTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newEditedJob(t)
		j.drivers = []connector.Driver{iceberg.Driver()}
		lake := "CREATE TABLE l (k text, v int, w int) WITH (connector = 'iceberg', path = '" + j.dir + "/l', follow = '500 ms');"
		add := func(rows string) {
			if err := run(t.Context(), t, lake+"INSERT INTO l VALUES "+rows, &Session{Options: Options{Drivers: j.drivers}}); err != nil {
				t.Fatal(err)
			}
		}
		script := lake + "CREATE TABLE o (k text) WITH (connector = 'changes'); INSERT INTO o SELECT k FROM l WHERE "
		add("('a', 1, 1)")
		add("('b', 2, 1)")
		j.mustRun(script+"v = 1", false)
		add("('c', 2, 1), ('d', 1, 2)")
		j.mustRun(script+"w = 1", false)
		j.want("", "a, c")
	})
}

// TestVersion1IDsOverJSONFiles derives the operator ids that release 9ad30845 gave a job whose plan was not stored.
func TestVersion1IDsOverJSONFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("u.jsonl", []byte(`{"k":"a","Rate":7}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &Session{}
	err := run(t.Context(), t, `CREATE TABLE u (k text, rate int) WITH (connector = 'file', path = 'u.jsonl', format = 'json');
		CREATE TABLE e (k text, v int) WITH (connector = 'file', path = 'e', format = 'json', follow = '100 ms');
		CREATE TABLE o (k text, n bigint) WITH (connector = 'file', path = 'o/', format = 'json')`, s)
	if err != nil {
		t.Fatal(err)
	}
	query, err := parse.ParseQuery("SELECT k, sum(v * rate) FROM e JOIN u USING (k) GROUP BY k")
	if err != nil {
		t.Fatal(err)
	}
	p, err := jobSQL{session: s, compile: func(o compile.Options) (*physical.Plan, error) {
		return compile.Compile(t.Context(), s, []compile.Statement{{Query: query}}, o)
	}}.plan(version1Options())
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"join-0bb66025465d9be7", "group-7f7dba50029e5cfa"} {
		if !slices.ContainsFunc(p.Operators, func(o *physical.Operator) bool { return o.StateID == id }) {
			t.Errorf("no operator has the id %s:\n%s", id, p.Explain())
		}
	}
}
