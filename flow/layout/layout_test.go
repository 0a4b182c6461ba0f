package layout_test

import (
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow/layout"
)

type mixed struct {
	N    int64
	S    string
	B    []byte
	P    *int
	I    any
	M    map[int]int
	Flag bool
	A    [3]struct {
		S string
		N int32
	}
}

// TestTypes runs random calls on values of a type against a plain slice of them, with the
// garbage collector at work.
func TestTypes(t *testing.T) {
	t.Run("mixed", func(t *testing.T) {
		check(t, func(n int) mixed {
			v := mixed{N: int64(n), S: fmt.Sprint("s", n), B: fmt.Append(nil, n), P: &n, I: fmt.Sprint(n), M: map[int]int{n: n}}
			v.A[1].S = fmt.Sprint("a", n)
			return v
		})
	})
	t.Run("wide", func(t *testing.T) {
		check(t, func(n int) [50]string { return [50]string{49: fmt.Sprint(n)} })
	})
	t.Run("words", func(t *testing.T) { check(t, func(n int) [2]int64 { return [2]int64{int64(n), 1} }) })
	t.Run("bytes", func(t *testing.T) { check(t, func(n int) [3]byte { return [3]byte{byte(n)} }) })
	t.Run("nothing", func(t *testing.T) { check(t, func(int) struct{} { return struct{}{} }) })
	t.Run("string", func(t *testing.T) { check(t, func(n int) string { return fmt.Sprint(n) }) })
}

func check[T any](t *testing.T, make func(n int) T) {
	l := layout.Of(reflect.TypeFor[T]())
	if l.Size != unsafe.Sizeof(*new(T)) {
		t.Fatalf("size %d", l.Size)
	}
	// What the collector is not told of it takes away, soon enough for the checks to find it.
	defer debug.SetGCPercent(debug.SetGCPercent(1))
	rapid.Check(t, func(rt *rapid.T) {
		var want, vals []T
		s := (*layout.Slice)(unsafe.Pointer(&vals))
		for i := range rapid.IntRange(0, 30).Draw(rt, "calls") {
			switch at := rapid.IntRange(0, max(len(want)-1, 0)).Draw(rt, "at"); rapid.SampledFrom([]string{"append", "append", "grow", "set", "clear", "copy"}).Draw(rt, "call") {
			case "append":
				v := make(i)
				l.Grow(s, 1)
				s.Len++
				l.Set(l.At(s.Data, s.Len-1), unsafe.Pointer(&v))
				want = append(want, make(i))
			case "grow":
				l.Grow(s, 300)
				if s.Cap < s.Len+300 {
					rt.Fatalf("room for %d behind %d", s.Cap-s.Len, s.Len)
				}
			case "set":
				if len(want) > 0 {
					l.Set(l.At(s.Data, at), l.At(s.Data, 0))
					want[at] = want[0]
				}
			case "clear":
				if n := len(want) - at; n > 0 {
					l.Clear(l.At(s.Data, at), n)
					clear(want[at:])
				}
			case "copy":
				if n := len(want) - at; n > 0 {
					l.Copy(s.Data, l.At(s.Data, at), n)
					copy(want, want[at:])
				}
			}
		}
		if !slices.EqualFunc(vals, want, func(a, b T) bool { return reflect.DeepEqual(a, b) }) {
			rt.Fatalf("%v\nwant %v", vals, want)
		}
	})
}

func TestNothingIsAllocated(t *testing.T) {
	l := layout.Of(reflect.TypeFor[mixed]())
	a, b := make([]mixed, 10), make([]mixed, 10)
	from, to := unsafe.Pointer(&a[0]), unsafe.Pointer(&b[0])
	if n := testing.AllocsPerRun(100, func() {
		l.Set(to, from)
		l.Copy(to, from, 10)
		l.Clear(to, 1)
		l.Clear(to, 10)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
