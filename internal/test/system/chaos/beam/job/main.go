// Command job is the pipeline whose processes package beam (of chaos) kills, for Beam's Go SDK; job.py is
// the same for Python's. It reads files of events in the order of their times, not faster than it is
// told, by a splittable function that pauses, and gives each window's
//
//   - count, by state and a timer in event time at the window's end
//   - sum, combined from partial sums that state holds back until a timer in processing time fires
//   - visits: the events of a key that follow one another closely, by windows that merge
//
// None of that depends on when the functions run, or how often.
//
// It is its own worker: who starts it with --provision_endpoint has it run functions.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/graph/window"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/state"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/timers"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal"
)

// The windows of the results.
const (
	size = time.Second
	gap  = 200 * time.Millisecond
)

func main() {
	provision := flag.String("provision_endpoint", "", "be a worker that asks `HOST:PORT` what to do")
	input := flag.String("input", "", "comma-separated `FILES` of events")
	output := flag.String("output", "", "`DIRECTORY` of the results")
	pause := flag.Int("pause", 0, "how many `MILLISECONDS` to wait after some events of a file")
	mode := flag.String("mode", "streaming", "batch or streaming")
	savepoint := flag.String("savepoint", "", "begin with what this `DIRECTORY` has")
	large := flag.Int("large", 0, "also group an element of so many `BYTES`")
	flag.Parse()
	if *provision != "" {
		if err := enlist(*provision); err != nil {
			fail(err)
		}
	}
	beam.Init()
	beam.PipelineOptions.Set("weir_mode", *mode)
	beam.PipelineOptions.Set("weir_epoch_interval", "200ms")
	if *savepoint != "" {
		beam.PipelineOptions.Set("weir_savepoint", *savepoint)
	}
	p, s := beam.NewPipelineWithRoot()
	if *input != "" {
		build(s, strings.Split(*input, ","), *output, time.Duration(*pause)*time.Millisecond)
	}
	if *large > 0 {
		all := beam.Reshuffle(s, beam.ParDo(s, fill, beam.Create(s, *large)))
		groups := beam.GroupByKey(s, beam.WindowInto(s, window.NewFixedWindows(size), all))
		beam.ParDo0(s, &ledger{Name: "large", Directory: *output}, beam.ParDo(s, measure, groups))
	}
	if _, err := universal.Execute(context.Background(), p); err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func build(s beam.Scope, files []string, output string, pause time.Duration) {
	events := beam.ParDo(s, &read{Pause: pause}, beam.Reshuffle(s, beam.CreateList(s, files)))
	write := func(name string, in beam.PCollection) {
		beam.ParDo0(s, &ledger{Name: name, Directory: output}, in)
	}
	fixed := beam.WindowInto(s, window.NewFixedWindows(size), events)
	write("count", beam.ParDo(s, &count{End: timers.InEventTime("end"), Count: state.MakeValueState[int]("count")}, fixed))
	held := beam.ParDo(s, &hold{Flush: timers.InProcessingTime("flush"), Values: state.MakeBagState[int]("values")}, fixed)
	write("sum", beam.CombinePerKey(s, sum, held))
	write("visit", beam.CombinePerKey(s, sum, beam.WindowInto(s, window.NewSessions(gap), events)))
}
