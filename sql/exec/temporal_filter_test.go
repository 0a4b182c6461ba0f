package exec

import (
	"context"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// manualClock is a task whose processing time the test sets.
type manualClock struct {
	operator.Task
	now    flow.Time
	wakeAt map[operator.Operator]flow.Time
}

func (*manualClock) Context() context.Context { return context.Background() }
func (c *manualClock) Now() flow.Time         { return c.now }

func (c *manualClock) WakeAt(op operator.Operator, at flow.Time) {
	if earlier, ok := c.wakeAt[op]; !ok || at < earlier {
		c.wakeAt[op] = at
	}
}

// advance moves the clock, and makes the calls that were requested up to then, each at its time.
func (c *manualClock) advance(t *testing.T, to flow.Time) (calls int) {
	for op := range maps.Clone(c.wakeAt) {
		for at, ok := c.wakeAt[op]; ok && at <= to; at, ok = c.wakeAt[op] {
			delete(c.wakeAt, op)
			calls++
			if op.ProcessingTime(at) != nil {
				t.Fatal("the timer call failed")
			}
		}
	}
	c.now = to
	return calls
}

// timeMultiset applies changes to a multiset of the values in the first column.
type timeMultiset map[int64]int

func (m timeMultiset) add(value int64, retracted bool) {
	if retracted {
		m[value]--
	} else {
		m[value]++
	}
	if m[value] == 0 {
		delete(m, value)
	}
}

func (m timeMultiset) Receive(b *flow.Batch[table.Chunk]) error {
	for _, c := range b.Values {
		for _, row := range c.Chosen {
			m.add(c.Columns[0].Integers[row], c.Back(int(row)))
		}
		for row := 0; c.Chosen == nil && row < c.Rows; row++ {
			m.add(c.Columns[0].Integers[row], c.Back(row))
		}
	}
	return nil
}

// filterJob runs "at OP now() + offset" over a single column.
type filterJob struct {
	t       *testing.T
	node    *logical.TemporalFilter
	stores  *teststore.Job
	clock   *manualClock
	filters []*temporalFilter
	result  timeMultiset
}

func newFilterJob(t *testing.T, stores *teststore.Job, op string, offset table.Span, now flow.Time) *filterJob {
	instant := table.Instant.Of()
	bound := &logical.Call{Name: "+", DataType: instant, Args: []logical.Expr{&logical.Call{Name: "now", DataType: instant},
		&logical.Const{DataType: table.Interval.Of(), Value: table.Vector{Intervals: []table.Span{offset}}}}}
	j := &filterJob{t: t, stores: stores, clock: &manualClock{now: now}, result: timeMultiset{}, node: &logical.TemporalFilter{
		Input: &logical.Values{Schema: []table.Column{{Name: "at", Type: instant}}},
		Value: &logical.Column{DataType: instant}, Op: op, Bound: bound}}
	j.open()
	return j
}

func (j *filterJob) open() {
	j.filters, j.clock.wakeAt = nil, map[operator.Operator]flow.Time{}
	for _, store := range j.stores.Stores {
		f, err := newTemporalFilter(j.node, false)
		if err == nil {
			err = f.Outlet(0).Attach(j.result)
		}
		if err == nil {
			err = f.Open(&operator.Context{Operator: "filter", State: store, Metrics: &obs.Operator{}, Task: j.clock})
		}
		if err != nil {
			j.t.Fatal(err)
		}
		j.filters = append(j.filters, f)
	}
}

func (j *filterJob) restart(parallelism int) {
	j.stores.Restore(j.stores.Checkpoint(), parallelism)
	j.open()
	for _, f := range j.filters {
		j.clock.WakeAt(f, j.clock.now) // as a task does after a restore
	}
}

func (j *filterJob) send(at int64, retracted bool) {
	row := string(rowenc.AppendRow(nil, []table.Type{table.Instant.Of()}, []*table.Vector{{Integers: []int64{at}}}, 0))
	record := rowenc.Encoded{Key: string(rune('a' + at/int64(clockTick)%5)), Row: row}
	if retracted {
		record.Row = rowenc.RetractionPrefix + row
	}
	f := j.filters[j.stores.Subtask(base.HashKey(record.Key))]
	if err := f.Receive(&flow.Batch[rowenc.Encoded]{Values: []rowenc.Encoded{record}}); err != nil {
		j.t.Fatal(err)
	}
	j.stores.Step()
}

// TestTemporalFilterMatchesModel compares the result with the predicate after every insertion, retraction, step of the
// clock and restart. All times are whole ticks, so the comparison includes the exact boundary.
func TestTemporalFilterMatchesModel(t *testing.T) {
	const start = 1_000_000 * clockTick
	holds := map[string]func(at, bound int64) bool{
		">": func(at, bound int64) bool { return at > bound }, ">=": func(at, bound int64) bool { return at >= bound },
		"<": func(at, bound int64) bool { return at < bound }, "<=": func(at, bound int64) bool { return at <= bound },
	}
	teststore.Backends(t, func(t *testing.T, stores func() *teststore.Job) {
		for op, holds := range holds {
			r := rand.New(rand.NewPCG(31, uint64(len(op))+uint64(op[0])))
			j := newFilterJob(t, stores(), op, table.Span{Micros: -3 * int64(clockTick)}, start)
			var input []int64
			for step := range 400 {
				switch n := r.IntN(100); {
				case n < 50:
					input = append(input, int64(j.clock.now+flow.Time(r.IntN(16)-6)*clockTick))
					j.send(input[len(input)-1], false)
				case n < 75 && len(input) > 0:
					i := max(0, len(input)-1-r.IntN(10))
					j.send(input[i], true)
					input = append(input[:i], input[i+1:]...)
				case n < 98:
					j.clock.advance(t, j.clock.now+flow.Time(r.IntN(3))*clockTick)
				default:
					j.restart(1 + r.IntN(3))
					j.clock.advance(t, j.clock.now)
				}
				want := timeMultiset{}
				for _, at := range input {
					if holds(at, int64(j.clock.now-3*clockTick)) {
						want.add(at, false)
					}
				}
				if !maps.Equal(j.result, want) {
					t.Fatalf("%s, step %d at %d: the result is %v, want %v", op, step, j.clock.now, j.result, want)
				}
			}
		}
	})
}

// TestTemporalFilterIsIdleUntilDue expects one wake-up a day while a row waits, and none without rows.
func TestTemporalFilterIsIdleUntilDue(t *testing.T) {
	day := func(month time.Month, day, hour int) flow.Time {
		return flow.Time(time.Date(2027, month, day, hour, 0, 0, 0, time.UTC).UnixMicro())
	}
	j := newFilterJob(t, teststore.New(t, 0), ">", table.Span{Months: -1}, day(time.March, 25, 12))
	// One month before each of March 28 to 31 is February 28.
	j.send(int64(day(time.February, 28, 18)), false)
	if calls := j.clock.advance(t, day(time.March, 28, 18)-1); calls != 3 || len(j.result) != 1 {
		t.Errorf("before the row is due there were %d wake-ups, and the result is %v", calls, j.result)
	}
	if calls := j.clock.advance(t, day(time.March, 28, 18)); calls != 1 || len(j.result) != 0 || len(j.clock.wakeAt) != 0 {
		t.Errorf("when the row is due there were %d wake-ups, the result is %v, and %v are pending", calls, j.result, j.clock.wakeAt)
	}
}

// TestTemporalFilterAfterClockStepsBack retracts an expired row on a host whose clock is behind.
func TestTemporalFilterAfterClockStepsBack(t *testing.T) {
	const start = 1_000_000 * clockTick
	j := newFilterJob(t, teststore.New(t, 0), ">", table.Span{}, start)
	j.send(int64(start+clockTick), false)
	j.clock.advance(t, start+clockTick)
	j.clock.now = start
	j.restart(2)
	j.send(int64(start+clockTick), true)
	if len(j.result) != 0 {
		t.Errorf("the result is %v: the row was retracted twice", j.result)
	}
}
