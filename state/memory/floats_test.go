package memory

import (
	"bytes"
	"math"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
)

// TestFloatsAsTheyCame reads what a release wrote that had an entry for each NaN, and did not say
// for how long values live.
func TestFloatsAsTheyCame(t *testing.T) {
	data := undump(t, "testdata/floats-as-they-came.hex")
	s := New(Options{MaxParallelism: 4})
	if err := s.Read(bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	cells, err := state.NewCells[float64, struct{}, int](s, state.Descriptor{Operator: "op", Name: "cells"})
	if err != nil {
		t.Fatal(err)
	}
	hash, err := keyhash.For[float64]()
	if err != nil {
		t.Fatal(err)
	}
	for k, want := range map[float64]int{0: 2, 7: 1, math.NaN(): 1} {
		if v := cells.Find(hash(k), k, struct{}{}); v == nil || *v != want {
			t.Errorf("%v has %v, want %d", k, v, want)
		}
	}
	if cells.Len() != 3 {
		t.Errorf("%d cells", cells.Len())
	}
	cur := state.Current[float64]{Hash: hash(7), Key: 7}
	now := flow.Time(1_500_000)
	mortal, err := state.NewValue(s, state.Descriptor{Operator: "op", Name: "mortal"}, &cur, state.Options[string]{
		TTL: state.TTL{After: time.Hour}, Clock: func() flow.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := mortal.Get(); !ok || v != "v" {
		t.Errorf("%q, %v", v, ok)
	}
	now = 2_000_000
	if !gone(mortal) {
		t.Error("nobody knows that it may live for longer")
	}
}

func gone(v state.Value[string]) bool { _, ok := v.Get(); return !ok }
