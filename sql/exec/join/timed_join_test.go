package join

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/table"
)

// timedInput generates rows whose values are event times, out of order and on both sides of 0.
type timedInput struct {
	*rand.Rand
	watermark int64
	sides     [2][]optest.Row
}

// writeLegacy stores rows that cannot match each other, because their keys differ.
func (in *timedInput) writeLegacy(t *testing.T, stores *teststore.Job, lags [2]flow.Time) {
	var clock base.EventTime
	if err := clock.OpenEventTime(&operator.Context{Operator: "test", State: stores.Stores[0]}); err != nil {
		t.Fatal(err)
	}
	for side := range in.sides {
		for range 20 {
			row := optest.Row{Key: int64(side) + 100*in.Int64N(2), Value: in.watermark + 1 + in.Int64N(150), Payload: randomPayload(in.Rand)}
			in.sides[side] = append(in.sides[side], row)
		}
		writeLegacySide(t, stores.Stores[0], side, in.sides[side], clock.Timers, lags[side])
	}
	stores.Restore(stores.Checkpoint(), 2)
}

// runTimed sends rows and watermarks to a job, and returns its output, which must have no retractions.
func runTimed[O operator.Operator](job *optest.KeyedJob[O], in *timedInput, afterWatermark func(result optest.Bag)) optest.Bag {
	result := optest.Bag{}
	for range 40 {
		side, records := in.IntN(2), []rowenc.Encoded{}
		for range in.IntN(30) {
			row := optest.Row{Key: in.Int64N(8) * in.Int64N(2), Value: in.watermark + 1 + in.Int64N(60), Payload: randomPayload(in.Rand)}
			row.Null = in.IntN(40) == 0
			for range 1 + in.IntN(5)/4 {
				in.sides[side], records = append(in.sides[side], row), append(records, row.Record(1))
			}
		}
		job.Send(side, records...)
		job.ExportRows = len(records)%2 == 0
		job.MaybeRestore(in.Rand)
		in.watermark += in.Int64N(12)
		job.Watermark(flow.Time(in.watermark))
		changes := job.Output()
		if slices.ContainsFunc(changes, func(c optest.Change) bool { return c.Count < 0 }) {
			job.T.Fatal("a row was retracted")
		}
		afterWatermark(result.Apply(job.T, changes))
	}
	job.Send(0, optest.Row{Value: in.watermark}.Record(1))
	if late := job.Metrics.Late.Load(); late != 1 {
		job.T.Errorf("%d rows were late, want 1", late)
	}
	job.Watermark(flow.MaxTime)
	return result.Apply(job.T, job.Output())
}

// expectEmitted checks that the rows of the final result whose left time is at most until have been emitted.
func expectEmitted(t *testing.T, result, final optest.Bag, until int64) {
	for row, count := range final {
		if at, ok := rowenc.IntegerIn(row, logical.ColumnTypes(optest.Input.Schema), 1); ok && at <= until && result[row] != count {
			t.Fatalf("%d of %d copies of %q have been emitted when times up to %d are complete", result[row], count, row, until)
		}
	}
}

func TestIntervalJoin(t *testing.T) {
	payload := func(column int) logical.Expr { return &logical.Column{Index: column, DataType: table.Text.Of()} }
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 3 * len(joinKinds) {
			n, stores := joinOnKey(joinKinds[i/3]), newStores()
			bounds := []logical.IntervalBounds{{Lower: -20, Upper: 12}, {Lower: 3, Upper: 5}, {Lower: -9, Upper: 0}}[i%3]
			bounds.Columns = [2]int{1, 1}
			if i%3 == 2 {
				bounds.Residual = &logical.Call{Name: "<", Args: []logical.Expr{payload(2), payload(5)}, DataType: table.Bool.Of()}
			}
			on := func(left, right optest.Row) bool {
				d := left.Value - right.Value
				return !left.Null && !right.Null && d >= bounds.Lower && d <= bounds.Upper && (bounds.Residual == nil || left.Payload < right.Payload)
			}
			in := &timedInput{Rand: rand.New(rand.NewPCG(31, uint64(i))), watermark: -100}
			in.writeLegacy(t, stores, [2]flow.Time{flow.Time(-bounds.Lower), flow.Time(bounds.Upper)})
			job := optest.StartKeyedJob(t, stores, n.Columns(), func() *intervalJoin { return newIntervalJoin(n, &bounds) })
			result := runTimed(job, in, func(result optest.Bag) {
				if in.IntN(3) == 0 {
					expectEmitted(t, result, naiveJoin(n.Kind, in.sides, on), in.watermark+min(bounds.Lower, 0))
				}
			})
			result.Expect(t, naiveJoin(n.Kind, in.sides, on), fmt.Sprint("case ", i))
			for _, o := range job.Subtasks {
				if len(result) == 0 || !o.tables[0].Empty() || !o.tables[1].Empty() || o.Timers.Len() > 0 {
					t.Errorf("case %d: state is left, or the result is empty (%d rows)", i, len(result))
				}
			}
		}
	})
}

