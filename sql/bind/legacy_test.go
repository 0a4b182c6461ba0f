package bind_test

import (
	"maps"
	"os"
	"testing"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/legacy"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
)

// TestVersion1Plan reads a stored plan of version 1, and compiles its text to the same plan and ids.
func TestVersion1Plan(t *testing.T) {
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
	const name = "../legacy/testdata/plan.gob"
	old, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	p, err := legacy.Read(old)
	if err != nil {
		t.Fatal(err)
	}
	if ids := legacy.IDs(p.Root); !maps.Equal(ids, p.IDs) {
		t.Errorf("derived ids: %v, stored ids: %v", ids, p.IDs)
	}
	if err := p.Resolve(func(name *parse.Table) (logical.Table, error) { return bind.Table(t.Context(), all, name) }); err != nil {
		t.Fatal(err)
	}
	if got, want := logical.Explain(p.Root), logical.Explain(n); got != want || p.Text != "text" {
		t.Errorf("the stored plan is\n%swant\n%s", got, want)
	}
	if got, want := legacy.IDs(n)[n], p.IDs[p.Root]; got != want {
		t.Errorf("the text compiles to the id %s, and the stored id is %s", got, want)
	}
	if _, err := legacy.Read(old[:len(old)/2]); err == nil {
		t.Error("a truncated plan was read")
	}
}
