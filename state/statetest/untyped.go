package statetest

import (
	"reflect"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// untypedSubject is values and timers of keys K by address. Each value has a timer at its own
// time, so that the values say which timers there are.
type untypedSubject[K, N comparable] struct {
	c    *state.Untyped
	t    *state.UntypedTimers
	m    map[kn[K, N]]int64
	keys *rapid.Generator[K]
	ns   *rapid.Generator[N]
}

func testUntyped(t *testing.T, open Open) {
	numbers := rapid.Uint64Range(0, 20)
	none := rapid.Just(struct{}{})
	words := rapid.SampledFrom([]string{"", "a", "b", "a longer one"})
	t.Run("number", func(t *testing.T) { testUntypedOf(t, open, numbers, none) })
	t.Run("window", func(t *testing.T) { testUntypedOf(t, open, numbers, rapid.Int64Range(-2, 2)) })
	t.Run("text", func(t *testing.T) { testUntypedOf(t, open, words, rapid.Int64Range(-2, 2)) })
	t.Run("texts", func(t *testing.T) { testUntypedOf(t, open, words, words) })
}

func testUntypedOf[K, N comparable](t *testing.T, open Open, k *rapid.Generator[K], n *rapid.Generator[N]) {
	testSubject(t, open, func() subject { return &untypedSubject[K, N]{m: map[kn[K, N]]int64{}, keys: k, ns: n} })
}

func (s *untypedSubject[K, N]) declare(st state.Store) (err error) {
	k, n := reflect.TypeFor[K](), reflect.TypeFor[N]()
	if s.c, err = state.NewUntyped(st, desc("cells"), k, n, reflect.TypeFor[int64]()); err != nil {
		return err
	}
	s.t, err = state.NewUntypedTimers(st, desc("timers"), k, n)
	return err
}

// nameOf is the address of a namespace, which may be nil if it has no size.
func nameOf[N comparable](n *N) unsafe.Pointer {
	if unsafe.Sizeof(*n) == 0 {
		return nil
	}
	return unsafe.Pointer(n)
}

func (s *untypedSubject[K, N]) call(t *rapid.T) {
	e := kn[K, N]{s.keys.Draw(t, "k"), s.ns.Draw(t, "n")}
	h, k, n := hashOf(e.k), unsafe.Pointer(&e.k), nameOf(&e.n)
	want, had := s.m[e]
	look := func(call string, p *int64) {
		if (p != nil) != had || had && *p != want {
			t.Fatalf("%s(%v) is there: %v; want %d, %v", call, e, p != nil, want, had)
		}
	}
	switch rapid.SampledFrom([]string{"ref", "ref by type", "find", "held", "delete", "pop"}).Draw(t, "call") {
	case "ref":
		p, fresh := s.c.Ref(h, k, n)
		s.set(t, e, (*int64)(p), fresh)
	case "ref by type":
		p, fresh := state.RefOf[K, N, int64](s.c, h, e.k, e.n)
		s.set(t, e, p, fresh)
	case "find":
		look("Find", (*int64)(s.c.Find(h, k, n)))
	case "held":
		p := (*int64)(s.c.Held(h, k, n))
		look("Held", p)
		if had {
			s.set(t, e, p, false)
		}
	case "delete":
		if got := s.c.Delete(h, k, n); got != had {
			t.Fatalf("Delete(%v) = %v", e, got)
		}
		delete(s.m, e) // its timer stays, and finds nothing
	case "pop":
		s.pop(t, flow.Time(rapid.Int64Range(0, 50).Draw(t, "up to")))
	}
	if s.c.Len() != len(s.m) {
		t.Fatalf("Len is %d, want %d", s.c.Len(), len(s.m))
	}
}

// set gives the entry at p another value, and a timer at the time that this is.
func (s *untypedSubject[K, N]) set(t *rapid.T, e kn[K, N], p *int64, fresh bool) {
	if want, had := s.m[e]; fresh == had || *p != want {
		t.Fatalf("%v is %d, fresh %v; want %d, %v", e, *p, fresh, want, !had)
	}
	*p = rapid.Int64Range(1, 60).Draw(t, "v")
	s.m[e] = *p
	s.t.Add(hashOf(e.k), unsafe.Pointer(&e.k), nameOf(&e.n), flow.Time(*p))
}

// pop takes the timers up to a time, and the values that are due then.
func (s *untypedSubject[K, N]) pop(t *rapid.T, upTo flow.Time) {
	last := flow.MinTime
	for {
		var e kn[K, N]
		next, some := s.t.Next()
		h, at, ok := s.t.Pop(upTo, unsafe.Pointer(&e.k), nameOf(&e.n))
		if ok != (some && next <= upTo) || ok && (at != next || at < last || h != hashOf(e.k)) {
			t.Fatalf("Pop(%v) gives %v at %v, %v after %v; next was %v, %v", upTo, e, at, ok, last, next, some)
		}
		if !ok {
			break
		}
		last = at
		if v, had := s.m[e]; had && flow.Time(v) == at {
			if !s.c.Delete(h, unsafe.Pointer(&e.k), nameOf(&e.n)) {
				t.Fatalf("%v is not there", e)
			}
			delete(s.m, e)
		}
	}
	for e, v := range s.m {
		if flow.Time(v) <= upTo {
			t.Fatalf("the timer of %v at %d did not come up to %v", e, v, upTo)
		}
	}
}

func (s *untypedSubject[K, N]) check(t *rapid.T, maxParallelism int, groups flow.KeyGroupRange) {
	n := 0
	for e, v := range s.m {
		if !groups.Contains(flow.KeyGroupOf(hashOf(e.k), maxParallelism)) {
			continue
		}
		n++
		if p := (*int64)(s.c.Find(hashOf(e.k), unsafe.Pointer(&e.k), nameOf(&e.n))); p == nil || *p != v {
			t.Fatalf("%v is not %d", e, v)
		}
	}
	visited := 0
	s.c.Each(func(h flow.Hash, k, ns, v unsafe.Pointer) bool {
		if e := (kn[K, N]{*(*K)(k), *(*N)(ns)}); h != hashOf(e.k) || s.m[e] != *(*int64)(v) {
			t.Fatalf("Each visits %v with %d, want %d", e, *(*int64)(v), s.m[e])
		}
		visited++
		return true
	})
	if s.c.Len() != n || visited != n || s.t.Len() < n {
		t.Fatalf("%d values, %d visited, %d timers; want %d", s.c.Len(), visited, s.t.Len(), n)
	}
}
