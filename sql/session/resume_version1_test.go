package session

import (
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// A job of version 1 is told that it keeps older semantics, but only if they matter to its query.
func TestOlderSemantics(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(*connector.Definition) (operator.Sink[connector.Message], error) {
		return collect.New[connector.Message](), nil
	}
	s := &Session{Options: Options{Drivers: []connector.Driver{{Name: "changes", Takes: flow.AllChanges, Write: write}}}}
	err := run(t.Context(), t, `CREATE TABLE e (`+timedColumns+`) WITH (connector = 'file', path = 'e', format = 'json', follow = '1 s');
		CREATE TABLE o (k text, n bigint) WITH (connector = 'changes');
		CREATE TABLE keyed (k text, n bigint, PRIMARY KEY (k) NOT ENFORCED) WITH (connector = 'changes')`, s)
	if err != nil {
		t.Fatal(err)
	}
	const windows = " SELECT k, count(*) FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY k, window_end"
	for text, want := range map[string]bool{
		"o SELECT k, v FROM e WHERE v > 1 + 1":                           false,
		"keyed SELECT k, sum(v) FROM e GROUP BY k":                       false,
		"o SELECT k, count(*) FROM e GROUP BY k ORDER BY 2 DESC LIMIT 3": false,
		"o SELECT a.k, b.v FROM e a LEFT JOIN e b ON a.k = b.k":          false,
		"o SELECT now()::text, 1":                                        false,
		"o" + windows:                                                    false,
		"keyed" + windows:                                                true,
		"o SELECT now()::text, v FROM e":                                 true,
		"o SELECT k, v FROM e WHERE ts > now() - INTERVAL '1' HOUR":      true,
		"o SELECT k, count(*) FROM e GROUP BY k, ts":                     true,
	} {
		statements, err := parse.Parse("INSERT INTO " + text)
		if err != nil {
			t.Fatal(err)
		}
		q := jobSQL{session: s, compile: func(o compile.Options) (*physical.Plan, error) {
			return s.compileInserts(t.Context(), []*parse.Insert{statements[0].(*parse.Insert)}, o)
		}}
		p, err := q.plan(version1Options())
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := q.hasOlderSemantics(&version{evolve.Query{Version1: true}, p}); got != want {
			t.Errorf("%s: got %t, want %t", text, got, want)
		}
	}
}
