package metamorphic

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/internal/base/invariants"
	process "github.com/weirflow/weir/internal/node"
)

// TestSurvives kills the processes of a job, and wants the result of one that was left
// alone.
func TestSurvives(t *testing.T) { testSurvives(t, ops) }

func TestSurvivesWithSQL(t *testing.T) { testSurvives(t, withSQL) }

// TestSurvivesWithRowFiles kills streaming joins that have checkpointed rows on disk, which the other tests rarely draw.
func TestSurvivesWithRowFiles(t *testing.T) {
	testSurvivesFaults(t, []*op{sqlJoinOp, sqlSemiJoinOp, sqlIntervalJoinOp}, 20, func(f *Faults) {
		for i := range f.Lives {
			l := &f.Lives[i]
			if l.Batch {
				return
			}
			l.Backend = process.LSM
			l.Changed = 0
			if i < len(f.Lives)-1 {
				l.Pace = 20
				l.Point = AtRecord
				l.Count = 400
			}
		}
	})
}

func testSurvives(t *testing.T, ops []*op) { testSurvivesFaults(t, ops, 40, func(*Faults) {}) }

// testSurvivesFaults runs n seeds, unless make chaos asks for more. adjust changes the faults that were drawn.
func testSurvivesFaults(t *testing.T, ops []*op, n int, adjust func(*Faults)) {
	if invariants.Race {
		n = n * 3 / 10 // of the same ones: each takes several times as long, and races do not hide in the seed
	}
	if s := os.Getenv("WEIR_CHAOS_SEEDS"); s != "" {
		var err error
		if n, err = strconv.Atoi(s); err != nil {
			t.Fatalf("WEIR_CHAOS_SEEDS=%q: want a number", s)
		}
	}
	setFlag(t, "rapid.checks", strconv.Itoa(n))
	setFlag(t, "rapid.seed", "1")
	setFlag(t, "rapid.nofailfile", "true")
	var (
		seed, runs, epochs, killed, restored, refused int
		records                                       int64
		failed                                        bool
		start                                         = time.Now()
	)
	rapid.Check(t, func(rt *rapid.T) {
		if !failed {
			seed++
		}
		large := rapid.IntRange(0, 3).Draw(rt, "large") == 3
		p := DrawPipeline(rt, ops, 6, large)
		p.OneLane()
		size := 1500
		if large {
			size = 30_000
		}
		in := DrawInput(rt, p.Sources, size/p.Sources)
		want := p.Eval(in, map[string]int{})
		c := DrawConfig(rt, p, in, large)
		if p.taken() || p.Waits() {
			c.Unbounded = 0 // nobody could tell when all results are there
		}
		f := DrawFaults(rt, p, in, c, large)
		adjust(&f)
		o, err := Survive(t.Context(), p, in, f, 10*time.Second)
		var diff string
		switch {
		case err != nil:
			diff = err.Error() + "\n"
		case o.Refused:
			refused++
		default:
			diff = o.Compare(p, want)
			runs++
			epochs += o.Epochs
			killed += o.Killed
			restored += o.Restored
			records += o.Records
		}
		if diff != "" {
			text := p.String() + in.String() + f.String() + "\n" + diff
			if !failed {
				failed = true
				t.Logf("found at seed %d of %d, after %d records:\n%s", seed, n, records, text)
			}
			rt.Log("\n" + strings.TrimSpace(text))
			rt.Fatal("the result depends on what the job lived through")
		}
	})
	t.Logf("%d seeds, %d jobs, %d processes killed, %d attempts restored, %d changed programs refused, %d records through operators, %d epochs in %v",
		seed, runs, killed, restored, refused, records, epochs, time.Since(start).Round(time.Millisecond))
}
