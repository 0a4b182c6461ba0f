package lsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// checkpoint returns a snapshot whose cut has settled.
func checkpoint(tb testing.TB, s state.Store) state.Saved {
	tb.Helper()
	saved, err := statetest.Save(s, state.FormLSM)
	check(tb, err)
	s.Step()
	return saved
}

func metaOf(tb testing.TB, saved state.Saved) *meta {
	tb.Helper()
	m, err := decodeMeta(contents(tb, saved, metaFile))
	check(tb, err)
	return m
}

// asEarlierRelease hides the field that releases up to 0.3.0 do not know. A store then restores as they do.
func asEarlierRelease(tb testing.TB, saved state.Saved) state.Saved {
	m := metaOf(tb, saved)
	m.Changelog = nil
	saved.Files = &files{saved.Files.(*statetest.Kept), metaFile, func([]byte) []byte { return appendMeta(nil, m) }}
	return saved
}

// TestChangelogModel changes between the modes at random. After each life, it splits, merges or keeps the tasks, which
// link or copy the snapshots, as this release or as an earlier one.
func TestChangelogModel(t *testing.T) {
	lives := 60
	if invariants.Race {
		lives = 8
	}
	r := rand.New(rand.NewPCG(5, 6))
	openers := []statetest.Open{
		opener(t, 64<<20, vfs.NewMem()),
		openerWith(t, EnvOptions{Memory: 64 << 20, LinkFrom: 1 << 30}, vfs.NewMem()),
		openerWith(t, EnvOptions{Memory: 64 << 20, LinkFrom: 1, Recovery: 300 * time.Microsecond}, vfs.NewMem()),
	}
	all := newModel()
	var saved []state.Saved
	logged := map[bool]int{}
	for life := range lives {
		tasks := 1 + r.IntN(3)
		after := newModel()
		var next []state.Saved
		for i := range tasks {
			g := flow.RangeOf(groups, tasks, i)
			s := openers[r.IntN(len(openers))](t, groups, g).(*Store)
			restoreTo(t, s, overlapping(saved, g)...)
			p := declare(t, s)
			m := all.of(g)
			if err := p.same(s, m); err != nil {
				t.Fatalf("life %d, task %d of %d: %v", life, i, tasks, err)
			}
			countedRight(t, s)
			last := liveInBothModes(t, r, s, p, m)
			logged[len(metaOf(t, last).Changelog) > 0]++
			if life%3 == 1 {
				last = asEarlierRelease(t, last)
			}
			next = append(next, last)
			after.take(m)
			check(t, s.Close())
		}
		saved = next
		all = after
	}
	if logged[true] == 0 || logged[false] == 0 {
		t.Errorf("%d snapshots had a changelog, and %d had none", logged[true], logged[false])
	}
}

// liveInBothModes takes some checkpoints, and returns the last.
func liveInBothModes(t *testing.T, r *rand.Rand, s *Store, p *program, m *model) (last state.Saved) {
	if r.IntN(3) > 0 {
		p.cells.Resident().(state.Preloader).Preload(1 << 20)
	}
	for range 1 + r.IntN(8) {
		p.changeIn(r, m, r.IntN(600), s.KeyGroups())
		switch r.IntN(12) {
		case 0:
			s.evict(1 << 20)
		case 1:
			check(t, s.flush())
		case 2:
			s.startMerge()
		case 3:
			_, err := statetest.Save(s, state.FormPortable)
			check(t, err)
		case 4, 5, 6: // The mode must affect only the speed.
			s.log.mode = mode{}
			s.log.unbudgeted = true
		}
		last = checkpoint(t, s)
	}
	check(t, p.same(s, m))
	return last
}

// increment adds one to the counters of the first keys.
func increment(s state.Store, cells *state.Cells[uint64, struct{}, int64], keys uint64) {
	for k := range keys {
		v, _ := cells.Ref(hashUint(k), k, struct{}{})
		*v++
		if k%1024 == 0 {
			s.Step()
		}
	}
}

func checkCounters(t *testing.T, cells *state.Cells[uint64, struct{}, int64], keys int, want int64) {
	t.Helper()
	n := 0
	cells.Each(func(_ flow.Hash, k uint64, _ struct{}, v *int64) bool {
		n++
		if *v != want {
			t.Errorf("counter %d is %d, want %d", k, *v, want)
		}
		return *v == want
	})
	if n != keys {
		t.Fatalf("%d counters, want %d", n, keys)
	}
}

func TestChangelogBounds(t *testing.T) {
	for _, c := range []struct {
		name     string
		keys     uint64
		recovery time.Duration
		most     int // files
	}{
		{"files", 10, time.Hour, mostLogFiles},
		{"versions", smallState, time.Hour, mostVersions},
		{"recovery time", 100, 100 * (writeEntryTime + 6*readEntryTime), 5},
		{"one cut exceeds the budget", 100, time.Microsecond, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := openerWith(t, EnvOptions{Recovery: c.recovery}, vfs.NewMem())(t, groups, everything()).(*Store)
			cells := counters(t, s)
			longest := 0
			for range 2*c.most + 2 {
				increment(s, cells, c.keys)
				longest = max(longest, len(metaOf(t, checkpoint(t, s)).Changelog))
			}
			if longest > c.most || longest < (c.most+2)/4 {
				t.Errorf("the longest changelog has %d files, and the bound is %d", longest, c.most)
			}
			check(t, s.mergeAll(t.Context()))
			s.log.merges.Wait()
			left, err := s.fs.List(s.dirLog)
			if err != nil || len(left) > 0 || s.env.replay.Load() != 0 {
				t.Errorf("after a merge, the files %v and %d ns of replay remain; error: %v", left, s.env.replay.Load(), err)
			}
		})
	}
}

