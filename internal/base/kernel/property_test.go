package kernel

import (
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// paths calls f for the fallback and, if this CPU can run it, for the assembly.
func paths(f func(name string)) {
	available := vectors
	defer func() { vectors = available }()
	vectors = false
	f("go")
	if available {
		vectors = true
		f("assembly")
	}
}

// trial is one random case of a property.
type trial struct {
	*testing.T
	*rand.Rand
	seed  uint64
	rows  int
	areas [][]byte // unused memory, each area between two inaccessible pages
}

// property runs the same random cases on both paths.
func property(t *testing.T, check func(*trial)) {
	const areaBytes = 256 << 10
	page := os.Getpagesize()
	var areas [][]byte
	for range 8 {
		all, err := unix.Mmap(-1, 0, areaBytes+2*page, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Munmap(all) })
		area := all[page : page+areaBytes]
		if err := unix.Mprotect(area, unix.PROT_READ|unix.PROT_WRITE); err != nil {
			t.Fatal(err)
		}
		areas = append(areas, area)
	}
	paths(func(name string) {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2000) {
				random := rand.New(rand.NewPCG(seed, 1))
				check(&trial{T: t, Rand: random, seed: seed, rows: random.IntN(20 << random.IntN(5)), areas: areas})
			}
		})
	})
}

// guarded returns n values that begin or end at an inaccessible page, so that an access beyond them faults.
func guarded[T any](t *trial, n int, value func() T) []T {
	var zero T
	area := t.areas[0]
	t.areas = t.areas[1:]
	if n > 0 && t.IntN(4) > 0 {
		area = area[len(area)-n*int(unsafe.Sizeof(zero)):]
	}
	values := unsafe.Slice((*T)(unsafe.Pointer(&area[0])), n)
	for i := range values {
		values[i] = value()
	}
	return values
}

// edge returns a number near a power of two, preferably one at which an integer type overflows.
func (t *trial) edge() int64 {
	exponent := []int{0, 31, 32, 61, 62, 63, t.IntN(64)}[t.IntN(7)]
	return (1<<exponent + t.Int64N(3) - 1) * (1 - 2*t.Int64N(2))
}

// integers returns a column of numbers of a random width, of which at most a few are extreme.
func (t *trial) integers() []int64 {
	shift := []int{0, 32, 62, t.IntN(64)}[t.IntN(4)]
	return guarded(t, t.rows, func() int64 {
		if t.IntN(t.rows) == 0 {
			return t.edge()
		}
		return int64(t.Uint64()) >> shift
	})
}

// codes returns indexes of a dictionary. Sometimes one of them is invalid.
func (t *trial) codes(entries int) (codes []int32, valid bool) {
	codes = guarded(t, t.rows, func() int32 { return int32(t.IntN(entries)) })
	if t.rows == 0 || t.IntN(4) > 0 {
		return codes, true
	}
	codes[t.IntN(t.rows)] = []int32{-1, int32(entries), math.MinInt32, math.MaxInt32}[t.IntN(4)]
	return codes, false
}

// panics expects f to panic.
func (t *trial) panics(f func()) {
	defer func() { same(t, "panic", recover() != nil, true) }()
	f()
}

func same[T comparable](t *trial, what string, got, want T) {
	if got != want {
		t.Fatalf("seed %d: %s: got %v, want %v", t.seed, what, got, want)
	}
}

func sameSlice[T comparable](t *trial, what string, got, want []T) {
	if !slices.Equal(got, want) {
		t.Fatalf("seed %d: %s: got %v, want %v", t.seed, what, got, want)
	}
}
