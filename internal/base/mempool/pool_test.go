package mempool

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const mb = 1_000_000

// fill grows a spillable reservation until it is refused, and returns its size.
func fill(r *Reservation) int64 {
	for r.TryResize(r.Size() + mb) {
		continue
	}
	return r.Size()
}

func TestSpillableMemoryIsSharedFairly(t *testing.T) {
	p := New(120 * mb)
	first, second := p.Open(0).Reserve("sort", ""), p.Open(0).Reserve("sort", "")
	if got := fill(first); got != 60*mb {
		t.Fatalf("a single operator is granted %d bytes", got)
	}
	if got := fill(second); got != 30*mb {
		t.Fatalf("the second query is granted %d bytes", got)
	}
	if first.TryResize(first.Size()) {
		t.Fatal("the first query is not asked to spill although it exceeds its share")
	}
	first.Free()
	if got := fill(first); got != 30*mb {
		t.Fatalf("after spilling, the first query is granted %d bytes", got)
	}
	second.Free()
	if got := fill(first); got != 60*mb {
		t.Fatalf("after the second query has ended, the first is granted %d bytes", got)
	}
}

func TestUnspillableMemoryDisplacesSpillableMemory(t *testing.T) {
	a := New(100 * mb).Open(0)
	sort, window := a.Reserve("sort", ""), a.Reserve("window", "")
	fill(sort)
	if err := window.Resize(99 * mb); err != nil {
		t.Fatal(err)
	}
	if sort.TryResize(sort.Size()) {
		t.Fatal("the sort is not asked to spill")
	}
	sort.Free()
	if got := fill(sort); got != 25*mb {
		t.Fatalf("the sort is guaranteed %d bytes", got)
	}
}

func TestQueryFailsAlone(t *testing.T) {
	p := New(100 * mb)
	large, small := p.Open(0), p.Open(0)
	greedy, modest := large.Reserve("array_agg", "group by more columns"), small.Reserve("window", "")
	if err := greedy.Resize(95 * mb); err != nil {
		t.Fatal(err)
	}
	if err := modest.Resize(50 * mb); err != nil {
		t.Fatalf("a query is refused its fair share: %v", err)
	}
	err := greedy.Resize(96 * mb)
	if !errors.Is(err, ErrExhausted) || greedy.Size() != 95*mb {
		t.Fatalf("%v, with %d bytes reserved", err, greedy.Size())
	}
	for _, want := range []string{"array_agg needs 96.0 MB", "may use 100.0 MB", "hold 50.0 MB", "increase --memory, or group by more"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
	large.Close()
	if err := modest.Resize(100 * mb); err != nil || p.Used() != 100*mb {
		t.Fatalf("%v, with %d bytes in use", err, p.Used())
	}
}

func TestAccountLimit(t *testing.T) {
	a := New(100 * mb).Open(10 * mb)
	r := Reserve(With(t.Context(), a), "window", "")
	if err := r.Resize(10*mb + 1); !errors.Is(err, ErrExhausted) {
		t.Fatal(err)
	}
	if got := fill(r); got != 5*mb || a.Peak() != got || a.Share() != 10*mb {
		t.Fatalf("granted %d, peak %d, share %d", got, a.Peak(), a.Share())
	}
}

func TestCountersMatchReservations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := New(1000)
		accounts := []*Account{p.Open(0), p.Open(0), p.Open(300)}
		var all []*Reservation
		for i := range 7 {
			all = append(all, accounts[i%3].Reserve("operator", ""))
		}
		for range 60 {
			r, size := all[rapid.IntRange(0, 6).Draw(t, "reservation")], rapid.Int64Range(0, 1100).Draw(t, "size")
			before := r.Size()
			switch rapid.IntRange(0, 2).Draw(t, "call") {
			case 0:
				if granted := r.TryResize(size); granted && r.Size() != size || !granted && r.Size() > before {
					t.Fatalf("granted: %v, size %d", granted, r.Size())
				}
			case 1:
				if err := r.Resize(size); err == nil && size > before && p.Used() > 1500 || err != nil && size <= before {
					t.Fatalf("%v, with %d bytes in use", err, p.Used())
				}
			default:
				r.Free()
			}
			var sum int64
			for _, r := range all {
				sum += r.Size()
			}
			if sum != p.Used() {
				t.Fatalf("the reservations hold %d bytes, the pool counts %d", sum, p.Used())
			}
		}
		for _, a := range accounts {
			a.Close()
		}
		if p.Used() != 0 || accounts[0].Share() != 1000 {
			t.Fatalf("%d bytes are left, and the share is %d", p.Used(), accounts[0].Share())
		}
	})
}
