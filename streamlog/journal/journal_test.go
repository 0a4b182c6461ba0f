package journal

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

type memoryFile struct {
	data  []byte
	syncs int
}

func (f *memoryFile) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(b, at)
}
func (f *memoryFile) SyncData() error { f.syncs++; return nil }

func (f *memoryFile) WriteAt(b []byte, at int64) (int, error) {
	f.data = append(f.data, make([]byte, max(int(at)+len(b)-len(f.data), 0))...)
	return copy(f.data[at:], b), nil
}

func add(w *Writer, payload []byte, metadata string) {
	e := Entry{Metadata: []byte(metadata)}
	e.Add(payload)
	w.Append(&e)
}

func replay(f *memoryFile) (all string, w *Writer, torn bool, err error) {
	w, torn, err = Replay(f, int64(len(f.data)), func(_ int64, metadata []byte) error {
		all += string(metadata)
		return nil
	})
	return all, w, torn, err
}

func sample() (*memoryFile, *Writer) {
	f := new(memoryFile)
	w := NewWriter(f, 0)
	add(w, []byte("payload"), "a")
	add(w, nil, "b")
	add(w, bytes.Clone(f.data), "c") // a payload that looks like entries
	return f, w
}

func TestFlippedBitNeverTruncates(t *testing.T) {
	f, w := sample()
	w.MarkEnd()
	for bit := range 8 * len(f.data) {
		damaged := &memoryFile{data: bytes.Clone(f.data)}
		damaged.data[bit/8] ^= 1 << (bit % 8)
		if err := Verify(damaged, w.Size()); errors.Is(err, ErrCorrupt) != (int64(bit/8) < w.Size()) {
			t.Fatalf("byte %d: Verify returned %v", bit/8, err)
		}
		if all, _, _, err := replay(damaged); !errors.Is(err, ErrCorrupt) && (err != nil || all != "abc") {
			t.Fatalf("byte %d: replayed %q, error %v", bit/8, all, err)
		}
	}
}

func TestTornWriteIsDiscarded(t *testing.T) {
	f, w := sample()
	start := int(w.Size())
	add(w, bytes.Clone(f.data), "d")
	for cut := start + 1; cut < len(f.data); cut++ {
		withoutEnd, withoutStart := bytes.Clone(f.data[:cut]), slices.Concat(f.data[:start], make([]byte, cut-start), f.data[cut:])
		for _, data := range [][]byte{withoutEnd, withoutStart} {
			crashed := &memoryFile{data: data}
			all, w, torn, err := replay(crashed)
			if all != "abc" || !torn || err != nil {
				t.Fatalf("cut at %d: replayed %q, torn %v, error %v", cut, all, torn, err)
			}
			add(w, nil, "e")
			if all, _, _, err := replay(crashed); all != "abce" || err != nil {
				t.Fatalf("cut at %d, and appended: replayed %q, error %v", cut, all, err)
			}
		}
	}
}

func TestLostWriteIsReported(t *testing.T) {
	f, w := sample()
	w.MarkEnd()
	stale := bytes.Clone(f.data)
	add(w, nil, "d")
	w.MarkEnd()
	copy(f.data, stale)
	if all, _, _, err := replay(f); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("replayed %q, error %v", all, err)
	}
}

func TestUnmarkedEntryIsSynced(t *testing.T) {
	f, _ := sample()
	f.syncs = 0
	if all, _, torn, err := replay(f); all != "abc" || torn || err != nil || f.syncs != 1 {
		t.Fatalf("replayed %q with %d syncs, torn %v, error %v", all, f.syncs, torn, err)
	}
}

func FuzzReplay(f *testing.F) {
	file, _ := sample()
	f.Add(file.data)
	f.Fuzz(func(t *testing.T, data []byte) {
		file := &memoryFile{data: bytes.Clone(data)}
		before, w, _, err := replay(file)
		if err != nil {
			return
		}
		add(w, nil, "new")
		w.MarkEnd()
		if after, _, _, err := replay(file); after != before+"new" || err != nil {
			t.Fatalf("replayed %q and then %q: %v", before, after, err)
		}
	})
}
