package lsm

import (
	"bytes"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// TestKillDuringMerge stops a merge before each of its blocks, and restores a checkpoint of that moment. The only bucket
// exceeds the memory of the merge, so Pebble has some of its entries by then.
func TestKillDuringMerge(t *testing.T) {
	const keys, size = 5, 100 << 10
	one := flow.KeyGroupRange{End: 1}
	stopped := make(chan struct{})
	resume := make(chan struct{})
	defer close(resume)
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && filepath.Base(filepath.Dir(op.Path)) == "log" {
			select {
			case stopped <- struct{}{}:
				<-resume
			case <-resume:
			}
		}
		return nil
	}))
	blobs := func(s state.Store) *state.Cells[uint64, struct{}, string] {
		cells, err := state.NewCells[uint64, struct{}, string](s, state.Descriptor{Operator: "op", Name: "blobs"})
		check(t, err)
		return cells
	}
	open := opener(t, 4<<20, fs)
	s := open(t, 1, one).(*Store)
	cells := blobs(s)
	var want [keys]string
	put := func(k uint64, v string) {
		cells.Put(hashUint(k), k, struct{}{}, v)
		want[k] = v
	}
	for _, letter := range []string{"a", "b"} {
		for k := range uint64(keys) {
			put(k, strings.Repeat(letter, size))
		}
		checkpoint(t, s)
	}
	done := s.startMerge()
	for block := range 2 * keys {
		<-stopped
		put(0, strings.Repeat("c", block))
		saved := checkpoint(t, s)
		for _, from := range []state.Saved{saved, asEarlierRelease(t, saved)} {
			restored := open(t, 1, one)
			restoreTo(t, restored, from)
			var got [keys]string
			blobs(restored).Each(func(_ flow.Hash, k uint64, _ struct{}, v *string) bool {
				got[k] = *v
				return true
			})
			if got != want {
				t.Fatalf("before block %d, the values are %.12q, want %.12q", block, got, want)
			}
			check(t, restored.Close())
		}
		resume <- struct{}{}
	}
	<-done
	if n := s.tableNumber.Load(); n < 3 {
		t.Errorf("the merge has written %d SSTs, so it has exceeded its memory", n)
	}
}

// crashableFS can crash while a store works in the background. MemFS.Link takes its read lock twice, and deadlocks if
// CrashClone starts in between.
type crashableFS struct {
	*vfs.MemFS
	linking sync.Mutex
}

func (fs *crashableFS) Link(oldName, newName string) error {
	fs.linking.Lock()
	defer fs.linking.Unlock()
	return fs.MemFS.Link(oldName, newName)
}

func (fs *crashableFS) CrashClone(loss vfs.CrashCloneCfg) *vfs.MemFS {
	fs.linking.Lock()
	defer fs.linking.Unlock()
	return fs.MemFS.CrashClone(loss)
}

// TestKillAtEachOperation fails the disk for good at each of its operations in turn, while a store logs, merges, evicts
// and logs again. Its last complete checkpoint must restore in the directory that it leaves.
func TestKillAtEachOperation(t *testing.T) {
	stride := int64(1)
	if invariants.Race {
		stride = 23
	}
	e := testEnv(t, 1<<20)
	for at := int64(1); ; at += stride {
		var left atomic.Int64
		left.Store(1 << 40)
		mem := &crashableFS{MemFS: vfs.NewCrashableMem()}
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if !strings.HasPrefix(op.Path, "task/db") && left.Add(-1) <= 0 { // TestFaults covers Pebble's own files.
				return syscall.EIO
			}
			return nil
		}))
		s, err := e.Open(Options{Dir: "task", FS: fs, MaxParallelism: 2})
		check(t, err)
		cells := counters(t, s)
		last := live(t, s, cells, 1)
		want := int64(1)
		left.Store(at)
		for _, before := range []func(){func() {}, func() { s.startMerge() }, func() { s.evict(1 << 20) }, func() { s.log.direct = 1 }, func() {}} {
			before()
			increment(s, cells, 100)
			saved, err := statetest.Save(s, state.FormLSM)
			if err != nil {
				if !errors.Is(err, syscall.EIO) {
					t.Errorf("operation %d: %v", at, err)
				}
				break
			}
			s.Step()
			last = saved
			want++
		}
		survived := left.Load() > 0
		remains := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 80, RNG: rand.New(rand.NewPCG(uint64(at), 0))})
		_ = s.Close() // It cannot remove its files.
		s, err = e.Open(Options{Dir: "task", FS: remains, MaxParallelism: 2})
		check(t, err)
		restoreTo(t, s, last)
		checkCounters(t, counters(t, s), 100, want)
		check(t, s.Close())
		if survived {
			t.Logf("%d operations", at)
			return
		}
	}
}

