package stage

import (
	"fmt"
	"testing"

	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/statetest"
)

// What waits with a key is with its key group after rescaling, in its order, and what has none is
// there once.
func TestPilesRescale(t *testing.T) {
	const groups = 16
	open := func(first, end flow.KeyGroup, from ...state.Saved) (*windowBuffers, *memory.Store) {
		t.Helper()
		s := memory.New(memory.Options{MaxParallelism: groups, KeyGroups: flow.KeyGroupRange{First: first, End: end}})
		if err := s.Restore(t.Context(), from); err != nil {
			t.Fatal(err)
		}
		ctx := opContext(t)
		ctx.State = s
		p := new(windowBuffers)
		if err := p.open(ctx, "waiting"); err != nil {
			t.Fatal(err)
		}
		return p, s
	}
	w := window.Span(0, 10)
	all, store := open(0, groups)
	want := map[flow.KeyGroup]string{}
	for i := range 3 * groups {
		g := flow.KeyGroup(i % groups)
		e := fmt.Sprintf("%d ", i)
		want[g] += e
		all.add(g, w, []byte(e), 1, window.Time(i))
	}
	if n := store.Bytes(); all.hold() != 0 || n == 0 {
		t.Errorf("hold %v, %d bytes", all.hold(), n)
	}
	saved, err := statetest.Save(store, state.FormPortable)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []flow.KeyGroupRange{{First: 0, End: 5}, {First: 5, End: groups}} {
		p, _ := open(r.First, r.End, saved)
		got := ""
		if err := p.read(w, func(c Chunk) error { got += string(c.Data); return nil }); err != nil {
			t.Fatal(err)
		}
		expect := ""
		for g := r.First; g < r.End; g++ {
			expect += want[g]
		}
		if got != expect || p.hold() != window.Time(r.First) {
			t.Errorf("%v has %q, not %q; hold %v", r, got, expect, p.hold())
		}
		p.drop(w)
		if p.pages.Len() != 0 || p.hold() != window.MaxTime {
			t.Errorf("%d pages are left", p.pages.Len())
		}
	}
}
