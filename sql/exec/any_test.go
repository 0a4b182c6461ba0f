package exec

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
)

// TestAnyText puts queries together of the words of others, parses and plans them, and makes graphs of what has a plan. Nothing may panic, and whatever is refused
// is refused with its place.
func TestAnyText(t *testing.T) {
	var texts []string
	for _, name := range []string{"../parse/testdata/valid.sql", "../bind/testdata/queries", "../session/testdata/queries.sql", "../session/testdata/postgres.sql"} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, strings.Split(string(b), "\n")...)
	}
	words := regexp.MustCompile(`'[^']*'|\w+|\s+|[^\w\s]+`)
	var parts [][]string
	for _, text := range texts {
		if strings.HasPrefix(strings.ToLower(text), "select") || strings.HasPrefix(text, "with") {
			parts = append(parts, words.FindAllString(text, -1))
		}
	}
	of, r := allTypes(), rand.New(rand.NewPCG(21, 12))
	planned := 0
	for range 3000 {
		q := parts[r.IntN(len(parts))]
		for range r.IntN(4) { // a piece of another text in the place of one of this
			other := parts[r.IntN(len(parts))]
			from, at := r.IntN(len(other)), r.IntN(len(q))
			piece := other[from : from+min(1+r.IntN(8), len(other)-from)]
			q = append(append(append([]string(nil), q[:at]...), piece...), q[min(at+r.IntN(4), len(q)):]...)
		}
		text := strings.Join(q, "")
		func() {
			defer func() {
				if p := recover(); p != nil {
					panic(fmt.Sprintf("%s\n%v", text, p))
				}
			}()
			if compiled(t, of, text) {
				planned++
			}
		}()
	}
	if planned < 250 {
		t.Errorf("only %d texts have a plan", planned)
	}
}

// compiled reports whether a text has a plan, which has a graph then, with the rules and without.
func compiled(t *testing.T, of anyCatalog, text string) (has bool) {
	all, err := parse.Parse(text)
	for _, s := range all {
		q, ok := s.(*parse.Query)
		if !ok || err != nil {
			continue
		}
		n, err := bind.Query(t.Context(), q, of)
		if _, ours := errors.AsType[*parse.Error](err); err != nil && !ours {
			t.Fatalf("%s: %v", text, err)
		}
		if err != nil {
			continue
		}
		has = true
		columns := fmt.Sprint(logical.ColumnTypes(n.Columns()))
		for _, rules := range []optimize.Options{{RequiredOnly: true}, {}} {
			p, err := compile.Compile(t.Context(), of, []compile.Statement{{Query: q}}, compile.Options{Rules: rules})
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			sink := p.Sinks()[0]
			if got := fmt.Sprint(logical.ColumnTypes(sink.Columns())); got != columns {
				t.Fatalf("%s has columns of %v, and without the rules %v", text, got, columns)
			}
			g := &graph.Graph{}
			if err = Build(g, p, Env{Targets: []Target{ResultOf(sink, nil).Target()}}); err == nil {
				err = g.AssignIDs()
			}
			if err != nil {
				if _, ours := errors.AsType[*parse.Error](err); !ours {
					t.Fatalf("%s: %v\n%s", text, err, p.Explain())
				}
			}
		}
	}
	return has
}
