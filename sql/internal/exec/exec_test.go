package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// random makes values of a type, with NULLs and what is at the ends of its range.
func random(r *rand.Rand, t table.Type, n int) table.Vector {
	v := table.NewVector(t.Kind.Store(), n)
	for i := range n {
		switch t.Kind.Store() {
		case table.InBools:
			v.Bools[i] = r.IntN(2) == 0
		case table.InIntegers:
			v.Integers[i] = []int64{r.Int64N(9) - 4, r.Int64(), function.MaxOf(t.Kind), -function.MaxOf(t.Kind) - 1}[r.IntN(20)/17]
			if r.IntN(20) == 0 {
				v.Integers[i] = []int64{function.MaxOf(t.Kind), -function.MaxOf(t.Kind) - 1}[r.IntN(2)]
			}
			if !function.Fits(v.Integers[i], t.Kind) {
				v.Integers[i] = int64(int16(v.Integers[i]))
			}
		case table.InFloats:
			v.Floats[i] = []float64{float64(r.IntN(9)) / 4, -1e200, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.MaxFloat64}[max(0, r.IntN(40)-34)]
		case table.InTexts:
			v.Texts[i] = fmt.Sprint(r.IntN(9))
		case table.InNumbers:
			v.Numbers[i] = table.Number{Low: uint64(r.IntN(50)), Scale: int32(r.IntN(3))}
		case table.InIntervals:
			v.Intervals[i] = table.Span{Months: int32(r.IntN(2)), Days: int32(r.IntN(3) * 30)}
		}
		if r.IntN(8) == 0 {
			v.SetNull(i, n)
		}
	}
	v.Settle(n)
	return v
}

var kinds = []table.Kind{table.Bool, table.Int16, table.Int32, table.Int64, table.Float64, table.Text, table.Decimal, table.Interval, table.Timestamp}

// TestLoops compares what is computed for all rows at once with what is computed row by row.
func TestLoops(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 5))
	for range 4000 {
		kind := kinds[r.IntN(len(kinds))]
		of, ops := table.Bool.Of(), []string{"=", "<>", "<", "<=", ">", ">=", "and", "or"}
		if kind == table.Int16 || kind == table.Int32 || kind == table.Int64 || kind == table.Float64 {
			of, ops = kind.Of(), []string{"+", "-", "*"}
		}
		op := ops[r.IntN(len(ops))]
		if (op == "and" || op == "or") && kind != table.Bool {
			continue
		}
		e := &logical.Call{Name: op, DataType: of, Args: []logical.Expr{&logical.Column{Index: 0, DataType: kind.Of()}, &logical.Column{Index: 1, DataType: kind.Of()}}}
		n := 1 + r.IntN(12)
		c := &table.Chunk{Rows: n, Columns: []table.Vector{random(r, kind.Of(), n), random(r, kind.Of(), n)}}
		p, err := eval.Compile(e, true)
		if err != nil {
			t.Fatal(err)
		}
		var whole table.Vector
		v, err := p(c, nil)
		if err == nil {
			whole = *v
		}
		failed := false
		for i := range n {
			// One row of many is computed by itself.
			same := slices.Repeat([]int32{int32(i)}, 8)
			one := table.Chunk{Rows: 8, Columns: []table.Vector{c.Columns[0].Pick(same), c.Columns[1].Pick(same)}}
			v, rowErr := p(&one, []int32{3})
			failed = failed || rowErr != nil
			if err != nil || rowErr != nil {
				continue
			}
			if v.Null(3) != whole.Null(i) || !v.Null(3) && v.Text(of, 3) != whole.Text(of, i) {
				t.Fatalf("%s of %s, row %d of %v: %s by itself, %s with the others", op, kind, i, c.Columns, v.Text(of, 3), whole.Text(of, i))
			}
		}
		if failed != (err != nil) {
			t.Fatalf("%s of %s: error %v with all rows of %v, and %v row by row", op, kind, err, c.Columns, failed)
		}
	}
}

// TestIndex compares groups with those that the texts of keys make, and wants keys to be read as they were.
func TestIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 6))
	for range 300 {
		var types []table.Type
		for range r.IntN(4) {
			types = append(types, kinds[r.IntN(len(kinds))].Of())
		}
		x, ids := newIndex(types), map[string]int32{}
		for range 3 {
			n := 1 + r.IntN(500)
			columns, keys := make([]table.Vector, len(types)), make([]*table.Vector, len(types))
			for i, typ := range types {
				columns[i] = random(r, typ, n)
				keys[i] = &columns[i]
			}
			for i, id := range x.find(keys, eval.AllRows(n), nil) {
				text := ""
				for j, v := range keys {
					switch {
					case v.Null(i):
						text += "null"
					case types[j].Kind == table.Decimal:
						text += v.Numbers[i].Plain().String()
					case types[j].Kind == table.Interval:
						text += fmt.Sprint(v.Intervals[i].Order())
					case types[j].Kind == table.Float64 && v.Floats[i] == 0:
						text += "0"
					default:
						text += v.Text(types[j], i)
					}
					text += "|"
				}
				if want, known := ids[text]; known && want != id || !known && int(id) != len(ids) {
					t.Fatalf("%s is group %d of %d, want %d", text, id, len(ids), want)
				}
				ids[text] = id
				packed := string(rowenc.AppendRow(nil, types, keys, i))
				b := rowenc.NewBuilder(types)
				b.Read(packed, 0, len(types))
				b.Rows++
				c := b.Take()
				for j, v := range keys {
					if got := &c.Columns[j]; got.Null(0) != v.Null(i) || !v.Null(i) && got.Text(types[j], 0) != v.Text(types[j], i) {
						t.Fatalf("%s is read as %s", v.Text(types[j], i), got.Text(types[j], 0))
					}
				}
			}
		}
	}
}

