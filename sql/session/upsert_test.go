package session

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// A job without checkpoints needs no materializer if the sink's key is that of an aggregation. The sink still ends with
// the result of the query, and an update never appears as a deletion.
func TestUpsertsWithoutMaterializer(t *testing.T) {
	// Keys are updated in several rounds, and each round emits more rows than a chunk holds.
	const events = "(SELECT n % 5001 AS k, n AS v FROM generate_series(1, 20000) g (n))"
	for _, c := range []struct {
		query, operator string
		deletes         bool
	}{
		{"SELECT k, sum(v) AS n FROM %s e GROUP BY k", "DropUpdateBefore", false},
		{"SELECT k, count(*) AS n FROM %s e GROUP BY k HAVING count(*) < 4", "DropUpdateBefore", true},
		{"SELECT max(v) AS k, k AS n FROM %s e GROUP BY e.k", "UpsertMaterialize", true},
	} {
		definition, source := streamed(t, "events", "SELECT * FROM "+events+" e ORDER BY v", "", 1)
		written := collect.New[connector.Message]()
		sink := connector.Driver{Name: "collect", Takes: flow.AllChanges}
		sink.Write = func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }
		s := &Session{Options: Options{Parallelism: 2, Drivers: []connector.Driver{source, sink}}}
		s.testing.live = true
		definition += "CREATE TABLE out (k bigint, n bigint, PRIMARY KEY (k) NOT ENFORCED) WITH (connector = 'collect');"
		insert := "INSERT INTO out " + fmt.Sprintf(c.query, "events")
		if plan := explained(t, s, definition+"EXPLAIN "+insert); !strings.Contains(plan, c.operator) {
			t.Fatalf("%s has no %s:\n%s", insert, c.operator, plan)
		}
		slow.Store(true)
		err := run(t.Context(), t, insert, s)
		slow.Store(false)
		if err != nil {
			t.Fatal(err)
		}
		latest, deletions := map[string]string{}, 0
		for _, m := range written.Results() {
			latest[string(m.Key)] = string(m.Value)
			if m.Value == nil {
				delete(latest, string(m.Key))
				deletions++
			}
		}
		want := linesOf(t, fmt.Sprintf(c.query, events), Session{})
		slices.Sort(want)
		if got := slices.Sorted(maps.Values(latest)); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: %s", insert, difference(got, want))
		}
		if updates := len(written.Results()) - len(latest); updates == 0 || (deletions > 0) != c.deletes {
			t.Errorf("%s: %d updates, of which %d are deletions", insert, updates, deletions)
		}
	}
}
