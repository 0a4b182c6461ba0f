package rows_test

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/state/statetest"
)

func rowOf(n int) string { return fmt.Sprintf("%0100d", n) }

// put sets the only row of a key.
func (m model) put(task task, key, row int) {
	k := keyOf(key, 0)
	task.cursor.Put(k, "", rowOf(row), rows.Once())
	m[k] = []entry{{"", rowOf(row), rows.Once()}}
}

// thin deletes three quarters of the keys below n.
func (m model) thin(task task, n int) {
	for key := range n {
		if key%4 > 0 {
			task.table.Clear(keyOf(key, 0))
			delete(m, keyOf(key, 0))
		}
	}
}

// TestKillAtEachOperation fails the disk for good at each operation on row files in turn, while they are written,
// concatenated and rewritten. The last complete checkpoint must restore in the directory that the store leaves.
func TestKillAtEachOperation(t *testing.T) {
	stride := int64(1)
	if invariants.Race {
		stride = 13
	}
	env := newEnv(t, 1<<20)
	for at := int64(1); ; at += stride {
		var left atomic.Int64
		left.Store(at)
		mem := vfs.NewMem()
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.HasSuffix(op.Path, ".rows") && left.Add(-1) <= 0 {
				return syscall.EIO
			}
			return nil
		}))
		killed := openTask(t, env, lsm.Options{Dir: "task", FS: fs})
		m := model{}
		var durable model
		var checkpoint []state.Saved
		var files []int64
		for round := range 7 {
			if round == 5 {
				m.thin(killed, 100)
			}
			for key := len(m); round < 5 && key < []int{10, 20, 30, 40, 100}[round]; key++ {
				m.put(killed, key, key)
			}
			saved, err := statetest.Save(killed, state.FormLSM)
			if err != nil {
				if !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), ".rows") {
					t.Fatalf("operation %d: %v", at, err)
				}
				break
			}
			durable = maps.Clone(m)
			checkpoint = []state.Saved{saved}
			files = append(files, killed.table.Stats().Files)
		}
		survived := left.Load() > 0
		if s := killed.table.Stats(); survived && (s.Written <= 100 || files[3] >= files[2]) {
			t.Errorf("nothing was rewritten, or nothing concatenated: %+v, after %v files", s, files)
		}
		check(t, killed.Close())
		restored := openTask(t, env, lsm.Options{Dir: "task", FS: mem}, checkpoint...)
		durable.expect(t, restored)
		check(t, restored.Close())
		if survived {
			return
		}
	}
}

// TestKillDuringRewrite restores a checkpoint from between any two steps of a sweep.
func TestKillDuringRewrite(t *testing.T) {
	const keys = 1200
	env := newEnv(t, 1<<20)
	partial := 0
	for steps := 0; ; steps++ {
		running := openTask(t, env, lsm.Options{})
		m := model{}
		for key := range keys {
			m.put(running, key, key)
		}
		m.thin(running, keys)
		thinned := save(t, running, state.FormLSM)
		check(t, running.Close())

		running = openTask(t, env, lsm.Options{}, thinned) // Now that no rows are dying, the steps are small.
		for range steps {
			running.Step()
		}
		moved := running.table.Stats().Written
		restored := openTask(t, env, lsm.Options{}, save(t, running, state.FormLSM))
		m.expect(t, restored)
		m.expect(t, running)
		s := running.table.Stats()
		if s.Bytes > 2*108*keys/4 {
			t.Fatalf("%d rows of 108 bytes take %+v", keys/4, s)
		}
		check(t, errors.Join(running.Close(), restored.Close()))
		if moved == s.Written {
			break
		}
		partial++
	}
	if partial < 3 {
		t.Errorf("only %d checkpoints were taken during a sweep", partial)
	}
}

// TestDamagedFile expects an error with the name of the file, and no wrong row, from each reader of rows.
func TestDamagedFile(t *testing.T) {
	env := newEnv(t, 64<<20)
	written := openTask(t, env, lsm.Options{})
	m := model{}
	for key := range 20 {
		m.put(written, key, key)
	}
	saved := save(t, written, state.FormLSM)
	const name = "000001.rows"
	for damage, change := range map[string]func([]byte) []byte{
		"flipped bit":  func(b []byte) []byte { b[1000] ^= 1; return b },
		"wrong length": func(b []byte) []byte { b[108+4] = 0xff; return b },
		"zeroed":       func(b []byte) []byte { return make([]byte, len(b)) },
		"misplaced":    func(b []byte) []byte { copy(b, b[108:216]); return b },
		"truncated":    func(b []byte) []byte { return b[:500] },
		"missing":      nil,
	} {
		expect := func(reader string, err error) {
			if !errors.Is(err, state.ErrCorrupt) || !strings.Contains(err.Error(), name) {
				t.Errorf("%s, %s: %v", damage, reader, err)
			}
		}
		dir := t.TempDir()
		restored := openTask(t, env, lsm.Options{Dir: dir}, saved)
		path := filepath.Join(dir, "rows", name)
		check(t, os.Remove(path))
		if change != nil {
			check(t, os.WriteFile(path, change(readFile(t, saved, name)), 0o644))
		}
		_, err := statetest.Save(restored, state.FormPortable)
		expect("savepoint", err)
		for k, got := range contents(restored) {
			if got[0].row != "" && got[0] != m[k][0] {
				t.Errorf("%s: key %s has the row %q", damage, k.Key, got[0].row)
			}
		}
		expect("task", restored.Err())
		check(t, restored.Close())
	}
}

func readFile(t *testing.T, from state.Saved, name string) []byte {
	r, err := from.Files.Open(t.Context(), name)
	check(t, err)
	data, err := io.ReadAll(r)
	check(t, errors.Join(err, r.Close()))
	return data
}