// TestPartials wants the same of rows that were added one by one, all at once, and in parts that were merged.
func TestPartials(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 7))
	for range 3000 {
		kind := kinds[r.IntN(len(kinds))]
		name := []string{"count", "min", "max", "sum", "avg"}[r.IntN(5)]
		a := &logical.AggregateCall{Name: name, Arg: &logical.Column{DataType: kind.Of()}, DataType: kind.Of()}
		switch name {
		case "count":
			a.DataType = table.Int64.Of()
		case "sum", "avg":
			if number := kind >= table.Int16 && kind <= table.Int64 || kind == table.Decimal; !number {
				continue
			}
			a.DataType = table.Decimal.Of()
		}
		g, n := eval.AggregateOf(a), r.IntN(20)
		v := random(r, kind.Of(), n)
		var together, single, left, right eval.Partial
		at, rows := make([]*eval.Partial, n), eval.AllRows(n)
		for i := range n {
			at[i] = &together
			if v.Null(i) {
				continue
			}
			side := &left
			if r.IntN(2) == 0 {
				side = &right
			}
			if err := g.Add(&single, &v, i); err != nil {
				t.Fatal(err)
			}
			if err := g.Add(side, &v, i); err != nil {
				t.Fatal(err)
			}
		}
		if err := g.AddAll(at, &v, rows); err != nil {
			t.Fatal(err)
		}
		if err := g.Merge(&left, &right); err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, p := range []*eval.Partial{&together, &single, &left} {
			var to table.Vector
			if err := g.Finish(p, &to, to.Grow(a.DataType.Kind.Store())); err != nil {
				t.Fatal(err)
			}
			if to.Null(0) {
				texts = append(texts, "null")
			} else if a.DataType.Kind == table.Interval {
				texts = append(texts, fmt.Sprint(to.Intervals[0].Order()))
			} else if a.DataType.Kind == table.Float64 && to.Floats[0] == 0 {
				texts = append(texts, "0")
			} else if a.DataType.Kind == table.Decimal {
				texts = append(texts, to.Numbers[0].Plain().String())
			} else {
				texts = append(texts, to.Text(a.DataType, 0))
			}
		}
		if texts[0] != texts[1] || texts[0] != texts[2] {
			t.Fatalf("%s of %s %v is %s all at once, %s one by one, %s in parts", name, kind, v, texts[0], texts[1], texts[2])
		}
	}
}

func TestLike(t *testing.T) {
	for _, c := range []struct {
		text, pattern string
		want          bool
	}{
		{"", "", true}, {"", "%", true}, {"", "_", false}, {"abc", "abc", true}, {"abc", "a%", true}, {"abc", "%c", true}, {"abc", "%b%", true}, {"abc", "a_c", true}, {"abc", "_", false},
		{"aXbXc", "a%b%c", true}, {"abab", "%ab", true}, {"aab", "%ab", true}, {"ab", "ab%ab", false}, {"é€", "__", true}, {"a%b", `a\%b`, true}, {"axb", `a\%b`, false}, {"aaa", "%a_a%", true}, {"aa", "%a_a%", false},
	} {
		p, err := function.LikeParts(c.pattern, '\\', false)
		if err != nil || function.MatchesLike(c.text, p) != c.want {
			t.Errorf("%q like %q is %v, error %v", c.text, c.pattern, !c.want, err)
		}
	}
	if _, err := function.LikeParts(`a\`, '\\', false); err == nil {
		t.Error("an escape at the end")
	}
}

// TestBlocks wants what is kept of texts not to hold on to the block of a file that they are a part of.
func TestBlocks(t *testing.T) {
	block := strings.Repeat("some text ", 100)
	c := table.Chunk{Rows: 2, Columns: []table.Vector{{Texts: []string{block[5:9], block[:4]}}}}
	text := table.Column{Name: "s", Type: table.Text.Of()}
	var sorted stringArena
	var least eval.Partial
	if err := eval.AggregateOf(&logical.AggregateCall{Name: "min", Arg: &logical.Column{DataType: text.Type}, DataType: text.Type}).Add(&least, &c.Columns[0], 1); err != nil {
		t.Fatal(err)
	}
	from := uintptr(unsafe.Pointer(unsafe.StringData(block)))
	for i, s := range []string{sorted.copy(unsafe.Slice(unsafe.StringData(block[5:]), 4)), least.Text} {
		if want := []string{"text", "some"}[i]; s != want {
			t.Errorf("text %d is %q, want %q", i, s, want)
		}
		if at := uintptr(unsafe.Pointer(unsafe.StringData(s))); at >= from && at < from+uintptr(len(block)) {
			t.Errorf("%q is a part of the block", s)
		}
	}
}
