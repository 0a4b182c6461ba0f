package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/table"
)

// applySteps alters a row, whose values are by the names of their columns, as strictly as a database would.
func applySteps(t *testing.T, row map[string]string, before, after *Table) {
	t.Helper()
	a := alteration(before, after)
	for _, step := range a.Steps() {
		name := step.Column.Name
		if _, exists := row[name]; exists != (step.Kind == evolve.DropColumn || step.Kind == evolve.AlterType) {
			t.Fatalf("%v is invalid for %v", step, row)
		}
		switch step.Kind {
		case evolve.AddColumn:
			row[name] = ""
		case evolve.DropColumn:
			delete(row, name)
		case evolve.RenameColumn:
			row[name] = row[step.From]
			delete(row, step.From)
		default:
		}
	}
}

// TestStepsPermuteNames checks that each value stays with its column, whichever names the columns exchange.
func TestStepsPermuteNames(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	random := func() (_ *Table, row map[string]string) {
		of, ids, names := &Table{}, r.Perm(6), r.Perm(6)
		row = map[string]string{}
		for i := range 1 + r.IntN(6) {
			c := Column{ID: ids[i], Name: fmt.Sprint("c", names[i])}
			of.Columns, row[c.Name] = append(of.Columns, c), fmt.Sprint(c.ID)
		}
		return of, row
	}
	for range 2000 {
		before, row := random()
		after, want := random()
		for _, c := range after.Columns {
			if before.index(c.ID) < 0 {
				want[c.Name] = ""
			}
		}
		applySteps(t, row, before, after)
		if !maps.Equal(row, want) {
			t.Fatalf("from %v to %v: got %v, want %v", before.Columns, after.Columns, row, want)
		}
		// An alteration that is repeated after a failure must change nothing, unless it says that it would.
		first, again := alteration(before, after), alteration(before, after)
		first.within(before.Names(before.All()))
		again.within(after.Names(after.All()))
		if !first.ReusesName && len(again.Steps()) > 0 {
			t.Fatalf("from %v to %v: a repetition would apply %v", before.Columns, after.Columns, again.Steps())
		}
	}
}

func decimal(digits, scale int) table.Type {
	return table.Type{Kind: table.Decimal, Digits: digits, Scale: scale}
}

func TestWidens(t *testing.T) {
	for _, c := range []struct {
		from, to table.Type
		want     bool
	}{
		{table.Int16.Of(), table.Int64.Of(), true}, {table.Int64.Of(), table.Int32.Of(), false},
		{table.Int32.Of(), decimal(12, 2), true}, {table.Int32.Of(), decimal(11, 2), false},
		{decimal(10, 2), decimal(12, 3), true}, {decimal(10, 2), decimal(10, 3), false}, {decimal(10, 2), decimal(20, 1), false},
		{decimal(10, 2), decimal(0, 0), true}, {decimal(0, 0), decimal(38, 10), false},
		{table.Float32.Of(), table.Float64.Of(), true}, {table.Int32.Of(), table.Text.Of(), false},
	} {
		if got := Widens(c.from, c.to); got != c.want {
			t.Errorf("%s to %s: got %v", c.from.Declaration(), c.to.Declaration(), got)
		}
	}
}

func TestDerive(t *testing.T) {
	columns := []Column{{ID: 1, Name: "k", Type: table.Int32.Of()}, {ID: 2, Name: "v", Type: table.Int32.Of()}}
	for _, c := range []struct {
		policy   Policy
		v        []Column
		steps    string
		backfill bool
	}{
		{Evolve, nil, `[DROP COLUMN "v"]`, false},
		{Lenient, nil, `[]`, false},
		{Lenient, []Column{{ID: 3, Name: "V", Type: table.Text.Of()}}, `[DROP COLUMN "v" ADD COLUMN "V" text]`, false},
		{Evolve, []Column{{ID: 2, Name: "w", Type: table.Int64.Of()}}, `[RENAME COLUMN "v" TO "w" ALTER COLUMN "w" TYPE bigint]`, false},
		{Lenient, []Column{{ID: 2, Name: "v", Type: table.Text.Of()}}, `[DROP COLUMN "v" ADD COLUMN "v" text]`, true},
	} {
		j := testJob(t, Options{SchemaChanges: c.policy})
		before, _ := j.derive(nil, &Definition{Columns: columns, Key: []int{0}})
		after, backfill := j.derive(before, &Definition{Columns: slices.Concat(columns[:1], c.v), Key: []int{0}})
		a := alteration(before, after)
		if got := fmt.Sprint(a.Steps()); got != c.steps || backfill != c.backfill {
			t.Errorf("policy %d, %v: got %s and backfill %v", c.policy, c.v, got, backfill)
		}
	}
}

func TestAlignLakeTable(t *testing.T) {
	wanted := &Table{Columns: []Column{{Name: "a", Type: table.Int32.Of()}}}
	for _, c := range []struct {
		existing string
		keep     bool
		want     string
	}{
		{"a:int", false, `[]`},
		{"a:int b:int", true, `[]`},
		{"a:int b:int", false, `[DROP COLUMN "b"]`},
		{"A:int b:int", true, `[DROP COLUMN "A" ADD COLUMN "a" integer]`},
		{"a:string", false, `[ADD COLUMN "weir_column_0" boolean DROP COLUMN "a" ADD COLUMN "a" integer DROP COLUMN "weir_column_0"]`},
	} {
		var fields []LakeColumn
		for field := range strings.FieldsSeq(c.existing) {
			name, of, _ := strings.Cut(field, ":")
			fields = append(fields, LakeColumn{name, func(table.Type) bool { return of == "int" }})
		}
		if got := fmt.Sprint(alignment(fields, wanted, c.keep)); got != c.want {
			t.Errorf("%s: got %s", c.existing, got)
		}
	}
}

// TestAddedColumnExists checks that a column of the user cannot round the values of a new column with the same name.
func TestAddedColumnExists(t *testing.T) {
	var a Alteration
	for i, name := range []string{"missing", "applied", "rounding", "unlimited"} {
		a.Add = append(a.Add, Column{ID: i + 1, Name: name, Type: decimal(10, 2)})
	}
	taken := a.onto(&Existing{Columns: []string{"applied", "rounding", "unlimited"}, Types: []string{"numeric(10,2)", "numeric(5,0)", "text"},
		Replicated: []string{"applied"}})
	if !slices.Equal(taken, []string{"rounding", "unlimited"}) {
		t.Errorf("the job reports that it takes over %q", taken)
	}
	steps := a.Steps()
	if len(steps) != 2 || steps[0].Kind != evolve.AlterType || steps[0].Column.Name != "rounding" || steps[1].Column.Name != "missing" {
		t.Errorf("the steps are %+v", steps)
	}
}
