package lsm

import (
	"io"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// live lets a store live for some epochs, in each of which the same few entries change, and
// returns the snapshot of the last.
func live(tb testing.TB, s state.Store, cells *state.Cells[uint64, struct{}, int64], epochs int) state.Saved {
	tb.Helper()
	var saved state.Saved
	for range epochs {
		for k := range uint64(100) {
			v, _ := cells.Ref(hashUint(k), k, struct{}{})
			*v++
		}
		var err error
		if saved, err = statetest.Save(s, state.FormLSM); err != nil {
			tb.Fatal(err)
		}
		s.Step()
	}
	return saved
}

func counters(tb testing.TB, s state.Store) *state.Cells[uint64, struct{}, int64] {
	tb.Helper()
	cells, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "counters"})
	if err != nil {
		tb.Fatal(err)
	}
	return cells
}

// copied is how many bytes a snapshot copies: all but tables, which are linked.
func copied(tb testing.TB, saved state.Saved) (n int) {
	for _, name := range saved.Files.Names() {
		if !isTable(name) {
			n += len(contents(tb, saved, name))
		}
	}
	return n
}

// TestLongLife wants an epoch to cost late in a store's life what it did early, and what was
// saved late to be restored, as it is and at another parallelism.
func TestLongLife(t *testing.T) {
	open := openerWith(t, withoutChangelog(1<<20), vfs.NewMem())
	s := open(t, groups, everything())
	cells := counters(t, s)
	early := 0
	for range 40 {
		early = max(early, copied(t, live(t, s, cells, 1)))
	}
	saved := live(t, s, cells, 360)
	for range 40 {
		saved = live(t, s, cells, 1)
		if late := copied(t, saved); late > early*3/2 {
			t.Fatalf("a snapshot copies %d bytes after 400 epochs, and copied %d in the first 40", late, early)
		}
	}
	for _, tasks := range []int{1, 2} {
		n := 0
		for i := range tasks {
			part := open(t, groups, flow.RangeOf(groups, tasks, i))
			restoreTo(t, part, saved)
			if copied := part.(*Store).tableNumber.Load(); copied > 0 {
				t.Errorf("%d tasks: %d tables were written", tasks, copied)
			}
			counters(t, part).Each(func(_ flow.Hash, k uint64, _ struct{}, v *int64) bool {
				n++
				if *v != 440 {
					t.Errorf("%d tasks: counter %d is %d, not 440", tasks, k, *v)
				}
				return true
			})
			if err := part.Err(); err != nil {
				t.Fatal(err)
			}
		}
		if n != 100 {
			t.Errorf("%d tasks hold %d counters, not 100", tasks, n)
		}
	}
}

// BenchmarkLife is an epoch with few changes, on average over a life.
func BenchmarkLife(b *testing.B) {
	s := opener(b, 64<<20, nil)(b, groups, everything())
	cells := counters(b, s)
	b.ReportAllocs()
	live(b, s, cells, b.N)
}

// TestNoLocks is a store on a file system without locks, as NFS may be.
func TestNoLocks(t *testing.T) {
	s := opener(t, 1<<20, unlockable{vfs.NewMem()})(t, groups, everything())
	live(t, s, counters(t, s), 2)
}

type unlockable struct{ vfs.FS }

func (unlockable) Lock(string) (io.Closer, error) { return nil, syscall.ENOLCK }
