package lsm

import (
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// TestMain has rapid make fewer checks: each opens some ten stores.
func TestMain(m *testing.M) {
	flag.Parse()
	checks := "20"
	if invariants.Race { // with which Pebble notes the stack of each lookup
		checks = "6"
	}
	if f := flag.Lookup("rapid.checks"); f.Value.String() == f.DefValue {
		if err := f.Value.Set(checks); err != nil {
			panic("lsm: " + err.Error())
		}
	}
	os.Exit(m.Run())
}

// testEnv is an environment for one test. In the end there are no goroutines more than
// there were, unless Pebble had to be abandoned.
func testEnv(tb testing.TB, memory int64) *Env {
	tb.Helper()
	return testEnvWith(tb, EnvOptions{Memory: memory, LinkFrom: 1})
}

// withoutChangelog is for tests of what a store does with its SSTs.
func withoutChangelog(memory int64) EnvOptions {
	return EnvOptions{Memory: memory, LinkFrom: 1, Recovery: -1}
}

func testEnvWith(tb testing.TB, o EnvOptions) *Env {
	tb.Helper()
	o.OpenFiles = 100
	before := goleak.IgnoreCurrent()
	e, err := NewEnv(o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := e.Close(); err != nil {
			tb.Error(err)
		}
		if !e.abandoned.Load() {
			goleak.VerifyNone(tb, before)
		}
	})
	return e
}

// opener opens stores that are closed with the test.
func opener(tb testing.TB, memory int64, fs vfs.FS) statetest.Open {
	return openerWith(tb, EnvOptions{Memory: memory, LinkFrom: 1}, fs)
}

func openerWith(tb testing.TB, o EnvOptions, fs vfs.FS) statetest.Open {
	e := testEnvWith(tb, o)
	var n atomic.Int64
	dir := tb.TempDir()
	return func(tb testing.TB, maxParallelism int, groups flow.KeyGroupRange) state.Store {
		s, err := e.Open(Options{
			Dir: filepath.Join(dir, strconv.FormatInt(n.Add(1), 10)), FS: fs, MaxParallelism: maxParallelism, KeyGroups: groups,
		})
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() {
			if err := s.Close(); err != nil {
				tb.Error(err)
			}
		})
		return s
	}
}

func TestUnchanged(t *testing.T) {
	s := opener(t, 64<<20, nil)(t, 128, flow.KeyGroupRange{End: 128}).(*Store)
	sums, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "sum"})
	if err != nil {
		t.Fatal(err)
	}
	hash, err := keyhash.For[uint64]()
	if err != nil {
		t.Fatal(err)
	}
	snapshot := func(form state.Form) {
		z, err := s.Freeze(form)
		if err != nil {
			t.Fatal(err)
		}
		s.catchUp(0)
		z.Close()
	}
	for _, c := range []struct {
		name   string
		do     func()
		change bool
	}{
		{"an insert", func() { sums.Put(hash(1), 1, struct{}{}, 1) }, true},
		{"a read", func() { sums.Find(hash(1), 1, struct{}{}) }, false},
		{"an eviction", func() { s.evict(1 << 20) }, false},
		{"a flushed update", func() { sums.Put(hash(1), 1, struct{}{}, 2); err = s.flush(); s.catchUp(0) }, true},
		{"a delete", func() { sums.Delete(hash(1), 1, struct{}{}) }, true},
		{"a savepoint", func() { snapshot(state.FormPortable) }, true},
		{"a new state", func() {
			_, err = state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "n"})
		}, true},
	} {
		snapshot(state.FormLSM)
		c.do()
		if err != nil || s.Unchanged() == c.change {
			t.Errorf("after %s, Unchanged is %t; error: %v", c.name, s.Unchanged(), err)
		}
	}
}

// TestStore runs the suite with room for all, and with next to none, so that
// everything is evicted all the time.
func TestStore(t *testing.T) {
	if !invariants.Race { // takes minutes with it, and races no more than the tiny one
		t.Run("big", func(t *testing.T) { statetest.Run(t, opener(t, 256<<20, vfs.NewMem())) })
	}
	t.Run("lockstep", func(t *testing.T) {
		statetest.Lockstep(t, opener(t, 256<<20, vfs.NewMem()))
		statetest.Lockstep(t, openerWith(t, EnvOptions{LinkFrom: 1, Recovery: 20 * time.Microsecond}, vfs.NewMem()))
		statetest.Lockstep(t, opener(t, 32<<10, vfs.NewMem()))
		statetest.Lockstep(t, opener(t, 4<<10, vfs.NewMem()))
	})
	t.Run("allocations", func(t *testing.T) { statetest.Allocations(t, opener(t, 256<<20, vfs.NewMem())) })
	t.Run("tiny", func(t *testing.T) { statetest.Run(t, opener(t, 4<<10, vfs.NewMem())) })
}

// TestLargeValuesCount has few entries with much behind them, before any epoch has ended: they count for what they hold.
func TestLargeValuesCount(t *testing.T) {
	const entries, size = 200, 10_000
	hash, err := keyhash.For[uint64]()
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"cells", "maps"} {
		s := opener(t, 256<<20, vfs.NewMem())(t, 128, flow.KeyGroupRange{End: 128})
		cells, err := state.NewCells[uint64, struct{}, []byte](s, state.Descriptor{Operator: "o", Name: "cells"})
		maps, also := state.NewMaps[uint64, int, []byte](s, state.Descriptor{Operator: "o", Name: "maps"})
		if err != nil || also != nil {
			t.Fatal(err, also)
		}
		for k := range uint64(entries) {
			if kind == "cells" {
				cells.Put(hash(k), k, struct{}{}, make([]byte, size))
			} else {
				maps.Put(hash(k), k, 0, make([]byte, size))
			}
			s.Step()
		}
		if got := cells.Resident().Bytes() + maps.Resident().Bytes(); got < entries*size || got > 2*entries*size {
			t.Errorf("%s: %d bytes, want about %d", kind, got, entries*size)
		}
	}
}

// TestFlushOnlyWithoutRoom modifies more than a tenth of the memory between two barriers. A store must flush only if
// the memory is needed, and the stores without state must not reduce its budget.
func TestFlushOnlyWithoutRoom(t *testing.T) {
	hash, err := keyhash.For[uint64]()
	if err != nil {
		t.Fatal(err)
	}
	for keys, want := range map[uint64]bool{60_000: false, 400_000: true} {
		open := openerWith(t, withoutChangelog(16<<20), vfs.NewMem())
		for range 7 {
			open(t, 128, flow.KeyGroupRange{End: 128})
		}
		s := open(t, 128, flow.KeyGroupRange{End: 128}).(*Store)
		sums, err := state.NewCells[uint64, struct{}, int64](s, state.Descriptor{Operator: "op", Name: "sum"})
		if err != nil {
			t.Fatal(err)
		}
		flushed := false
		for k := range keys {
			sums.Put(hash(k), k, struct{}{}, 1)
			if k%1024 == 0 {
				s.Step()
				flushed = flushed || len(s.jobs) > 0
			}
		}
		if flushed != want {
			t.Errorf("%d keys: flushed is %t", keys, flushed)
		}
	}
}
