package operator

import (
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
)

// chained is the inlet of a chain such as most jobs have: a map, a filter, a function that does
// both, and a sum for each key. What it gives is dropped.
func chained(t testing.TB) Receiver[event] {
	ops := []Operator{
		NewMap(func(e event) event { return event{e.Key, e.Value + 1} }),
		NewFilter(func(e event) bool { return e.Value%8 != 0 }),
		NewFilterMap(func(in, out *event) bool { *out = event{in.Key % 1000, in.Value}; return true }),
		NewReduce(mustKey(t, func(e event) uint64 { return e.Key }), func(sum, e event) event { return event{e.Key, sum.Value + e.Value} }),
	}
	for i, op := range ops {
		next := any(discard[event]{})
		if i+1 < len(ops) {
			next = ops[i+1].Inlet(0)
		}
		ctx := newDrive[event](t, NewFilter(func(event) bool { return true })).ctx
		if err := op.Outlet(0).Attach(next); err != nil {
			t.Fatal(err)
		}
		ctx.BatchSize = 1024
		if err := op.Open(ctx); err != nil {
			t.Fatal(err)
		}
	}
	return ops[0].Inlet(0).(Receiver[event])
}

func chainBatch() *flow.Batch[event] {
	b := &flow.Batch[event]{}
	for i := range 1024 {
		b.Append(event{uint64(i * 7919), int64(i)}, flow.Time(i))
	}
	return b
}

func TestChainAllocatesNothing(t *testing.T) {
	if invariants.Enabled || invariants.Race {
		t.Skip("only an ordinary build is free of allocations")
	}
	in, b := chained(t), chainBatch()
	if n := testing.AllocsPerRun(100, func() {
		if err := in.Receive(b); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations for a batch", n)
	}
}

func BenchmarkChain(b *testing.B) {
	in, batch := chained(b), chainBatch()
	b.ReportAllocs()
	for b.Loop() {
		if err := in.Receive(batch); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/record")
}
