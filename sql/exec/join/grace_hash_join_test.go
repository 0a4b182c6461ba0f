package join

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// randomSide is an input whose columns are two keys, a number from 0 to 99, a string and a mark.
type randomSide struct {
	chunks []table.Chunk
	rows   []sideRow
}

type sideRow struct {
	key, encoded string // The key is empty if it has a NULL.
	number       int64
	marked       bool
}

func encodedRows(c *table.Chunk, types []table.Type) (rows []string) {
	encoder := base.NewRecordEncoder(types, nil, base.MatchingKey)
	for _, record := range encoder.Encode(c, nil) {
		rows = append(rows, record.Row)
	}
	return rows
}

// newRandomSide returns an input in which, with unique, each integer key occurs once.
func newRandomSide(r *rand.Rand, layout block.Layout, unique bool) (s randomSide) {
	for chunk := range r.IntN(6) {
		c := table.Chunk{Rows: 1 + r.IntN(50)}
		for _, t := range layout.Types {
			c.Columns = append(c.Columns, optest.RandomVector(r, t, c.Rows))
		}
		c.Columns[2].Nulls = nil
		c.Columns[4].Nulls = nil
		scale := r.Int32N(3)
		for i := range c.Rows {
			c.Columns[2].Integers[i] = r.Int64N(100)
			if v := &c.Columns[0]; unique && v.Integers != nil {
				v.Integers[i] = int64(50*chunk + i)
			} else if v.Numbers != nil && scale < 2 {
				v.Numbers[i] = vector.Number(10*r.Int64N(11), scale)
			}
		}
		if r.IntN(2) == 0 {
			c.Chosen = slices.DeleteFunc(eval.AllRows(c.Rows), func(int32) bool { return r.IntN(9) == 0 })
		}
		key := layout.KeyOf(&c, nil)
		for n, encoded := range encodedRows(&c, layout.Types[:4]) {
			i := int(eval.Selection(&c)[n])
			row := sideRow{encoded: encoded, number: c.Columns[2].Integers[i], marked: c.Columns[4].Bools[i]}
			if !slices.ContainsFunc(key, func(v *table.Vector) bool { return v.Null(i) }) {
				row.key = string(rowenc.AppendKeys(nil, layout.KeyTypes(), key, i))
			}
			s.rows = append(s.rows, row)
		}
		s.chunks = append(s.chunks, c)
	}
	return s
}

// source lends the chunks in random encodings, and overwrites them afterwards.
func (s randomSide) source(r *rand.Rand) chunkSource {
	encodings := vectortest.NewEncoder(r)
	return func(each func(*table.Chunk) error) error {
		for _, flat := range s.chunks {
			c := encodings.Chunk(&flat)
			c.Columns[4] = flat.Columns[4]
			if err := vector.Lend(c, func(c table.Chunk) error { return each(&c) }); err != nil {
				return err
			}
		}
		return nil
	}
}

func nestedLoopJoin(kind logical.JoinKind, left, right []sideRow, residual, marked bool) (rows []string) {
	const nulls = "\x00\x00\x00\x00"
	existence := kind == logical.Semi || kind == logical.Anti
	rightMatched := make([]bool, len(right))
	for _, l := range left {
		matched := false
		for i, r := range right {
			if l.key == "" || l.key != r.key || residual && (l.number >= r.number || r.number >= 80) {
				continue
			}
			matched = true
			rightMatched[i] = true
			if !existence && !(marked && l.marked && r.marked) {
				rows = append(rows, l.encoded+r.encoded)
			}
		}
		if existence && matched == (kind == logical.Semi) {
			rows = append(rows, l.encoded)
		} else if !matched && (kind == logical.Left || kind == logical.Full) {
			rows = append(rows, l.encoded+nulls)
		}
	}
	for i, r := range right {
		if !rightMatched[i] && (kind == logical.Right || kind == logical.Full) {
			rows = append(rows, nulls+r.encoded)
		}
	}
	return rows
}

// TestGraceJoin compares all kinds of joins with a nested loop, for keys of all types and encodings. Without memory, the
// inputs are partitioned repeatedly and then joined in blocks.
func TestGraceJoin(t *testing.T) {
	vectortest.Poison(t)
	dir := spillfile.Dir{Path: t.TempDir()}
	for seed := range uint64(600) {
		r := rand.New(rand.NewPCG(seed, 63))
		layout := block.Layout{Key: firstColumns(1 + r.IntN(3)/2)}
		input := &logical.Values{}
		for _, kind := range []table.Kind{optest.Kinds[r.IntN(len(optest.Kinds))], optest.Kinds[r.IntN(len(optest.Kinds))], table.Int64, table.Text} {
			input.Schema = append(input.Schema, table.Column{Name: "c", Type: kind.Of(), Optional: true})
		}
		layout.Types = append(logical.ColumnTypes(input.Schema), table.Bool.Of())
		n := &logical.Join{Kind: logical.Inner, Left: input, Right: input}
		if pair := logical.Identity(n.Columns()); r.IntN(2) == 0 {
			limit := &logical.Const{Value: table.Vector{Integers: []int64{80}}, DataType: table.Int64.Of()}
			n.Residual = logical.And([]logical.Expr{logical.BoolCall(parse.Place{}, "<", pair[2].Expr, pair[6].Expr),
				logical.BoolCall(parse.Place{}, "<", pair[6].Expr, limit)})
		}
		n.Kind = []logical.JoinKind{logical.Inner, logical.Left, logical.Right, logical.Full, logical.Semi, logical.Anti}[seed%6]
		pool := mempool.New([]int64{1 << 30, 1 << 30, 1}[r.IntN(3)])
		p := eval.Must(newHashProbe(n, logical.AllColumns(n)))
		p.ctx = mempool.With(t.Context(), pool.Open(0))
		p.marked = r.IntN(5) == 0
		var got []string
		p.emit = func(c table.Chunk) error {
			got = append(got, encodedRows(&c, logical.ColumnTypes(n.Columns()))...)
			return nil
		}
		g := newGraceJoin(p, [2]block.Layout{layout, layout}, dir)
		g.unreserved = 300
		unique := r.IntN(2) == 0
		left := newRandomSide(r, layout, unique)
		right := newRandomSide(r, layout, unique)
		if err := g.join(left.source(r), right.source(r), 0); err != nil {
			t.Fatal(err)
		}
		want := nestedLoopJoin(n.Kind, left.rows, right.rows, n.Residual != nil, p.marked)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) || pool.Used() != 0 {
			t.Fatalf("seed %d: the %s join on %v has %d rows, want %d; %d bytes are reserved", seed, n.Kind, layout.KeyTypes(), len(got), len(want), pool.Used())
		}
	}
}
