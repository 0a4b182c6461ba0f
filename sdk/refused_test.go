package sdk_test

import (
	"testing"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
)

func timeOf(v int) sdk.Time { return sdk.Time(v) }

// What would be ignored, or would lose records without a word, is refused.
func TestStrategiesAreRefused(t *testing.T) {
	for text, w := range map[string]sdk.WatermarkStrategy[int]{
		"bound of OutOfOrder is -1s": sdk.OutOfOrder(-time.Second, timeOf),
		"timeout of WithIdle is -1s": sdk.Ascending(timeOf).WithIdle(-time.Second),
		`group "g" is -1s`:           sdk.Ascending(timeOf).WithAlignment("g", -time.Second),
		"requires a group name":      sdk.Ascending(timeOf).WithAlignment("", time.Second),
	} {
		refused(t, func(p *sdk.Pipeline) { sdk.Write(sdk.ReadTimed(p, slice.Of(1), w), blackhole.New[int]()) }, text)
	}
	refused(t, func(p *sdk.Pipeline) { sdk.Write(sdk.Read(p, slice.Of(1), sdk.SkipBad(0, 5)), blackhole.New[int]()) }, "between 0 and 1")
	refused(t, func(p *sdk.Pipeline) { sdk.Write(sdk.Read(p, slice.Of(1), sdk.SkipBad(-1, 0)), blackhole.New[int]()) }, "cannot be negative")
}

func TestWindowsAreRefused(t *testing.T) {
	for text, w := range map[string]sdk.Windowing{
		"an offset of 1m0s for session":  sdk.Session(time.Second).WithOffset(time.Minute),
		"an offset of 1m0s for global":   sdk.Global().WithOffset(time.Minute),
		"an offset of 1m0s for count":    sdk.CountWindow(3).WithOffset(time.Minute),
		"1752000h0m0s; it must be at le": sdk.Tumbling(200 * 365 * 24 * time.Hour),
	} {
		refused(t, func(p *sdk.Pipeline) {
			sdk.AggregateWindow(sdk.Window(sdk.KeyBy(sdk.Read(p, slice.Of(1)), same), w), sdk.Count[int]())
		}, text)
	}
}

// halfHidden is a key with a hash, by which nothing can be stored.
type halfHidden struct {
	User string
	city string
}

// TestKeysOfStateAreRefused: where state is kept by a key that can't be stored, the pipeline can't be built; elsewhere
// such keys are fine.
func TestKeysOfStateAreRefused(t *testing.T) {
	type keyed = *sdk.Keyed[halfHidden, int]
	key := func(v int) halfHidden { return halfHidden{User: "a", city: string(rune(v))} }
	for name, build := range map[string]func(k keyed){
		"reduce":    func(k keyed) { sdk.Reduce(k, func(a, b int) int { return a + b }) },
		"aggregate": func(k keyed) { sdk.Aggregate(k, sdk.Count[int]()) },
		"scan":      func(k keyed) { sdk.Scan(k, func(*int, *int, *int) bool { return true }) },
		"distinct":  func(k keyed) { sdk.Distinct(k) },
		"topn":      func(k keyed) { sdk.TopN(k, 1, func(a, b int) bool { return a < b }) },
		"process": func(k keyed) {
			sdk.Process(k, func(*sdk.Setup[halfHidden]) sdk.Processor[halfHidden, int, int] {
				return sdk.Processor[halfHidden, int, int]{Each: func(*sdk.Context[halfHidden], int, *sdk.Out[int]) {}}
			})
		},
		"window": func(k keyed) { sdk.AggregateWindow(sdk.Window(k, sdk.Global()), sdk.Count[int]()) },
		"join":   func(k keyed) { sdk.Join(k, k, sdk.InnerJoin, func(sdk.Pair[int, int]) int { return 0 }) },
	} {
		refused(t, func(p *sdk.Pipeline) { build(sdk.KeyBy(sdk.Read(p, slice.Of(1)), key)) }, `operator "`+name+`"`, "halfHidden cannot be used as a state key: its field city is not exported")
	}
}

func TestNilFunctionsAreRefused(t *testing.T) {
	for kind, build := range map[string]func(s *sdk.Stream[int], k *sdk.Keyed[int, int]){
		"map":         func(s *sdk.Stream[int], _ *sdk.Keyed[int, int]) { sdk.Map[int, int](s, nil) },
		"flatmap":     func(s *sdk.Stream[int], _ *sdk.Keyed[int, int]) { sdk.FlatMap[int, int](s, nil) },
		"filter":      func(s *sdk.Stream[int], _ *sdk.Keyed[int, int]) { sdk.Filter(s, nil) },
		"trymap":      func(s *sdk.Stream[int], _ *sdk.Keyed[int, int]) { sdk.TryMap[int, int](s, nil) },
		"assign-time": func(s *sdk.Stream[int], _ *sdk.Keyed[int, int]) { sdk.AssignTime(s, nil) },
		"window":      func(_ *sdk.Stream[int], k *sdk.Keyed[int, int]) { sdk.ReduceWindow(sdk.Window(k, sdk.Global()), nil) },
		"join": func(_ *sdk.Stream[int], k *sdk.Keyed[int, int]) {
			sdk.Join[int, int, int, int](k, k, sdk.InnerJoin, nil)
		},
		"interval-join": func(_ *sdk.Stream[int], k *sdk.Keyed[int, int]) {
			sdk.IntervalJoin[int, int, int, int](k, k, 0, 0, nil)
		},
		"temporal-join": func(_ *sdk.Stream[int], k *sdk.Keyed[int, int]) {
			sdk.TemporalJoin[int, int, int, int](k, k, sdk.LeftJoin, nil)
		},
		"window-join": func(_ *sdk.Stream[int], k *sdk.Keyed[int, int]) {
			sdk.WindowJoin[int, int, int, int](k, k, sdk.Global(), sdk.LeftJoin, nil)
		},
	} {
		refused(t, func(p *sdk.Pipeline) {
			s := sdk.Read(p, slice.Of(1))
			build(s, sdk.KeyBy(s, same))
		}, `"`+kind+`"`, "is nil")
	}
}
