package sort

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// testInput has random rows, some of whose columns are sort keys.
type testInput struct {
	table.Chunk
	node  logical.Node
	types []table.Type
	keys  []logical.SortKey
	rows  []string
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func randomVector(r *rand.Rand, kind table.Kind, n int) table.Vector {
	v := table.NewVector(kind.Store(), n)
	spread := oneOf[int64](r, 1, 3, 50, 1<<20, 1<<62)
	trend := oneOf[int64](r, 0, 0, 0, 1, -1)
	nulls := oneOf(r, 0, 0, 1, 9)
	unusual := r.IntN(2) == 0
	for i := range n {
		x := r.Int64N(spread) - spread/2 + trend*int64(i)
		odd := unusual && r.IntN(4) == 0
		switch {
		case r.IntN(10) < nulls:
			v.SetNull(i, n)
		case kind == table.Bool:
			v.Bools[i] = x%2 == 0
		case kind == table.Int64 && odd:
			v.Integers[i] = oneOf[int64](r, math.MinInt64, math.MaxInt64)
		case kind == table.Int64:
			v.Integers[i] = x
		case kind == table.Float64 && odd:
			v.Floats[i] = oneOf(r, math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 0)
		case kind == table.Float64:
			v.Floats[i] = float64(x) / 3
		case kind == table.Decimal && odd:
			v.Numbers[i] = oneOf(r, vector.Number(10*x, 3), table.Number{High: x >> 20, Low: 1})
		case kind == table.Decimal:
			v.Numbers[i] = vector.Number(x, 2)
		case kind == table.Interval:
			v.Intervals[i] = oneOf(r, table.Span{Days: 1, Micros: x}, table.Span{Micros: x + 86400e6})
		case kind == table.Array:
			v.Texts[i] = fmt.Sprintf("{%d%s}", x, oneOf(r, "", ",NULL", ",1"))
		case odd:
			v.Texts[i] = strings.Repeat(oneOf(r, "\x00", "a", "\xff"), oneOf(r, r.IntN(17), 129, 256))
		default:
			v.Texts[i] = fmt.Sprint("a common prefix ", x)
		}
	}
	return v
}

// eachInput runs a test with inputs and memory limits of many sizes.
func eachInput(t *testing.T, test func(*testing.T, *rand.Rand, *operator.Context, *testInput)) {
	vectortest.Poison(t)
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			in := &testInput{Chunk: table.Chunk{Rows: r.IntN(oneOf(r, 3, 100, 1000, 1000))}}
			kinds := []table.Kind{table.Array, table.Bool, table.Int64, table.Int64, table.Float64, table.Decimal, table.Text, table.Interval}
			if seed%25 == 0 {
				in.Rows = 20_000
				kinds = kinds[1:]
			}
			var schema []table.Column
			for c := range 4 {
				columnType := oneOf(r, kinds...).Of()
				if columnType.Kind == table.Array {
					columnType.Element = new(table.Int64.Of())
				}
				schema = append(schema, table.Column{Type: columnType})
				in.Columns = append(in.Columns, randomVector(r, columnType.Kind, in.Rows))
				in.keys = append(in.keys, logical.SortKey{Column: 3 - c, Descending: r.IntN(2) == 0, NullsFirst: r.IntN(2) == 0})
			}
			in.node = &physical.Row{Schema: schema}
			in.types = logical.ColumnTypes(schema)
			in.keys = in.keys[:1+r.IntN(3)]
			in.rows = optest.EncodeRows(in.types, &in.Chunk)
			test(t, r, optest.WithMemory(t, oneOf[int64](r, 1, 200<<10, 1<<30, 1<<30)), in)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// receiver passes each record to a function.
type receiver[T any] func(*T) error

func (f receiver[T]) Receive(b *flow.Batch[T]) (err error) {
	for i := range b.Values {
		err = errors.Join(err, f(&b.Values[i]))
	}
	return err
}

func collect(rows *[]string, n logical.Node) func(*table.Chunk) error {
	return func(c *table.Chunk) error {
		*rows = append(*rows, optest.EncodeRows(logical.ColumnTypes(n.Columns()), c)...)
		return nil
	}
}

// run passes the input through an operator, with some barriers.
func (in *testInput) run(t *testing.T, r *rand.Rand, ctx *operator.Context, o operator.Operator, next any) {
	check(t, o.Outlet(0).Attach(next))
	check(t, o.Open(ctx))
	barriers := r.IntN(2)
	check(t, optest.LendRandomly(r, &in.Chunk, func(c *table.Chunk) error {
		if r.IntN(4) < barriers {
			_, err := o.Barrier(flow.Barrier{})
			check(t, err)
		}
		return o.Inlet(0).(operator.Receiver[table.Chunk]).Receive(&flow.Batch[table.Chunk]{Values: []table.Chunk{*c}})
	}))
	check(t, cmp.Or(o.EndInput(0), o.Close()))
}

func expectRows(t *testing.T, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("row %d is %q, want %q", i, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("got %d rows, want %d", len(got), len(want))
	}
}

func TestOrderByEqualsStableSort(t *testing.T) {
	eachInput(t, func(t *testing.T, r *rand.Rand, ctx *operator.Context, in *testInput) {
		order := eval.AllRows(in.Rows)
		compare := eval.CompareBy(in.keys, in.types)
		eval.SortRows(order, func(a, b int32) int { return compare(&in.Chunk, a, b) })
		for _, limit := range []int64{-1, oneOf(r, 0, 1, 5, int64(in.Rows/4))} {
			n := &logical.Sort{Input: in.node, Keys: in.keys, Limit: limit, Offset: oneOf[int64](r, 0, 3), Visible: 3 + r.IntN(2)}
			spec := sortSpecOf(n)
			spec.checkpointed = r.IntN(4) == 0
			ctx.State = teststore.New(t, 0).Stores[0]
			var got []string
			merge := &mergeSort{spec: spec}
			check(t, merge.Outlet(0).Attach(receiver[table.Chunk](collect(&got, n))))
			check(t, merge.Open(ctx))
			in.run(t, r, ctx, newPartialSort(spec, &Threshold{key: spec.keys[0]}), merge)
			check(t, cmp.Or(merge.EndInput(0), merge.Close()))
			want := in.Chunk
			want.Chosen = order[min(int(n.Offset), in.Rows):]
			if limit >= 0 {
				want.Chosen = want.Chosen[:min(int(limit), len(want.Chosen))]
			}
			expectRows(t, got, optest.EncodeRows(in.types[:n.Visible], &want))
		}
	})
}

// ranked is the model of a ranking by the keys of the input, the first of which may be its partition.
func (in *testInput) ranked(n *logical.Rank) (want []string) {
	order := eval.AllRows(in.Rows)
	compare := eval.CompareBy(in.keys, in.types)
	comparePartitions := eval.CompareBy(in.keys[:len(n.Partition)], in.types)
	eval.SortRows(order, func(a, b int32) int { return cmp.Or(compare(&in.Chunk, a, b), cmp.Compare(in.rows[a], in.rows[b])) })
	ranks := map[string]int64{}
	for i, row := range order {
		if i > 0 && comparePartitions(&in.Chunk, order[i-1], row) != 0 {
			clear(ranks)
		}
		ranks["row_number"]++
		if i == 0 || compare(&in.Chunk, order[i-1], row) != 0 {
			ranks["rank"] = ranks["row_number"]
			ranks["dense_rank"]++
		}
		if n.Limit == 0 || ranks[n.Name] <= n.Limit {
			want = append(want, in.rows[row]+optest.EncodeValues(ranks[n.Name]))
		}
	}
	slices.Sort(want)
	return want
}

func (in *testInput) randomRank(r *rand.Rand) *logical.Rank {
	n := &logical.Rank{Input: in.node, Name: oneOf(r, "row_number", "rank", "dense_rank"), Keys: in.keys, Limit: oneOf[int64](r, 0, 1, 4)}
	if r.IntN(4) > 0 {
		n.Partition = []int{in.keys[0].Column}
		n.Keys = in.keys[r.IntN(2):]
	}
	return n
}

func TestRanksEqualModel(t *testing.T) {
	eachInput(t, func(t *testing.T, r *rand.Rand, ctx *operator.Context, in *testInput) {
		n := in.randomRank(r)
		var got []string
		stage := Sorted(ctx, in.types, rankKeys(n, in.types), newRanker(n, collect(&got, n)))
		if pruner := newRankPruner(n); pruner != nil {
			in.run(t, r, ctx, pruner, receiver[table.Chunk](stage.Add))
		} else {
			check(t, optest.LendRandomly(r, &in.Chunk, stage.Add))
		}
		check(t, cmp.Or(stage.Finish(), stage.Close()))
		slices.Sort(got)
		expectRows(t, got, in.ranked(n))
	})
}

// Every row is the best of its partition when it arrives.
func TestPrunerKeepsOnlyTheLatestRows(t *testing.T) {
	const rows, partitions = 100_000, 1000
	in := &testInput{Chunk: table.Chunk{Rows: rows, Columns: make([]table.Vector, 2)}}
	for i := range int64(rows) {
		in.Columns[0].Integers = append(in.Columns[0].Integers, i%partitions)
		in.Columns[1].Integers = append(in.Columns[1].Integers, i)
	}
	n := &logical.Rank{Input: &physical.Row{Schema: optest.Input.Schema[:2]}, Name: "row_number", Partition: []int{0}, Limit: 2,
		Keys: []logical.SortKey{{Column: 1, Descending: true}}}
	var got []string
	p := newRankPruner(n)
	check(t, p.Outlet(0).Attach(receiver[table.Chunk](collect(&got, n.Input))))
	check(t, p.Open(optest.WithMemory(t, 4<<20)))
	check(t, cmp.Or(optest.LendRandomly(rand.New(rand.NewPCG(1, 1)), &in.Chunk, p.add), p.EndInput(0)))
	in.Chosen = eval.AllRows(rows)[rows-2*partitions:]
	expectRows(t, got, optest.EncodeRows(logical.ColumnTypes(n.Input.Columns()), &in.Chunk))
}

func TestStoredInputIsRestoredAndRescaled(t *testing.T) {
	n := &logical.Rank{Input: optest.Input, Name: "rank", Partition: []int{0}, Keys: []logical.SortKey{{Column: 1}}}
	types := logical.ColumnTypes(n.Input.Columns())
	teststore.Backends(t, func(t *testing.T, stores func() *teststore.Job) {
		for _, store := range []inputStore{inLog, inLists} {
			job := optest.StartKeyedJob(t, stores(), n.Columns(), func() *exchangedStage {
				return newExchangedStage(types, store, func(ctx *operator.Context, emit Emit) (Stage, error) {
					return Sorted(ctx, types, rankKeys(n, types), newRanker(n, emit)), nil
				})
			})
			r := rand.New(rand.NewPCG(1, uint64(store)))
			want := optest.Bag{}
			for _, i := range r.Perm(200) {
				row := optest.Row{Key: int64(i % 10), Value: int64(i), Payload: fmt.Sprint(i)}
				want[row.Encode()+optest.EncodeValues(int64(i/10+1))]++
				job.Send(0, row.Record(1))
				job.MaybeRestore(r)
			}
			for range 2 { // A job that resumes after the end of its input emits nothing.
				for _, o := range job.Subtasks {
					job.Check(o.EndInput(0))
				}
				job.Restore(job.Checkpoint(), 2)
				job.Open()
			}
			optest.Bag{}.Apply(t, job.Output()).Expect(t, want, fmt.Sprint("store ", store))
		}
	})
}
