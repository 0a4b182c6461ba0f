package accumulator

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// kinds are the types of the generated columns. One more column has a bigint and a text, packed.
var kinds = []table.Kind{table.Bool, table.Int32, table.Int64, table.Float64, table.Decimal, table.Text, table.Interval}

func column(k table.Kind) logical.Expr {
	return &logical.Column{Name: k.String(), Index: slices.Index(kinds, k), DataType: k.Of()}
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// generator makes chunks. One of every so many values is NULL, is extreme, or has another scale.
type generator struct {
	*rand.Rand
	nulls, extremes, scales, distinct int
}

const never = math.MaxInt32

func newGenerator(seed uint64) generator {
	r := rand.New(rand.NewPCG(seed, 1))
	return generator{r, pick(r, 2, 10, never), pick(r, 4, 100, never), pick(r, 2, 100, never, never), pick(r, 4, 30, 100000)}
}

func (g generator) set(v *table.Vector, k table.Kind, i int) {
	x := int64(g.IntN(g.distinct) - g.distinct/2)
	extreme := g.IntN(g.extremes) == 0
	if extreme {
		x = pick[int64](g.Rand, math.MaxInt64, math.MinInt64, 1<<62, 0)
	}
	switch k {
	case table.Bool:
		v.Bools[i] = x%3 != 0
	case table.Int32, table.Int64:
		v.Integers[i] = x
	case table.Float64:
		v.Floats[i] = float64(x) / 10
		if extreme {
			v.Floats[i] = pick(g.Rand, math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 1e300)
		}
	case table.Decimal:
		v.Numbers[i] = vector.Number(x, 2)
		if g.IntN(g.scales) == 0 {
			v.Numbers[i].Scale = g.Int32N(4)
			if extreme {
				v.Numbers[i].High = pick[int64](g.Rand, 1, -5, 1<<62)
			}
		}
	case table.Text:
		v.Texts[i] = fmt.Sprint(x)
		if extreme {
			v.Texts[i] = pick(g.Rand, "", "Null", `a "b"`, "{", "\x00", strings.Repeat("z", g.IntN(2000)))
		}
	default:
		v.Intervals[i] = table.Span{Months: int32(x % 2), Days: int32(x % 3 * 30)}
	}
}

var packedTypes = []table.Type{table.Int64.Of(), table.Text.Of()}

func (g generator) chunk(n, groups int) (c table.Chunk, ids []int32) {
	c.Rows = n
	for _, k := range kinds {
		v := table.NewVector(k.Store(), n)
		for i := range n {
			g.set(&v, k, i)
			if g.IntN(g.nulls) == 0 {
				v.SetNull(i, n)
			}
		}
		c.Columns = append(c.Columns, v)
	}
	c.Columns = append(c.Columns, *eval.Must(eval.Must(eval.Compile(packed("", 0, table.Int64, table.Text).Arg, true))(&c, nil)))
	if g.IntN(2) == 0 {
		c.Chosen = slices.DeleteFunc(eval.AllRows(n), func(int32) bool { return g.IntN(3) == 0 })
	}
	for i := 0; i < c.Len() && groups > 1; i++ {
		ids = append(ids, int32(g.IntN(1+g.IntN(groups))))
	}
	return c, ids
}

func plain(name string, result, arg table.Kind) *logical.AggregateCall {
	return &logical.AggregateCall{Name: name, Arg: column(arg), DataType: result.Of()}
}

func packed(name string, result table.Kind, args ...table.Kind) *logical.AggregateCall {
	pack := &logical.Call{Name: "pack", DataType: table.Bytes.Of()}
	a := &logical.AggregateCall{Name: name, Arg: pack, DataType: result.Of()}
	for _, k := range args {
		pack.Args = append(pack.Args, column(k))
		a.ArgTypes = append(a.ArgTypes, k.Of())
	}
	return a
}

// ordered sorts an aggregate's rows by its packed values from one on.
func (g generator) ordered(a *logical.AggregateCall, from int) *logical.AggregateCall {
	for i := from; i < len(a.ArgTypes); i++ {
		a.OrderBy = append(a.OrderBy, logical.SortKey{Column: i, Descending: g.IntN(3) == 0, NullsFirst: g.IntN(2) == 0})
	}
	return a
}

func (g generator) percentile(name string, k table.Kind) *logical.AggregateCall {
	a := g.ordered(packed(name, k, k), 0)
	a.DirectArg = &logical.Const{DataType: table.Float64.Of(),
		Value: table.Vector{Floats: []float64{pick(g.Rand, 0, 0.5, 1, g.Float64())}, Nulls: []bool{g.IntN(20) == 0}}}
	return a
}

func (g generator) sums() []*logical.AggregateCall {
	k := pick(g.Rand, table.Float64, table.Decimal, table.Decimal, table.Interval)
	return []*logical.AggregateCall{{Name: "count", DataType: table.Int64.Of()}, plain("count", table.Int64, pick(g.Rand, kinds...)),
		plain("sum", k, k), plain("avg", k, k), plain("sum", table.Decimal, table.Int64), plain("avg", table.Decimal, table.Int64)}
}

func (g generator) collecting() []*logical.AggregateCall {
	k := pick(g.Rand, kinds...)
	keys := []table.Kind{pick(g.Rand, kinds...), pick(g.Rand, kinds...)}[:g.IntN(3)]
	joined := g.ordered(packed("string_agg", table.Text, append([]table.Kind{table.Text}, keys...)...), 1)
	joined.DirectArg = &logical.Const{DataType: table.Text.Of(), Value: table.Vector{Texts: []string{"; "}}}
	return []*logical.AggregateCall{g.percentile("percentile_disc", k), g.ordered(packed("mode", k, k), 0), g.percentile("percentile_disc", k),
		g.percentile("percentile_cont", table.Float64), g.percentile("percentile_cont", table.Float64), joined,
		packed("string_agg", table.Text, table.Text, table.Text), packed("jsonb_agg", table.Text, table.Text),
		g.ordered(packed("array_agg", table.Text, append([]table.Kind{k}, keys...)...), 1)}
}

func (g generator) calls() []*logical.AggregateCall {
	k, by := pick(g.Rand, kinds...), pick(g.Rand, kinds...)
	packedEarlier := g.ordered(&logical.AggregateCall{Name: "arg_min", Arg: &logical.Column{Index: len(kinds), DataType: table.Bytes.Of()},
		ArgTypes: packedTypes, DataType: table.Int64.Of()}, 1)
	negated := plain("bool_or", table.Bool, table.Bool)
	negated.Arg = &logical.Call{Name: "not", Args: []logical.Expr{negated.Arg}, DataType: negated.DataType}
	sketch := g.ordered(packed("approx_percentile", table.Float64, table.Float64, table.Float64), 1)
	sketch.Arg.(*logical.Call).Args[0] = &logical.Const{DataType: sketch.DataType, Value: table.Vector{Floats: []float64{0.01}}}
	sketch.DirectArg = g.percentile("", table.Float64).DirectArg
	picks := []string{"any_value", "first_value", "last_value"}
	calls := pick(g.Rand, g.sums(), g.sums(), g.collecting(),
		[]*logical.AggregateCall{plain("min", k, k), plain("max", k, k), plain("bool_and", table.Bool, table.Bool), negated, sketch,
			plain(pick(g.Rand, "bit_and", "bit_or", "bit_xor"), table.Int64, table.Int64),
			plain(pick(g.Rand, "var_samp", "stddev_pop"), table.Float64, table.Float64),
			packed(pick(g.Rand, "corr", "covar_samp"), table.Float64, table.Float64, table.Float64)},
		[]*logical.AggregateCall{packed(pick(g.Rand, picks...), k, k), g.ordered(packed(pick(g.Rand, picks...), k, k, by, table.Int32), 1),
			g.ordered(packed("arg_max", k, k, by), 1), packedEarlier},
		[]*logical.AggregateCall{pick(g.Rand, plain("sum", table.Int64, table.Int32), packed("single", k, k), // These often fail.
			packed("jsonb_object_agg", table.Text, table.Text, table.Text))})
	for _, a := range calls {
		if g.IntN(4) == 0 {
			a.Filter = column(table.Bool)
		} else {
			a.Distinct = a.Arg != nil && a.Name != "single" && !ranks(a) && g.IntN(6) == 0
		}
	}
	return calls
}

// pair computes the same aggregates in a set and, row by row, in partials. Each side remembers its first error.
type pair struct {
	calls           []*logical.AggregateCall
	set             *Set
	partials        [][]eval.Partial
	setErr, wantErr error
}

func newPair(calls []*logical.AggregateCall, o Options) *pair {
	return &pair{calls: calls, set: eval.Must(New(calls, o))}
}

func (p *pair) reset(groups int) {
	p.set.Reset()
	p.set.Grow(groups)
	p.partials = nil
	for range p.calls {
		p.partials = append(p.partials, make([]eval.Partial, groups))
	}
}

// each passes the rows that a call aggregates to a function.
func each(a *logical.AggregateCall, c *table.Chunk, ids []int32, f func(v *table.Vector, row int, id int32)) {
	var v *table.Vector
	if a.Arg != nil {
		v = eval.Must(eval.Must(eval.Compile(a.Arg, true))(c, nil))
	}
	if ids == nil {
		ids = make([]int32, c.Rows)
	}
	for i, row := range eval.Selection(c) {
		if (v == nil || !v.Null(int(row))) && (a.Filter == nil || c.Columns[0].Bools[row] && !c.Columns[0].Null(int(row))) {
			f(v, int(row), ids[i])
		}
	}
}

func (p *pair) add(g generator, rows int) {
	c, ids := g.chunk(rows, p.set.Len())
	for j, a := range p.calls {
		f := eval.AggregateOf(a)
		each(a, &c, ids, func(v *table.Vector, row int, id int32) {
			p.wantErr = cmp.Or(p.wantErr, f.Add(&p.partials[j][id], v, row))
		})
	}
	p.setErr = cmp.Or(p.setErr, vector.Lend(vectortest.NewEncoder(g.Rand).Chunk(&c), func(c table.Chunk) error {
		rows := eval.Selection(&c)
		err := p.set.Update(eval.Must(p.set.Inputs(&c, rows)), rows, ids)
		for j, a := range p.calls {
			if a.Distinct && len(rows) > 0 {
				err = cmp.Or(err, p.set.UpdateDistinct(j, eval.Must(eval.Must(eval.CompileEncoded(a.Arg))(&c, rows)), rows, ids))
			}
		}
		return err
	}))
}

// merge adds the groups of another pair to random groups, as states or as partials.
func (p *pair) merge(g generator, from *pair, asStates bool) {
	all := eval.AllRows(from.set.Len())
	ids := make([]int32, len(all))
	for i := range ids {
		ids[i] = int32(g.IntN(p.set.Len()))
		for j, a := range p.calls {
			stored := from.partials[j][i]
			if !asStates { // Each side reads what the other has written.
				p.setErr = cmp.Or(p.setErr, p.set.MergePartial(j, int(ids[i]), &stored))
				stored = eval.Partial{}
				stored.Read(string(from.set.AppendPartial(nil, j, i)))
			}
			p.wantErr = cmp.Or(p.wantErr, eval.AggregateOf(a).Merge(&p.partials[j][ids[i]], &stored))
		}
	}
	if !asStates {
		return
	}
	c := table.Chunk{Rows: len(all)}
	for _, v := range from.set.States(all) {
		c.Columns = append(c.Columns, vector.Copy(v, all))
	}
	p.setErr = cmp.Or(p.setErr, vector.Lend(vectortest.NewEncoder(g.Rand).Chunk(&c), func(c table.Chunk) error {
		var states []*table.Vector
		for i := range c.Columns {
			states = append(states, &c.Columns[i])
		}
		return p.set.Merge(states, all, ids)
	}))
}

func show(a *logical.AggregateCall, v *table.Vector, i int) string {
	one := vector.Copy(v, []int32{int32(i)})
	switch {
	case v.Null(i):
		return "no value"
	case a.Name == "percentile_disc" || a.Name == "approx_percentile": // They may return any of several equal values.
		return string(rowenc.AppendKey(nil, a.DataType, &one, 0))
	}
	return one.Text(a.DataType, 0)
}

func (p *pair) check(t *testing.T, seed uint64) {
	t.Helper()
	want := make([][]string, len(p.calls))
	for j, a := range p.calls {
		f := eval.AggregateOf(a)
		for id := 0; id < p.set.Len() && p.wantErr == nil; id++ {
			v := table.NewVector(a.DataType.Kind.Store(), 1)
			p.wantErr = f.Finish(&p.partials[j][id], &v, 0)
			want[j] = append(want[j], show(a, &v, 0))
		}
	}
	for from, n := 0, 0; from < p.set.Len() && p.setErr == nil; from += n {
		var results []*table.Vector
		results, n, p.setErr = p.set.Finish(from)
		for j, v := range results {
			for i := 0; i < n && p.wantErr == nil; i++ {
				if got := show(p.calls[j], v, i); got != want[j][from+i] {
					t.Fatalf("seed %d: %s of group %d is %.200q, want %.200q", seed, p.calls[j], from+i, got, want[j][from+i])
				}
			}
		}
	}
	if fmt.Sprint(p.setErr) != fmt.Sprint(p.wantErr) {
		t.Fatalf("seed %d: %v: the error is %v, want %v", seed, p.calls, p.setErr, p.wantErr)
	}
}

func TestArraysEqualPartials(t *testing.T) {
	for seed := range uint64(800) {
		g := newGenerator(seed)
		calls := g.calls()
		var o Options
		if g.IntN(4) > 0 {
			o.Context = t.Context()
		}
		final, local := newPair(calls, o), newPair(calls, Options{})
		for round := 0; round < 2 && final.wantErr == nil; round++ {
			final.reset(pick(g.Rand, 1, 3, 20))
			for range g.IntN(4) {
				final.add(g, 1+g.IntN(80))
				local.reset(pick(g.Rand, 1, 5))
				local.add(g, 1+g.IntN(30))
				if local.wantErr == nil {
					final.merge(g, local, g.IntN(2) == 0 && (o.Context == nil || !final.set.Collects()))
				}
			}
			final.check(t, seed)
		}
		final.set.Free()
	}
}

func TestCollectionsSpill(t *testing.T) {
	for seed := range uint64(4) {
		g := newGenerator(seed)
		g.extremes = 300
		g.nulls = 20
		pool := mempool.New(1 << 20)
		p := newPair(g.collecting(), Options{Context: mempool.With(t.Context(), pool.Open(0))})
		p.reset([]int{1, 3, 4200}[seed%3])
		for range 8 {
			p.add(g, 3000)
		}
		p.check(t, seed)
		for _, at := range p.set.slots {
			if at.array.(*collection).sorter.Stats.Spilled == 0 {
				t.Errorf("seed %d: %s has not spilled", seed, at.function)
			}
		}
		p.reset(2)
		p.add(g, 100)
		p.check(t, seed)
		p.set.Free()
		if pool.Used() != 0 {
			t.Errorf("seed %d: %d bytes are still reserved", seed, pool.Used())
		}
	}
}

// TestResultIsBounded wants an error as soon as a result is too large, and not after all of it has been spilled.
func TestResultIsBounded(t *testing.T) {
	s := eval.Must(New([]*logical.AggregateCall{packed("array_agg", table.Text, table.Text)}, Options{Context: t.Context()}))
	defer s.Free()
	s.slots[0].array.(*collection).maxResult = 1 << 20
	s.Grow(2)
	inputs := []*table.Vector{{Texts: []string{strings.Repeat("x", 600<<10)}}}
	for i, id := range []int32{0, 1, 0} {
		if err := s.Update(inputs, []int32{0}, []int32{id}); (err != nil) != (i == 2) {
			t.Errorf("value %d: the error is %v", i, err)
		}
	}
}

func TestRanksOfManyPages(t *testing.T) {
	for seed := range uint64(4) {
		g := newGenerator(seed)
		p := newPair(g.collecting()[:5], Options{Context: t.Context()})
		for _, groups := range []int{1, 4200, 1} {
			p.reset(groups)
			p.add(g, 4000)
			p.add(g, 3000)
			p.check(t, seed)
		}
		p.set.Free()
	}
}

func TestRetractionsEqualPartials(t *testing.T) {
	for seed := range uint64(300) {
		g := newGenerator(seed)
		g.scales = max(g.scales, never*int(seed%2)) // Huge decimals need both, and would overflow.
		g.extremes = max(g.extremes, never*int(1-seed%2))
		p := newPair(g.sums(), Options{Retracting: true})
		for range 2 {
			p.reset(pick(g.Rand, 1, 4))
			c, ids := g.chunk(30, p.set.Len())
			c.Gone = pick(g.Rand, nil, c.Columns[0].Bools, c.Columns[0].Bools)
			rows := eval.Selection(&c)
			if err := p.set.Change(eval.Must(p.set.Inputs(&c, rows)), rows, ids, c.Gone); err != nil {
				t.Fatal(err)
			}
			for j, a := range p.calls {
				for id, want := range changed(t, a, &c, ids, p.set.Len()) {
					if got := p.set.AppendPartial(nil, j, id); !slices.Equal(got, want.Append(nil)) {
						t.Fatalf("seed %d: %s of group %d is %x, want %x", seed, a, id, got, want.Append(nil))
					}
				}
			}
		}
	}
}

// changed aggregates insertions and retractions row by row.
func changed(t *testing.T, a *logical.AggregateCall, c *table.Chunk, ids []int32, groups int) []eval.Partial {
	partials, sums := make([]eval.Partial, groups), make([]eval.ExactSum, groups)
	floats := a.DataType.Kind == table.Float64
	each(a, c, ids, func(v *table.Vector, row int, id int32) {
		if floats {
			sign := map[bool]int64{false: 1, true: -1}[c.Back(row)]
			partials[id].Rows += sign
			sums[id].Change(v.Floats[row], sign)
		} else if err := eval.AggregateOf(a).Change(&partials[id], v, row, c.Back(row)); err != nil {
			t.Fatal(err)
		}
	})
	for id := 0; id < groups && floats; id++ {
		sums[id].Store(&partials[id], nil)
	}
	return partials
}

// TestStoredColumns pins the columns that checkpoints contain, which docs/format/sql.md describes.
func TestStoredColumns(t *testing.T) {
	filtered := plain("max", table.Text, table.Text)
	filtered.Filter = column(table.Bool)
	first := packed("arg_min", table.Text, table.Text, table.Int64)
	first.OrderBy = []logical.SortKey{{Column: 1}}
	s := eval.Must(New([]*logical.AggregateCall{{Name: "count"}, plain("sum", table.Decimal, table.Int64), plain("avg", table.Decimal, table.Int64),
		filtered, plain("min", table.Int64, table.Int64), plain("sum", table.Float64, table.Float64), plain("var_pop", table.Float64, table.Float64),
		packed("corr", table.Float64, table.Float64, table.Float64), first, plain("sum", table.Interval, table.Interval)}, Options{}))
	if got, want := fmt.Sprint(s.InputTypes()), "[bigint boolean text double precision interval]"; got != want {
		t.Fatalf("the inputs are %s, want %s", got, want)
	}
	s.Grow(1)
	inputs := []*table.Vector{{Integers: []int64{7, 3}}, {Bools: []bool{true, false}}, {Texts: []string{"a", "b"}}, {Floats: []float64{1, 5}},
		{Intervals: []table.Span{{Micros: 1}, {Micros: 2}}}}
	if err := s.Update(inputs, []int32{0, 1}, nil); err != nil {
		t.Fatal(err)
	}
	var states []string
	for i, v := range s.States([]int32{0}) {
		states = append(states, show(&logical.AggregateCall{DataType: s.StateTypes()[i]}, v, 0))
	}
	if got, want := strings.Join(states, " "), `2 2 10 1 \x61 2 3 2 6 2 3 8 2 3 3 8 8 8 2 b 3 2 \x42000600`; got != want {
		t.Errorf("the states are %s, want %s", got, want)
	}
}
