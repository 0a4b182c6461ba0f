package bind_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/internal/bind"
	"github.com/weirflow/weir/sql/internal/legacy"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/sql/internal/parse"
)

// TestSavedForm reads a plan that an earlier build has saved, and one that was saved just now. Both explain themselves as the plan of the text does.
func TestSavedForm(t *testing.T) {
	all := bind.Tables{}
	for name, columns := range map[string]string{"clicks_rows": "page text\nperson bigint\nat timestamp not null", "people": "id bigint not null\nname text\nscore numeric(10,2)"} {
		s, err := bind.SchemaOf(columns)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = s
	}
	q, err := parse.ParseQuery(`select p.name, case when window_end > '2026-01-01' then count(*) else -1 end as n, max(c.score + 1.5) as best
		from table(tumble(table (select c.*, p.score from clicks c join people p on c.person = p.id where p.name like 'A%'), descriptor(at), interval '10' second)) c
		join (values (1, 'x'), (2, null)) p (id, name) on c.person = p.id group by p.name, window_end`)
	if err != nil {
		t.Fatal(err)
	}
	n, err := bind.Query(t.Context(), q, all)
	if err != nil {
		t.Fatal(err)
	}
	if n, err = optimize.Apply(n, optimize.Options{Version1: true}); err != nil {
		t.Fatal(err)
	}
	data, err := legacy.Save(legacy.IDs(n), "text", n)
	if err != nil {
		t.Fatal(err)
	}
	const name = "../legacy/testdata/plan.gob"
	old, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{data, old} {
		saved, err := legacy.Load(data)
		if err != nil {
			t.Fatal(err)
		}
		if err := saved.Find(t.Context(), all); err != nil {
			t.Fatal(err)
		}
		if got, want := logical.Explain(saved.Root), logical.Explain(n); got != want || saved.Text != "text" {
			t.Errorf("it is read as\n%swant\n%s", got, want)
		}
		ids, anew := legacy.Follow(saved.Root, saved)
		var names []string
		logical.Walk(saved.Root, func(n logical.Node) { names = append(names, ids[n]) })
		if len(anew) > 0 || !slices.Equal(names, saved.Names) {
			t.Errorf("its steps are named %q, want %q; anew: %q", names, saved.Names, anew)
		}
	}
	p, err := legacy.Read(old)
	if err != nil {
		t.Fatal(err)
	}
	if ids := legacy.IDs(p.Root); !maps.Equal(ids, p.IDs) {
		t.Errorf("derived ids: %v, stored ids: %v", ids, p.IDs)
	}
	if _, err := legacy.Load(old[:len(old)/2]); err == nil {
		t.Error("half of a plan is read")
	}
	for columns, want := range map[string]string{
		"id bigint not null\nname text\nscore text": `"score" of people was of the type numeric(10,2), and is of text now`,
		"id bigint\nname text\nscore numeric(10,2)": `"id" of people had a value in each row, and may be NULL now`,
		"id bigint not null\nscore numeric(10,2)":   `people has no column "name" any more`,
	} {
		saved, err := legacy.Load(old)
		if err != nil {
			t.Fatal(err)
		}
		if all["people"], err = bind.SchemaOf(columns); err != nil {
			t.Fatal(err)
		}
		if err := saved.Find(t.Context(), all); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the columns %q: %v, want %s", columns, err, want)
		}
	}
}
