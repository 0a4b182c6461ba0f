package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/sdf"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/state"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/timers"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/io/rtrackers/offsetrange"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
)

func init() {
	register.DoFn4x2[*sdf.ManualWatermarkEstimator, *sdf.LockRTracker, string, func(beam.EventTime, string, int), sdf.ProcessContinuation, error](&read{})
	register.DoFn6x1[beam.Window, state.Provider, timers.Provider, string, int, func(string, int), error](&count{})
	register.DoFn6x1[beam.Window, state.Provider, timers.Provider, string, int, func(string, int), error](&hold{})
	register.DoFn4x1[context.Context, beam.Window, string, int, error](&ledger{})
	register.Function2x1(sum)
	register.Function1x3(fill)
	register.Function2x2(measure)
	register.Iter1[string]()
	register.Emitter2[string, int]()
	register.Emitter3[beam.EventTime, string, int]()
}

func sum(a, b int) int { return a + b }

// pattern is what a large element is made of.
const pattern = "0123456789abcdef"

// fill makes an element of so many bytes, measure counts those that are left of it.
func fill(n int) (beam.EventTime, string, string) {
	return 0, "all", strings.Repeat(pattern, n/len(pattern))
}

func measure(key string, all func(*string) bool) (string, int) {
	n := 0
	for s := ""; all(&s); {
		n += strings.Count(s, pattern) * len(pattern)
	}
	return key, n
}

// read reads the events of a file, line by line: a time in milliseconds, a key and a value.
type read struct{ Pause time.Duration }

// most is how many events are read between two pauses.
const most = 20

func lines(file string) ([]string, error) {
	content, err := os.ReadFile(file)
	return strings.Split(strings.TrimSpace(string(content)), "\n"), err
}

func (*read) CreateInitialRestriction(file string) (offsetrange.Restriction, error) {
	all, err := lines(file)
	return offsetrange.Restriction{End: int64(len(all))}, err
}

func (*read) SplitRestriction(_ string, r offsetrange.Restriction) []offsetrange.Restriction {
	return []offsetrange.Restriction{r}
}

func (*read) RestrictionSize(_ string, r offsetrange.Restriction) float64 { return r.Size() }

func (*read) CreateTracker(r offsetrange.Restriction) *sdf.LockRTracker {
	return sdf.NewLockRTracker(offsetrange.NewTracker(r))
}

func (*read) InitialWatermarkEstimatorState(beam.EventTime, offsetrange.Restriction, string) int64 {
	return 0
}

func (*read) CreateWatermarkEstimator(at int64) *sdf.ManualWatermarkEstimator {
	return &sdf.ManualWatermarkEstimator{State: time.UnixMilli(at)}
}

func (*read) WatermarkEstimatorState(e *sdf.ManualWatermarkEstimator) int64 {
	return e.State.UnixMilli()
}

func (f *read) ProcessElement(e *sdf.ManualWatermarkEstimator, t *sdf.LockRTracker, file string, emit func(beam.EventTime, string, int)) (sdf.ProcessContinuation, error) {
	all, err := lines(file)
	if err != nil {
		return sdf.StopProcessing(), err
	}
	at := t.GetRestriction().(offsetrange.Restriction).Start
	for n := 0; t.TryClaim(at); at++ {
		var ms int64
		var key string
		var value int
		if _, err := fmt.Sscan(all[at], &ms, &key, &value); err != nil {
			return sdf.StopProcessing(), fmt.Errorf("%s, line %d: %w", file, at+1, err)
		}
		e.UpdateWatermark(time.UnixMilli(ms))
		emit(beam.EventTime(ms), key, value)
		n++
		if n == most && f.Pause > 0 {
			return sdf.ResumeProcessingIn(f.Pause), nil
		}
	}
	return sdf.StopProcessing(), t.GetError()
}

// count counts the events of a key and window, and says so at the window's end.
type count struct {
	End   timers.EventTime
	Count state.Value[int]
}

func (f *count) ProcessElement(w beam.Window, s state.Provider, t timers.Provider, _ string, _ int, _ func(string, int)) error {
	n, _, err := f.Count.Read(s)
	if err != nil {
		return err
	}
	f.End.Set(t, w.MaxTimestamp().ToTime())
	return f.Count.Write(s, n+1)
}

func (f *count) OnTimer(_ context.Context, _ beam.EventTime, s state.Provider, _ timers.Provider, key string, _ timers.Context, emit func(string, int)) {
	n, _, err := f.Count.Read(s)
	if err != nil {
		panic(err) // the bundle fails
	}
	emit(key, n)
}

// hold holds values back for a while, and then emits their sum.
type hold struct {
	Flush  timers.ProcessingTime
	Values state.Bag[int]
}

// held is how long.
const held = 150 * time.Millisecond

func (f *hold) ProcessElement(w beam.Window, s state.Provider, t timers.Provider, _ string, value int, _ func(string, int)) error {
	f.Flush.Set(t, time.Now().Add(held), timers.WithOutputTimestamp(w.MaxTimestamp().ToTime()))
	return f.Values.Add(s, value)
}

func (f *hold) OnTimer(_ context.Context, _ beam.EventTime, s state.Provider, _ timers.Provider, key string, _ timers.Context, emit func(string, int)) {
	values, ok, err := f.Values.Read(s)
	if err == nil && ok {
		err = f.Values.Clear(s)
	}
	if err != nil {
		panic(err) // the bundle fails
	}
	total := 0
	for _, v := range values {
		total += v
	}
	if len(values) > 0 {
		emit(key, total)
	}
}

// ledger writes results into a file, a line each. A bundle that is tried again writes them again, so the
// lines are a set. How many there are, and their sum, is counted, and what is committed of that is exact.
type ledger struct {
	Name, Directory string

	file           *os.File
	results, total beam.Counter
}

func (f *ledger) Setup() (err error) {
	f.results, f.total = beam.NewCounter("results", f.Name), beam.NewCounter("total", f.Name)
	f.file, err = os.OpenFile(filepath.Join(f.Directory, fmt.Sprintf("%s-%d", f.Name, os.Getpid())), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	return err
}

func (f *ledger) ProcessElement(ctx context.Context, w beam.Window, key string, value int) error {
	f.results.Inc(ctx, 1)
	f.total.Inc(ctx, int64(value))
	from := w.(window.IntervalWindow).Start.Milliseconds()
	_, err := fmt.Fprintf(f.file, "%s %d %s %d\n", f.Name, from, key, value)
	return err
}

func (f *ledger) Teardown() error { return f.file.Close() }
