package lsm

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// TestRescale takes state from one number of tasks to another, again and again, while it
// changes: each time what the tasks hold together is what it was, as many entries by key
// group as they say, and nothing was copied.
func TestRescale(t *testing.T) {
	e := testEnvWith(t, withoutChangelog(64<<10))
	rapid.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 1))
		disk, m := vfs.NewMem(), newModel()
		var saved []state.Saved
		for range rapid.IntRange(2, 6).Draw(rt, "rescales") {
			n := rapid.IntRange(1, 5).Draw(rt, "tasks")
			changes := rapid.SampledFrom([]int{0, 10, 1500}).Draw(rt, "changes")
			var next []state.Saved
			after := newModel()
			for i := range n {
				g := flow.RangeOf(groups, n, i)
				s, err := e.Open(Options{Dir: "task", FS: disk, MaxParallelism: groups, KeyGroups: g})
				if err != nil {
					rt.Fatal(err)
				}
				from := overlapping(saved, g)
				if err := s.Restore(t.Context(), from); err != nil {
					rt.Fatal(err)
				}
				if copied := s.tableNumber.Load(); copied > 0 {
					rt.Fatalf("%d tables were written", copied)
				}
				p, mine := declare(t, s), m.of(g)
				if err := p.same(s, mine); err != nil {
					rt.Fatalf("task %d of %d: %v", i, n, err)
				}
				p.changeIn(r, mine, changes, g)
				kept, err := statetest.Save(s, state.FormLSM)
				if err != nil {
					rt.Fatal(err)
				}
				countedRight(rt, s)
				listedRight(rt, s, kept)
				linkedRight(rt, s, from, kept, changes == 0)
				if err := p.same(s, mine); err != nil {
					rt.Fatalf("task %d of %d, changed: %v", i, n, err)
				}
				next = append(next, kept)
				after.take(mine)
				if err := s.Close(); err != nil {
					rt.Fatal(err)
				}
			}
			saved, m = next, after
		}
	})
}

// overlapping is those snapshots that hold some of the key groups of g.
func overlapping(all []state.Saved, g flow.KeyGroupRange) (some []state.Saved) {
	for _, s := range all {
		if max(s.KeyGroups.First, g.First) < min(s.KeyGroups.End, g.End) {
			some = append(some, s)
		}
	}
	return some
}

// changeIn is change for keys of the key groups of g.
func (p *program) changeIn(r *rand.Rand, m *model, n int, g flow.KeyGroupRange) {
	for range n {
		k := r.Uint64N(3000)
		if !g.Contains(flow.KeyGroupOf(hashUint(k), groups)) {
			continue
		}
		if r.IntN(3) == 0 {
			p.cells.Delete(hashUint(k), k, struct{}{})
			delete(m.cells, k)
		} else {
			v := tally{Sum: r.Int64(), Parts: []int64{1}, Words: map[string]int{}}
			p.cells.Put(hashUint(k), k, struct{}{}, v)
			m.cells[k] = v
		}
	}
}

func (m *model) take(other *model) {
	for k, v := range other.cells {
		m.cells[k] = v
	}
}

// countedRight sees that the entries on disk are as many in each key group as the states
// say. All are on disk.
func countedRight(tb fatal, s *Store) {
	for _, h := range s.states {
		counts := make([]int64, s.opts.KeyGroups.Len())
		var end []byte
		for g := s.opts.KeyGroups.First; g < s.opts.KeyGroups.End; g++ {
			if err := scan(s.db, appendPrefix(nil, g, h.id), &end, nil, func(_, _ []byte) bool {
				counts[g-s.opts.KeyGroups.First]++
				return true
			}); err != nil {
				tb.Fatalf("%v", err)
			}
		}
		if got := h.byGroup(); !slices.Equal(got, counts) {
			tb.Fatalf("%s: %d entries are said to be, and are %d", h.stored.Descriptor, got, counts)
		}
	}
}

