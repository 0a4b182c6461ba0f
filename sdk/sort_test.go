package sdk_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// Sort by one key in descending order, and break ties with a second key.
func ExampleSort() {
	type score struct {
		Player string
		Points int
	}
	p := sdk.New("ranking")
	scores := sdk.Read(p, slice.Of(score{"cy", 7}, score{"bo", 12}, score{"al", 7}))
	byPoints := sdk.Desc(func(s score) int { return s.Points })
	byPlayer := sdk.Asc(func(s score) string { return s.Player })
	ranking := collect.New[score]()
	sdk.Write(sdk.Sort(scores, byPoints.Then(byPlayer)), ranking)
	if err := run.Run(context.Background(), p, run.Options{Parallelism: 2}); err != nil {
		fmt.Println(err)
	}
	fmt.Println(ranking.Results())
	// Output: [{bo 12} {al 7} {cy 7}]
}

// checkKeyOrder sorts values, which are given in ascending order, in both directions.
func checkKeyOrder[K sdk.Sortable](t *testing.T, values ...K) {
	t.Helper()
	p, key := sdk.New("keys"), func(i int) K { return values[i] }
	var want []int
	for i := range values {
		want = append(want, i)
	}
	indexes := sdk.Read(p, slice.Splits(want[2:], want[:2]))
	ascending, descending := collect.New[int](), collect.New[int]()
	sdk.Write(sdk.Sort(indexes, sdk.Asc(key)), ascending, sdk.ID("ascending"))
	sdk.Write(sdk.Sort(indexes, sdk.Desc(key), sdk.ID("reverse")), descending, sdk.ID("descending"))
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 2}); err != nil {
		t.Fatal(err)
	}
	reversed := descending.Results()
	slices.Reverse(reversed)
	if !slices.Equal(ascending.Results(), want) || !slices.Equal(reversed, want) {
		t.Errorf("%T keys: ascending %v, descending and reversed %v", values[0], ascending.Results(), reversed)
	}
}

func TestSortKeyTypes(t *testing.T) {
	checkKeyOrder[int8](t, -128, -1, 0, 127)
	checkKeyOrder[uint16](t, 0, 255, 256, 65535)
	checkKeyOrder[int32](t, math.MinInt32, -256, 1, 256)
	checkKeyOrder(t, -time.Hour, 0, time.Nanosecond, math.MaxInt64)
	checkKeyOrder[uint64](t, 0, 1, 1<<63, math.MaxUint64)
	checkKeyOrder[float32](t, -1.5, 0, 1e-9, 2)
	checkKeyOrder(t, math.Inf(-1), -1, math.Inf(1), math.NaN())
	checkKeyOrder(t, "", "\x00", "a", "a\x00", "ab", "b")
	checkKeyOrder(t, false, true)
	checkKeyOrder(t, time.Time{}, time.Unix(0, 0), time.Unix(0, 1).UTC(), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC))
}

type parcel struct {
	Route  string
	Serial int
}

func route(p parcel) string { return p.Route }
func serial(p parcel) int   { return p.Serial }

// parcels returns n records in three splits, and the same records by route and descending serial number.
func parcels(n int) (*slice.Source[parcel], []parcel) {
	all := make([]parcel, n)
	for i := range all {
		all[i] = parcel{fmt.Sprintf("route number %030d", i*7919%1009), i}
	}
	return slice.Splits(all[:n/3], all[n/3:n/2], all[n/2:]), slices.SortedFunc(slices.Values(all), func(a, b parcel) int {
		return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(b.Serial, a.Serial))
	})
}

func TestSortSpills(t *testing.T) {
	source, want := parcels(60_000) // about 7 MB
	for _, mode := range []run.Mode{run.ModeStreaming, run.ModeBatch} {
		p, got := sdk.New("sort"), collect.New[parcel]()
		sorted := sdk.Sort(sdk.Read(p, source), sdk.Asc(route).Then(sdk.Desc(serial)))
		sdk.Write(sdk.Map(sorted, func(p parcel) parcel { return p }), got)
		pool := mempool.New(1 << 20)
		account := pool.Open(0)
		if err := run.Run(mempool.With(t.Context(), account), p, run.Options{Parallelism: 3, Mode: mode}); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got.Results(), want) {
			t.Errorf("%s: the %d records are not the sorted input", mode, got.Len())
		}
		if peak := account.Peak(); peak == 0 || peak > 1<<20+1<<18 || pool.Used() != 0 {
			t.Errorf("%s: at most %d bytes were reserved, and %d are left", mode, peak, pool.Used())
		}
	}
}

