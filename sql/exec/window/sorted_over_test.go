package window

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// randomBoundedQuery returns a query with one window. The frames of a large input must not take quadratic time.
func randomBoundedQuery(r *rand.Rand, large bool) string {
	choose := func(all ...string) string { return all[r.IntN(len(all))] }
	value := func() string {
		return choose("v", "v * 0.25", "v::float8 / 4", "CASE WHEN v > 3 THEN v * 1.0 ELSE v * 1e20::numeric END", "(v || ' days')::interval",
			"CASE WHEN v = 1 THEN 'NaN' ELSE v::float8 END")
	}
	order := choose("", "ORDER BY n", "ORDER BY n DESC", "ORDER BY n * 0.5 NULLS FIRST")
	var calls []string
	for range 1 + r.IntN(3) {
		nulls := choose("", " IGNORE NULLS")
		call := choose("sum", "avg", "min", "max", "count") + "(" + value() + ")" + choose("", " FILTER (WHERE v % 3 > 0)")
		switch r.IntN(7) {
		case 0:
			call = choose("ntile(7)", "ntile(k)", "percent_rank()", "cume_dist()")
		case 1:
			call = choose("lag", "lead") + choose("("+value()+")", "(v::text, 3)", "(v, -2, n)", "(v, 0)", "(v, 5000)", "(v::text, v * v * n)") + nulls
		case 2:
			call = choose("first_value("+value()+")", "last_value(v::text)", "nth_value(v, 3)", "nth_value(v, k)") + nulls
		case 3:
			call = choose("count(*)", "max(v::text)", "bit_xor(v)", "bool_or(v > 17)", "arg_max(n, v)", "count(DISTINCT v) FILTER (WHERE n > 1)")
		case 4:
			if !large {
				call = choose("sum(DISTINCT v * 0.5)", "array_agg(DISTINCT v)", "count(DISTINCT v::text)", "array_agg(v)",
					"median(v - 7)", "median(CASE WHEN v = 1 THEN 'NaN' ELSE v::float8 END) FILTER (WHERE n > 1)", "string_agg(v::text, ',')")
			}
		}
		frame := ""
		if order != "" && r.IntN(5) > 0 {
			kind := choose("ROWS", "GROUPS", "RANGE")
			offset := choose("1", "4", "30", "6000")
			if kind == "RANGE" && !large {
				offset = choose(offset, "v")
			}
			bounds := []string{"UNBOUNDED PRECEDING", offset + " PRECEDING", "2 PRECEDING", "CURRENT ROW", offset + " FOLLOWING", "UNBOUNDED FOLLOWING"}
			from := r.IntN(5)
			frame = fmt.Sprintf("%s BETWEEN %s AND %s", kind, bounds[from], bounds[max(from+r.IntN(6-from), 1)])
		}
		calls = append(calls, fmt.Sprintf("%s OVER (w %s)", call, frame))
	}
	return fmt.Sprintf("SELECT k, n, v, %s FROM t WINDOW w AS (PARTITION BY k %s)", strings.Join(calls, ", "), order)
}

// expectModelResult compares the stage of a bounded input with windowFunctions, which has each partition in memory.
func expectModelResult(t *testing.T, r *rand.Rand, query string, rows int, partitions, memory int64) {
	op := optest.PlannedBounded(t, query, physical.Over)
	n := op.Node.(*logical.Over)
	spread := int64(1 + rows>>r.IntN(12))
	var keys []any
	var encoded []string
	for i := range rows {
		keys = append(keys, optest.IntegerOrNull(r, partitions))
		encoded = append(encoded, optest.EncodeValues(keys[i], optest.IntegerOrNull(r, spread), optest.IntegerOrNull(r, 20), int64(0)))
	}
	input := optest.InputOf(op, encoded...)
	byKey := map[any][]string{}
	for i, row := range optest.EncodeRows(logical.ColumnTypes(n.Input.Columns()), &input) {
		byKey[keys[i]] = append(byKey[keys[i]], row)
	}
	collect := func(to optest.Bag, c *table.Chunk) error {
		for _, row := range optest.EncodeRows(logical.ColumnTypes(n.Columns()), c) {
			to[row]++
		}
		return nil
	}
	got := optest.Bag{}
	want := optest.Bag{}
	model := newWindowFunctions(n, func(c table.Chunk) error { return collect(want, &c) })
	model.open(optest.WithMemory(t, 1<<30))
	defer model.close()
	stage, err := newBoundedOver(optest.WithMemory(t, memory), op, func(c *table.Chunk) error { return collect(got, c) })
	if r.IntN(2) == 0 { // A presorted input has pages of any size.
		over := newSortedOver(optest.WithMemory(t, memory), n, op.Inputs[0].From, func(c *table.Chunk) error { return collect(got, c) })
		stage = over
		compare := eval.CompareBy(append([]logical.SortKey{{Column: n.Partition[0]}}, n.Keys...), over.types)
		order := eval.AllRows(rows)
		eval.SortRows(order, func(a, b int32) int { return compare(&input, a, b) })
		for i := range input.Columns {
			input.Columns[i] = input.Columns[i].Pick(order)
		}
	}
	for _, partition := range byKey {
		err = errors.Join(err, model.evaluate(partition))
	}
	if err := errors.Join(err, model.flush(), optest.LendRandomly(r, &input, stage.Add), stage.Finish(), stage.Close()); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	got.Expect(t, want, query)
}

func TestBoundedOverEqualsModel(t *testing.T) {
	vectortest.Poison(t)
	for seed := range uint64(500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			large := seed%40 == 0
			rows := 1 + r.IntN(200)
			if large {
				rows = 15_000
			}
			expectModelResult(t, r, randomBoundedQuery(r, large), rows, []int64{1, 1, 3, 50}[r.IntN(4)], []int64{1, 1 << 30}[r.IntN(2)])
		})
	}
}

func TestValuesOfOneFrameSpill(t *testing.T) {
	const rows = maxOrderedRows + 1
	const query = "SELECT median(n) OVER (), string_agg(DISTINCT (10000 + n % 20000)::text, '') OVER (), count(DISTINCT n / 2) OVER () FROM t"
	op := optest.PlannedBounded(t, query, physical.Over)
	var encoded []string
	for n := range int64(rows) {
		encoded = append(encoded, optest.EncodeValues(nil, n, nil, n))
	}
	var flat vector.ChunkBuffer
	got := map[[3]float64]int{}
	stage, err := newBoundedOver(optest.WithMemory(t, 1<<20), op, func(c *table.Chunk) error {
		results := flat.Flat(c).Columns[len(c.Columns)-3:]
		for _, i := range eval.Selection(c) {
			got[[3]float64{results[0].Floats[i], float64(len(results[1].Texts[i])), float64(results[2].Integers[i])}]++
		}
		return nil
	})
	for some := range slices.Chunk(encoded, eval.RowsPerChunk) {
		err = errors.Join(err, stage.Add(new(optest.InputOf(op, some...))))
	}
	want := [3]float64{rows / 2, 5 * 20000, rows/2 + 1}
	if err := errors.Join(err, stage.Finish(), stage.Close()); err != nil || got[want] != rows {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
