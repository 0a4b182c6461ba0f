package evolve

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// catalog has any table, with the columns k, v and ts. The table users is bounded, the table cdc has updates, and the
// others are append-only streams with a watermark. The part of a name before an underscore is the table's identity.
type catalog struct{}

type testTable struct {
	logical.Opaque
	name string
}

func (t testTable) Properties() table.Properties {
	return table.Properties{Unbounded: t.name != "users", Retracting: t.name == "cdc"}
}

func (testTable) Schema() table.Schema {
	return table.Schema{Columns: []table.Column{
		{Name: "k", Type: table.Int64.Of(), Optional: true}, {Name: "v", Type: table.Int64.Of(), Optional: true},
		{Name: "ts", Type: table.Timestamp.Of(), Optional: true},
	}}
}

func identity(name string) string { return strings.Split(name, "_")[0] }

func (catalog) Table(_ context.Context, name []string) (logical.Table, error) {
	return testTable{name: identity(name[len(name)-1])}, nil
}

func (catalog) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return nil, fmt.Errorf("there are no files")
}

func statement(text string) parse.Statement {
	all, err := parse.Parse(text)
	if err != nil {
		panic(err)
	}
	return all[0]
}

func (catalog) View(name []string) *parse.CreateView {
	if len(name) > 1 {
		return nil
	}
	return statement(fmt.Sprintf("CREATE VIEW %s AS SELECT * FROM connector.%[1]s", name[0])).(*parse.CreateView)
}

// Watermark has a delay that depends on the table's name.
func (catalog) Watermark(v *parse.CreateView) *parse.Watermark {
	if v.Name[0] == "cdc" {
		return nil
	}
	text := fmt.Sprintf("CREATE TABLE t (ts timestamp, WATERMARK FOR ts AS ts - INTERVAL '%d' SECOND) WITH (a = 'b')", len(v.Name[0]))
	return statement(text).(*parse.CreateTable).Watermark
}

// compiled compiles INSERT statements. A sink whose identity begins with "keyed" has its first column as the key.
func compiled(t *testing.T, text string) *physical.Plan {
	all, err := parse.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	var statements []compile.Statement
	for _, s := range all {
		insert := s.(*parse.Insert)
		sink := physical.Sink{Table: insert.Table[0]}
		if strings.HasPrefix(sink.Table, "keyed") {
			sink.Key = []int{0}
		}
		statements = append(statements, compile.Statement{Query: insert.Query, Sink: sink})
	}
	p, err := compile.Compile(t.Context(), catalog{}, statements, compile.Options{Checkpoints: true, Sharing: physical.ShareEqual})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	for _, o := range p.Operators {
		if scan, ok := o.Node.(*logical.Scan); ok {
			o.Identity = identity(scan.TableName())
		} else if o.Sink != nil {
			o.Identity = identity(o.Sink.Table)
		}
	}
	return p
}

func encoded(t *testing.T, p *physical.Plan) []byte {
	data, err := physical.Encode(p)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// stored returns a plan as it is after a checkpoint has stored it.
func stored(t *testing.T, p *physical.Plan) *physical.Plan {
	data, err := Marshal([]Query{{Plan: encoded(t, p)}})
	if err != nil {
		t.Fatal(err)
	}
	queries, err := Unmarshal(data)
	if err != nil {
		t.Fatal(err)
	}
	if p, err = physical.Decode(queries[0].Plan); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestScripts runs the scripts in testdata. "start" starts a job with some INSERT statements. "try" shows the outcome of
// an edit, and "edit" also applies it. With the argument "plan" they show the resulting plan.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var running *physical.Plan
		o := Options{Discards: func(sink *physical.Operator) bool { return sink.Identity == "print" },
			Fixed: func(source *physical.Operator) bool {
				return source.Identity == "cdc" && strings.HasSuffix(path, "program")
			}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			next := compiled(t, d.Input)
			if d.Cmd == "start" {
				running, o.Generation = stored(t, next), 1
				return ""
			}
			before := slices.Concat(encoded(t, running), encoded(t, next))
			r := Reconcile(running, next, o)
			if !bytes.Equal(before, slices.Concat(encoded(t, running), encoded(t, next))) {
				t.Error("Reconcile has modified its arguments")
			}
			after := stored(t, r.Plan)
			if again := Reconcile(after, next, Options{Generation: o.Generation + 1}); !again.Identical || len(again.Dropped) > 0 {
				t.Errorf("%s: the edited job cannot resume with its own SQL: %v", d.Pos, again.Effects)
			}
			out := outcome(running, r, o.Generation)
			if d.HasArg("plan") {
				out += after.Explain()
			}
			if d.Cmd == "edit" {
				running = after
				o.Generation++
			}
			return out
		})
	})
}

func outcome(before *physical.Plan, r *Result, generation int) string {
	var b strings.Builder
	switch {
	case Check(r.Effects, true) != nil:
		b.WriteString("impossible\n")
	case Check(r.Effects, false) != nil:
		b.WriteString("rejected\n")
	case r.Identical:
		b.WriteString("identical\n")
	default:
		b.WriteString("accepted\n")
	}
	for _, e := range r.Effects {
		fmt.Fprintf(&b, "%s %s\n", [...]string{Harmless: "-", Lossy: "!", Impossible: "!!"}[e.Severity], e.Text)
	}
	groups := map[string][]string{}
	for _, o := range r.Plan.Operators {
		group := "new"
		switch {
		case o.StateID == "":
			continue
		case o.Generation == generation && o.Kind == physical.UpsertMaterialize:
			group = "reconciles"
		case o.Generation == generation:
			group = "replays"
		case r.Copied[o.StateID] != "":
			group = "copied"
		case slices.ContainsFunc(before.Operators, func(old *physical.Operator) bool { return old.StateID == o.StateID }):
			group = "kept"
		}
		groups[group] = append(groups[group], string(o.Kind))
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		if !r.Identical {
			fmt.Fprintf(&b, "%s: %s\n", group, strings.Join(groups[group], ", "))
		}
	}
	return b.String()
}

func TestRejectionListsEffectsAndChoices(t *testing.T) {
	effects := []Effect{{Severity: Harmless, Text: "a is recomputed"}, {Severity: Lossy, Text: "b starts empty"}}
	const want = `the edited SQL cannot continue from the job's state, and nothing was changed. With this edit:
  - a is recomputed
  - b starts empty
Undo the edit to keep the state, pass --allow-dropped-state to accept these effects, ` +
		`or start with empty state and read all input again (--fresh, or another name with --job)`
	if err := Check(effects, false); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
	if err := Check([]Effect{{Severity: Impossible, Text: "c"}}, true); err == nil || strings.Contains(err.Error(), "--allow-dropped-state") {
		t.Errorf("got %v, want a rejection that does not offer the flag", err)
	}
}

// TestStoredForm pins the document that docs/format/sql-checkpoint.md specifies.
func TestStoredForm(t *testing.T) {
	const form = `{"version":1,"queries":[{"digest":"d","generation":2,"version1":true,"plan":{"a":"<"}}]}` + "\n"
	queries, err := Unmarshal([]byte(form))
	if err != nil {
		t.Fatal(err)
	}
	if data, err := Marshal(queries); err != nil || string(data) != form {
		t.Errorf("got %s, %v", data, err)
	}
	for _, bad := range []string{form[:20], `{"version":2}`, ""} {
		if _, err := Unmarshal([]byte(bad)); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
}
