package aggregate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// windowJob runs both phases of a window aggregation, with or without slices.
type windowJob struct {
	*optest.KeyedJob[operator.Operator]
	op    *physical.Operator
	local *streamPreaggregate
}

func startWindowJob(t *testing.T, stores *teststore.Job, query string, sliced, retracting bool) *windowJob {
	op := optest.Planned(t, query, physical.WindowAggregate)
	if !op.Sliced {
		t.Fatalf("%s is not sliced", query)
	}
	op.Sliced = sliced
	if retracting {
		op.Inputs[0].From.Changelog = physical.Retract
	}
	spec := newStreamAggregateSpec(op.Node.(*logical.Aggregate), op)
	j := &windowJob{op: op, local: eval.Must(newStreamPreaggregate(spec))}
	j.KeyedJob = optest.StartKeyedJob(t, stores, op.Columns(), func() operator.Operator {
		if sliced {
			return newSliceAggregate(spec)
		}
		return newStreamAggregate(spec)
	})
	j.Metrics.Remarks = &obs.Remarks{}
	j.Check(j.local.Outlet(0).Attach(j))
	j.Check(j.local.Open(&operator.Context{Metrics: &obs.Operator{}, Task: backgroundTask{}}))
	return j
}

// Receive is the exchange between the phases.
func (j *windowJob) Receive(b *flow.Batch[rowenc.Encoded]) error {
	j.Send(0, b.Values...)
	return nil
}

// add passes a row to the first phase. It finds the windows and the slice by trying all bounds near the row.
func (j *windowJob) add(row string, retraction bool) {
	assign := j.op.Inputs[0].From
	w := assign.Node.(*logical.TimeWindow)
	in := optest.InputOf(assign, row)
	send := func(bounds ...int64) {
		c := table.Chunk{Rows: 1, Columns: slices.Clone(in.Columns), Gone: []bool{retraction}}
		for _, bound := range bounds {
			c.Columns = append(c.Columns, table.Vector{Integers: []int64{bound}})
		}
		j.Check(j.local.Receive(&flow.Batch[table.Chunk]{Values: []table.Chunk{c}}))
	}
	at := in.Columns[w.Column].Integers[0]
	if j.op.Sliced {
		for at%w.Step != 0 && (at-w.Size)%w.Step != 0 {
			at--
		}
		send(at, at, at)
		return
	}
	for end := at + 1; end <= at+w.Size; end++ {
		start := end - w.Size
		if w.Kind == logical.Cumulate {
			start = function.FloorDiv(end-1, w.Size) * w.Size
		}
		if (end-w.Size)%w.Step == 0 && start <= at {
			send(start, end, end-windowTimeOffset)
		}
	}
}

func (j *windowJob) advance(to flow.Time) optest.Bag {
	_, err := j.local.Watermark(to)
	j.Check(err)
	j.Watermark(to)
	return optest.Bag{}.Apply(j.T, j.Output())
}

var slicedAggregates = []string{"count(*)", "count(v)", "sum(v)", "avg(v * 0.25)", "sum(v::float8)", "min(v)", "max(v::text)", "bool_or(v > 7)",
	"sum(CASE WHEN v > 7 THEN 1.50 ELSE 1 END)", "sum(v * INTERVAL '1 hour')", "bit_xor(v)", "arg_max(v::text, v)", "last_value(v ORDER BY at, v)",
	"count(DISTINCT v), sum(DISTINCT v) FILTER (WHERE n > 2)", "sum(DISTINCT v::float8)", "avg(DISTINCT v * 0.10)", "string_agg(DISTINCT v::text, ',')",
	"array_agg(repeat(v::text, 200) ORDER BY at, v)", "percentile_cont(0.5) WITHIN GROUP (ORDER BY v)", "mode() WITHIN GROUP (ORDER BY v)",
	"approx_percentile(0.5) WITHIN GROUP (ORDER BY v)", "count(DISTINCT repeat(v::text, 300))"}

