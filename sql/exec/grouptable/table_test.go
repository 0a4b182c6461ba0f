package grouptable

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

var testTypes = []table.Type{table.Bool.Of(), table.Int64.Of(), table.Int64.Of(), table.Float64.Of(), table.Text.Of(), table.Decimal.Of(),
	table.Interval.Of(), {Kind: table.Array, Element: new(table.Decimal.Of())}}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// randomColumn returns values from a range of some size, in several spellings.
func randomColumn(r *rand.Rand, t table.Type, n int, size int64) table.Vector {
	v := table.NewVector(t.Kind.Store(), n)
	offset := pick(r, 0, 0, 0, -size/2, size, math.MinInt64, math.MaxInt64-size+1)
	scale := r.Int32N(3)
	mixed := r.IntN(3) == 0
	nulls := pick(r, 0, 0, 0, 1, 1, 8)
	for i := range n {
		x := r.Int64N(size)
		switch t.Kind {
		case table.Bool:
			v.Bools[i] = x%2 == 0
		case table.Int64:
			v.Integers[i] = offset + x
		case table.Float64:
			v.Floats[i] = pick(r, float64(x), -float64(x), math.NaN())
		case table.Text:
			v.Texts[i] = strings.Repeat(fmt.Sprint(x), int(x%50))
		case table.Decimal:
			v.Numbers[i] = vector.Number((x-1)*5, scale)
			if mixed {
				v.Numbers[i], _ = vector.Number((x-1)<<pick(r, 0, 56), scale).Round(scale + r.Int32N(19))
			}
		case table.Interval:
			v.Intervals[i] = table.Span{Months: r.Int32N(2), Days: 30 * r.Int32N(2), Micros: x}
		default:
			v.Texts[i] = fmt.Sprintf("{%d%s,NULL}", x, pick(r, "", ".0"))
		}
		if r.IntN(8) < nulls {
			v.SetNull(i, n)
		}
	}
	return v
}

func pointers(columns []table.Vector) (all []*table.Vector) {
	for j := range columns {
		all = append(all, &columns[j])
	}
	return all
}

func encodeRows(types []table.Type, columns []*table.Vector, n int) (rows []string) {
	var flat []*table.Vector
	for _, v := range columns {
		flat = append(flat, new(vector.Buffer).Flat(v, nil, n))
	}
	for i := range n {
		rows = append(rows, string(rowenc.AppendRow(nil, types, flat, i)))
	}
	return rows
}

// TestTableAgainstMap compares ids, spellings and sections with a map of encoded keys.
func TestTableAgainstMap(t *testing.T) {
	direct := 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var types []table.Type
		for range r.IntN(4) {
			types = append(types, pick(r, testTypes...))
		}
		size := pick[int64](r, 2, 5, 40, 3000, 1<<30)
		groups := New(types)
		encoder := vectortest.NewEncoder(r)
		model := map[string]int32{}
		var spellings []string
		for range 12 {
			if r.IntN(8) == 0 {
				groups.Reset()
				clear(model)
				spellings = nil
			}
			c := table.Chunk{Rows: pick(r, 1, 7, 100, 100, 300, 1200)}
			for _, of := range types {
				c.Columns = append(c.Columns, randomColumn(r, of, c.Rows, size))
			}
			var rows, want, got []int32
			flat := pointers(c.Columns)
			for i, step := 0, 1+r.IntN(2); i < c.Rows; i += 1 + r.IntN(step) {
				key := string(rowenc.AppendKeys(nil, types, flat, i))
				if _, known := model[key]; !known {
					model[key] = int32(len(spellings))
					spellings = append(spellings, string(rowenc.AppendRow(nil, types, flat, i)))
				}
				rows = append(rows, int32(i))
				want = append(want, model[key])
			}
			err := vector.Lend(encoder.Chunk(&c), func(lent table.Chunk) error {
				got = groups.Find(pointers(lent.Columns), rows, nil)
				return nil
			})
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d, %v: the ids are %v (%v), want %v", seed, types, got, err, want)
			}
			direct += min(len(groups.direct.cells), 1)
		}
		n := groups.Len()
		if !slices.Equal(encodeRows(types, groups.Keys(0, n), n), spellings) {
			t.Fatalf("seed %d, %v: the keys differ from their first spellings", seed, types)
		}
		if !survivesSplit(groups, types, spellings) {
			t.Fatalf("seed %d, %v: the sections differ from the keys", seed, types)
		}
	}
	if direct < 100 {
		t.Errorf("only %d chunks had a direct index", direct)
	}
}

