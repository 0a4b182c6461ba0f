package eval_test

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// testTable is a catalog with one table.
type testTable struct{}

var testColumns = func() (all []table.Column) {
	for _, c := range strings.Fields("b:boolean h:smallint i:integer j:integer l:bigint r:real f:double g:double m:numeric n:numeric s:text " +
		"u:text y:bytea d:date c:time ts:timestamp tz:timestamptz v:interval js:jsonb a:integer[]") {
		name, of, _ := strings.Cut(c, ":")
		all = append(all, table.Column{Name: name, Type: function.TypeNamed(of), Optional: true})
	}
	return all
}()

func (testTable) Schema() table.Schema                                     { return table.Schema{Columns: testColumns} }
func (t testTable) Table(context.Context, []string) (logical.Table, error) { return t, nil }
func (testTable) View([]string) *parse.CreateView                          { return nil }
func (t testTable) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return t, nil
}

// bound returns a deterministic scalar expression over the test table, or nil if the text is not one.
func bound(t *testing.T, text string) logical.Expr {
	q, err := parse.ParseQuery("select " + text + " from t")
	if err != nil {
		return nil
	}
	n, err := bind.Query(t.Context(), q, testTable{})
	p, ok := n.(*logical.Project)
	if err != nil || !ok {
		return nil
	}
	e := p.Items[0].Expr
	_, scans := p.Input.(*logical.Scan)
	if _, err := eval.Compile(e, false); err != nil || !scans || logical.Volatile(e) {
		return nil
	}
	return e
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// randomColumn returns n values, of which few are distinct. With extreme, some are at the ends of their type's range.
func randomColumn(r *rand.Rand, t table.Type, n int, extreme bool) table.Vector {
	const day = 86400e6
	distinct := oneOf(r, 1, 3, n, n)
	v := table.NewVector(t.Kind.Store(), distinct)
	scale := oneOf[int32](r, 0, 0, 1, 2, 2, 6, 20)
	for i := range distinct {
		x := oneOf(r, r.Int64N(9)-3, 5*r.Int64N(200)-500)
		if limit := function.MaxOf(t.Kind); extreme && r.IntN(3) == 0 {
			x = oneOf(r, limit, -limit-1, r.Int64N(limit)>>r.IntN(40), -r.Int64N(limit)>>r.IntN(40))
		}
		switch t.Kind {
		case table.Bool:
			v.Bools[i] = x > 0
		case table.Float32:
			v.Floats[i] = float64(float32(x) / 8)
		case table.Float64:
			v.Floats[i] = float64(x) / oneOf(r, 1.0, 10, 1000, 7)
			if extreme && r.IntN(5) == 0 {
				v.Floats[i] = oneOf(r, math.NaN(), math.Inf(-1), math.MaxFloat64, math.Copysign(0, -1), 1e-300)
			}
		case table.Decimal:
			v.Numbers[i] = vector.Number(x, scale+int32(function.Bit(r.IntN(4*n) == 0)))
			v.Numbers[i].High += int64(function.Bit(extreme && r.IntN(4*n) == 0))
		case table.Text, table.Bytes:
			v.Texts[i] = oneOf(r, "", "1", "-7", "a", "a%", "Straße", "UTC", "CET", "hex", "a,b,,c", "https://Example.com/a", "2026-02-03")
		case table.JSON:
			v.Texts[i] = oneOf(r, `{"a": 1}`, `[1, "a"]`, `null`, `2`)
		case table.Array:
			v.Texts[i] = oneOf(r, "{}", "{1,NULL,2}", "{3}")
		case table.Interval:
			v.Intervals[i] = table.Span{Months: r.Int32N(3), Days: r.Int32N(3) * 30, Micros: x % day}
		case table.Date:
			v.Integers[i] = int64(int32(x))
		case table.TimeOfDay:
			v.Integers[i] = r.Int64N(day)
		case table.Timestamp, table.Instant:
			v.Integers[i] = oneOf(r, x, x%1000*31*day+oneOf(r, 0, -1, r.Int64N(day)))
		default:
			v.Integers[i] = x
		}
	}
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = r.Int32N(int32(distinct))
	}
	v = v.Pick(rows)
	for range oneOf(r, 0, 0, 0, 2, 2, 5*n) {
		v.SetNull(r.IntN(n), n)
	}
	return v
}