// listedRight sees that the list of a snapshot is read as Pebble reads it, and as it is
// written.
func listedRight(tb fatal, s *Store, saved state.Saved) {
	var raw []byte
	for _, name := range saved.Files.Names() {
		if strings.HasPrefix(name, "MANIFEST-") {
			raw = contents(tb, saved, name)
		}
	}
	l, err := readList(bytes.NewReader(raw))
	if err != nil {
		tb.Fatalf("%v", err)
	}
	var b bytes.Buffer
	if err := l.write(&b); err != nil {
		tb.Fatalf("%v", err)
	}
	if again, err := readList(&b); err != nil || !reflect.DeepEqual(again.all, l.all) || again.next != l.next || again.last != l.last {
		tb.Fatalf("%+v is written and read as %+v: %v", l, again, err)
	}
	n := 0
	for level, tables := range tablesOf(tb, s, saved) {
		for _, want := range tables {
			n++
			got := l.all[place{uint64(level), uint64(want.FileNum)}]
			if got == nil {
				tb.Fatalf("table %d of level %d is not read", want.FileNum, level)
			}
			first, last := got.bounds()
			if !bytes.Equal(first, want.Smallest.UserKey) || !bytes.Equal(last, want.Largest.UserKey) || got.size != want.Size || got.piece != want.Virtual ||
				got.file != uint64(want.BackingSSTNum) || got.seqs != [2]uint64{uint64(want.SmallestSeqNum), uint64(want.LargestSeqNum)} {
				tb.Fatalf("table %+v is read as %+v", want.TableInfo, got)
			}
		}
	}
	if n != len(l.all) {
		tb.Fatalf("%d tables are read, of %d", len(l.all), n)
	}
}

// tablesOf is the tables of a snapshot as Pebble tells them. The store itself may have gone
// on: it compacts when it likes.
func tablesOf(tb fatal, s *Store, saved state.Saved) [][]pebble.SSTableInfo {
	const dir = "listed"
	ctx := context.Background()
	m, err := s.readMeta(ctx, &saved)
	if err == nil {
		err = s.fs.MkdirAll(dir, 0o755)
	}
	if err == nil {
		err = s.fetch(ctx, s.whole(&saved, m, dir))
	}
	if err != nil {
		tb.Fatalf("%v", err)
	}
	o := s.pebbleOptions()
	o.ReadOnly = true
	db, err := pebble.Open(dir, o)
	if err != nil {
		tb.Fatalf("%v", err)
	}
	tables, err := db.SSTables()
	if err = errors.Join(err, db.Close(), s.fs.RemoveAll(dir)); err != nil {
		tb.Fatalf("%v", err)
	}
	return tables
}

// linkedRight sees that the tables that a store goes on with are what it says they are, and
// with unchanged that a snapshot has no others.
func linkedRight(tb fatal, s *Store, from []state.Saved, kept state.Saved, unchanged bool) {
	linked := map[string]bool{}
	for _, l := range s.Linked() {
		linked[l.As] = true
		if slices.Contains(kept.Files.Names(), l.As) && !bytes.Equal(contents(tb, kept, l.As), contents(tb, from[l.From], l.Name)) {
			tb.Fatalf("%s is not what %s was", l.As, l.Name)
		}
	}
	for _, name := range kept.Files.Names() {
		if unchanged && isTable(name) && !linked[name] {
			tb.Fatalf("%s is new, and nothing has changed", name)
		}
	}
}

type fatal interface{ Fatalf(string, ...any) }

func contents(tb fatal, saved state.Saved, name string) []byte {
	r, err := saved.Files.Open(context.Background(), name)
	if err == nil {
		var b []byte
		if b, err = io.ReadAll(r); err == nil {
			return b
		}
	}
	tb.Fatalf("%s: %v", name, err)
	return nil
}

// FuzzList reads one edit of a list.
func FuzzList(f *testing.F) {
	l := &list{next: 9, last: 12, files: map[uint64]int64{7: 99}, all: map[place]*listed{
		{6, 8}: {size: 50, smallest: []byte("a\x00\x00trailers"), largest: []byte("b\x00\x00trailers"), seqs: [2]uint64{3, 4}, created: 5, piece: true, file: 7},
		{0, 3}: {size: 50, smallest: []byte("a\x00\x00trailers"), largest: []byte("b\x00\x00trailers"), file: 3},
	}}
	var b bytes.Buffer
	if err := l.write(&b); err != nil {
		f.Fatal(err)
	}
	one, err := record.NewReader(&b, 0).Next()
	if err != nil {
		f.Fatal(err)
	}
	edit, err := io.ReadAll(one)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(edit)
	f.Fuzz(func(t *testing.T, edit []byte) {
		var b bytes.Buffer
		to := record.NewWriter(&b)
		if _, err := to.WriteRecord(edit); err != nil {
			t.Fatal(err)
		}
		if err := to.Close(); err != nil {
			t.Fatal(err)
		}
		l, err := readList(&b)
		if err != nil {
			return
		}
		b.Reset()
		if err := l.write(&b); err != nil {
			t.Fatal(err)
		}
		if again, err := readList(&b); err != nil || !reflect.DeepEqual(again, l) {
			t.Fatalf("%+v is written and read as %+v: %v", l, again, err)
		}
	})
}
