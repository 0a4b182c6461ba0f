package beam_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/mtime"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window/trigger"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/transforms/stats"
	"go.uber.org/goleak"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/graph"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

func TestMain(m *testing.M) {
	if beamtest.Harness() {
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// note notes all that came together under one key.
func note(_ string, all func(*string) bool) error {
	found := map[string]int{}
	var s string
	for all(&s) {
		found[s]++
	}
	return beamtest.Note(found)
}

func split(line string, emit func(string)) error {
	for w := range strings.FieldsSeq(line) {
		if err := beamtest.Call(w); err != nil {
			return err
		}
		emit(w)
	}
	return nil
}

func show(word string, n int) string    { return fmt.Sprintf("%s %d", word, n) }
func one(s string) (string, string)     { return "all", s }
func pair(s string) (string, int)       { return s, 1 }
func lines(_ []byte, emit func(string)) { emit("a b a\nb"); emit("c a") }
func showWindow(w beam.Window, s string, all func(*int) bool) string {
	sum, n := 0, 0
	for all(&n) {
		sum += n
	}
	return fmt.Sprintf("%s %d until %d", s, sum, w.MaxTimestamp()/1000)
}

func timed(_ []byte, emit func(beam.EventTime, string)) {
	for i := range 40 {
		emit(mtime.FromTime(time.Unix(int64(i), 0)), string(rune('a'+i%2)))
	}
}

func init() {
	register.Function2x1(note)
	register.Function2x1(split)
	register.Function2x1(show)
	register.Function1x2(one)
	register.Function1x2(pair)
	register.Function2x0(lines)
	register.Function2x0(timed)
	register.Function3x1(showWindow)
	register.Emitter1[string]()
	register.Emitter2[beam.EventTime, string]()
	register.Iter1[string]()
	register.Iter1[int]()
}

// try runs a pipeline. What its harnesses say is shown if the test fails.
func try(t *testing.T, j *beamtest.Job) error {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	j.Log = func(e fnapi.LogEntry) { t.Log(e.Worker, e.Level, e.Message) }
	return j.Run(ctx)
}

// run runs a pipeline and returns what has come to note.
func run(t *testing.T, j *beamtest.Job) map[string]int {
	t.Helper()
	if err := try(t, j); err != nil {
		t.Fatal(err)
	}
	return j.Result()
}

// kill kills the harnesses of a job.
func kill(t *testing.T, j *beamtest.Job) {
	if err := j.Kill(); err != nil {
		t.Error(err)
	}
}

// collect has all strings of a collection noted.
func collect(s beam.Scope, c beam.PCollection) {
	c = beam.WindowInto(s, window.NewGlobalWindows(), c)
	beam.ParDo0(s, note, beam.GroupByKey(s, beam.ParDo(s, one, c)))
}

func same(t *testing.T, got map[string]int, want ...string) {
	t.Helper()
	m := map[string]int{}
	for _, w := range want {
		m[w]++
	}
	if !maps.Equal(got, m) {
		t.Errorf("got %v\nwant %v", got, slices.Sorted(maps.Keys(m)))
	}
}

// forms are the ways in which a pipeline without triggers may run.
func forms(t *testing.T, f func(t *testing.T, j *beamtest.Job)) {
	for _, mode := range []graph.Mode{graph.Streaming, graph.Batch} {
		for _, parallelism := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d", mode, parallelism), func(t *testing.T) {
				f(t, &beamtest.Job{Pipeline: beam.NewPipeline(), Mode: mode, Parallelism: parallelism})
			})
		}
	}
}

// Words are counted by a lifted combine, in two branches that meet again.
func TestWords(t *testing.T) {
	forms(t, func(t *testing.T, j *beamtest.Job) {
		s := j.Pipeline.Root()
		words := beam.ParDo(s, split, beam.ParDo(s, lines, beam.Impulse(s)))
		counts := beam.ParDo(s, show, stats.Count(s, words))
		collect(s, beam.Flatten(s, counts, beam.Reshuffle(s, words)))
		same(t, run(t, j), "a 3", "b 2", "c 1", "a", "a", "a", "b", "b", "c")
	})
}

// Groups of fixed windows and of sessions.
func TestWindows(t *testing.T) {
	for _, w := range []struct {
		fn   *window.Fn
		want []string
	}{
		{window.NewFixedWindows(10 * time.Second), []string{
			"a 5 until 9", "b 5 until 9", "a 5 until 19", "b 5 until 19", "a 5 until 29", "b 5 until 29", "a 5 until 39", "b 5 until 39"}},
		{window.NewSessions(3 * time.Second), []string{"a 20 until 40", "b 20 until 41"}},
	} {
		forms(t, func(t *testing.T, j *beamtest.Job) {
			s := j.Pipeline.Root()
			in := beam.WindowInto(s, w.fn, beam.ParDo(s, timed, beam.Impulse(s)))
			collect(s, beam.ParDo(s, showWindow, beam.GroupByKey(s, beam.ParDo(s, pair, in))))
			same(t, run(t, j), w.want...)
		})
	}
}

// A trigger fires for each two elements in a stream. In batch mode all are there before it is
// asked.
func TestTriggers(t *testing.T) {
	forms(t, func(t *testing.T, j *beamtest.Job) {
		s := j.Pipeline.Root()
		in := beam.WindowInto(s, window.NewFixedWindows(20*time.Second), beam.ParDo(s, timed, beam.Impulse(s)),
			beam.Trigger(trigger.Repeat(trigger.AfterCount(2))), beam.PanesDiscard())
		collect(s, beam.ParDo(s, showWindow, beam.GroupByKey(s, beam.ParDo(s, pair, in))))
		got := run(t, j)
		n, panes := 2, 5
		if j.Mode == graph.Batch {
			n, panes = 10, 1
		}
		for _, w := range []string{"a %d until 19", "b %d until 19", "a %d until 39", "b %d until 39"} {
			if got[fmt.Sprintf(w, n)] != panes {
				t.Errorf("got %v", got)
			}
		}
	})
}

// A bundle whose function fails once, and one whose worker dies, are tried again.
func TestBundlesAreTriedAgain(t *testing.T) {
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed=", killed), func(t *testing.T) {
			j := &beamtest.Job{Pipeline: beam.NewPipeline(), Parallelism: 2}
			var tries atomic.Int32
			j.Hook = func(w string) error {
				if w != "c" || tries.Add(1) > 1 {
					return nil
				}
				if !killed {
					return errors.New("once")
				}
				kill(t, j)
				return nil
			}
			s := j.Pipeline.Root()
			words := beam.ParDo(s, split, beam.Reshuffle(s, beam.ParDo(s, lines, beam.Impulse(s))))
			collect(s, words)
			same(t, run(t, j), "a", "a", "a", "b", "b", "c")
			if n := tries.Load(); n != 2 {
				t.Errorf("%d tries", n)
			}
		})
	}
}

// A function that always fails ends the job with what it has said.
func TestUsersError(t *testing.T) {
	j := &beamtest.Job{Pipeline: beam.NewPipeline()}
	var tries atomic.Int32
	j.Hook = func(string) error {
		tries.Add(1)
		return errors.New("a word that nobody knows")
	}
	s := j.Pipeline.Root()
	collect(s, beam.ParDo(s, split, beam.ParDo(s, lines, beam.Impulse(s))))
	err := try(t, j)
	if err == nil || !strings.Contains(err.Error(), "a word that nobody knows") || !strings.Contains(err.Error(), "failed 4 times") {
		t.Errorf("got %v", err)
	}
	if n := tries.Load(); n != 4 {
		t.Errorf("%d tries", n)
	}
}
