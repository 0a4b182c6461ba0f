package exec

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// anyCatalog is a catalog whose one table has a column of each type, and some more.
type anyCatalog struct{ columns []table.Column }

func allTypes() anyCatalog {
	var e anyCatalog
	for k := table.Bool; k <= table.JSON; k++ {
		t := k.Of()
		if k == table.Array {
			t = table.ArrayOf(table.Int32.Of())
		}
		e.columns = append(e.columns, table.Column{Name: strings.ReplaceAll(k.String(), " ", "_"), Type: t, Optional: true})
	}
	for _, name := range []string{"a", "b", "c", "d", "x", "id", "name", "city", "age", "score", "person", "amount", "n", "sku", "price", "label", "seen", "day", "made", "born"} {
		e.columns = append(e.columns, table.Column{Name: name, Type: table.Int32.Of(), Optional: true})
	}
	return e
}

func (e anyCatalog) Schema() table.Schema { return table.Schema{Columns: e.columns} }

func (e anyCatalog) Table(context.Context, []string) (logical.Table, error) { return e, nil }
func (e anyCatalog) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return e, nil
}
func (e anyCatalog) View([]string) *parse.CreateView { return nil }

func (e anyCatalog) Source(table.ScanRequest) operator.Source[table.Chunk] {
	return &valuesSource{&logical.Values{Rows: [][]logical.Expr{{}}}}
}

// TestEvery computes each function and operator of all types that the planner lets pass.
func TestEvery(t *testing.T) {
	of := allTypes()
	r := rand.New(rand.NewPCG(21, 8))
	c := &table.Chunk{Rows: 12}
	var args []string
	for _, column := range of.columns {
		v := optest.RandomVector(r, column.Type, c.Rows)
		for i := range v.Texts {
			switch column.Type.Kind {
			case table.UUID:
				v.Texts[i] = strings.Repeat("u", 16)
			case table.Array:
				v.Texts[i] = []string{"{}", "{1,NULL,2}", "{3}"}[i%3]
			}
		}
		c.Columns = append(c.Columns, v)
		if len(args) < 17 {
			args = append(args, `"`+column.Name+`"`)
		}
	}
	args = append(args, "null", "2", "-1.5", "'day'", "'1'", "interval '1 day'")
	var texts []string
	for _, x := range args {
		for _, to := range args[:16] {
			if to := strings.ReplaceAll(strings.Trim(to, `"`), "_", " "); to != "array" {
				texts = append(texts, fmt.Sprintf("%s::%s", x, to))
			}
		}
		texts = append(texts, "- "+x, "not "+x, x+" is null", x+" is not true")
		for _, y := range args {
			for _, op := range []string{"+", "-", "*", "/", "%", "^", "=", "<", ">=", "||", "and", "or", "is distinct from", "like", "->", "->>"} {
				texts = append(texts, x+" "+op+" "+y)
			}
			texts = append(texts, fmt.Sprintf("%s in (%s, %s)", x, y, x), fmt.Sprintf("case when a > 1 then %s else %s end", x, y), fmt.Sprintf("%s between %s and %s", x, y, x))
		}
	}
	for i, f := range function.Names() {
		for j, x := range args {
			texts = append(texts, fmt.Sprintf("%s(%s)", f, x), fmt.Sprintf("%s(text, %s, text)", f, x), fmt.Sprintf("%s(text, text, %s)", f, x), fmt.Sprintf("%s(text, %s, 2)", f, x))
			for k, y := range args {
				if (i+j+k)%5 == 0 { // a part of them, so that it does not take long
					texts = append(texts, fmt.Sprintf("%s(%s, %s)", f, x, y))
				}
			}
		}
	}
	ran := 0
	for _, text := range texts {
		q, err := parse.ParseQuery("select " + text + " from t")
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		n, err := bind.Query(t.Context(), q, of)
		if _, ours := errors.AsType[*parse.Error](err); err != nil && !ours {
			t.Fatalf("%s: %v", text, err)
		}
		p, ok := n.(*logical.Project)
		if err != nil || !ok {
			continue
		}
		if _, ok := p.Input.(*logical.Scan); !ok {
			continue // an aggregate
		}
		item, err := eval.Compile(p.Items[0].Expr, true)
		if _, ours := errors.AsType[*parse.Error](err); ours {
			continue // a pattern that is none
		}
		if err != nil {
			t.Fatalf("%s has a plan and no program: %v", text, err)
		}
		for _, rows := range [][]int32{nil, {1, 5, 11}, {}} {
			v, err := item(c, rows)
			if _, ours := errors.AsType[*parse.Error](err); err != nil && !ours {
				t.Fatalf("%s: %v", text, err)
			}
			if err == nil {
				for _, i := range rows {
					if !v.Null(int(i)) {
						_ = v.Text(p.Items[0].Type(), int(i))
					}
				}
				ran++
			}
		}
	}
	if ran < 3000 {
		t.Errorf("only %d of %d have run", ran, len(texts))
	}
}

// FuzzQuery plans any text, and makes a graph of what has a plan.
func FuzzQuery(f *testing.F) {
	b, err := os.ReadFile("../parse/testdata/valid.sql")
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		f.Add(line)
	}
	of := allTypes()
	f.Fuzz(func(t *testing.T, text string) {
		compiled(t, of, text)
	})
}
