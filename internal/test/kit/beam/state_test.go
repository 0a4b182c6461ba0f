package beam_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/state"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/timers"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"

	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/graph"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

// ledger keeps what it gets by key, in states of all kinds, and puts out what each of them holds
// when the window is over.
type ledger struct {
	Count state.Value[int]
	All   state.Bag[string]
	Each  state.Map[string, int]
	End   timers.EventTime
}

func (f *ledger) ProcessElement(w beam.Window, sp state.Provider, tp timers.Provider, k, v string, _ func(string)) error {
	n, _, err := f.Count.Read(sp)
	if err == nil {
		err = f.Count.Write(sp, n+1)
	}
	if err == nil {
		err = f.All.Add(sp, v)
	}
	seen := 0
	if err == nil {
		seen, _, err = f.Each.Get(sp, v)
	}
	if err == nil {
		err = f.Each.Put(sp, v, seen+1)
	}
	f.End.Set(tp, w.MaxTimestamp().ToTime())
	if err == nil {
		err = beamtest.Call(v)
	}
	return err
}

func (f *ledger) OnTimer(sp state.Provider, _ timers.Provider, k string, _ timers.Context, emit func(string)) error {
	n, _, err := f.Count.Read(sp)
	if err != nil {
		return err
	}
	all, _, err := f.All.Read(sp)
	if err != nil {
		return err
	}
	keys, _, err := f.Each.Keys(sp)
	if err != nil {
		return err
	}
	slices.Sort(all)
	emit(fmt.Sprintf("%s: %d, %d keys, %s", k, n, len(keys), strings.Join(all, " ")))
	return nil
}

func initial(w string) (string, string) { return w[len(w)-1:], w }

func init() {
	register.DoFn6x1[beam.Window, state.Provider, timers.Provider, string, string, func(string), error](&ledger{})
	register.Function1x2(initial)
	register.Emitter1[string]()
}

func newLedger() *ledger {
	return &ledger{Count: state.MakeValueState[int]("count"), All: state.MakeBagState[string]("all"),
		Each: state.MakeMapState[string, int]("each"), End: timers.InEventTime("end")}
}

// State is the same in the end whatever happens on the way: a worker dies in a bundle, which is
// tried again from the state before it, a function fails, and the source fails, so that the job goes on from an epoch. What workers have kept of it
// is good for none of these.
func TestState(t *testing.T) {
	for _, c := range []struct {
		mode        graph.Mode
		parallelism int
		cache       bool
	}{{graph.Streaming, 1, false}, {graph.Streaming, 3, false}, {graph.Batch, 2, false}, {graph.Streaming, 1, true}, {graph.Streaming, 3, true}, {graph.Batch, 2, true}} {
		t.Run(fmt.Sprint(c.mode, c.parallelism, c.cache), func(t *testing.T) {
			const ticks = 12
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: c.parallelism, Mode: c.mode, Ticks: ticks, StateCache: c.cache}
			j.Tick = func(int) (bool, error) { return true, nil }
			var killed, refused, failed atomic.Bool
			restarts := new(atomic.Int32)
			if c.mode == graph.Streaming {
				var committed *atomic.Int32
				committed, restarts = durable(t, j)
				after := int32(0) // which tick may come once so many epochs are committed
				j.Tick = func(i int) (bool, error) {
					if committed.Load() < after {
						return false, nil
					}
					after = committed.Load() + 1
					if i == 7 && failed.CompareAndSwap(false, true) {
						return false, errors.New("the source has failed")
					}
					return true, nil
				}
			}
			j.Hook = func(w string) error {
				if w == "33" && killed.CompareAndSwap(false, true) {
					kill(t, j)
				}
				if w == "54" && refused.CompareAndSwap(false, true) {
					return errors.New("once")
				}
				return nil
			}
			s := j.Pipeline.Root()
			words := beam.ParDo(s, fan, beam.ParDo(s, number, beam.Impulse(s)))
			collect(s, beam.ParDo(s, newLedger(), beam.ParDo(s, initial, words)))
			by := map[string][]string{}
			for i := range ticks {
				fan(fmt.Sprint(i), func(w string) { by[w[len(w)-1:]] = append(by[w[len(w)-1:]], w) })
			}
			var want []string
			for k, all := range by {
				slices.Sort(all)
				want = append(want, fmt.Sprintf("%s: %d, %d keys, %s", k, len(all), len(all), strings.Join(all, " ")))
			}
			same(t, run(t, j), want...)
			if !killed.Load() || !refused.Load() || c.mode == graph.Streaming && restarts.Load() != 1 {
				t.Errorf("killed %t, %d restarts", killed.Load(), restarts.Load())
			}
		})
	}
}

// Pipelines that need what cannot be are refused before anything runs.
func TestRefused(t *testing.T) {
	j := &beamtest.Job{Pipeline: beam.NewPipeline()}
	s := j.Pipeline.Root()
	in := beam.ParDo(s, initial, beam.ParDo(s, lines, beam.Impulse(s)))
	beam.ParDo(s, newLedger(), beam.WindowInto(s, window.NewSessions(time.Second), in))
	err := try(t, j)
	if err == nil || !strings.Contains(err.Error(), "merging windows") || !strings.Contains(err.Error(), "ledger") || !strings.Contains(err.Error(), urn.SessionWindows) {
		t.Errorf("got %v", err)
	}
}