// TestDamagedChangelog expects an error that names the file, from a restore that links it and from a running store.
func TestDamagedChangelog(t *testing.T) {
	open := opener(t, 64<<20, nil)
	for name, damage := range map[string]func([]byte) []byte{
		"empty":     func([]byte) []byte { return nil },
		"truncated": func(b []byte) []byte { return b[:len(b)-1] },
		"one block": func(b []byte) []byte { return b[:logHeader+int(b[4])+int(b[5])<<8] },
		"zeroed":    func(b []byte) []byte { return make([]byte, len(b)) },
		"a bit":     func(b []byte) []byte { return append(b[:len(b)-1], b[len(b)-1]^1) },
	} {
		s := open(t, groups, everything()).(*Store)
		saved := live(t, s, counters(t, s), 3)
		file := metaOf(t, saved).Changelog[1]
		dir := t.TempDir()
		for _, f := range saved.Files.Names() {
			check(t, saved.Files.Fetch(t.Context(), f, filepath.Join(dir, f)))
		}
		for _, in := range []string{dir, s.dirLog} {
			check(t, os.WriteFile(filepath.Join(in, file), damage(contents(t, saved, file)), 0o666))
		}
		saved.Files = folder(dir)
		restore := func() error { return open(t, groups, everything()).Restore(t.Context(), []state.Saved{saved}) }
		errs := []error{s.mergeAll(t.Context()), restore()}
		check(t, os.Remove(filepath.Join(dir, file)))
		for _, err := range append(errs, restore()) {
			if !errors.Is(err, state.ErrCorrupt) || !strings.Contains(err.Error(), file) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// TestBlocksAtPageBoundaries ends a block at each offset around the end of a page.
func TestBlocksAtPageBoundaries(t *testing.T) {
	s := opener(t, 64<<20, vfs.NewMem())(t, groups, everything()).(*Store)
	check(t, s.open())
	for size := logPage - 50; size < logPage; size++ {
		w, err := s.newLogWriter()
		check(t, err)
		values := [][]byte{bytes.Repeat([]byte{1}, size), bytes.Repeat([]byte{2}, 2*size), {}}
		for _, v := range values {
			w.add(0, 0, nil, v)
		}
		written, err := w.close()
		check(t, err)
		r, err := s.fs.Open(written.path)
		check(t, err)
		indexed := &logFile{savedFile: written.savedFile}
		check(t, indexed.index(t.Context(), r, w.buckets))
		for i, want := range values {
			batch, err := written.blocks[0][i].read(r, nil)
			check(t, err)
			_, got, _ := nextLogEntry(batch[batchrepr.HeaderLen:])
			if got == nil || !bytes.Equal(got, want) || indexed.blocks[0][i] != written.blocks[0][i] {
				t.Fatalf("after %d bytes, block %d differs", size, i)
			}
		}
		check(t, r.Close())
	}
}

const goldenChangelog = "afae8d36200001000000001000000002000000010500020007610576616c756500050001000862" +
	"a7f8ed291400010200000010000000010000000105000300076300"

// TestGoldenChangelog pins the bytes of a file with two buckets, and its field in STATES.
func TestGoldenChangelog(t *testing.T) {
	s := opener(t, 64<<20, nil)(t, 256, flow.KeyGroupRange{First: 1, End: 129}).(*Store)
	s.log.nextFile = fileNumberLead
	s.log.sequence = sequenceLead
	w, err := s.newLogWriter()
	check(t, err)
	w.add(3, 7, []byte("c"), []byte{})
	w.add(2, 7, []byte("a"), []byte("value"))
	w.add(1, 8, []byte("b"), nil)
	f, err := w.close()
	check(t, err)
	b, err := os.ReadFile(f.path)
	check(t, err)
	if got := hex.EncodeToString(b); got != goldenChangelog {
		t.Errorf("the file is\n%s\nand was\n%s", got, goldenChangelog)
	}
	if got := appendMeta(nil, &meta{Changelog: []string{f.Name}}); !bytes.Contains(got, []byte("\xa9changelog\x91\xae1000000000.log")) {
		t.Errorf("%s is %q", metaFile, got)
	}
}

// FuzzChangelog decodes a block with valid checksums.
func FuzzChangelog(f *testing.F) {
	f.Add(appendLogEntry(appendLogEntry(make([]byte, batchrepr.HeaderLen), 1, 2, []byte("k"), []byte("v")), 1, 2, nil, nil))
	f.Fuzz(func(t *testing.T, batch []byte) {
		var b bytes.Buffer
		size, err := record.NewWriter(&b).WriteRecord(batch)
		check(t, err)
		file := &logFile{savedFile: savedFile{Size: size, CRC32C: crc32.Checksum(b.Bytes(), castagnoli)}}
		if err := file.index(t.Context(), &b, bucketsOf(everything())); err != nil {
			if !errors.Is(err, state.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		for rest := batch[batchrepr.HeaderLen:]; len(rest) > 0; {
			_, _, rest = nextLogEntry(rest)
		}
	})
}
