package local

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// made is a file of n bytes at a path, as a manifest has it.
func made(t *testing.T, dir, blob string, n int) (checkpoint.File, string) {
	t.Helper()
	data := make([]byte, n)
	r := rand.New(rand.NewPCG(uint64(n), uint64(len(blob))))
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	path := filepath.Join(dir, strings.ReplaceAll(blob, "/", "_"))
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return checkpoint.File{Name: "t.sst", Blob: blob, Size: int64(n), CRC: crc32.Checksum(data, castagnoli)}, path
}

func newFiles(dir, name string, budget int64) *Files {
	return New(Options{Dir: dir, Name: name, Budget: budget})
}

// kept are the names in a folder.
func kept(t *testing.T, dir string) (names []string) {
	t.Helper()
	all, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, e := range all {
		names = append(names, e.Name())
	}
	return names
}

// TestNobody shows that nothing is kept where nobody keeps it.
func TestNobody(t *testing.T) {
	var f *Files
	file, path := made(t, t.TempDir(), "b", 10)
	f.Link(path).Keep(file)
	f.Put(file, nil)
	f.Adopt(file, path)
	f.Snapshot(1, []checkpoint.File{file})
	f.Committed(1)
	if _, ok := f.Open(t.Context(), file); ok || f.Fetch(t.Context(), file, path+"2") || f.Active() || f.Has(file) || f.Stats() != (Stats{}) {
		t.Fatal("something is kept")
	}
}

// TestNoFolder makes none before there is a file.
func TestNoFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "job")
	f := newFiles(dir, "a", 100)
	file, _ := made(t, t.TempDir(), "b", 10)
	f.Snapshot(1, []checkpoint.File{file})
	f.Committed(1)
	if f.Fetch(t.Context(), file, filepath.Join(t.TempDir(), "x")) || f.Active() {
		t.Fatal("something is kept")
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Fatal(err)
	}
}

// TestFetch keeps a small and a large file, loses their first names, and has them again: in
// the process itself, and in another after it.
func TestFetch(t *testing.T) {
	for _, n := range []int{0, 100, alwaysSummed + 5} {
		dir, tmp := t.TempDir(), t.TempDir()
		f := newFiles(dir, "a", 1<<30)
		file, path := made(t, tmp, "jobs/j/blobs/1", n)
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		l := f.Link(path)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		l.Keep(file)
		for i, g := range []*Files{f, newFiles(dir, "b", 1<<30)} {
			to := filepath.Join(tmp, fmt.Sprint("got", i))
			if !g.Fetch(t.Context(), file, to) {
				t.Fatalf("%d bytes: nothing at %d", n, i)
			}
			got, err := os.ReadFile(to)
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%d bytes: %v", n, err)
			}
			r, ok := g.Open(t.Context(), file)
			if !ok {
				t.Fatal("nothing to open")
			}
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) || r.Close() != nil {
				t.Fatalf("%d bytes: %v", n, err)
			}
			if !g.Has(file) {
				t.Fatalf("%d does not keep what it has found", i)
			}
		}
		// What the first has kept may go: the second has links of its own.
		if err := os.RemoveAll(filepath.Join(dir, "a")); err != nil {
			t.Fatal(err)
		}
		if !newFiles(dir, "c", 1<<30).Fetch(t.Context(), file, filepath.Join(tmp, "last")) {
			t.Fatal("it went with the process that had kept it first")
		}
	}
}

// TestOther shows that what the manifest does not mean is not given back.
func TestOther(t *testing.T) {
	dir := t.TempDir()
	f := newFiles(dir, "a", 1<<30)
	file, path := made(t, t.TempDir(), "jobs/j/blobs/1", 100)
	f.Adopt(file, path)
	for what, other := range map[string]checkpoint.File{
		"blob":   {Name: file.Name, Blob: "jobs/j/blobs/2", Size: file.Size, CRC: file.CRC},
		"length": {Name: file.Name, Blob: file.Blob, Size: file.Size + 1, CRC: file.CRC},
		"sum":    {Name: file.Name, Blob: file.Blob, Size: file.Size, CRC: file.CRC + 1},
	} {
		if f.Fetch(t.Context(), other, filepath.Join(t.TempDir(), "x")) {
			t.Errorf("a file with another %s was given back", what)
		}
	}
	renamed := file
	renamed.Name = "u.sst"
	if !f.Fetch(t.Context(), renamed, filepath.Join(t.TempDir(), "x")) {
		t.Error("the name that a task has for a file matters")
	}
}