// shown returns a text that differs for any two representations, such as 1.0 and 1.00, or 0 and -0.
func shown(t table.Type, v *table.Vector, i int32) string {
	switch {
	case v.Null(int(i)):
		return "NULL"
	case t.Kind.Store() == table.InIntegers:
		return strconv.FormatInt(v.Integers[i], 10)
	}
	return "'" + v.Text(t, int(i))
}

// checker compares all compiled forms of an expression with the reference.
type checker struct {
	t         *testing.T
	e         logical.Expr
	programs  [3]eval.Program // only the first keeps encodings
	predicate eval.Predicate
	reference reference
}

func checkExpression(t *testing.T, r *rand.Rand, e logical.Expr, chunks int) {
	k := checker{t: t, e: e, reference: reference{kernels: map[*logical.Call]function.Kernel{}}}
	k.programs = [3]eval.Program{eval.Must(eval.CompileEncoded(e)), eval.Must(eval.Compile(e, false)), eval.Must(eval.Compile(e, true))}
	if e.Type().Kind == table.Bool {
		k.predicate = eval.Must(eval.CompilePredicate(e))
	}
	expands := false
	logical.Visit(e, func(e logical.Expr) {
		c, ok := e.(*logical.Call)
		expands = expands || ok && function.Lookup(c.Name).Expands
	})
	encoder := vectortest.NewEncoder(r)
	for range chunks {
		c := &table.Chunk{Rows: oneOf(r, 1, 2, 7, 20), Columns: make([]table.Vector, len(testColumns))}
		for _, i := range logical.ColumnsOf(e) {
			c.Columns[i] = randomColumn(r, testColumns[i].Type, c.Rows, !expands && r.IntN(3) == 0)
		}
		if dropped := oneOf(r, 0, 0, 2, 8); dropped > 0 {
			c.Chosen = slices.DeleteFunc(eval.AllRows(c.Rows), func(int32) bool { return r.IntN(10) < dropped })
		}
		k.reference.chunk = c
		_ = vector.Lend(encoder.Chunk(c), func(lent table.Chunk) error {
			k.checkValues(&lent, eval.Selection(c))
			if k.predicate != nil {
				k.checkPredicate(&lent, eval.Selection(c))
			}
			return nil
		})
	}
}

// succeeding returns the rows for which an evaluation by the reference does not fail.
func (k *checker) succeeding(rows []int32, evaluate func(row int32)) []int32 {
	good := []int32{}
	for _, row := range rows {
		k.reference.row = row
		k.reference.failed = false
		evaluate(row)
		if !k.reference.failed {
			good = append(good, row)
		}
	}
	return good
}

func (k *checker) checkValues(c *table.Chunk, rows []int32) {
	want := make([]string, c.Rows)
	good := k.succeeding(rows, func(row int32) { want[row] = shown(k.e.Type(), k.reference.value(k.e), 0) })
	for form, p := range k.programs {
		v, err := p(c, c.Chosen)
		if len(good) < len(rows) {
			if err == nil {
				k.t.Fatalf("%s has no error, although only the rows %v of %v succeed", k.e, good, rows)
			}
			v, err = p(c, good)
		}
		if err != nil {
			k.t.Fatalf("%s: %v", k.e, err)
		}
		if form == 0 {
			v = new(vector.Buffer).Flat(v, nil, c.Rows) // This checks the codes of all rows.
		}
		for _, row := range good {
			if got := shown(k.e.Type(), v, row); got != want[row] {
				k.t.Fatalf("%s in form %d is %s, want %s", k.e, form, got, want[row])
			}
		}
	}
}

