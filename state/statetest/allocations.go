package statetest

import (
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/state"
)

// Allocations tests what records cost of keys that the store holds in memory: entries are read and
// changed, and timers come and go, without any allocation.
func Allocations(t *testing.T, open Open) {
	if invariants.Enabled || invariants.Race {
		t.Skip("only an ordinary build is free of allocations")
	}
	s := open(t, 128, all(128))
	cells := must(state.NewCells[uint64, struct{}, int64](s, desc("cells")))
	maps := must(state.NewMaps[uint64, int, int64](s, desc("maps")))
	lists := must(state.NewLists[uint64, int64](s, desc("lists")))
	timers := must(state.NewTimers[uint64, struct{}](s, desc("timers")))
	const keys = 100
	var hashes [keys]flow.Hash
	for k := range hashes {
		hashes[k] = hashOf(uint64(k))
		lists.Append(hashes[k], uint64(k), 1)
	}
	for name, step := range map[string]func(h flow.Hash, k uint64){
		"cells": func(h flow.Hash, k uint64) { v, _ := cells.Ref(h, k, struct{}{}); *v++ },
		"maps": func(h flow.Hash, k uint64) {
			v, _ := maps.Get(h, k, int(k%3))
			maps.Put(h, k, int(k%3), v+1)
		},
		"lists": func(h flow.Hash, k uint64) {
			if n := len(lists.Get(h, k)); n != 1 {
				t.Fatalf("a list of %d values, want 1", n)
			}
		},
		"timers": func(h flow.Hash, k uint64) {
			timers.Add(h, k, struct{}{}, flow.Time(k))
			if _, got, _, _, ok := timers.Pop(flow.MaxTime); !ok || got != k {
				t.Fatalf("the timer of %d fired, %v, want that of %d", got, ok, k)
			}
		},
	} {
		if n := testing.AllocsPerRun(100, func() {
			for k, h := range hashes {
				step(h, uint64(k))
			}
		}); n != 0 {
			t.Errorf("%s: %v allocations for %d records", name, n, keys)
		}
	}
}
