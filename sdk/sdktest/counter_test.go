package sdktest_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/sdktest"
)

func TestCounterAfterEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := sdktest.New(t)
		in := sdktest.Input[int](h, "numbers")
		dropped := sdk.NewCounter(h.Pipeline(), "dropped")
		sdktest.Collect(h, sdk.Filter(in.Stream, func(n int) bool {
			if n < 0 {
				dropped.Inc()
			}
			return n >= 0
		}))
		for _, step := range []struct {
			n    int
			want uint64
		}{{1, 0}, {-1, 1}, {2, 1}, {-2, 2}} {
			in.Push(step.n, 0)
			if h.Counter("dropped") != step.want {
				t.Errorf("after %d the counter is %d", step.n, h.Counter("dropped"))
			}
		}
	})
}

func TestCounterOfAllSubtasks(t *testing.T) {
	p := sdk.New("counted")
	mapped := sdk.NewCounter(p, "mapped")
	numbers := sdk.Read(p, datagen.New(func(i int64) int64 { return i }, datagen.Count(5000)))
	keyed := sdk.KeyBy(sdk.Map(numbers, func(n int64) int64 { mapped.Inc(); return n }), func(n int64) int64 { return n % 50 })
	sdk.Write(sdk.Process(keyed, func(*sdk.Setup[int64]) sdk.Processor[int64, int64, int64] {
		sum := sdk.NewCounter(p, "sum") // Each subtask gets the same counter.
		return sdk.Processor[int64, int64, int64]{Each: func(_ *sdk.Context[int64], n int64, _ *sdk.Out[int64]) { sum.Add(uint64(n)) }}
	}), blackhole.New[int64]())
	sdktest.Run(t, p, sdktest.Parallelism(4))
	if n, sum := sdktest.Counter(t, p, "mapped"), sdktest.Counter(t, p, "sum"); n != 5000 || sum != 5000*4999/2 {
		t.Errorf("%d records with the sum %d", n, sum)
	}
	sdk.NewCounter(p, "no spaces")
	if _, err := p.Graph(); err == nil || !strings.Contains(err.Error(), `counter "no spaces"`) {
		t.Errorf("an invalid name gives %v", err)
	}
}