func (k *checker) checkPredicate(c *table.Chunk, rows []int32) {
	var want []int32
	good := k.succeeding(rows, func(row int32) {
		if k.reference.passes(k.e) && !k.reference.failed {
			want = append(want, row)
		}
	})
	if _, err := k.predicate(c, rows); (err != nil) != (len(good) < len(rows)) {
		k.t.Fatalf("the filter %s has the error %v, and the rows %v of %v succeed", k.e, err, good, rows)
	} else if err != nil {
		rows = good
	}
	if got, err := k.predicate(c, rows); err != nil || !slices.Equal(got, want) {
		k.t.Fatalf("the filter %s selects %v with the error %v, want %v", k.e, got, err, want)
	}
}

// expansions returns the texts in which each {a|b} of a template is replaced with one of its alternatives.
func expansions(template string) (all []string) {
	before, rest, found := strings.Cut(template, "{")
	if !found {
		return []string{template}
	}
	alternatives, after, _ := strings.Cut(rest, "}")
	for one := range strings.SplitSeq(alternatives, "|") {
		all = append(all, expansions(before+one+after)...)
	}
	return all
}

func TestEncodedOperators(t *testing.T) {
	vectortest.Poison(t)
	r := rand.New(rand.NewPCG(63, 1))
	for _, template := range []string{
		"{h|i|l|m|f|3|-1.50} {+|-|*|/|%|=|<>|<|<=|>|>=|is distinct from} {j|l|n|g|7|-1|0.05}",
		"{s|'a'} {=|<>|<|>=|like|ilike|not like|~|similar to} {u|''|'a'|'%A%'|'_t%'|null}",
		"{h|l|m|f|r|s|(m / n)}::{smallint|integer|bigint|float8|real|numeric|numeric(3,1)|numeric(18,2)|numeric(30,12)|text}",
		"{d|ts|tz}::{date|timestamp|time|text}", "{d|ts} {+|-} {i|d|v|3|interval '-13 months 1 hour'|interval '2 days'}",
		"{round|trunc|floor|ceil|abs|-}({m|h|l|f|m / n}{|, 1|, 8|, -1|, i})",
		"{date_trunc|date_part}('{milliseconds|second|minute|hour|day|week|month|quarter|year|century|dow|epoch}', {ts|d})",
		"extract({microseconds|milliseconds|second|hour|doy|isoyear|epoch|julian} from {ts|v})",
		"date_diff('{year|quarter|week|day|second}', {d|timestamp '1970-01-09'}, ts)",
		"{l|m|f} {in|not in} ({1, 2, 5|0.05, 1.0, 0.001, 1e30|-9223372036854775808, 0|1, null|j, 1})", "s in ('a', {''|null|u})",
		"case when {b|i > 0|6 / i > 1} then {m|1.5|null|6 / i} {|when j < 0 then 2.5} {|else n|else 0} end",
		"upper(case when {s = 'a'|b and 6 / i > 1} then {s|'x'} {|else u|else 'y'} end) || s",
		"{coalesce|nullif|greatest|least}({m, n|m, 0|i, 6 / j|s, 'a'|m, n, 1.50|v, v * 2|1, i})", "{b = (i > 0)|a < array[i]|v > v * f}",
		"{|not} ({b|i > 0|s is null} {and|or} {6 / i > 1|s::int > 0|j < 2}) {|or i = 0|and j > 0|is null}",
		"{round|trunc|floor|ceil}({m|100.0 * l|2} / {nullif(n, 0)|5.0|-0.3}{|, 2})",
		"m * (1 - n) * (1 + m) - i", "ts at time zone s",
	} {
		checked := 0
		for _, text := range expansions(template) {
			if e := bound(t, text); e != nil {
				checkExpression(t, r, e, 20)
				checked++
			}
		}
		if 3*checked < len(expansions(template)) {
			t.Errorf("only %d expressions of %s are valid", checked, template)
		}
	}
}

