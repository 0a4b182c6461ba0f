package statetest

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// spot is a key with floats.
type spot struct {
	X float64
	Y float32
}

// String is the same for spots that are one key.
func (s spot) String() string { return fmt.Sprint(s.X+0, s.Y+0) } // -0 + 0 is 0

// testFloats counts under keys that hold NaNs and both zeros, in states of all kinds, and goes on
// from snapshots: all NaNs are one key, and so are the zeros, whatever their bits.
func testFloats(t *testing.T, open Open) {
	xs := []float64{math.NaN(), math.Float64frombits(0xfff8000000000123), 0, math.Copysign(0, -1), 1.5}
	hash := hashOf[spot]
	r := rand.New(rand.NewPCG(1, 1))
	pick := func() spot { return spot{xs[r.IntN(len(xs))], float32(xs[r.IntN(len(xs))])} }
	type states struct {
		cells  *state.Cells[spot, float64, int]
		lists  *state.Lists[spot, int]
		maps   *state.Maps[spot, float64, int]
		timers *state.Timers[spot, float64]
	}
	declare := func(s state.Store) states {
		return states{must(state.NewCells[spot, float64, int](s, desc("cells"))), must(state.NewLists[spot, int](s, desc("lists"))),
			must(state.NewMaps[spot, float64, int](s, desc("maps"))), must(state.NewTimers[spot, float64](s, desc("timers")))}
	}
	s := open(t, 7, all(7))
	have := declare(s)
	cells := map[string]int{}
	lists := map[string]int{}
	timers := map[string]bool{}
	for round := range 4 {
		for range 300 {
			k, n := pick(), pick().X
			h, id := hash(k), k.String()
			at := id + fmt.Sprint(" ", n+0)
			*first(have.cells.Ref(h, k, n))++
			was, _ := have.maps.Get(h, k, n)
			have.maps.Put(h, k, n, was+1)
			cells[at]++
			have.lists.Append(h, k, 1)
			lists[id]++
			if r.IntN(8) == 0 {
				if got := have.cells.Delete(h, k, n); !got || !have.maps.Delete(h, k, n) {
					t.Fatalf("Delete does not find %v, %v", k, n)
				}
				delete(cells, at)
			}
			if have.timers.Delete(h, k, n, 5) != timers[at] {
				t.Fatalf("there is a timer of %v, %v: %v", k, n, timers[at])
			}
			if timers[at] = r.IntN(2) == 0; timers[at] {
				have.timers.Add(h, k, n, 5)
				have.timers.Add(h, k, n+0, 5)
			}
			for s.Step() {
			}
		}
		same := func(what string, got, want map[string]int) {
			if !maps.Equal(got, want) {
				t.Fatalf("round %d: %s are %v, want %v", round, what, got, want)
			}
		}
		got, inMaps, inLists := map[string]int{}, map[string]int{}, map[string]int{}
		have.cells.Each(func(_ flow.Hash, k spot, n float64, v *int) bool {
			got[k.String()+fmt.Sprint(" ", n+0)] += *v
			return true
		})
		have.maps.EachKey(func(h flow.Hash, k spot) bool {
			have.maps.Each(h, k, func(n float64, v int) bool { inMaps[k.String()+fmt.Sprint(" ", n+0)] += v; return true })
			return true
		})
		have.lists.Each(func(_ flow.Hash, k spot, v []int) bool { inLists[k.String()] += len(v); return true })
		same("cells", got, cells)
		same("maps", inMaps, cells)
		same("lists", inLists, lists)
		if n := have.cells.Len(); n != len(cells) {
			t.Fatalf("round %d: %d cells, want %d", round, n, len(cells))
		}
		b := must(save(s))
		s = open(t, 7, all(7))
		if err := load(s, b); err != nil {
			t.Fatal(err)
		}
		have = declare(s)
	}
	due, want := 0, 0
	for {
		if _, _, _, _, ok := have.timers.Pop(5); !ok {
			break
		}
		due++
	}
	for _, there := range timers {
		if there {
			want++
		}
	}
	if due != want {
		t.Errorf("%d timers fired, want %d", due, want)
	}
}

func first[T any](v *T, _ bool) *T { return v }
