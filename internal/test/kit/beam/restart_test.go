package beam_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/metric"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/scheduler/job"
)

const many = 3000

func manyWords(_ []byte, emit func(string)) {
	for i := range many {
		emit(fmt.Sprint("w", i))
	}
}

func number(b []byte) string { return string(b) }

// fan makes eight words of one.
func fan(w string, emit func(string)) {
	for i := range 8 {
		emit(fmt.Sprint(w, i))
	}
}

const burstSize = 1 << 20

// burst puts out more than a bundle's output may be before it calls its test.
func burst(_ []byte, emit func(string)) error {
	for i := range 12 {
		emit(fmt.Sprint(i%10) + strings.Repeat("x", burstSize))
	}
	return beamtest.Call("burst")
}

func cut(s string) (string, error) {
	return fmt.Sprintf("%s %d", s[:1], len(s)), beamtest.Call("cut")
}

func tap(s string) (string, error) { return s, beamtest.Call(s) }

func final(bf beam.BundleFinalization, s string) string {
	bf.RegisterCallback(time.Hour, func() error { return beamtest.Call(s) })
	return s
}

func init() {
	register.Function2x0(manyWords)
	register.Function2x0(fan)
	register.Function1x1(number)
	register.Function2x1(burst)
	register.Function1x2(cut)
	register.Function1x2(tap)
	register.Function2x1(final)
}

// durable makes a job that keeps its state, and tells of epochs and restarts.
func durable(t *testing.T, j *beamtest.Job) (committed, restarts *atomic.Int32) {
	committed, restarts = new(atomic.Int32), new(atomic.Int32)
	j.Node = node.Options{
		Interval: 2 * time.Millisecond, State: node.State{Location: t.TempDir()}, Restart: job.FixedDelay{MaxFailures: 3},
		Listener: scheduler.Listener{
			Committed:  func(flow.Barrier) { committed.Add(1) },
			Restarting: func(flow.Attempt, time.Duration, *flow.Failure) { restarts.Add(1) },
		},
	}
	return committed, restarts
}

// Elements come over several epochs. A worker dies and its bundles are tried again, the source
// fails and the job goes on from an epoch: nothing is lost or there twice.
func TestEpochs(t *testing.T) {
	for _, parallelism := range []int{1, 3} {
		t.Run(fmt.Sprint(parallelism), func(t *testing.T) {
			const ticks = 12
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: parallelism, Ticks: ticks}
			committed, restarts := durable(t, j)
			var killed, failed atomic.Bool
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
			j.Hook = func(w string) error {
				if w == "30" && killed.CompareAndSwap(false, true) {
					kill(t, j)
				}
				return nil
			}
			s := j.Pipeline.Root()
			words := beam.ParDo(s, fan, beam.ParDo(s, number, beam.Impulse(s)))
			collect(s, beam.ParDo(s, tap, beam.Reshuffle(s, words)))
			var want []string
			for i := range ticks {
				fan(fmt.Sprint(i), func(s string) { want = append(want, s) })
			}
			same(t, run(t, j), want...)
			if !killed.Load() || restarts.Load() != 1 || committed.Load() < ticks {
				t.Errorf("killed %t, %d epochs, %d restarts", killed.Load(), committed.Load(), restarts.Load())
			}
		})
	}
}

// A bundle with so much output that it has to leave early fails: the job goes on from its last
// epoch, and nothing is lost or there twice.
func TestOutputThatLeavesEarly(t *testing.T) {
	j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 1, Stage: stage.Options{Output: burstSize}}
	_, restarts := durable(t, j)
	var failed atomic.Bool
	left := make(chan struct{}, 100)
	j.Hook = func(where string) error {
		if where == "cut" {
			left <- struct{}{}
		} else if failed.CompareAndSwap(false, true) {
			<-left // so some of it is with the next stage already
			return errors.New("once")
		}
		return nil
	}
	s := j.Pipeline.Root()
	collect(s, beam.ParDo(s, cut, beam.Reshuffle(s, beam.ParDo(s, burst, beam.Impulse(s)))))
	var want []string
	for i := range 12 {
		want = append(want, fmt.Sprint(i%10, burstSize+1))
	}
	got := run(t, j)
	same(t, got, want...)
	if restarts.Load() != 1 {
		t.Errorf("%d restarts", restarts.Load())
	}
}

// A bundle puts out more than its worker may have under way, while the next stage has no room and
// waits for the same worker. What is put out meanwhile waits in a file, of which nothing is left.
func TestOutputThatWaits(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 1, Stage: stage.Options{Output: burstSize},
		Services: fnapi.Options{Inbound: burstSize, SpillAfter: time.Millisecond, Stall: time.Hour}}
	s := j.Pipeline.Root()
	collect(s, beam.ParDo(s, cut, beam.Reshuffle(s, beam.ParDo(s, burst, beam.Impulse(s)))))
	var want []string
	for i := range 12 {
		want = append(want, fmt.Sprint(i%10, burstSize+1))
	}
	same(t, run(t, j), want...)
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}

// Workers are told of the commit, also of the last one, and what they count is committed.
func TestFinalisation(t *testing.T) {
	tally := stage.NewJobMetrics(1000)
	j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 2, Stage: stage.Options{Metrics: tally}}
	durable(t, j)
	var finals atomic.Int32
	j.Hook = func(string) error {
		finals.Add(1)
		return nil
	}
	s := j.Pipeline.Root()
	collect(s, beam.ParDo(s, final, beam.Reshuffle(s, beam.ParDo(s, manyWords, beam.Impulse(s)))))
	if got := run(t, j); len(got) != many {
		t.Errorf("%d words", len(got))
	}
	if n := finals.Load(); n != many {
		t.Errorf("%d calls", n)
	}
	count := func(infos []*pipepb.MonitoringInfo) (n int64) {
		for _, m := range infos {
			if m.GetUrn() == urn.MetricElementCount {
				v, err := metric.Decode(m.GetType(), m.GetPayload())
				if err != nil {
					t.Fatal(err)
				}
				n += v.(metric.Sum[int64]).Sum
			}
		}
		return n
	}
	if a, c := count(tally.Attempted()), count(tally.Committed()); a != c || c < 2*many {
		t.Errorf("%d elements attempted, %d committed", a, c)
	}
}

// In batch mode there is no commit that workers could be told of: the end of their input is.
func TestFinalisationInBatchMode(t *testing.T) {
	// One subtask: Beam's Go worker forgets the callbacks of a bundle that it runs with the plan of
	// one that was finalised already, and in batch mode subtasks end one after the other.
	j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 1, Mode: graph.Batch}
	var finals atomic.Int32
	j.Hook = func(string) error {
		finals.Add(1)
		return nil
	}
	s := j.Pipeline.Root()
	collect(s, beam.ParDo(s, final, beam.Reshuffle(s, beam.ParDo(s, manyWords, beam.Impulse(s)))))
	if got := run(t, j); len(got) != many {
		t.Errorf("%d words", len(got))
	}
	if n := finals.Load(); n != many {
		t.Errorf("%d calls", n)
	}
}
