package lsm

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// split gives what a snapshot holds to two tasks, and what they have saved to one again. After
// an error there may be a store to be closed.
func split(e *Env, on vfs.FS, saved state.Saved, m *model) (*Store, error) {
	open := func(dir string, g flow.KeyGroupRange, from ...state.Saved) (*Store, error) {
		s, err := e.Open(Options{Dir: dir, FS: on, MaxParallelism: groups, KeyGroups: g})
		if err == nil {
			err = s.Restore(context.Background(), from)
		}
		return s, err
	}
	var parts []state.Saved
	for i := range 2 {
		g := flow.RangeOf(groups, 2, i)
		s, err := open(fmt.Sprint("part", i), g, saved)
		if err == nil {
			var p *program
			if p, err = tryDeclare(s); err == nil {
				err = p.same(s, m.of(g))
			}
		}
		if err == nil {
			var part state.Saved
			if part, err = statetest.Save(s, state.FormLSM); err == nil {
				parts = append(parts, part)
			}
		}
		if s != nil {
			_ = s.Close()
		}
		if err != nil {
			return nil, err
		}
	}
	return open("a", everything(), parts...)
}

// TestFaults has one call on the file system fail, each time a later one, while a store
// works, saves and restores. The store says so, or its snapshot does, or the state is
// what it should be; nothing hangs.
func TestFaults(t *testing.T) {
	surfaced, at := 0, int64(5)
	for done := false; !done; at += 1 + at/2 {
		at := at
		var calls atomic.Int64
		var armed atomic.Bool
		fail := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if !armed.Load() || op.Kind == errorfs.OpFileClose || op.Kind == errorfs.OpRemove || op.Kind == errorfs.OpRemoveAll {
				return nil
			}
			if calls.Add(1) == at {
				return syscall.EIO
			}
			return nil
		})
		t.Run(fmt.Sprintf("call=%d", at), func(t *testing.T) {
			e := testEnv(t, 64<<10)
			mem := errorfs.Wrap(vfs.NewMem(), fail)
			open := func() (*Store, error) { return e.Open(Options{Dir: "a", FS: mem, MaxParallelism: groups}) }
			s, err := open()
			if err != nil {
				t.Fatal(err)
			}
			p := declare(t, s)
			armed.Store(true)
			r := rand.New(rand.NewPCG(3, 4))
			m := newModel()
			lives, rounds := 4, 10
			if invariants.Race {
				lives, rounds = 2, 2
			}
			for life := range lives {
				for range rounds {
					p.change(r, m, 300)
					s.Step()
				}
				if err = s.Err(); err != nil {
					break
				}
				var saved state.Saved
				if saved, err = statetest.Save(s, state.FormLSM); err != nil {
					break
				}
				_ = s.Close()
				if s, err = open(); err != nil {
					break
				}
				if err = s.Restore(context.Background(), []state.Saved{saved}); err != nil {
					break
				}
				if p, err = tryDeclare(s); err == nil {
					err = p.same(s, m)
				}
				if err != nil {
					break
				}
				if life%2 == 1 {
					continue
				}
				if saved, err = statetest.Save(s, state.FormLSM); err != nil {
					break
				}
				_ = s.Close()
				if s, err = split(e, mem, saved, m); err != nil {
					break
				}
				if p, err = tryDeclare(s); err != nil {
					break
				}
			}
			armed.Store(false)
			if s != nil {
				_ = s.Close() // it may have what failed before to say; it must return
			}
			switch {
			case calls.Load() < at:
				done = true
			case err == nil:
			case !errors.Is(err, syscall.EIO) && !errors.Is(err, state.ErrCorrupt):
				t.Error(err)
			default:
				surfaced++
			}
		})
	}
	if surfaced < 8 {
		t.Errorf("only %d errors of the file system were seen", surfaced)
	}
}

// TestFaultsAtBorders has each read fail in turn while a task takes its part of a snapshot, whose tables are cut at both
// ends. Restore says so, or the state is whole.
func TestFaultsAtBorders(t *testing.T) {
	e := testEnvWith(t, withoutChangelog(64<<10))
	s, err := e.Open(Options{Dir: "all", FS: vfs.NewMem(), MaxParallelism: groups})
	if err != nil {
		t.Fatal(err)
	}
	m := newModel()
	declare(t, s).change(rand.New(rand.NewPCG(3, 4)), m, 1500)
	saved, err := statetest.Save(s, state.FormLSM)
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	middle, refused := flow.RangeOf(groups, 3, 1), 0
	for at := int64(1); ; at++ {
		var reads atomic.Int64
		on := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && reads.Add(1) == at {
				return syscall.EIO
			}
			return nil
		}))
		s, err := e.Open(Options{Dir: "middle", FS: on, MaxParallelism: groups, KeyGroups: middle})
		if err != nil {
			t.Fatal(err)
		}
		err = s.Restore(t.Context(), []state.Saved{saved})
		reached := reads.Add(at) >= 2*at // and no later read fails
		if err == nil {
			var p *program
			if p, err = tryDeclare(s); err == nil {
				err = p.same(s, m.of(middle))
			}
		}
		_ = s.Close() // it has the same to say
		if errors.Is(err, syscall.EIO) {
			refused++
		} else if err != nil {
			t.Errorf("read %d has failed: %v", at, err)
		}
		if !reached {
			break
		}
	}
	if refused == 0 {
		t.Error("no error of the file system was seen")
	}
}
