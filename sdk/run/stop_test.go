package run_test

import (
	"errors"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestStopClosesWindows: a job that is over leaves nothing behind that it has read.
func TestStopClosesWindows(t *testing.T) {
	inAll(t, func(t *testing.T, o run.Options) {
		p := sdk.New("p")
		stop := make(chan struct{})
		seen := 0
		times := sdk.Map(sdk.ReadTimed(p, slice.Of(1, 2, 3).Unbounded(), sdk.Ascending(func(n int) sdk.Time { return sdk.Time(n) })), func(n int) int {
			seen++
			if seen == 3 {
				close(stop)
			}
			return n
		}, sdk.Parallelism(1))
		sums, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(times, func(int) int { return 0 }), sdk.Tumbling(time.Hour)), sdk.Count[int]())
		got := collect.New[sdk.WindowResult[int, int64]]()
		sdk.Write(sums, got)
		o.Stop = stop
		if err := run.Run(t.Context(), p, o); !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
		if r := got.Results(); len(r) != 1 || r[0].Value != 3 {
			t.Errorf("got %v", r)
		}
	})
}

// TestStopGivesWhatTriggersByTheClockHaveNotCovered: what was accepted is finished,
// also where a trigger would have fired only later.
func TestStopGivesWhatTriggersByTheClockHaveNotCovered(t *testing.T) {
	inAll(t, func(t *testing.T, o run.Options) {
		p := sdk.New("p")
		words := sdk.Read(p, slice.Of("a", "b", "a").Unbounded())
		stop := make(chan struct{})
		seen := 0
		tapped := sdk.Map(words, func(w string) string {
			seen++
			if seen == 3 {
				close(stop)
			}
			return w
		}, sdk.Parallelism(1))
		counts, _ := sdk.AggregateWindow(sdk.Window(sdk.KeyBy(tapped, func(w string) string { return w }), sdk.Global(),
			sdk.TriggerOn(sdk.Every(time.Hour))), sdk.Count[string]())
		got := collect.New[sdk.WindowResult[string, int64]]()
		sdk.Write(counts, got)
		o.Stop = stop
		if err := run.Run(t.Context(), p, o); !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
		sum := map[string]int64{}
		for _, r := range got.Results() {
			sum[r.Key] = r.Value
		}
		if sum["a"] != 2 || sum["b"] != 1 {
			t.Errorf("got %v", sum)
		}
	})
}
