package beam_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/sdf"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/io/rtrackers/offsetrange"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"

	"github.com/weirflow/weir/beam/urn"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
	"github.com/weirflow/weir/scheduler"
)

// counter counts in an offset range from 0. It asks for a pause after each Pause numbers, and
// takes Slow for each.
type counter struct {
	To    int64
	Pause int
	Slow  time.Duration
}

func (f *counter) CreateInitialRestriction([]byte) offsetrange.Restriction {
	return offsetrange.Restriction{End: f.To}
}

func (f *counter) SplitRestriction(_ []byte, r offsetrange.Restriction) []offsetrange.Restriction {
	return r.EvenSplits(4)
}

func (f *counter) RestrictionSize(_ []byte, r offsetrange.Restriction) float64 { return r.Size() }

func (f *counter) CreateTracker(r offsetrange.Restriction) *sdf.LockRTracker {
	return sdf.NewLockRTracker(offsetrange.NewTracker(r))
}

// TruncateRestriction leaves ten numbers.
func (f *counter) TruncateRestriction(t *sdf.LockRTracker, _ []byte) offsetrange.Restriction {
	r := t.GetRestriction().(offsetrange.Restriction)
	return offsetrange.Restriction{Start: r.Start, End: min(r.End, r.Start+10)}
}

func (f *counter) ProcessElement(t *sdf.LockRTracker, _ []byte, emit func(string)) (sdf.ProcessContinuation, error) {
	at := t.GetRestriction().(offsetrange.Restriction).Start
	for n := 1; t.TryClaim(at); n++ {
		if err := beamtest.Call(fmt.Sprint(at)); err != nil {
			return sdf.StopProcessing(), err
		}
		emit(fmt.Sprint(at))
		at++
		<-time.After(f.Slow) // in a process of its own it would be busy
		if n == f.Pause {
			return sdf.ResumeProcessingIn(time.Millisecond), nil
		}
	}
	return sdf.StopProcessing(), nil
}

// reader is a counter that does not pause.
type reader struct{ Counter counter }

func (f *reader) CreateInitialRestriction(b []byte) offsetrange.Restriction {
	return f.Counter.CreateInitialRestriction(b)
}

func (f *reader) SplitRestriction(b []byte, r offsetrange.Restriction) []offsetrange.Restriction {
	return f.Counter.SplitRestriction(b, r)
}

func (f *reader) RestrictionSize(_ []byte, r offsetrange.Restriction) float64 { return r.Size() }

func (f *reader) CreateTracker(r offsetrange.Restriction) *sdf.LockRTracker {
	return f.Counter.CreateTracker(r)
}

func (f *reader) ProcessElement(t *sdf.LockRTracker, b []byte, emit func(string)) error {
	_, err := f.Counter.ProcessElement(t, b, emit)
	return err
}

func init() {
	register.DoFn3x1[*sdf.LockRTracker, []byte, func(string), error](&reader{})
	register.DoFn3x2[*sdf.LockRTracker, []byte, func(string), sdf.ProcessContinuation, error](&counter{})
}

func upTo(n int64) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// A range is counted once, whether the function pauses or is split at barriers.
func TestSplittable(t *testing.T) {
	for name, f := range map[string]counter{"whole": {To: 1000}, "pausing": {To: 100, Pause: 7}, "slow": {To: 100, Slow: 2 * time.Millisecond}} {
		t.Run(name, func(t *testing.T) {
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 2}
			durable(t, j)
			s := j.Pipeline.Root()
			collect(s, beam.ParDo(s, &f, beam.Impulse(s)))
			same(t, run(t, j), upTo(f.To)...)
		})
	}
}

// Ranges that end are counted in both modes, and again by a worker that follows a dead one.
func TestBoundedSplittable(t *testing.T) {
	forms(t, func(t *testing.T, j *beamtest.Job) {
		var killed atomic.Bool
		j.Hook = func(w string) error {
			if w == "55" && killed.CompareAndSwap(false, true) {
				kill(t, j)
			}
			return nil
		}
		s := j.Pipeline.Root()
		collect(s, beam.ParDo(s, &reader{counter{To: 100}}, beam.Impulse(s)))
		same(t, run(t, j), upTo(100)...)
		if !killed.Load() {
			t.Error("no worker was killed")
		}
	})
}

// A function without an end is stopped: it is truncated, and what is left is done.
func TestStop(t *testing.T) {
	const last = int64(1) << 40
	for _, able := range []bool{true, false} {
		t.Run(fmt.Sprint("truncates=", able), func(t *testing.T) {
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 2}
			if !able {
				j.Environment = without(urn.SDFTruncate)
			}
			durable(t, j)
			var counted atomic.Int64
			j.Hook = func(string) error {
				if counted.Add(1) == 200 {
					j.Stop()
				}
				return nil
			}
			s := j.Pipeline.Root()
			collect(s, beam.ParDo(s, &counter{To: last, Slow: 100 * time.Microsecond}, beam.Impulse(s)))
			if err := try(t, j); !errors.Is(err, scheduler.ErrStopped) {
				t.Fatal(err)
			}
			// Each of the four ranges is counted from its begin without a gap.
			got := j.Result()
			n := 0
			for i := range int64(4) {
				for at := i * last / 4; got[fmt.Sprint(at)] == 1; at++ {
					n++
				}
			}
			if n != len(got) || n < 200 {
				t.Errorf("%d numbers, %d of them in a row", len(got), n)
			}
		})
	}
}

func without(capability string) func(*pipepb.Environment) {
	return func(e *pipepb.Environment) {
		e.Capabilities = slices.DeleteFunc(e.Capabilities, func(c string) bool { return c == capability })
	}
}
