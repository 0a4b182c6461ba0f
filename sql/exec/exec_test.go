package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// TestLoops compares what is computed for all rows at once with what is computed row by row.
func TestLoops(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 5))
	for range 4000 {
		kind := optest.Kinds[r.IntN(len(optest.Kinds))]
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
		c := &table.Chunk{Rows: n, Columns: []table.Vector{optest.RandomVector(r, kind.Of(), n), optest.RandomVector(r, kind.Of(), n)}}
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

// TestPartials wants the same of rows that were added one by one and in parts that were merged.
func TestPartials(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 7))
	for range 3000 {
		kind := optest.Kinds[r.IntN(len(optest.Kinds))]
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
		v := optest.RandomVector(r, kind.Of(), n)
		var single, left, right eval.Partial
		for i := range n {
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
		if err := g.Merge(&left, &right); err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, p := range []*eval.Partial{&single, &left} {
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
		if texts[0] != texts[1] {
			t.Fatalf("%s of %s %v is %s one by one, %s in parts", name, kind, v, texts[0], texts[1])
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
	var sorted rowenc.Arena
	var least eval.Partial
	if err := eval.AggregateOf(&logical.AggregateCall{Name: "min", Arg: &logical.Column{DataType: text.Type}, DataType: text.Type}).Add(&least, &c.Columns[0], 1); err != nil {
		t.Fatal(err)
	}
	from := uintptr(unsafe.Pointer(unsafe.StringData(block)))
	for i, s := range []string{sorted.Copy(unsafe.Slice(unsafe.StringData(block[5:]), 4)), least.Text} {
		if want := []string{"text", "some"}[i]; s != want {
			t.Errorf("text %d is %q, want %q", i, s, want)
		}
		if at := uintptr(unsafe.Pointer(unsafe.StringData(s))); at >= from && at < from+uintptr(len(block)) {
			t.Errorf("%q is a part of the block", s)
		}
	}
}

// TestQuickNumbers compares the loops over decimals with what package table computes, at the bounds of both.
func TestQuickNumbers(t *testing.T) {
	var all []table.Number
	for _, units := range []int64{0, 1, -1, 150, math.MaxInt32, math.MinInt32, 1 << 31, 3 << 30, 1<<61 - 1, -1 << 61, 1 << 61, 1 << 62, math.MaxInt64, math.MinInt64} {
		for _, scale := range []int32{0, 2, 9, 10} {
			all = append(all, table.Number{High: units >> 63, Low: uint64(units), Scale: scale}, table.Number{High: 1, Low: uint64(units), Scale: scale})
		}
	}
	for _, a := range all {
		for _, b := range all {
			for _, op := range []string{"+", "-", "*"} {
				var got [1]table.Number
				if want, err := function.NumberOf(op, a, b); function.NumberLoop(op[0], []table.Number{a}, []table.Number{b}, got[:]) && (err != nil || got[0] != want) {
					t.Errorf("%v %s %v is %v, and not %v (%v)", a, op, b, got[0], want, err)
				}
			}
			var wants [3]int
			wants[a.Compare(b)+1] = 1
			if len(eval.CompareNumbers([]table.Number{a}, []table.Number{b}, wants, []int32{0}, []int32{0})) != 1 {
				t.Errorf("%v and %v are compared wrongly", a, b)
			}
		}
	}
}

// TestCollectedIsBounded refuses a group whose values are more than there is room for, however they come together.
func TestCollectedIsBounded(t *testing.T) {
	a := &logical.AggregateCall{Name: "array_agg", Arg: &logical.Column{DataType: table.Text.Of()}, DataType: table.ArrayOf(table.Text.Of()), ArgTypes: []table.Type{table.Text.Of()}}
	s := eval.CollectUpTo(a, 1<<20)
	v := table.Vector{Texts: []string{strings.Repeat("x", 1000)}}
	var sum eval.Partial
	for i := range 2000 {
		one := eval.Partial{}
		err := s.Add(&one, &v, 0)
		if err == nil {
			err = s.Merge(&sum, &one)
		}
		if err != nil {
			if i < 1000 || !strings.Contains(err.Error(), "stores all values of a group, and one group needs more than 1 MB") {
				t.Errorf("after %d values: %v", i, err)
			}
			return
		}
	}
	t.Error("2 MB were taken")
}
