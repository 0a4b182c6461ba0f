package operator

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/weirflow/weir/state"
)

func broadcastState[U comparable, V any](t *testing.T) *BroadcastState[U, V] {
	t.Helper()
	decl := &Declared{}
	s := &Setup[int]{ctx: &Context{}, decl: decl}
	st := NewBroadcastState[U, V](s, "rules")
	if err := decl.Err(); err != nil {
		t.Fatal(err)
	}
	return st
}

// Keys that were told apart by a field must not become one when the field goes.
func TestBroadcastStateKeepsKeysApart(t *testing.T) {
	type was struct{ Country, City string }
	type is struct{ Country string }
	old := broadcastState[was, int](t)
	old.set(was{"de", "Ulm"}, 1)
	old.set(was{"de", "Jena"}, 2)
	err := broadcastState[is, int](t).restore(old.keep())
	if !errors.Is(err, state.ErrIncompatible) || !strings.Contains(err.Error(), "would collide") {
		t.Errorf("%v", err)
	}
	if again := broadcastState[was, int64](t); again.restore(old.keep()) != nil || again.Len() != 2 {
		t.Errorf("%d entries", again.Len())
	}
}

func TestBroadcastStateWithNaN(t *testing.T) {
	s := broadcastState[float64, int](t)
	b := &Broadcast{open: true}
	for i := range 100 {
		s.Set(b, math.NaN(), i)
		s.Set(b, 7, i)
	}
	if v, ok := s.Get(math.Float64frombits(0xfff8000000000123)); !ok || v != 99 || s.Len() != 2 || len(s.entries) != 2 {
		t.Errorf("%d, %v of %d", v, ok, s.Len())
	}
	if !s.Delete(b, math.NaN()) || s.Delete(b, math.NaN()) || s.Len() != 1 {
		t.Errorf("%d are left", s.Len())
	}
}