// callsOf returns calls of a function, of which some are valid.
func callsOf(name string) (all []string) {
	f := function.Named(name)
	for _, s := range f.Overloads() {
		var args []string
		for position, t := range s.Args {
			arg := "null"
			if i := slices.IndexFunc(testColumns, func(c table.Column) bool { return c.Type.Kind == cmp.Or(t.Kind, table.Decimal) }); i >= 0 {
				arg = testColumns[i].Name
			}
			if t.Kind == table.Text && len(s.Args) > 1 {
				arg = []string{"{s|'day'}", "{u|'a'|'$.a'|'99'}", "{s|'g'}"}[min(position, 2)]
			} else if t.Kind == table.Array || t.Kind == table.JSON {
				arg = "{a|js|array[s]|map[s, u]}"
			}
			args = append(args, arg)
		}
		for omitted := range s.Optional + 1 {
			all = append(all, expansions(name+"("+strings.Join(args[:len(args)-omitted], ", ")+")")...)
		}
	}
	if all == nil {
		all = expansions(name + "({a|s|m|a, i|i, a|a, a|a, s|s, u|s, m|m, n|a, i, j|s, u, s|ts|js|map[s, u]|b, m, n})")
	}
	return all
}

func TestEncodedFunctions(t *testing.T) {
	vectortest.Poison(t)
	r := rand.New(rand.NewPCG(63, 2))
	for _, name := range function.Names() {
		f := function.Named(name)
		if f.Class != function.Scalar || f.Volatile || f.Name != name {
			continue
		}
		checked := false
		for _, text := range callsOf(name) {
			if e := bound(t, text); e != nil {
				checkExpression(t, r, e, 10)
				checked = true
			}
		}
		if !checked && (f.Kernel != nil || f.New != nil) {
			t.Errorf("no call of %s was checked", name)
		}
	}
}

// encodedChunk returns a full chunk in which s has a dictionary of three entries, and the decimals are narrow.
func encodedChunk() *table.Chunk {
	const n = eval.RowsPerChunk
	c := &table.Chunk{Rows: n, Lent: true}
	for _, column := range testColumns {
		v := table.NewVector(column.Type.Kind.Store(), n)
		switch column.Name {
		case "s":
			v = vector.Coded(vector.NewDictionary(table.Vector{Texts: []string{"1", "2", "unused"}}, 3), slices.Repeat([]int32{0, 1}, n/2), nil)
		case "u":
			v.Texts = slices.Repeat([]string{"https://Example.com/a/12"}, n)
		case "m", "n":
			v = vector.Narrow(slices.Repeat([]int64{150, -7}, n/2), 2, nil)
		}
		c.Columns = append(c.Columns, v)
	}
	return c
}

func TestResultsStayEncoded(t *testing.T) {
	c := encodedChunk()
	for _, text := range expansions("{m * (1 - n)|round(m / n, 2)|case when m > 0 then m else n end|f::numeric(9,2)|extract(year from d)}") {
		if v := eval.Must(eval.Must(eval.CompileEncoded(bound(t, text)))(c, nil)); !v.Form.Narrow {
			t.Errorf("%s is not narrow", text)
		}
	}
	for _, text := range []string{"s::int + 1", "upper(s) || s", "case when m > f then 'a' else 'b' end"} {
		p := eval.Must(eval.CompileEncoded(bound(t, text)))
		first := *eval.Must(p(c, nil)).Form.Dictionary
		if second := eval.Must(p(c, nil)).Form.Dictionary; second.ID != first.ID || second.Len != 2 {
			t.Errorf("%s has the dictionary %v after %v, want the same two entries", text, second, first)
		}
	}
}

