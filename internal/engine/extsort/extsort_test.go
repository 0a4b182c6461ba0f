package extsort

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/internal/base/spillfile"
)

// randomKeys returns keys with a common prefix, many duplicates, and zeroes at their ends.
func randomKeys(t *rapid.T) [][]byte {
	r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
	common := bytes.Repeat([]byte{0xFF}, rapid.SampledFrom([]int{0, 7, 8, 300}).Draw(t, "common prefix"))
	longest, fixed := rapid.SampledFrom([]int{1, 3, 20}).Draw(t, "length"), rapid.Bool().Draw(t, "fixed")
	keys := make([][]byte, rapid.SampledFrom([]int{0, 1, 50, 2000}).Draw(t, "entries"))
	for i := range keys {
		n := longest
		if !fixed {
			n = r.IntN(longest + 1)
		}
		keys[i] = slices.Clone(common)
		for range n {
			keys[i] = append(keys[i], []byte{0, 0, 0, 1, 0xFF}[r.IntN(5)])
		}
	}
	return keys
}

func position(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }

// checkSorted compares entries whose values are their positions with a stable sort. It calls each after every entry.
func checkSorted(t *rapid.T, it *Iterator, keys [][]byte, each func(n int)) {
	want := make([]int, len(keys))
	for i := range want {
		want[i] = i
	}
	slices.SortStableFunc(want, func(a, b int) int { return bytes.Compare(keys[a], keys[b]) })
	for n, i := range want {
		if e, err := it.Next(); e == nil || !bytes.Equal(e.Key, keys[i]) || !bytes.Equal(e.Value, position(i)) {
			t.Fatalf("entry %d is %v, %v; want the input's entry %d, %x", n, e, err, i, keys[i])
		}
		each(n)
	}
	for range 2 {
		if e, err := it.Next(); e != nil || err != nil {
			t.Fatalf("after the last entry: %v, %v", e, err)
		}
	}
}

func TestSorterIsStableWithinItsBudget(t *testing.T) {
	merges := 0
	rapid.Check(t, func(t *rapid.T) {
		keys, budget := randomKeys(t), rapid.SampledFrom([]int64{8 << 10, 64 << 10, 1 << 30}).Draw(t, "budget")
		s := Sorter{Runs: Runs{Dir: spillfile.Dir{FS: vfs.NewMem()}, BlockSize: 1 << 10}, Reserve: func(n int64) bool { return n <= budget }}
		for i, key := range keys {
			if err := s.Add(t.Context(), key, position(i)); err != nil || s.buffer.Size() > budget {
				t.Fatalf("%v, with %d bytes in memory", err, s.buffer.Size())
			}
		}
		it, err := s.Sort(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		checkSorted(t, it, keys, func(int) {})
		for _, f := range s.files {
			if f.Size() > 0 {
				t.Fatal("a file is still open after its runs were read")
			}
		}
		merges += s.Stats.Merges
	})
	if merges == 0 {
		t.Error("no case needed an intermediate merge")
	}
}

func TestRunsSpillAtAnyTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys, runs := randomKeys(t), Runs{Dir: spillfile.Dir{FS: vfs.NewMem()}}
		spillAt := rapid.IntRange(0, 200).Draw(t, "spill at")
		spill := func(n int) {
			if n != spillAt {
				return
			}
			if err := runs.Spill(); err != nil || runs.Resident() != 0 {
				t.Fatalf("%v, with %d bytes in memory", err, runs.Resident())
			}
		}
		var buffer Buffer
		blocks := 0
		for i, key := range keys {
			buffer.Add(key, position(i))
			if buffer.Len() < 300 && i < len(keys)-1 {
				continue
			}
			run := runs.Begin()
			if err := buffer.Sort().Blocks(500, func(block []byte) error {
				runs.Append(run, slices.Clone(block))
				blocks++
				spill(blocks)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			buffer.Reset()
		}
		it, err := runs.Merge(t.Context(), rapid.IntRange(2, 8).Draw(t, "fan-in"))
		if err != nil {
			t.Fatal(err)
		}
		checkSorted(t, it, keys, spill)
		if runs.Resident() != 0 {
			t.Fatalf("%d bytes are left in memory", runs.Resident())
		}
	})
}

func FuzzEntry(f *testing.F) {
	f.Add(appendEntry(nil, []byte("key"), []byte("value")))
	f.Add(appendEntry(nil, nil, make([]byte, 200))[:100])
	f.Fuzz(func(t *testing.T, data []byte) {
		var e Entry
		if err := e.parse(data); err != nil {
			if !errors.Is(err, spillfile.ErrCorrupt) {
				t.Fatal(err)
			}
		} else if len(e.encoded) > len(data) || len(e.Key)+len(e.Value) > len(e.encoded) {
			t.Fatal(e)
		}
	})
}