func randomWindowQuery(r *rand.Rand) string {
	step := 1 + r.IntN(6)
	size := step * (2 + r.IntN(4))
	kind := "CUMULATE"
	keys := []string{"window_end", "window_start, k, window_end", "k::text, window_time, n % 2", "window_end, k * 1.50"}
	if r.IntN(3) > 0 {
		kind = "HOP"
		size -= r.IntN(step)
		keys = append(keys, "k, window_start")
	}
	key := keys[r.IntN(len(keys))]
	items := []string{key}
	for range r.IntN(5) {
		items = append(items, slicedAggregates[r.IntN(len(slicedAggregates))])
	}
	return fmt.Sprintf("SELECT %s FROM %s(t, at, INTERVAL '%d microseconds', INTERVAL '%d microseconds') GROUP BY %s",
		strings.Join(items, ", "), kind, step, size, key)
}

// Slices must give the rows that separate windows give, at the same watermarks, and count the same rows as late.
func TestSlicesEqualWindows(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, stores func() *teststore.Job) {
		seeds := uint64(150)
		if strings.HasSuffix(t.Name(), "lsm") {
			seeds = 10
		}
		for seed := range seeds {
			testSlices(t, stores(), seed)
		}
	})
}

func testSlices(t *testing.T, stores *teststore.Job, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 60))
	query := randomWindowQuery(r)
	retracting := r.IntN(3) == 0
	when := fmt.Sprintf("seed %d, retracting %t: %s", seed, retracting, query)
	got := startWindowJob(t, stores, query, true, retracting)
	want := startWindowJob(t, teststore.New(t, 0), query, false, retracting)
	var rows []string
	now := int64(-100)
	for range 30 {
		for range r.IntN(15) {
			row := optest.EncodeValues(optest.IntegerOrNull(r, 3), r.Int64N(6), optest.IntegerOrNull(r, 10), now-15+r.Int64N(50))
			retraction := retracting && len(rows) > 0 && r.IntN(3) == 0
			if retraction {
				i := len(rows) - 1 - r.IntN(min(len(rows), 10))
				row = rows[i]
				rows = slices.Delete(rows, i, i+1)
			} else {
				rows = append(rows, row)
			}
			for _, j := range []*windowJob{got, want} {
				j.add(row, retraction)
				if retracting { // Late changes that cancel out in the first phase are not counted.
					j.Check(j.local.Idle())
				}
			}
		}
		now += r.Int64N([]int64{5, 5, 5, 70}[r.IntN(4)])
		got.advance(flow.Time(now)).Expect(t, want.advance(flow.Time(now)), when)
		if a, b := got.Metrics.Late.Load(), want.Metrics.Late.Load(); a != b {
			t.Fatalf("%s: %d rows are late, want %d", when, a, b)
		}
		got.MaybeRestore(r)
	}
	got.advance(flow.MaxTime).Expect(t, want.advance(flow.MaxTime), when)
	for _, subtask := range got.Subtasks {
		if o := subtask.(*sliceAggregate); o.slices.Pages() > 0 || o.values != nil && o.values.Pages() > 0 {
			t.Fatalf("%s: slices remain after the last window", when)
		}
	}
}

// One watermark closes several windows of more groups than can be listed, or fit in memory.
func TestSlicesCloseInOrder(t *testing.T) {
	const query = "SELECT window_end, count(*) FROM HOP(t, at, INTERVAL '1 microsecond', INTERVAL '3 microseconds') GROUP BY window_end, k"
	const groups = maxDueBytes/dueGroupBytes + 1000
	j := startWindowJob(t, teststore.New(t, 2<<20), query, true, false)
	for k := range int64(groups) {
		j.add(optest.EncodeValues(k, nil, nil, int64(0)), false)
	}
	j.Check(j.local.Idle())
	j.Watermark(flow.MaxTime)
	var rows int64
	for _, c := range j.Chunks {
		for i, end := range c.Columns[0].Integers {
			if count := c.Columns[2].Integers[i]; end != 1+rows/groups || count != 1 {
				t.Fatalf("row %d has the window %d and the count %d", rows, end, count)
			}
			rows++
		}
	}
	if rows != 3*groups {
		t.Errorf("there are %d rows, want %d", rows, 3*groups)
	}
}