func TestTemporalJoin(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 4 {
			j, stores := joinOnKey(logical.Inner), newStores()
			n := &logical.TemporalJoin{Left: j.Left, Right: j.Right, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys, Times: [2]int{1, 1},
				Outer: i%2 == 1}
			in := &timedInput{Rand: rand.New(rand.NewPCG(31, uint64(i))), watermark: -100}
			naive := func() optest.Bag {
				result := optest.Bag{}
				for _, row := range in.sides[0] {
					version, at := "", int64(0)
					for _, v := range in.sides[1] {
						valid := v.Key == row.Key && !v.Null && !row.Null && v.Value <= row.Value
						if valid && (version == "" || v.Value > at || v.Value == at && v.Encode() > version) {
							version, at = v.Encode(), v.Value
						}
					}
					if version != "" {
						result[row.Encode()+version]++
					} else if n.Outer {
						result[row.Encode()+optest.EncodeValues(nil, nil, nil)]++
					}
				}
				return result
			}
			in.writeLegacy(t, stores, [2]flow.Time{})
			job := optest.StartKeyedJob(t, stores, n.Columns(), func() *temporalJoin { return newTemporalJoin(n, 0, 0) })
			result := runTimed(job, in, func(result optest.Bag) {
				if in.IntN(8) == 0 {
					expectEmitted(t, result, naive(), in.watermark)
				}
			})
			result.Expect(t, naive(), fmt.Sprint("case ", i))
			for _, o := range job.Subtasks {
				versions, keys := countEntries(o.cursors[1])
				if len(result) == 0 || !o.tables[0].Empty() || versions > keys {
					t.Errorf("case %d: rows or superseded versions are left, or the result is empty (%d rows)", i, len(result))
				}
			}
		}
	})
}

func countEntries(c *rows.Cursor) (entries, keys int) {
	seen := map[flow.Hash]bool{}
	for range c.Slices(math.MinInt64, math.MaxInt64) {
		entries++
		seen[c.Key().Hash] = true
	}
	return entries, len(seen)
}

// TestIntervalJoinRetention checks that rows are stored for as long as a match can arrive, and then for at most one slice.
func TestIntervalJoinRetention(t *testing.T) {
	for step, most := range map[int64]int{100: 21, 60e6: 14} {
		n := joinOnKey(logical.Left)
		bounds := &logical.IntervalBounds{Columns: [2]int{1, 1}, Lower: -10 * step, Upper: 0}
		job := optest.StartKeyedJob(t, teststore.New(t, 0), n.Columns(), func() *intervalJoin { return newIntervalJoin(n, bounds) })
		stored := func(side int) int {
			o := job.Subtasks[0]
			entries, _ := countEntries(o.cursors[side])
			return entries + int(o.recent[side].added-o.recent[side].removed)
		}
		for i := range int64(10_000) {
			job.Send(0, optest.Row{Value: i * step}.Record(1))
			if i%20 == 0 { // a right row matches the last 11 left rows
				job.Send(1, optest.Row{Value: i * step}.Record(1))
			}
			job.Watermark(flow.Time(i*step - 1))
			if stored(0) > most || stored(1) > 2 {
				t.Fatalf("after row %d, %d and %d rows are stored", i, stored(0), stored(1))
			}
		}
		job.Watermark(flow.MaxTime)
		if emitted := len(job.Output()); stored(0)+stored(1) > 0 || emitted != 10_000 {
			t.Errorf("%d and %d rows are left, and %d were emitted", stored(0), stored(1), emitted)
		}
	}
}

// TestUnmatchedRowsAreEmittedOnTime advances the watermark one step at a time, with restores in the middle of slices.
func TestUnmatchedRowsAreEmittedOnTime(t *testing.T) {
	n := joinOnKey(logical.Full)
	bounds := &logical.IntervalBounds{Columns: [2]int{1, 1}, Lower: -30, Upper: 4, Lag: [2]int64{1, 2}}
	job := optest.StartKeyedJob(t, teststore.New(t, 0), n.Columns(), func() *intervalJoin { return newIntervalJoin(n, bounds) })
	r := rand.New(rand.NewPCG(60, 3))
	due := map[int64]int{}
	for now := int64(-150); now < 150; now++ {
		for side, retention := range []int64{32, 5} {
			at := now + r.Int64N(40)
			job.Send(side, optest.Row{Key: 2*r.Int64N(5) + int64(side), Value: at, Payload: randomPayload(r)}.Record(1))
			due[at+retention]++
		}
		job.MaybeRestore(r)
		job.Watermark(flow.Time(now))
		if emitted := len(job.Output()); emitted != due[now] {
			t.Fatalf("%d rows were emitted at the watermark %d, want %d", emitted, now, due[now])
		}
	}
}

