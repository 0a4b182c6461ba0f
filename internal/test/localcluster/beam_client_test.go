package localcluster

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/state"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/timers"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/options/jobopts"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal"
)

// clientEnv has this program be one of Beam's instead of a test: a process of its own, as the SDK's
// workers, which are in it, leave goroutines behind when they are cut off.
const clientEnv = "RIG_BEAM_CLIENT"

// order is what a client is to run, in clientEnv.
type order struct {
	Endpoint, Mode string
	// Refuse has a function refuse its element.
	Refuse bool
	// Hold has functions say with a file "begun" in this directory that they have begun, and wait for
	// the file "release".
	Hold string
	// Ticks is the directory of a stream of ticks, see ticking.
	Ticks string
	// Savepoint is where the job begins, Parallelism what it has; both may be left out.
	Savepoint   string
	Parallelism int
}

// outcome is what came of it, on the standard output.
type outcome struct {
	Counts    map[string]int
	Committed int64
	Error     string
}

func words(line string, emit func(string)) {
	for w := range strings.FieldsSeq(line) {
		emit(w)
	}
}

type counted struct{ Words beam.Counter }

func (c *counted) StartBundle(func(string, int)) { c.Words = beam.NewCounter("test", "words") }

func (c *counted) ProcessElement(ctx context.Context, w string, emit func(string, int)) {
	c.Words.Inc(ctx, 1)
	emit(w, 1)
}

func sum(a, b int) int { return a + b }

// seen are results: the functions run in this process.
var seen struct {
	sync.Mutex
	counts map[string]int
}

func note(w string, n int) {
	seen.Lock()
	defer seen.Unlock()
	seen.counts[w] = n
}

type held struct{ Dir string }

func (h *held) ProcessElement(ctx context.Context, w string) (string, error) {
	if h.Dir == "" {
		return w, nil
	}
	if err := os.WriteFile(filepath.Join(h.Dir, "begun"), nil, 0o600); err != nil {
		return w, err
	}
	return w, appears(ctx, filepath.Join(h.Dir, "release"))
}

// appears waits for a file.
func appears(ctx context.Context, file string) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		if _, err := os.Stat(file); err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ticking counts by a timer that sets itself again. Half-way it says so with the file "half-KEY", and
// goes on when there is the file "go". Once there is the file "strict" it must not have counted less
// than that: its state would be lost, which the file "lost" says.
type ticking struct {
	Tick  timers.ProcessingTime
	Count state.Value[int]
	Sum   state.Value[int]
	Dir   string
}

// ticks is how far each key counts.
const ticks = 20

func (f *ticking) ProcessElement(_ state.Provider, tp timers.Provider, _ string, _ int, _ func(string, int)) {
	f.Tick.Set(tp, time.Now())
}

func (f *ticking) OnTimer(_ context.Context, _ beam.EventTime, sp state.Provider, tp timers.Provider, key string, _ timers.Context, emit func(string, int)) {
	n, _, err := f.Count.Read(sp)
	sum, _, serr := f.Sum.Read(sp)
	if err = errors.Join(err, serr); err != nil {
		panic(err) // the bundle fails: the job is being ended, say
	}
	there := func(name string) bool {
		_, err := os.Stat(filepath.Join(f.Dir, name))
		return err == nil
	}
	say := func(name string) error { return os.WriteFile(filepath.Join(f.Dir, name), nil, 0o600) }
	if n < ticks/2 && there("strict") {
		text := fmt.Appendf(nil, "key %s has the count %d (after the savepoint: %t)", key, n, there("go"))
		if !there("lost") {
			err = errors.Join(err, os.WriteFile(filepath.Join(f.Dir, "lost"), text, 0o600))
		}
	}
	if n == ticks/2 && !there("go") {
		err = errors.Join(err, say("half-"+key))
	} else {
		sum, n = sum+n, n+1
		err = errors.Join(err, f.Count.Write(sp, n), f.Sum.Write(sp, sum))
	}
	if err != nil {
		panic(err)
	}
	if n == ticks {
		emit(key, sum)
		return
	}
	f.Tick.Set(tp, time.Now().Add(10*time.Millisecond))
}

func pair(w string) (string, int) { return w, 0 }

func refuse(string) (string, error) { return "", errors.New("the word is not wanted") }

func init() {
	register.Function2x0(words)
	register.DoFn3x0[context.Context, string, func(string, int)](&counted{})
	register.DoFn2x2[context.Context, string, string, error](&held{})
	register.DoFn5x0[state.Provider, timers.Provider, string, int, func(string, int)](&ticking{})
	register.Function1x2(pair)
	register.Function2x1(sum)
	register.Function2x0(note)
	register.Function1x2(refuse)
	register.Emitter1[string]()
	register.Emitter2[string, int]()
}

// beamClient runs the pipeline of an order and prints the outcome.
func beamClient(text string) int {
	var o order
	err := json.Unmarshal([]byte(text), &o)
	for name, value := range map[string]string{"environment_type": "LOOPBACK", "endpoint": o.Endpoint} {
		err = errors.Join(err, flag.Set(name, value))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	beam.Init()
	beam.PipelineOptions.Set("weir_mode", o.Mode)
	beam.PipelineOptions.Set("weir_epoch_interval", "100ms")
	if o.Savepoint != "" {
		beam.PipelineOptions.Set("weir_savepoint", o.Savepoint)
	}
	if o.Parallelism > 0 {
		*jobopts.Parallelism = o.Parallelism
	}
	seen.counts = map[string]int{}
	p := beam.NewPipeline()
	s := p.Root()
	switch {
	case o.Refuse:
		beam.ParDo(s, refuse, beam.Create(s, "word"))
	case o.Ticks != "":
		f := &ticking{Tick: timers.InProcessingTime("tick"), Count: state.MakeValueState[int]("count"), Sum: state.MakeValueState[int]("sum"), Dir: o.Ticks}
		beam.ParDo0(s, note, beam.ParDo(s, f, beam.ParDo(s, pair, beam.Create(s, "a", "b", "c", "d"))))
	default:
		lines := beam.Create(s, "to be or not to be", "that is the question", "to be")
		each := beam.ParDo(s, &held{o.Hold}, beam.ParDo(s, words, beam.Reshuffle(s, lines)))
		beam.ParDo0(s, note, beam.CombinePerKey(s, sum, beam.ParDo(s, &counted{}, each)))
	}
	var out outcome
	r, err := universal.Execute(context.Background(), p)
	if err != nil {
		out.Error = err.Error()
	} else {
		for _, c := range r.Metrics().AllMetrics().Counters() {
			out.Committed += c.Committed
		}
	}
	seen.Lock()
	defer seen.Unlock()
	out.Counts = seen.counts
	if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
		return 1
	}
	return 0
}
