package exec

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/sql/internal/teststore"
	"github.com/weirflow/weir/table"
)

// extremesSpec computes min(value), max(value) and max(DISTINCT payload) by key, over testInput with retractions.
func extremesSpec() *streamAggregateSpec {
	columns := logical.Identity(testInput.Schema)
	value, payload := columns[1].Expr, columns[2].Expr
	n := &logical.Aggregate{Input: testInput, Keys: columns[:1], Aggregates: []*logical.AggregateCall{
		{Name: "min", Arg: value, DataType: value.Type()},
		{Name: "max", Arg: value, DataType: value.Type()},
		{Name: "max", Arg: payload, DataType: payload.Type(), Distinct: true},
	}}
	calls := append(slices.Clone(n.Aggregates), &logical.AggregateCall{Name: "count", DataType: table.Int64.Of()})
	return &streamAggregateSpec{Aggregate: n, retracting: true, calls: calls, partials: calls}
}

// extremesRecord returns the partial aggregates of one insertion or retraction.
func extremesRecord(r testRow, count int) rowenc.Encoded {
	change := func(value any) *eval.Partial {
		return &eval.Partial{Values: []string{string([]byte{byte(function.Bit(count < 0))}) + encodeValues(value)[1:]}}
	}
	value := &eval.Partial{}
	if !r.null {
		value = change(r.value)
	}
	b := change(r.payload).Append(value.Append(value.Append(rowenc.AppendText(nil, ""))))
	return rowenc.Encoded{Key: encodeValues(r.key), Row: string((&eval.Partial{Rows: int64(count)}).Append(b))}
}

func naiveExtremes(rows []testRow) rowBag {
	values, payloads, result := map[int64][]int64{}, map[int64]string{}, rowBag{}
	for _, r := range rows {
		if payloads[r.key] = max(payloads[r.key], r.payload); !r.null {
			values[r.key] = append(values[r.key], r.value)
		}
	}
	for key, payload := range payloads {
		var least, greatest any
		if v := values[key]; v != nil {
			least, greatest = slices.Min(v), slices.Max(v)
		}
		result[encodeValues(key, least, greatest, payload)]++
	}
	return result
}

// TestExtremes starts with the unordered layout of earlier releases, and continues from its checkpoint.
func TestExtremes(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		spec, legacy, r := extremesSpec(), true, rand.New(rand.NewPCG(31, 2))
		job := startKeyedJob(t, newStores(), spec.Columns(), func() *streamAggregate {
			o := newStreamAggregate(spec)
			if legacy {
				clear(o.ordersValues)
			}
			return o
		})
		var rows []testRow
		result := rowBag{}
		for batch := range 150 {
			if batch == 40 {
				legacy = false
				job.Restore(job.Checkpoint(), 2)
				job.open()
			}
			var records []rowenc.Encoded
			for range 20 {
				if i := r.IntN(len(rows) + 1); i < len(rows) && r.IntN(150) < batch+20 {
					records, rows = append(records, extremesRecord(rows[i], -1)), slices.Delete(rows, i, i+1)
					continue
				}
				row := testRow{key: r.Int64N(30) * r.Int64N(2), value: r.Int64N(600) - 300, null: r.IntN(4) == 0, payload: strconv.Itoa(r.IntN(40))}
				records, rows = append(records, extremesRecord(row, 1)), append(rows, row)
			}
			job.send(0, records...)
			result.apply(t, job.output()).expect(t, naiveExtremes(rows), fmt.Sprint("batch ", batch))
			job.disturb(r)
		}
		for _, row := range rows {
			job.send(0, extremesRecord(row, -1))
		}
		for _, o := range job.subtasks {
			if o.extremes.Pages() > 0 || o.values.Resident().Entries() > 0 {
				t.Error("values are left after all rows were retracted")
			}
		}
	})
}

// TestExtremesCost retracts the minimum of a large group again and again, and counts page accesses.
func TestExtremesCost(t *testing.T) {
	const rows, retractions = 20_000, 500
	spec := extremesSpec()
	job := startKeyedJob(t, teststore.New(t, 0), spec.Columns(), func() *streamAggregate { return newStreamAggregate(spec) })
	for i := range int64(rows) {
		job.send(0, extremesRecord(testRow{value: i}, 1))
	}
	o, result := job.subtasks[0], rowBag{}.apply(t, job.output())
	before := o.extremes.Accesses()
	for i := range int64(retractions) {
		job.send(0, extremesRecord(testRow{value: i}, -1))
	}
	result.apply(t, job.output()).expect(t, rowBag{encodeValues(int64(0), int64(retractions), int64(rows-1), ""): 1}, "at the end")
	if accesses := (o.extremes.Accesses() - before) / retractions; accesses == 0 || accesses > 20 || o.values.Resident().Entries() > 0 {
		t.Errorf("%d page accesses per retraction, and %d unordered values", accesses, o.values.Resident().Entries())
	}
}
