package node

import (
	"math"
	"runtime/debug"
	"testing"
)

// TestLimitMemory has a limit that the environment has set before, and one that it has not.
func TestLimitMemory(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, x := range []struct{ before, process, want int64 }{
		{math.MaxInt64, 1 << 40, 1 << 40},
		{9 << 36, 10 << 36, 9 << 36},
		{11 << 36, 10 << 36, 10 << 36},
	} {
		debug.SetMemoryLimit(x.before)
		restore := LimitMemory(x.process)
		if got := debug.SetMemoryLimit(-1); got != x.want {
			t.Errorf("%d of a process with a limit of %d: it is %d", x.process, x.before, got)
		}
		if got := debug.SetGCPercent(collectAt); got != collectAt {
			t.Errorf("garbage is collected at %d %%", got)
		}
		restore()
		if got := debug.SetMemoryLimit(-1); got != x.before {
			t.Errorf("the limit was %d, and is %d afterwards", x.before, got)
		}
	}
	t.Setenv("GOGC", "50")
	before := debug.SetGCPercent(50)
	defer debug.SetGCPercent(before)
	defer LimitMemory(1 << 40)()
	if got := debug.SetGCPercent(50); got != 50 {
		t.Errorf("garbage is collected at %d %%, though the user has said 50", got)
	}
}

func TestCollectSooner(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	for before, want := range map[int]int{collectAt: 100, 150: 150} {
		debug.SetGCPercent(before)
		restore := CollectSooner()
		during := debug.SetGCPercent(want)
		restore()
		if after := debug.SetGCPercent(before); during != want || after != before {
			t.Errorf("GOGC was %d, then %d and then %d", before, during, after)
		}
	}
}