// TestCachesAreBounded uses a dictionary that is too large for its rows, and results that are too long together or alone.
func TestCachesAreBounded(t *testing.T) {
	e := bound(t, "repeat(s, 1000)")
	p := eval.Must(eval.CompileEncoded(e))
	c := encodedChunk()
	d := vector.NewDictionary(table.Vector{Texts: slices.Repeat([]string{"a"}, c.Rows)}, c.Rows)
	c.Columns[logical.ColumnsOf(e)[0]] = vector.Coded(d, eval.FirstRows, nil)
	for step, rows := range [][]int32{{5}, nil, {5}} {
		v := eval.Must(p(c, rows))
		if values, i := vector.Entry(v, 5); vector.IsFlat(v) != (step != 1) || len(values.Texts[i]) != 1000 {
			t.Errorf("step %d has %d bytes, and flat is %t", step, len(values.Texts[i]), vector.IsFlat(v))
		}
	}
	d.Reset(table.Vector{Texts: []string{"too long"}}, 1)
	c.Columns[logical.ColumnsOf(e)[0]] = vector.Constant(d, c.Rows)
	for range 2 {
		if v := eval.Must(p(c, []int32{5})); !vector.IsFlat(v) || len(v.Texts[5]) != 8000 {
			t.Error("a long result was cached")
		}
	}
}

func TestCommonExpressionsDoNotAllocate(t *testing.T) {
	c := encodedChunk()
	for _, text := range append(expansions("{m * (1 - n)|round(100 * (m / n), 1)|lower(u)|u ilike '%com%'|u in ('a', 'b')|i in (1, 2)|i::text|"+
		"split_part(u, '/', -1)::int|substring(u, 2, length(s))|coalesce(nullif(m, 1.5), n)|date_trunc('month', ts)|to_char(ts, 'YYYY-MM')|"+
		`replace(u, '/', '')|regexp_replace(u, '\d+', '', 'g')|u ~ 'a.*2'|regexp_extract(u, '//([^/]+)', 1)|case when b or m > 0 then u end}`), "s || u") {
		p := eval.Must(eval.CompileEncoded(bound(t, text)))
		if n := testing.AllocsPerRun(5, func() { eval.Must(p(c, nil)) }); n > 0 {
			t.Errorf("%s allocates %v times for each chunk", text, n)
		}
	}
}

func TestArraysAndJSONDoNotAllocate(t *testing.T) {
	c := encodedChunk()
	c.Columns[logical.ColumnsOf(bound(t, "s"))[0]] = table.Vector{Texts: slices.Repeat([]string{`{"one": [1, "two"], "three": 3}`}, c.Rows)}
	c.Columns[logical.ColumnsOf(bound(t, "a"))[0]].Texts = slices.Repeat([]string{"{300,NULL,100}"}, c.Rows)
	for _, text := range expansions("{s::jsonb -> 'one' ->> 1|s::jsonb #>> array['one', '0']|string_to_array(u, '/')|a[3]|i = any(a)|" +
		"cardinality(a)|array_to_string(a, '-')|array_max(a)|a @> a|array_remove(array[u, u], u)|regexp_split_to_array(u, '/+')}") {
		p := eval.Must(eval.CompileEncoded(bound(t, text)))
		if n := testing.AllocsPerRun(2, func() { eval.Must(p(c, nil)) }); n > 0 {
			t.Errorf("%s allocates %v times for each chunk", text, n)
		}
	}
}

func TestRetainedResultsAreImmutable(t *testing.T) {
	vectortest.Poison(t)
	e := bound(t, "nullif(upper(u), 'B')")
	p := eval.Must(eval.Compile(e, true))
	var results []table.Vector
	for _, texts := range [][]string{{"a", "b"}, {"b", "c"}} {
		c := &table.Chunk{Rows: 2, Columns: slices.Repeat([]table.Vector{{Texts: texts}}, len(testColumns))}
		results = append(results, *eval.Must(p(c, nil)))
	}
	if got := shown(e.Type(), &results[0], 0) + shown(e.Type(), &results[0], 1); got != "'ANULL" {
		t.Errorf("the first result has become %q", got)
	}
}
