package aggregate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// extremesSpec computes min(value), max(value) and max(DISTINCT payload) by key, over testInput with retractions.
func extremesSpec() *streamAggregateSpec {
	columns := logical.Identity(optest.Input.Schema)
	value, payload := columns[1].Expr, columns[2].Expr
	n := &logical.Aggregate{Input: optest.Input, Keys: columns[:1], Aggregates: []*logical.AggregateCall{
		{Name: "min", Arg: value, DataType: value.Type()},
		{Name: "max", Arg: value, DataType: value.Type()},
		{Name: "max", Arg: payload, DataType: payload.Type(), Distinct: true},
	}}
	calls := append(slices.Clone(n.Aggregates), &logical.AggregateCall{Name: "count", DataType: table.Int64.Of()})
	return &streamAggregateSpec{Aggregate: n, retracting: true, calls: calls, partials: calls}
}

// extremesRecord returns the partial aggregates of one insertion or retraction.
func extremesRecord(r optest.Row, count int) rowenc.Encoded {
	change := func(value any) *eval.Partial {
		return &eval.Partial{Values: []string{string([]byte{byte(function.Bit(count < 0))}) + optest.EncodeValues(value)[1:]}}
	}
	value := &eval.Partial{}
	if !r.Null {
		value = change(r.Value)
	}
	b := change(r.Payload).Append(value.Append(value.Append(rowenc.AppendText(nil, ""))))
	return rowenc.Encoded{Key: optest.EncodeValues(r.Key), Row: string((&eval.Partial{Rows: int64(count)}).Append(b))}
}

func naiveExtremes(rows []optest.Row) optest.Bag {
	values, payloads, result := map[int64][]int64{}, map[int64]string{}, optest.Bag{}
	for _, r := range rows {
		payloads[r.Key] = max(payloads[r.Key], r.Payload)
		if !r.Null {
			values[r.Key] = append(values[r.Key], r.Value)
		}
	}
	for key, payload := range payloads {
		var least, greatest any
		if v := values[key]; v != nil {
			least, greatest = slices.Min(v), slices.Max(v)
		}
		result[optest.EncodeValues(key, least, greatest, payload)]++
	}
	return result
}

// TestExtremes starts with the unordered layout of earlier releases, and continues from its checkpoint.
func TestExtremes(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		spec, legacy, r := extremesSpec(), true, rand.New(rand.NewPCG(31, 2))
		job := optest.StartKeyedJob(t, newStores(), spec.Columns(), func() *streamAggregate {
			o := newStreamAggregate(spec)
			if legacy {
				clear(o.ordersValues)
			}
			return o
		})
		var rows []optest.Row
		result := optest.Bag{}
		for batch := range 150 {
			if batch == 40 {
				legacy = false
				job.Restore(job.Checkpoint(), 2)
				job.Open()
			}
			var records []rowenc.Encoded
			for range 20 {
				if i := r.IntN(len(rows) + 1); i < len(rows) && r.IntN(150) < batch+20 {
					records, rows = append(records, extremesRecord(rows[i], -1)), slices.Delete(rows, i, i+1)
					continue
				}
				row := optest.Row{Key: r.Int64N(30) * r.Int64N(2), Value: r.Int64N(600) - 300, Null: r.IntN(4) == 0, Payload: strconv.Itoa(r.IntN(40))}
				records, rows = append(records, extremesRecord(row, 1)), append(rows, row)
			}
			job.Send(0, records...)
			result.Apply(t, job.Output()).Expect(t, naiveExtremes(rows), fmt.Sprint("batch ", batch))
			job.MaybeRestore(r)
		}
		for _, row := range rows {
			job.Send(0, extremesRecord(row, -1))
		}
		for _, o := range job.Subtasks {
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
	job := optest.StartKeyedJob(t, teststore.New(t, 0), spec.Columns(), func() *streamAggregate { return newStreamAggregate(spec) })
	for i := range int64(rows) {
		job.Send(0, extremesRecord(optest.Row{Value: i}, 1))
	}
	o, result := job.Subtasks[0], optest.Bag{}.Apply(t, job.Output())
	before := o.extremes.Accesses()
	for i := range int64(retractions) {
		job.Send(0, extremesRecord(optest.Row{Value: i}, -1))
	}
	result.Apply(t, job.Output()).Expect(t, optest.Bag{optest.EncodeValues(int64(0), int64(retractions), int64(rows-1), ""): 1}, "at the end")
	if accesses := (o.extremes.Accesses() - before) / retractions; accesses == 0 || accesses > 20 || o.values.Resident().Entries() > 0 {
		t.Errorf("%d page accesses per retraction, and %d unordered values", accesses, o.values.Resident().Entries())
	}
}
