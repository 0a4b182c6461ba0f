package exec

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// retainedChunks is a receiver that does not borrow.
type retainedChunks []table.Chunk

func (r *retainedChunks) Receive(b *flow.Batch[table.Chunk]) error {
	*r = append(*r, b.Values...)
	return nil
}

// seriesAndWords runs generate_series(1, n) and unnest(string_to_array(s, ' ')), with ordinality, over rows of n and s.
func seriesAndWords(t *testing.T, to *retainedChunks) func(*table.Chunk) error {
	integer, text := table.Int64.Of(), table.Text.Of()
	n, s := &logical.Column{DataType: integer}, &logical.Column{Index: 1, DataType: text}
	one := &logical.Const{DataType: integer, Value: table.Vector{Integers: []int64{1}}}
	space := &logical.Const{DataType: text, Value: table.Vector{Texts: []string{" "}}}
	words := func(args ...logical.Expr) *logical.TableFunction {
		array := &logical.Call{Name: "string_to_array", DataType: table.ListOf(text), Args: args}
		return &logical.TableFunction{Name: "unnest", Args: []logical.Expr{array}, Columns: []table.Column{{Type: text}}}
	}
	e := eval.Must(newProjectSet(&logical.ProjectSet{Input: &logical.Project{Items: []logical.Item{{Expr: n}, {Expr: s}}}, Ordinality: true,
		Functions: []*logical.TableFunction{
			{Name: "generate_series", Args: []logical.Expr{one, n}, Columns: []table.Column{{Type: integer}}},
			words(s, space), words(s, space, logical.NullOf(text)), // Only the second builds an array.
		}}))
	if err := e.Outlet(0).Attach(to); err != nil {
		t.Fatal(err)
	}
	if err := e.Open(optest.WithMemory(t, 1<<20)); err != nil {
		t.Fatal(err)
	}
	return func(c *table.Chunk) error { return e.Receive(&flow.Batch[table.Chunk]{Values: []table.Chunk{*c}}) }
}

func TestProjectSet(t *testing.T) {
	vectortest.Poison(t)
	r := rand.New(rand.NewPCG(1, 2))
	size := func() int { return r.IntN(4) + (eval.RowsPerChunk-2)*function.Bit(r.IntN(40) == 0) }
	integer, text := table.Int64.Of(), table.Text.Of()
	for range 20 {
		const rows = 30
		in := &table.Chunk{Rows: rows, Columns: []table.Vector{table.NewVector(table.InIntegers, rows), table.NewVector(table.InTexts, rows)}}
		var got, want []string
		for i := range rows {
			n := size()
			words := make([]string, size())
			for j := range words {
				words[j] = []string{"a", "null", `"`, "{,"}[r.IntN(4)]
			}
			in.Columns[0].Integers[i] = int64(n)
			in.Columns[1].Texts[i] = strings.Join(words, " ")
			var limit any = int64(n)
			if r.IntN(5) == 0 {
				in.Columns[0].SetNull(i, rows)
				limit = nil
				n = 0
			}
			for j := range max(n, len(words)) {
				var number, word any
				if j < n {
					number = int64(j + 1)
				}
				if j < len(words) {
					word = words[j]
				}
				s := in.Columns[1].Texts[i]
				want = append(want, optest.EncodeValues(limit, s[:min(len(s), 20)], number, word, word, int64(j+1)))
			}
		}
		var out retainedChunks
		if err := optest.LendRandomly(r, in, seriesAndWords(t, &out)); err != nil {
			t.Fatal(err)
		}
		for _, c := range out {
			for i, s := range c.Columns[1].Texts {
				c.Columns[1].Texts[i] = s[:min(len(s), 20)]
			}
			got = append(got, optest.EncodeRows([]table.Type{integer, text, integer, text, text, integer}, &c)...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the %d rows differ from the %d expected ones", len(got), len(want))
		}
	}
}

func TestProjectSetRepeatsRetractionsAndSharesLongStrings(t *testing.T) {
	var out retainedChunks
	send := seriesAndWords(t, &out)
	long := strings.Repeat("x", 1000)
	in := table.Chunk{Rows: 2, Gone: []bool{true, false}, Columns: []table.Vector{{Integers: []int64{2, 1}}, {Texts: []string{long, "y"}}}}
	if err := vector.Lend(in, func(c table.Chunk) error { return send(&c) }); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(out[0].Gone, []bool{true, true, false}) {
		t.Errorf("the retractions are %v", out[0].Gone)
	}
	if texts := out[0].Columns[1].Texts; texts[0] != long || unsafe.StringData(texts[0]) != unsafe.StringData(texts[1]) {
		t.Error("the rows do not share one copy of a long string")
	}
}

func TestIntegerSeries(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	value := func() int64 { return math.MinInt64*r.Int64N(2) + r.Int64N(9) - 4 }
	const room, most = 3, 12
	for range 20_000 {
		x, last, step := value(), value(), value()
		s := integerSeries{open: r.IntN(2) == 0}
		if s.start([]*table.Vector{{Integers: []int64{x}}, {Integers: []int64{last}}, {Integers: []int64{step}}}, 0) != nil && step == 0 {
			continue
		}
		var want []int64
		for ok := true; ok && len(want) < most && (step > 0 && x < last || step < 0 && x > last || x == last && !s.open); {
			want = append(want, x)
			x, ok, _ = function.IntegerOf("+", x, step)
		}
		got := make([]int64, most)
		at := 0
		for n := room; n == room && at < most; at += n {
			n = eval.Must(s.fill([]table.Vector{{Integers: got}}, at, room))
		}
		if !slices.Equal(got[:at], want) {
			t.Fatalf("the series to %d by %d is %v, want %v", last, step, got[:at], want)
		}
	}
}
