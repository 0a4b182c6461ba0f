package state_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

func TestFootprintIncludesReferencedMemory(t *testing.T) {
	store := memory.New(memory.Options{})
	hash, err := keyhash.For[int]()
	if err != nil {
		t.Fatal(err)
	}
	cells, err := state.NewCells[int, struct{}, []string](store, state.Descriptor{Operator: "o", Name: "cells"})
	if err != nil {
		t.Fatal(err)
	}
	maps, err := state.NewMaps[int, int, string](store, state.Descriptor{Operator: "o", Name: "maps"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		cells.Put(hash(i), i, struct{}{}, []string{strings.Repeat("c", 10_000)})
		maps.Put(hash(i%3), i%3, i, strings.Repeat("m", 10_000))
	}
	for _, r := range store.Residents() {
		if size := state.Footprint(r); size < 1_000_000 || size > 1_100_000 {
			t.Errorf("%s holds 1 MB, and its footprint is %d bytes", r.Descriptor(), size)
		}
	}
}
