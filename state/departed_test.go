package state

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
)

func TestDeparted(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var d departed
	if d.has(7) || d.bytes() != 0 {
		t.Error("something has left an empty one")
	}
	const n = 200_000
	gone := make([]uint64, n)
	for i := range gone {
		gone[i] = r.Uint64()
		d.add(gone[i], int64(i+1))
		d.add(gone[i], int64(i+1)) // takes no room
	}
	for _, p := range gone {
		if !d.has(p) {
			t.Fatalf("%x has left, and is not known", p)
		}
	}
	wrong := 0
	for range n {
		if d.has(r.Uint64()) {
			wrong++
		}
	}
	if wrong > n/20 {
		t.Errorf("%d of %d that have not left are said to have", wrong, n)
	}
	if b := d.bytes(); b > 8*n {
		t.Errorf("%d bytes for %d entries", b, n)
	}
	// Where nearly all that have left were deleted, it gives up.
	for range 4 * n {
		d.add(r.Uint64(), 10)
	}
	if !d.blind || !d.has(r.Uint64()) || d.bytes() != 0 {
		t.Error("it grows though there is nothing on disk")
	}
}

// TestNewKeysAreNotLookedFor: keys that have never been there are not asked of the disk, those
// that have left are.
func TestNewKeysAreNotLookedFor(t *testing.T) {
	const n = 3000
	hash, err := keyhash.For[int]()
	if err != nil {
		t.Fatal(err)
	}
	cells, err := NewCells[int, struct{}, int](registry{}, Descriptor{Name: "c"})
	if err != nil {
		t.Fatal(err)
	}
	sets, err := NewMaps[int, int, int](registry{}, Descriptor{Name: "m"})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		state Paged
		put   func(k int)
		has   func(k int) bool
	}{
		"cells": {cells.Resident(), func(k int) { cells.Put(hash(k), k, struct{}{}, k) }, func(k int) bool { return cells.Find(hash(k), k, struct{}{}) != nil }},
		"maps":  {sets.Resident(), func(k int) { sets.Put(hash(k%7), k%7, k, k) }, func(k int) bool { _, ok := sets.Get(hash(k%7), k%7, k); return ok }},
	} {
		d := &mapDisk{m: map[string]string{}}
		c.state.Mount(Mount{Disk: d, MaxParallelism: 4, KeyGroups: flow.KeyGroupRange{End: 4}})
		for k := range n {
			c.put(k)
		}
		var flying []func()
		c.state.Cut(d.put(&flying, false), false)
		for !c.state.Drain(100) {
		}
		for _, f := range flying {
			f()
		}
		c.state.Settled()
		for range 10 {
			c.state.Evict(1 << 20)
		}
		for k := range n {
			c.put(n + k)
		}
		if d.gets > n/5 {
			t.Errorf("%s: %d new keys were looked for on disk %d times", name, n, d.gets)
		}
		for k := range 2 * n {
			if !c.has(k) {
				t.Fatalf("%s: key %d of %d is lost", name, k, 2*n)
			}
		}
		if d.gets < n/2 {
			t.Errorf("%s: the disk was asked %d times: nothing had left", name, d.gets)
		}
	}
}

// A cache whose keys are replaced all the time must keep its probe sequences short.
func TestEvictionLeavesNoLongRuns(t *testing.T) {
	const keys, cached = 200_000, 24_000
	hash, err := keyhash.For[int]()
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewCells[int, struct{}, int](registry{}, Descriptor{Name: "c"})
	if err != nil {
		t.Fatal(err)
	}
	d, p := &mapDisk{m: map[string]string{}}, c.Resident().(*cells)
	p.Mount(Mount{Disk: d, MaxParallelism: 4, KeyGroups: flow.KeyGroupRange{End: 4}})
	longest := 0
	for k := range keys {
		c.Put(hash(k), k, struct{}{}, k)
		if p.t.n < cached {
			continue
		}
		for _, s := range p.t.dir {
			for run := range bytes.SplitSeq(s.tags, []byte{0}) {
				longest = max(longest, len(run))
			}
		}
		var flying []func()
		for p.Cut(d.put(&flying, false), false); !p.Drain(cached); {
		}
		for _, f := range flying {
			f()
		}
		p.Settled()
		p.Evict(1)
	}
	if longest == 0 || longest > 1000 {
		t.Errorf("the longest run has %d slots", longest)
	}
}