// TestIntervalBuffer checks when buffered rows enter the table, and that each is then found once.
func TestIntervalBuffer(t *testing.T) {
	const count = 2 * maxSkipped
	type job = optest.KeyedJob[*intervalJoin]
	for name, c := range map[string]struct {
		payload     int
		then        func(j *job, o *intervalJoin)
		least, most int
	}{
		"flush barrier": {20, func(_ *job, o *intervalJoin) { _, _ = o.Barrier(flow.Barrier{Kind: flow.BarrierFlush}) }, 0, 0},
		"checkpoint":    {20, func(_ *job, o *intervalJoin) { _, _ = o.Barrier(flow.Barrier{}) }, count, count},
		"age":           {20, func(_ *job, o *intervalJoin) { o.age([2]int64{100}) }, 100, 100},
		"vain probe":    {20, func(j *job, _ *intervalJoin) { j.Send(1, optest.Row{Value: 16}.Record(1)) }, count, count},
		"memory":        {2 * maxBufferBytes / count, func(*job, *intervalJoin) {}, count / 2, count},
	} {
		n := joinOnKey(logical.Inner)
		bounds := &logical.IntervalBounds{Columns: [2]int{1, 1}, Lower: -10, Upper: 0}
		j := optest.StartKeyedJob(t, teststore.New(t, 0), n.Columns(), func() *intervalJoin { return newIntervalJoin(n, bounds) })
		o := j.Subtasks[0]
		record := optest.Row{Value: 5, Payload: strings.Repeat("x", c.payload)}.Record(1)
		for range count {
			j.Send(0, record)
		}
		c.then(j, o)
		stored, _ := countEntries(o.cursors[0])
		j.Send(1, optest.Row{Value: 15}.Record(1))
		if emitted := len(j.Output()); stored < c.least || stored > c.most || emitted != count {
			t.Errorf("%s: %d rows are in the table, and %d of %d were emitted", name, stored, emitted, count)
		}
		j.Check(o.Close())
	}
}

// hotKey sends rows with ascending times to both sides of one key, with a watermark that lags by the given number of rows.
func hotKey[O operator.Operator](job *optest.KeyedJob[O], from, to, lag int64) (emitted int) {
	for at := from; at < to; at += 10 {
		var records []rowenc.Encoded
		for i := range int64(10) {
			records = append(records, optest.Row{Value: at + i}.Record(1))
		}
		job.Send(0, records...)
		job.Send(1, records...)
		job.Watermark(flow.Time(at - lag))
		emitted += len(job.Output())
	}
	return emitted
}

// TestTimedJoinCost counts page accesses per row while many rows of one key are buffered.
func TestTimedJoinCost(t *testing.T) {
	const buffered, rows = 20_000, 1000
	n, bounds := joinOnKey(logical.Full), &logical.IntervalBounds{Columns: [2]int{1, 1}, Lower: -1, Upper: 1}
	interval := optest.StartKeyedJob(t, teststore.New(t, 0), n.Columns(), func() *intervalJoin { return newIntervalJoin(n, bounds) })
	versioned := &logical.TemporalJoin{Left: n.Left, Right: n.Right, Times: bounds.Columns}
	temporal := optest.StartKeyedJob(t, teststore.New(t, 0), n.Columns(), func() *temporalJoin { return newTemporalJoin(versioned, 0, 0) })
	for _, c := range []struct {
		name    string
		join    *timedJoin
		run     func(from, to int64) int
		matches int
	}{
		{"interval", &interval.Subtasks[0].timedJoin, func(from, to int64) int { return hotKey(interval, from, to, buffered) }, 3},
		{"temporal", &temporal.Subtasks[0].timedJoin, func(from, to int64) int { return hotKey(temporal, from, to, buffered) }, 1},
	} {
		accesses := func() int64 { return c.join.tables[0].Stats().Accesses + c.join.tables[1].Stats().Accesses }
		c.run(0, buffered+rows)
		before := accesses()
		emitted := c.run(buffered+rows, buffered+2*rows)
		if perRow := (accesses() - before) / (2 * rows); perRow > 25 || emitted != c.matches*rows {
			t.Errorf("%s join: %d page accesses per row, and %d rows emitted", c.name, perRow, emitted)
		}
		if timers := c.join.Timers.Len(); c.name == "interval" && timers > 0 {
			t.Errorf("the interval join has %d timers, although all rows are matched", timers)
		}
	}
}

// BenchmarkIntervalJoin measures a row on each side of one key that has 60,000 rows per side buffered.
func BenchmarkIntervalJoin(b *testing.B) {
	const buffered = 60_000
	n, bounds := joinOnKey(logical.Inner), &logical.IntervalBounds{Columns: [2]int{1, 1}, Lower: -1, Upper: 1}
	job := optest.StartKeyedJob(b, teststore.New(b, 0), n.Columns(), func() *intervalJoin { return newIntervalJoin(n, bounds) })
	hotKey(job, 0, buffered, buffered)
	b.ResetTimer()
	hotKey(job, buffered, buffered+int64(b.N), buffered)
}