func survivesSplit(groups *Table, types []table.Type, spellings []string) bool {
	var want [5][]string
	var partitions []int32
	for id, h := range groups.Hashes() {
		partitions = append(partitions, int32(h%5))
		want[h%5] = append(want[h%5], spellings[id])
	}
	var s Splitter
	s.Plan(groups.Columns(), partitions, len(want))
	sections := make([][]byte, len(want))
	s.Append(sections)
	read := NewViews(types)
	n := 0
	for p := range want {
		n += read.AppendSection(string(sections[p][:s.Size(p)]))
	}
	return slices.Equal(encodeRows(types, read.Vectors(0, n), n), slices.Concat(want[:]...))
}

func TestCollidingHashes(t *testing.T) {
	other := int64(kernel.Mix(hashSeed, 1) ^ kernel.Mix(hashSeed, 2))
	for name, keys := range map[string][]*table.Vector{
		"two columns": {{Integers: []int64{1, 2, 1, 2, 3}}, {Integers: []int64{0, other, 0, other, 0}}},
		"NULL":        {{Integers: []int64{0, nullWord, 0, nullWord, 0}, Nulls: []bool{true, false, true, false, false}}},
	} {
		groups := New(slices.Repeat([]table.Type{table.Int64.Of()}, len(keys)))
		ids := groups.Find(keys, []int32{0, 1, 2, 3, 4}, nil)
		if h := groups.Hashes(); groups.Len() != 3 || ids[0] == ids[1] || !slices.Equal(ids[:2], ids[2:4]) || h[ids[0]] != h[ids[1]] {
			t.Errorf("%s: the ids are %v, and their hashes %x", name, ids, h)
		}
	}
}

// TestCollidingStrings pairs strings of one length with integers that make the hashes of the keys equal.
func TestCollidingStrings(t *testing.T) {
	flat := table.Vector{Texts: []string{"ab", "cd", "ab", "cd"}}
	rows := []int32{0, 1, 2, 3}
	types := []table.Type{table.Text.Of(), table.Int64.Of()}
	var integers table.Vector
	for _, h := range NewHasher(types[:1]).Hash([]*table.Vector{&flat}, rows) {
		integers.Integers = append(integers.Integers, int64(h))
	}
	for _, texts := range []table.Vector{flat, vector.Coded(vector.NewDictionary(flat, 4), []int32{0, 1, 2, 1}, nil)} {
		groups := New(types)
		for range 2 {
			ids := groups.Find([]*table.Vector{&texts, &integers}, rows, nil)
			if h := groups.Hashes(); !slices.Equal(ids, []int32{0, 1, 0, 1}) || h[0] != h[1] {
				t.Errorf("the ids are %v, and their hashes %x", ids, h)
			}
		}
	}
}

// TestStoredFormat pins the hashes and the sections, which checkpoints depend on.
func TestStoredFormat(t *testing.T) {
	groups := New(testTypes)
	groups.Append([]*table.Vector{
		{Bools: []bool{true, false}},
		{Integers: []int64{-3, 400}},
		{Integers: []int64{70000, 1}, Nulls: []bool{false, true}},
		{Floats: []float64{1.5, math.Float64frombits(0xfff8000000000000)}},
		{Texts: []string{"weir", ""}},
		{Numbers: []table.Number{vector.Number(-150, 2), {High: 6, Scale: 2}}},
		{Intervals: []table.Span{{Months: 1, Days: 2, Micros: 3}, {}}},
		{Texts: []string{"{1.0}", "{}"}},
	}, []int32{0, 1}, nil)
	var s Splitter
	s.Plan(groups.Columns(), []int32{0, 0}, 1)
	sections := make([][]byte, 1)
	s.Append(sections)
	const want = "[a010e51a623dcfed 7de517a6d9c47a48] 020000002a01010001020509040001000108ffffffffffffff070101000701ab" +
		"0201000004070100010001000101040100000093017011010000000000000100000000000000400000000000000000040077" +
		"6569720096000603000200010003007b312e307d7b7d"
	if got := fmt.Sprintf("%x %x", groups.Hashes(), sections[0]); got != want {
		t.Errorf("the hashes and the section are %s", got)
	}
}
