package session

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

// The sources of one connection share a job, whoever has defined them.
func TestQueriesOfAJobHaveTheirOwnSemantics(t *testing.T) {
	q, _, err := parse.ParseReferences("SELECT concat(round(sqrt(6.25)), ' ', timestamptz '2026-07-01 00:00Z')")
	if err != nil {
		t.Fatal(err)
	}
	plan, err := (&Session{}).CompileMaterializations(t.Context(), []MaterializedQuery{
		{Name: "new", Query: q, Semantics: &Semantics{Revision: Revision, TimeZone: "Asia/Tokyo"}},
		{Name: "old", Query: q, Semantics: &Semantics{}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"3 2026-07-01 09:00:00+09", "2 2026-07-01 00:00:00+00"} {
		if !strings.Contains(plan.Explain(), want) {
			t.Errorf("the plan lacks the value %s:\n%s", want, plan.Explain())
		}
	}
}
