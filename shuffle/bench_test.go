package shuffle_test

import (
	"context"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
	"github.com/weirflow/weir/shuffle/shuffletest"
)

type event struct {
	Key   uint64
	Value int64
}

type named struct {
	ID    int64
	Name  string
	Price float64
	Tags  []string
}

type discard[T any] struct{}

func (discard[T]) Receive(*flow.Batch[T]) error { return nil }

// exchanging returns what sends vals through a hash exchange of two partitions, and reads them.
func exchanging[T any](b testing.TB, vals []T, key func(T) uint64, hashes bool) func() {
	hash, err := keyhash.Columns(key)
	if err != nil {
		b.Fatal(err)
	}
	typ := shuffletest.TypeOf[T](b)
	gates := make([]*local.Gate, 2)
	senders := make([]shuffle.Sender, 2)
	for i := range gates {
		g, s := local.NewGate(typ, 1, local.Options{Hashes: hashes})
		if err := g.Attach(discard[T]{}); err != nil {
			b.Fatal(err)
		}
		gates[i], senders[i] = g, s[0]
	}
	r := shuffle.NewHash(context.Background(), typ, senders, 128, shuffle.HashesOf(hash), shuffle.RouterOptions{Sums: hashes})
	batch := &flow.Batch[T]{Values: vals}
	return func() {
		if err := r.Take(flow.RowsOf(batch)); err != nil {
			b.Fatal(err)
		}
		for _, g := range gates {
			for {
				if _, ok, err := g.Next(); !ok {
					break
				} else if err != nil {
					b.Fatal(err)
				}
			}
		}
	}
}

func exchange[T any](b *testing.B, vals []T, key func(T) uint64, hashes bool) {
	step := exchanging(b, vals, key, hashes)
	b.ReportAllocs()
	for b.Loop() {
		step()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(len(vals)), "ns/record")
}

func events() []event {
	vals := make([]event, 1024)
	for i := range vals {
		vals[i] = event{uint64(i * 7919), int64(i)}
	}
	return vals
}

func names() []named {
	vals := make([]named, 1024)
	for i := range vals {
		vals[i] = named{int64(i), "a name of some length", 9.99, []string{"red", "large"}}
	}
	return vals
}

func TestExchangeAllocatesNothing(t *testing.T) {
	if invariants.Enabled || invariants.Race {
		t.Skip("only an ordinary build is free of allocations")
	}
	for _, hashes := range []bool{false, true} {
		step := exchanging(t, events(), func(e event) uint64 { return e.Key }, hashes)
		if n := testing.AllocsPerRun(100, step); n != 0 {
			t.Errorf("with hashes %v: %v allocations for a batch", hashes, n)
		}
	}
}

// BenchmarkExchange is a record's way through a hash exchange, with both ends on one
// goroutine: with counts only, and with sums of hashes at both ends.
func BenchmarkExchange(b *testing.B) {
	byKey := func(e event) uint64 { return e.Key }
	byID := func(n named) uint64 { return uint64(n.ID) }
	b.Run("event/counts", func(b *testing.B) { exchange(b, events(), byKey, false) })
	b.Run("event/hashes", func(b *testing.B) { exchange(b, events(), byKey, true) })
	b.Run("named/counts", func(b *testing.B) { exchange(b, names(), byID, false) })
	b.Run("named/hashes", func(b *testing.B) { exchange(b, names(), byID, true) })
}

// BenchmarkRecorder copies a batch as an epoch does that overtakes it.
func BenchmarkRecorder(b *testing.B) {
	batch := &flow.Batch[named]{Values: names()}
	for b.Loop() {
		r := shuffle.NewRecorder(shuffletest.TypeOf[named](b).Type, false)
		r.Add(flow.RowsOf(batch))
		in, err := r.Finish()
		if err != nil {
			b.Fatal(err)
		}
		b.SetBytes(int64(len(in.Data)))
	}
}
