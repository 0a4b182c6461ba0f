package local_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
	"github.com/weirflow/weir/shuffle/shuffletest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSuite(t *testing.T) {
	shuffletest.Run(t, func(t testing.TB, n int, o shuffletest.Options) (shuffle.Gate, []shuffle.Sender) {
		g, s := local.NewGate(shuffletest.TypeOf[shuffletest.Record](t), n, local.Options{Credit: o.Credit, Hashes: o.Hashes, Rand: o.Rand})
		t.Cleanup(g.Close)
		return g, s
	})
}

func newGate[T any](t testing.TB, n int, o local.Options) (*local.Gate, []shuffletest.Typed[T]) {
	g, s := local.NewGate(shuffletest.TypeOf[T](t), n, o)
	return g, shuffletest.Of[T](s)
}

type sink[T any] struct{ n int }

func (s *sink[T]) Receive(b *flow.Batch[T]) error { s.n += b.Len(); return nil }

// TestSmallBatchesCostTheirMemory: a batch that left with one record takes as much
// memory as a full one, so that a slow reader could make a fast writer fill the
// memory with nearly empty batches.
func TestSmallBatchesCostTheirMemory(t *testing.T) {
	const credit, size = 1 << 16, 1024
	g, s := newGate[int64](t, 1, local.Options{Credit: credit})
	if err := g.Attach(&sink[int64]{}); err != nil {
		t.Fatal(err)
	}
	n := 0
	for ; s[0].Available(); n++ {
		b := s[0].Buffer()
		b.Values = append(slices.Grow(b.Values, size), 1)
		if err := s[0].Send(t.Context(), b, 8); err != nil {
			t.Fatal(err)
		}
	}
	if most := credit/(size*8) + 1; n > most {
		t.Errorf("%d batches of %d bytes each wait with a credit of %d", n, size*8, credit)
	}
}

// TestManyChannels: where few records come for each of very many channels, each takes the room for
// few and not for a full batch.
func TestManyChannels(t *testing.T) {
	const channels = 1000
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	g, s := local.NewGate(shuffletest.TypeOf[int64](t), channels, local.Options{})
	defer g.Close()
	key := shuffle.HashesOf(func(vals []int64, dst []flow.Hash) []flow.Hash {
		for _, v := range vals {
			dst = append(dst, flow.Hash(v)*0x9e3779b97f4a7c15)
		}
		return dst
	})
	r := shuffle.NewHash(t.Context(), shuffletest.TypeOf[int64](t), s, channels, key, shuffle.RouterOptions{})
	all := &flow.Batch[int64]{}
	for i := range 2 * channels {
		all.Values = append(all.Values, int64(i))
	}
	if err := r.Take(flow.RowsOf(all)); err != nil {
		t.Fatal(err)
	}
	if err := r.Flush(); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / channels; each > 4096 {
		t.Errorf("a channel with two records takes %d bytes", each)
	}
}

// TestRecordsWithoutSize: records of no size take credit too.
func TestRecordsWithoutSize(t *testing.T) {
	g, s := newGate[struct{}](t, 1, local.Options{Credit: 100})
	if err := g.Attach(&sink[struct{}]{}); err != nil {
		t.Fatal(err)
	}
	n := 0
	for ; s[0].Available() && n < 1000; n++ {
		b := s[0].Buffer()
		b.Values = append(b.Values, struct{}{})
		if err := s[0].Send(t.Context(), b, 0); err != nil {
			t.Fatal(err)
		}
	}
	if n != 100 {
		t.Errorf("%d batches", n)
	}
}

func TestSendBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := newGate[int64](t, 1, local.Options{Credit: 10})
		if err := g.Attach(&sink[int64]{}); err != nil {
			t.Fatal(err)
		}
		send := func(ctx context.Context) error {
			b := s[0].Buffer()
			b.Values = append(b.Values, 1)
			return s[0].Send(ctx, b, 10)
		}
		if err := send(t.Context()); err != nil {
			t.Fatal(err)
		}
		took := func(ctx context.Context, after func()) (time.Duration, error) {
			start, done := time.Now(), make(chan error, 1)
			go func() { done <- send(ctx) }()
			synctest.Wait()
			select {
			case err := <-done:
				t.Fatalf("it did not block: %v", err)
			default:
			}
			after()
			err := <-done
			return time.Since(start), err
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if d, err := took(ctx, func() {}); d != time.Second || !errors.Is(err, context.DeadlineExceeded) {
			t.Error(d, err)
		}
		next := func() {
			if _, _, err := g.Next(); err != nil {
				t.Error(err)
			}
		}
		if d, err := took(t.Context(), func() { time.Sleep(time.Minute); next(); next() }); d != time.Minute || err != nil {
			t.Error(d, err)
		}
		if d, err := took(t.Context(), func() { time.Sleep(time.Minute); g.Close() }); d != time.Minute || !errors.Is(err, shuffle.ErrClosed) {
			t.Error(d, err)
		}
	})
}

// TestNothingIsAllocated: in steady state, also when batches leave nearly empty.
func TestNothingIsAllocated(t *testing.T) {
	if invariants.Race {
		t.Skip("the race detector allocates")
	}
	g, s := newGate[int64](t, 2, local.Options{})
	if err := g.Attach(&sink[int64]{}); err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	allocs := testing.AllocsPerRun(100, func() {
		for _, s := range s {
			for range 3 {
				b := s.Buffer()
				for i := range 10 {
					b.Append(int64(i), flow.Time(i))
				}
				if err := s.Send(ctx, b, 80); err != nil {
					t.Fatal(err)
				}
				s.Control(flow.Watermark(3))
			}
		}
		for {
			if _, ok, err := g.Next(); !ok || err != nil {
				break
			}
		}
	})
	if allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}