func TestRecoveryBudgetIsShared(t *testing.T) {
	e := &Env{opts: EnvOptions{Recovery: time.Second}}
	e.stores.Store(int64(10 * runtime.GOMAXPROCS(0)))
	for others, want := range map[time.Duration]time.Duration{0: time.Second, time.Hour: time.Second / 10} {
		e.replay.Store(int64(others))
		if got := e.recoveryBudget(0); got != want {
			t.Errorf("with %v in other stores, the budget is %v, want %v", others, got, want)
		}
	}
}

// TestOutgrowsMemory lets a logged state grow to several times its memory between two barriers.
func TestOutgrowsMemory(t *testing.T) {
	const memory, keys = 256 << 10, 30_000
	s := opener(t, memory, vfs.NewMem())(t, groups, everything()).(*Store)
	cells := counters(t, s)
	for k := range uint64(keys) {
		cells.Put(hashUint(k), k, struct{}{}, 1)
		if k == 1000 && (len(metaOf(t, checkpoint(t, s)).Changelog) != 1 || s.tableNumber.Load() > 0) {
			t.Fatal("a state that fits in memory was written to Pebble")
		}
		if k%64 == 0 {
			s.Step()
		}
	}
	if log := metaOf(t, checkpoint(t, s)).Changelog; len(log) > 0 {
		t.Errorf("a store that evicts has the changelog %v", log)
	}
	for s.Step() {
	}
	// The open SSTs have their own budget, whose minimum exceeds this memory. Their number depends on the compactions.
	if tables := s.Bytes() - s.points.bytes; tables > memory || s.points.bytes > s.env.filterBudget() {
		t.Errorf("the tables have %d bytes, and the open SSTs %d", tables, s.points.bytes)
	}
	checkCounters(t, cells, keys, 1)
}

// TestLogsAgainAfterRestore expects a restored store to return to the changelog once it has read its entries.
func TestLogsAgainAfterRestore(t *testing.T) {
	open := opener(t, 64<<20, nil)
	first := open(t, groups, everything())
	saved := live(t, first, counters(t, first), 3)
	s := open(t, groups, everything())
	restoreTo(t, s, saved)
	cells := counters(t, s)
	for i, want := range []int{0, 0, 1, 2} {
		if got := len(metaOf(t, live(t, s, cells, 1)).Changelog); got != want {
			t.Errorf("checkpoint %d has %d changelog files, want %d", i, got, want)
		}
	}
	checkCounters(t, cells, 100, 7)
}

// TestExpiryWhileLogging has the TTL cleanup scan Pebble, whose entries have all expired, while half of them have been
// renewed in the changelog.
func TestExpiryWhileLogging(t *testing.T) {
	open := opener(t, 64<<20, vfs.NewMem())
	s := open(t, groups, everything()).(*Store)
	var now flow.Time
	var current state.Current[uint64]
	value, err := state.NewValue(s, state.Descriptor{Operator: "op", Name: "v"}, &current, state.Options[int]{
		TTL: state.TTL{After: time.Second}, Clock: func() flow.Time { return now },
	})
	check(t, err)
	set := func(keys uint64) {
		for k := range keys {
			current = state.Current[uint64]{Hash: hashUint(k), Key: k}
			value.Set(1)
		}
		checkpoint(t, s)
		now += 600_000
	}
	set(100)
	check(t, s.mergeAll(t.Context()))
	set(50)
	for s.Step() {
	}
	saved := checkpoint(t, s)
	if m := metaOf(t, saved); len(m.Changelog) != 2 || m.States[0].Entries != 50 {
		t.Errorf("%d entries and the changelog %v, want 50 and two files", m.States[0].Entries, m.Changelog)
	}
	restored := open(t, groups, everything()).(*Store)
	restoreTo(t, restored, saved)
	countedRight(t, restored)
}

// TestViewAfterFlush requests the view of a logged snapshot when later entries are already in Pebble.
func TestViewAfterFlush(t *testing.T) {
	s := opener(t, 64<<20, vfs.NewMem())(t, groups, everything()).(*Store)
	cells := counters(t, s)
	increment(s, cells, 10)
	z, err := s.Freeze(state.FormLSM)
	check(t, err)
	increment(s, cells, 20)
	check(t, s.flush())
	s.catchUp(0)
	v := z.(state.Viewer).View()
	defer v.Close()
	check(t, z.Write(t.Context(), &statetest.Kept{}))
	n := 0
	for g := range flow.KeyGroup(groups) {
		check(t, v.Each(cells.Resident().Descriptor(), g, nil, nil, func(_, _ []byte) bool {
			n++
			return true
		}))
	}
	if n != 10 {
		t.Errorf("the view has %d entries, want 10", n)
	}
}

// BenchmarkReplay restores a changelog, and reports the estimate of that time beside it.
func BenchmarkReplay(b *testing.B) {
	const keys = 3_000_000
	for _, versions := range []int{1, 5} {
		b.Run(fmt.Sprint("versions=", versions), func(b *testing.B) {
			s := openerWith(b, EnvOptions{Recovery: time.Hour}, nil)(b, 64, flow.KeyGroupRange{End: 64}).(*Store)
			cells := counters(b, s)
			var saved state.Saved
			for range versions {
				increment(s, cells, keys)
				saved = checkpoint(b, s)
			}
			open := opener(b, 128<<20, nil)
			b.ReportAllocs()
			for b.Loop() {
				to := open(b, 64, s.KeyGroups())
				check(b, to.Restore(b.Context(), []state.Saved{saved}))
				check(b, to.Close())
			}
			b.ReportMetric(float64(s.log.size().replayTime(keys)), "estimated-ns/op")
		})
	}
}
