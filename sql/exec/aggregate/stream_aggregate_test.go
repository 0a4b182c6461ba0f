package aggregate

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/table"
)

// countedRows counts rows.
type countedRows struct{ rows int }

func (c *countedRows) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c.rows += b.Values[i].Len()
	}
	return nil
}

// backgroundTask is a task that nobody ends.
type backgroundTask struct{ operator.Task }

func (backgroundTask) Context() context.Context { return context.Background() }

// TestLateAfterRestart has a row come behind its window before a restart, and after one, when nobody has told the time yet. The window is sent once.
func TestLateAfterRestart(t *testing.T) {
	at := &logical.Column{Name: "at", DataType: table.Timestamp.Of()}
	g := &logical.Aggregate{Keys: []logical.Item{{Expr: at, Name: "at"}}, Aggregates: []*logical.AggregateCall{{Name: "count", DataType: table.Int64.Of()}}}
	spec := &streamAggregateSpec{Aggregate: g, windowKeys: []logical.WatermarkKey{{Key: 0}}, calls: g.Aggregates}
	var to countedRows
	store := memory.New(memory.Options{})
	for run := range 2 {
		o, metrics := newStreamAggregate(spec), &obs.Operator{Remarks: &obs.Remarks{}}
		if err := o.Outlet(0).Attach(&to); err != nil {
			t.Fatal(err)
		}
		if err := o.Open(&operator.Context{Operator: "group", State: store, Metrics: metrics, Task: backgroundTask{}, Log: slog.New(slog.DiscardHandler)}); err != nil {
			t.Fatal(err)
		}
		row := func() {
			b := &flow.Batch[rowenc.Encoded]{Values: []rowenc.Encoded{{Key: string(binary.AppendVarint([]byte{1}, 100)), Row: string((&eval.Partial{Rows: 1}).Append(rowenc.AppendText(nil, "")))}}}
			if err := o.Receive(b); err != nil {
				t.Fatal(err)
			}
		}
		if run == 0 {
			row()
			if _, err := o.Watermark(100); err != nil {
				t.Fatal(err)
			}
		}
		row()
		if _, err := o.Watermark(200); err != nil {
			t.Fatal(err)
		}
		if late := metrics.Late.Load(); late != 1 || to.rows != 1 {
			t.Errorf("run %d: %d rows were late, and %d sent", run, late, to.rows)
		}
		if _, err := o.Barrier(flow.Barrier{Epoch: 1}); err != nil {
			t.Fatal(err)
		}
		if remarks := metrics.Remarks.All(); len(remarks) != 1 || !strings.Contains(remarks[0].Text, "WATERMARK FOR") {
			t.Errorf("run %d: the remarks are %v, want one with the remedy in SQL", run, remarks)
		}
		var saved bytes.Buffer
		if err := store.Snapshot(&saved); err != nil {
			t.Fatal(err)
		}
		store = memory.New(memory.Options{})
		if err := store.Read(&saved); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRetractedFloats adds values and takes some off again, and wants what the others give by themselves.
func TestRetractedFloats(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 7))
	v := table.Vector{Floats: []float64{1, 2.5, -3, math.Inf(1), math.Inf(-1), math.NaN()}}
	for range 500 {
		a := eval.AggregateOf(&logical.AggregateCall{Name: []string{"sum", "avg", "count"}[r.IntN(3)], Arg: &logical.Column{DataType: table.Float64.Of()}, DataType: table.Float64.Of()})
		var left eval.Partial
		taken := r.Perm(len(v.Floats))[:r.IntN(len(v.Floats)+1)]
		o := newStreamAggregate(&streamAggregateSpec{retracting: true, calls: []*logical.AggregateCall{a.AggregateCall}, Aggregate: &logical.Aggregate{}})
		for i := range v.Floats {
			if err := o.change(0, &table.Vector{Floats: v.Floats[i:]}, 1); err != nil {
				t.Fatal(err)
			}
			if slices.Contains(taken, i) {
				continue
			}
			if err := a.Add(&left, &v, i); err != nil {
				t.Fatal(err)
			}
		}
		for _, i := range taken {
			if err := o.change(0, &table.Vector{Floats: v.Floats[i:]}, -1); err != nil {
				t.Fatal(err)
			}
		}
		all := o.accumulator(0)
		if got, want := all.FloatValue(), left.FloatValue(); all.Rows != left.Rows || got != want && !(math.IsNaN(got) && math.IsNaN(want)) {
			t.Errorf("%s without %v: %v of %d rows, want %v of %d", a.Name, taken, got, all.Rows, want, left.Rows)
		}
	}
}
