package ordered

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/sql/teststore"
)

func openAll(t testing.TB, job *teststore.Job) (all []*Multisets) {
	for _, store := range job.Stores {
		m, err := Open(store, "operator", "test")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, m)
	}
	return all
}

func hashOf(t testing.TB, key string) flow.Hash {
	hash, err := keyhash.For[string]()
	if err != nil {
		t.Fatal(err)
	}
	return hash(key)
}

// checkTree verifies the invariants below a page whose values are in [from, to), and returns its number of pages.
func checkTree(t *testing.T, s *Set, p page, from, to string) (pages int) {
	if p.len() == 0 {
		t.Fatal("a page is empty or missing")
	}
	for i := range p.len() {
		if p.level() == 0 {
			if v := p.value(i); v < from || to != "" && v >= to || p.count(i) == 0 {
				t.Fatalf("%q with count %d is in the leaf for [%q, %q)", v, p.count(i), from, to)
			}
			continue
		}
		start, end, child := from, to, s.load(p.child(i))
		if i > 0 {
			start = p.separator(i)
		}
		if i+1 < p.len() {
			end = p.separator(i + 1)
		}
		if child.total() != p.count(i) || child.level() != p.level()-1 {
			t.Fatalf("a child of level %d has level %d and count %d, want %d", p.level(), child.level(), child.total(), p.count(i))
		}
		pages += checkTree(t, s, child, start, end)
	}
	return pages + 1
}

// checkSet compares a set with a map, and returns its number of pages.
func checkSet(t *testing.T, s *Set, model map[string]int64) (pages int) {
	c, position := s.Seek(""), int64(0)
	for _, want := range slices.Sorted(maps.Keys(model)) {
		if !c.Valid() || c.Value() != want || c.Count() != model[want] || s.Count(want) != model[want] {
			t.Fatalf("the scan did not find %.20q with count %d", want, model[want])
		}
		first, _ := s.Select(position)
		last, _ := s.Select(position + model[want] - 1)
		if rank := s.Rank(want); rank != position || first != want || last != want {
			t.Fatalf("%.20q has rank %d, want %d; Select returned %.20q and %.20q", want, rank, position, first, last)
		}
		c.Next()
		if after := s.Seek(want + "\x00"); after.Valid() != c.Valid() || c.Valid() && after.Value() != c.Value() {
			t.Fatalf("Seek and Next disagree after %.20q", want)
		}
		position += model[want]
	}
	if _, more := s.Select(position); more || c.Valid() || s.Empty() != (len(model) == 0) {
		t.Fatalf("the set has more than its %d values", len(model))
	}
	if s.Empty() {
		return 0
	}
	return checkTree(t, s, s.root, "", "")
}

// TestModel applies random operations to multisets and to maps, with checkpoints, restores and rescaling in between.
func TestModel(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newJob func() *teststore.Job) {
		r, job := rand.New(rand.NewPCG(31, 1)), newJob()
		sets, height := openAll(t, job), 0
		// Long common prefixes give long separators, and therefore high trees.
		prefixes := []string{"", "a", strings.Repeat("b", 300), strings.Repeat("c", 9000)}
		models := []map[string]int64{{}, {}, {}, {}}
		for round := range 120 {
			k := r.IntN(len(prefixes))
			key, model := strconv.Itoa(k), models[k]
			h, domain := hashOf(t, key), []int{5, 3000, 3000, 60}[k]
			s := sets[job.Subtask(h)].Of(h, key)
			random := func() string {
				if n := r.IntN(domain); n > 0 {
					return fmt.Sprintf("%s%04d", prefixes[k], n)
				}
				return ""
			}
			add := func(v string, n int64) {
				if previous := s.Add(v, n); previous != model[v] {
					t.Fatalf("round %d: the previous count is %d, want %d", round, previous, model[v])
				}
				model[v] += n
				if model[v] == 0 {
					delete(model, v)
				}
			}
			switch bound := random(); r.IntN(16) {
			case 0:
				s.Clear()
				clear(model)
			case 1, 2:
				s.DeleteBefore(bound)
				maps.DeleteFunc(model, func(v string, _ int64) bool { return v < bound })
			case 3, 4:
				s.DeleteFrom(bound)
				maps.DeleteFunc(model, func(v string, _ int64) bool { return v >= bound })
			case 5, 6, 7:
				for _, v := range slices.Sorted(maps.Keys(model)) {
					if r.IntN(20) > 0 {
						add(v, -model[v])
					}
				}
			case 8:
				for i := range domain / 5 {
					add(fmt.Sprintf("%s%04d", prefixes[k], domain+i), 1)
				}
			default:
				for range domain / 5 {
					add(random(), r.Int64N(3))
				}
			}
			checkSet(t, &s, model)
			height = max(height, s.root.level()+1)
			job.Step()
			if round%5 == 0 {
				if checkpoint := job.Checkpoint(); round%10 == 0 {
					job.Restore(checkpoint, 1+r.IntN(3))
					sets = openAll(t, job)
				}
			}
		}
		if height < 4 {
			t.Errorf("the highest tree had only %d levels", height)
		}
		reachable, stored := 0, 0
		for _, m := range sets {
			stored += m.Pages()
			visit := func(s *Set) error {
				_, key := s.Key()
				reachable += checkSet(t, s, models[key[0]-'0'])
				return nil
			}
			if err := m.Each(visit); err != nil {
				t.Error(err)
			}
		}
		if reachable != stored || stored == 0 {
			t.Errorf("%d pages are stored, and a scan reached %d", stored, reachable)
		}
	})
}