// TestDamaged writes to kept files, cuts them and removes them: they are not given back, are
// counted, and are gone.
func TestDamaged(t *testing.T) {
	for what, damage := range map[string]func(string) error{
		"flipped": func(path string) error {
			w, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				return err
			}
			b := make([]byte, 1)
			_, err = w.ReadAt(b, 7)
			b[0] ^= 1
			_, err2 := w.WriteAt(b, 7)
			later := time.Now().Add(time.Second)
			return errorsOf(err, err2, w.Close(), os.Chtimes(path, later, later))
		},
		"cut":  func(path string) error { return os.Truncate(path, 50) },
		"gone": os.Remove,
	} {
		for _, n := range []int{100, alwaysSummed + 5} {
			for _, own := range []bool{true, false} {
				dir, tmp := t.TempDir(), t.TempDir()
				var log bytes.Buffer
				f := New(Options{Dir: dir, Name: "a", Log: slog.New(slog.NewTextHandler(&log, nil))})
				file, path := made(t, tmp, "jobs/j/blobs/1", n)
				f.Adopt(file, path)
				at := filepath.Join(dir, "a", kept(t, filepath.Join(dir, "a"))[0])
				if err := damage(at); err != nil {
					t.Fatal(err)
				}
				if !own {
					f = New(Options{Dir: dir, Name: "b", Log: f.o.Log})
				}
				to := filepath.Join(tmp, "to")
				if _, ok := f.Open(t.Context(), file); ok {
					t.Fatalf("%s: opened", what)
				}
				if f.Fetch(t.Context(), file, to) {
					t.Fatalf("%s: given back", what)
				}
				if _, err := os.Stat(to); !os.IsNotExist(err) {
					t.Fatalf("%s: something is there: %v", what, err)
				}
				if left := kept(t, filepath.Join(dir, "a")); len(left) > 0 {
					t.Fatalf("%s: %v stay", what, left)
				}
				counted := f.Stats().Damaged
				if logged := strings.Contains(log.String(), "is unusable"); logged != (what != "gone") || (counted == 1) != logged {
					t.Fatalf("%s: counted %d, logged %v: %s", what, counted, logged, log.String())
				}
				if s := f.Stats(); s.Bytes != 0 || s.Kept != 0 {
					t.Fatalf("%s: %+v", what, s)
				}
			}
		}
	}
}

func errorsOf(all ...error) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

// TestBudget keeps what there is room for, and counts the rest.
func TestBudget(t *testing.T) {
	dir, tmp := t.TempDir(), t.TempDir()
	f := newFiles(dir, "a", 250)
	var files []checkpoint.File
	for i := range 4 {
		file, path := made(t, tmp, fmt.Sprint("b", i), 100)
		files = append(files, file)
		f.Link(path).Keep(file)
	}
	l := f.Link(filepath.Join(tmp, "b0"))
	if l != nil {
		t.Fatal("there is no room")
	}
	l.Drop() // which may be nil
	if s := f.Stats(); s.Bytes != 200 || s.Kept != 2 || s.LeftOut != 3 {
		t.Fatalf("%+v", s)
	}
	// With an epoch that does not need them there is room again.
	f.Snapshot(5, files[3:])
	for e := range flow.Epoch(3) {
		f.Committed(5 + e)
	}
	if s := f.Stats(); s.Bytes != 0 || s.Kept != 0 || len(kept(t, filepath.Join(dir, "a"))) != 0 {
		t.Fatalf("%+v", s)
	}
	f.Adopt(files[3], filepath.Join(tmp, "b3"))
	f.Adopt(files[3], filepath.Join(tmp, "b3"))
	two := f.Link(filepath.Join(tmp, "b3"))
	two.Keep(files[3])
	dropped := f.Link(filepath.Join(tmp, "b2"))
	dropped.Drop()
	dropped.Drop()
	f.Put(files[3], make([]byte, 100))
	if s := f.Stats(); s.Bytes != 100 || s.Kept != 1 {
		t.Fatalf("%+v", s)
	}
}

