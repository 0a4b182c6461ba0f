package beam_test

import (
	"fmt"
	"testing"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"

	"github.com/weirflow/weir/graph"
	beamtest "github.com/weirflow/weir/internal/test/kit/beam"
)

// The pipelines of benchmarks have so many elements. Much of the time is the SDK's.
const (
	benchSeeds   = 100
	benchPerSeed = 5000
)

func seeds(_ []byte, emit func(int)) {
	for i := range benchSeeds {
		emit(i)
	}
}

func numbers(seed int, emit func(int, int)) {
	for i := range benchPerSeed {
		emit((seed*benchPerSeed+i)%10_000, i)
	}
}

func nothing(int, int) {}

func sum(_ int, all func(*int) bool) {
	var n, s int
	for all(&n) {
		s += n
	}
	if s < 0 {
		panic("a sum of such numbers is not negative")
	}
}

func init() {
	register.Function2x0(seeds)
	register.Function2x0(numbers)
	register.Function2x0(nothing)
	register.Function2x0(sum)
	register.Emitter1[int]()
	register.Emitter2[int, int]()
}

// Elements go from one stage to the next, and by a group.
func BenchmarkPipeline(b *testing.B) {
	for _, name := range []string{"fused", "pass", "group"} {
		for _, mode := range []graph.Mode{graph.Streaming, graph.Batch} {
			b.Run(fmt.Sprintf("%s/%s", name, mode), func(b *testing.B) {
				for b.Loop() {
					j := &beamtest.Job{Pipeline: beam.NewPipeline(), Mode: mode, Parallelism: 2}
					s := j.Pipeline.Root()
					all := beam.ParDo(s, numbers, beam.Reshuffle(s, beam.ParDo(s, seeds, beam.Impulse(s))))
					switch name {
					case "fused":
						beam.ParDo0(s, nothing, all)
					case "pass":
						beam.ParDo0(s, nothing, beam.Reshuffle(s, all))
					case "group":
						beam.ParDo0(s, sum, beam.GroupByKey(s, all))
					}
					if err := j.Run(b.Context()); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(benchSeeds*benchPerSeed*float64(b.N)/b.Elapsed().Seconds(), "elements/s")
			})
		}
	}
}