func bigEndian(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(b[:0], n) }

// TestCost checks that an operation accesses one page per level, and that ascending insertions fill their pages.
func TestCost(t *testing.T) {
	const n = 100_000
	m := openAll(t, teststore.New(t, 0))[0]
	s, value := m.Of(hashOf(t, "k"), "k"), make([]byte, 8)
	for i := range uint64(n) {
		s.Add(view(bigEndian(value, 2*i)), 1)
	}
	if full := n * (8 + slotSize) / leafSize; m.Pages() > full*11/10 {
		t.Errorf("%d pages hold what fits into %d", m.Pages(), full)
	}
	middle := view(bigEndian(value, n+1))
	for name, operation := range map[string]func(){
		"Add":    func() { s.Add(middle, 1); s.Add(middle, -1) },
		"Seek":   func() { s.Seek(middle) },
		"Rank":   func() { s.Rank(middle) },
		"Select": func() { s.Select(n / 2) },
	} {
		before := m.Accesses()
		operation()
		if m.Accesses()-before > 12 { // two descents through three levels, and one split
			t.Errorf("%s accessed %d pages", name, m.Accesses()-before)
		}
		if allocations := testing.AllocsPerRun(100, operation); allocations > 0 {
			t.Errorf("%s allocated %v times", name, allocations)
		}
	}
}

// TestLostPages checks that operations return when pages are missing, as they are after an I/O error.
func TestLostPages(t *testing.T) {
	for lost := int64(1); lost < 40; lost++ {
		m := openAll(t, teststore.New(t, 0))[0]
		s := m.Of(hashOf(t, "k"), "k")
		value := func(i int) string { return fmt.Sprintf("%0300d", i) }
		for i := range 600 {
			s.Add(value(i), 1)
		}
		if !m.pages.Delete(s.hash, s.key, lost) {
			t.Fatalf("there is no page %d", lost)
		}
		for i := range 600 {
			s.Select(s.Rank(value(i)))
			s.Add(value(i), int64(i%3-1)*(lost%2))
		}
		s.DeleteFrom(value(400))
		s.DeleteBefore(value(200))
		s.Clear()
		if !s.Empty() {
			t.Errorf("without page %d, Clear left values", lost)
		}
	}
}

// TestPageFormat pins the stored format.
func TestPageFormat(t *testing.T) {
	internal := newPage(1, 0).insertChild(0, 2, "", 5).insertChild(1, 1, "m", 1)
	internal.setLastNumber(2)
	for want, p := range map[string]page{
		"0200 00 0000000000 61 6263 09000000 ffffffffffffffff 0b000000 0200000000000000": emptyLeaf.insert(0, "bc", 2).insert(0, "a", -1),
		"0200 01 0200000000 0200000000000000 01000000000000006d " +
			"10000000 0500000000000000 19000000 0100000000000000": internal,
	} {
		if got := hex.EncodeToString(p); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// BenchmarkReplace deletes a random value from a multiset and inserts another.
func BenchmarkReplace(b *testing.B) {
	for _, n := range []int{10, 10_000, 1_000_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			r, values, value := rand.New(rand.NewPCG(1, 1)), make([]uint64, n), make([]byte, 8)
			s := openAll(b, teststore.New(b, 0))[0].Of(hashOf(b, "k"), "k")
			for i := range values {
				values[i] = r.Uint64()
				s.Add(view(bigEndian(value, values[i])), 1)
			}
			for i := 0; b.Loop(); i = (i + 1) % n {
				s.Add(view(bigEndian(value, values[i])), -1)
				values[i] = r.Uint64()
				s.Add(view(bigEndian(value, values[i])), 1)
			}
		})
	}
}