// TestPut keeps bytes that are at hand.
func TestPut(t *testing.T) {
	fs := vfs.NewMem()
	f := New(Options{Dir: "job", Name: "a", FS: fs})
	data := []byte("some bytes")
	file := checkpoint.File{Name: "meta", Blob: "b", Size: int64(len(data)), CRC: crc32.Checksum(data, castagnoli)}
	f.Put(file, data)
	r, ok := f.Open(t.Context(), file)
	if !ok {
		t.Fatal("it is not there")
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) || r.Close() != nil {
		t.Fatal(got, err)
	}
	if !f.Fetch(t.Context(), file, "to") {
		t.Fatal("it cannot be linked")
	}
}

// TestNames is what lies on disk, and what is not taken for it.
func TestNames(t *testing.T) {
	n := nameOf(checkpoint.File{Name: "000012.sst", Blob: "jobs/j/blobs/00000001/0000000007-count-0-abc-1-000012.sst", Size: 4096, CRC: 0x1234}, time.Unix(1, 5))
	const want = "1dff806d849038fffc62d32a8bdee45d-4096-00001234-1000000005"
	if n.String() != want {
		t.Errorf("got %s, want %s", n, want)
	}
	if got, ok := parseName(want); !ok || got != n {
		t.Errorf("%v %v", got, ok)
	}
	for _, s := range []string{"", "new-1", want + "0x", want[1:], strings.Replace(want, "-4096", "-04096", 1), strings.Replace(want, "-0000", "-000", 1), strings.ToUpper(want) + "-"} {
		if _, ok := parseName(s); ok {
			t.Errorf("%q is taken for a name", s)
		}
	}
}

// FuzzName reads any name.
func FuzzName(f *testing.F) {
	f.Add("1dff806d849038fffc62d32a8bdee45d-4096-00001234-1000000005")
	f.Fuzz(func(t *testing.T, s string) {
		if n, ok := parseName(s); ok && n.String() != s {
			t.Fatalf("%q is read as %q", s, n)
		}
	})
}

// TestBooks lets epochs come, be committed and fail in any order: what the newest committed
// one names stays, and what those after it name, but for too many; what nothing names goes
// within two commits; and bytes are those of entries.
func TestBooks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b references
		b.init()
		var newest flow.Epoch
		next := flow.Epoch(1)
		named := map[flow.Epoch][]key{} // by snapshots that are needed
		idle := map[key]int{}           // commits since something has named it, or it was kept
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if next-1 > newest && rapid.IntRange(0, 2).Draw(t, "what") == 0 {
				newest = flow.Epoch(rapid.Uint64Range(uint64(newest)+1, uint64(next)-1).Draw(t, "epoch"))
				b.committed(newest)
				for e := range named {
					if e < newest {
						delete(named, e)
					}
				}
				for k := range idle {
					idle[k]++
				}
			} else {
				var keys []key
				for _, n := range rapid.SliceOfNDistinct(rapid.IntRange(0, 9), 0, 5, rapid.ID[int]).Draw(t, "files") {
					k := key{fmt.Sprintf("%032x", n), int64(n + 1), 0}
					keys = append(keys, k)
					if _, kept := b.keep(fileName{key: k}); kept {
						b.bytes += k.size
					}
					idle[k] = 0
				}
				b.snapshot(next, keys)
				named[next] = keys
				if next > newest+maxSnapshots {
					for e := newest + 1; ; e++ { // the oldest that may have failed
						if _, ok := named[e]; ok {
							delete(named, e)
							break
						}
					}
				}
				next++
			}
			for e, keys := range named {
				for _, k := range keys {
					idle[k] = 0
					if !b.has(k) {
						t.Fatalf("file %s of epoch %d is gone; epoch %d is committed", k.blob, e, newest)
					}
				}
			}
			var sum int64
			for k := range b.entries {
				sum += k.size
				if idle[k] > 2 {
					t.Fatalf("file %s stays, which nothing names", k.blob)
				}
			}
			if sum != b.bytes {
				t.Fatalf("%d bytes, and entries have %d", b.bytes, sum)
			}
		}
	})
}
