package session

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

func TestNoStateAggregatesWhileADowngradeIsPossible(t *testing.T) {
	query, err := parse.ParseQuery("SELECT var_pop(i::float8) FROM generate_series(1, 9) i GROUP BY ROLLUP (i % 2, i % 3)")
	if err != nil {
		t.Fatal(err)
	}
	s := &Session{}
	statements := []compile.Statement{{Query: query, Sink: physical.Sink{Table: relationSink + "t"}}}
	q := jobSQL{session: s, compile: func(o compile.Options) (*physical.Plan, error) { return s.compile(t.Context(), statements, o) }}
	for _, possible := range []bool{false, true} {
		p, err := q.restorable(host.State{ExportRows: func() bool { return possible }}).plan(compile.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"var_pop" + accumulator.StateSuffix, "var_pop" + accumulator.MergeSuffix} {
			if strings.Contains(p.Explain(), name) == possible {
				t.Errorf("a downgrade is possible: %t, and so is %s:\n%s", possible, name, p.Explain())
			}
		}
	}
}
