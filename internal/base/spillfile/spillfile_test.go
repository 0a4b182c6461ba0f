package spillfile

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A file that has no name while it is open cannot be left behind by a crash.
func TestOpenFileHasNoName(t *testing.T) {
	f := File{Dir: Dir{Path: t.TempDir()}}
	for range 2 { // A closed file can be written again.
		b, err := f.Append([]byte("data"))
		if err != nil {
			t.Fatal(err)
		}
		if entries, err := os.ReadDir(f.Dir.Path); err != nil || len(entries) > 0 {
			t.Fatalf("the directory has %v, %v", entries, err)
		}
		if got, err := f.Read(b, nil); err != nil || string(got) != "data" || f.Size() != 4 {
			t.Fatalf("read %q of %d bytes, %v", got, f.Size(), err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Read(b, nil); !errors.Is(err, os.ErrClosed) {
			t.Fatalf("reading a closed file: %v", err)
		}
	}
}

func TestCorruptionIsDetected(t *testing.T) {
	f := File{Dir: Dir{FS: vfs.NewMem()}}
	b, err := f.Append([]byte("some data"))
	if err != nil {
		t.Fatal(err)
	}
	truncated := b
	truncated.size++
	if _, err := f.Read(truncated, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a truncated block: %v", err)
	}
	if _, err := f.file.WriteAt([]byte("x"), 3); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Read(b, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a modified block: %v", err)
	}
}

// Each operation of the file system fails once. The blocks that were written stay readable, and nothing is left.
func TestEachOperationFails(t *testing.T) {
	full := 0
	for failing, injected := 1, true; injected; failing++ {
		mem, calls := vfs.NewMem(), 0
		if err := mem.MkdirAll("tmp", 0o700); err != nil {
			t.Fatal(err)
		}
		f := File{Dir: Dir{Path: "tmp", FS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(errorfs.Op) error {
			calls++
			if calls == failing {
				return syscall.ENOSPC
			}
			return nil
		}))}}
		written := map[Block][]byte{}
		for i := range 3 {
			data := bytes.Repeat([]byte{byte(i)}, 100+i)
			switch b, err := f.Append(data); {
			case err == nil:
				written[b] = data
			case errors.Is(err, ErrDiskFull) && errors.Is(err, syscall.ENOSPC) && strings.Contains(err.Error(), "spilling to tmp"):
				full++
			default:
				t.Fatalf("operation %d: %v", failing, err)
			}
		}
		for b, want := range written {
			if got, err := f.Read(b, nil); err == nil && !bytes.Equal(got, want) || err != nil && !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("operation %d: read %v, %v", failing, got, err)
			}
		}
		injected = calls >= failing
		if err := f.Close(); err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		if names, err := mem.List("tmp"); err != nil || len(names) > 0 {
			t.Fatalf("operation %d: %v are left, %v", failing, names, err)
		}
	}
	if full < 5 {
		t.Errorf("only %d writes failed", full)
	}
}