func TestSortHoldsBackTheWatermark(t *testing.T) {
	p, got := sdk.New("windows"), collect.New[int64]()
	readings := timed(p, reading{"a", 0, 1}, reading{"a", 10, 2}, reading{"a", 600, 3})
	sorted := sdk.Sort(readings, sdk.Desc(func(r reading) int { return r.Value }))
	counts, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(sorted, sensor), sdk.Tumbling(time.Minute)), sdk.Count[reading]())
	sdk.Write(sdk.Map(counts, func(r sdk.WindowResult[string, int64]) int64 { return r.Value }), got)
	if err := run.Run(t.Context(), p, run.Options{Parallelism: 2, BatchSize: 1}); err != nil || !slices.Equal(got.Results(), []int64{2, 1}) {
		t.Errorf("the windows have %v records, %v", got.Results(), err)
	}
}

func TestSortIsExactAcrossRestarts(t *testing.T) {
	source, want := parcels(20_000)
	for _, backend := range []string{"memory", "lsm"} {
		got, dir := collect.New[parcel](), t.TempDir()
		// attempt returns how many records it has read. It is interrupted as named by how.
		attempt := func(how string, parallelism int, order sdk.SortOrder[parcel]) (int64, error) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var read, written, checkpoints atomic.Int64
			stop, interrupted := make(chan struct{}), make(chan struct{})
			p := sdk.New("sort")
			slow := sdk.Map(sdk.Read(p, source), func(p parcel) parcel {
				if read.Add(1) > 1000 && (how == "crash" || how == "stop") {
					select { // The input must outlast two checkpoints.
					case <-ctx.Done():
					case <-time.After(2 * time.Millisecond):
					}
				}
				return p
			})
			sdk.Write(sdk.Map(sdk.Sort(slow, order), func(p parcel) parcel {
				if written.Add(1) == 5000 && how == "crash in output" {
					cancel()
				}
				return p
			}), got)
			if how == "stop" {
				interrupted = stop
			}
			err := run.Run(ctx, p, run.Options{Parallelism: parallelism, BatchSize: 8, Epoch: 10 * time.Millisecond, Stop: stop,
				Durable: run.Durable{State: dir, Backend: backend},
				OnEpoch: func(run.EpochStats) {
					if read.Load() > 1000 && checkpoints.Add(1) == 2 {
						close(interrupted)
						if how == "crash" {
							cancel()
						}
					}
				}})
			return read.Load(), err
		}
		order := sdk.Asc(route).Then(sdk.Desc(serial))
		for i, how := range []string{"crash", "stop", "crash in output"} {
			if _, err := attempt(how, 1+i, order); !errors.Is(err, context.Canceled) && !errors.Is(err, run.ErrStopped) || got.Len() > 0 {
				t.Fatalf("%s, %s: %v, with %d records committed", backend, how, err, got.Len())
			}
		}
		if read, err := attempt("", 2, order); err != nil || read > 18_000 || !slices.Equal(got.Results(), want) {
			t.Fatalf("%s: %v; %d records were read again, and %d are committed", backend, err, read, got.Len())
		}

		got, dir = collect.New[parcel](), t.TempDir()
		if _, err := attempt("stop", 2, order); !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
		if _, err := attempt("", 2, sdk.Asc(serial)); err == nil || !strings.Contains(err.Error(), "the key of the sort has changed") {
			t.Fatalf("%s: resuming with another key: %v", backend, err)
		}
	}
}

func TestSortIsRejected(t *testing.T) {
	for want, build := range map[string]func(p *sdk.Pipeline) *sdk.Stream[parcel]{
		"unbounded source": func(p *sdk.Pipeline) *sdk.Stream[parcel] {
			return sdk.Sort(sdk.Rebalance(sdk.Read(p, slice.Of(parcel{}).Unbounded())), sdk.Asc(serial))
		},
		"a key of Sort is nil": func(p *sdk.Pipeline) *sdk.Stream[parcel] {
			return sdk.Sort(sdk.Read(p, slice.Of(parcel{})), sdk.Asc(serial).Then(sdk.Asc[parcel, int](nil)))
		},
		"remove the Parallelism option": func(p *sdk.Pipeline) *sdk.Stream[parcel] {
			return sdk.Sort(sdk.Read(p, slice.Of(parcel{})), sdk.Asc(serial), sdk.Parallelism(2))
		},
	} {
		p := sdk.New("rejected")
		sdk.Write(build(p), collect.New[parcel]())
		if _, err := p.Graph(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
