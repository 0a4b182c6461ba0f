package lsm

import (
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/statetest"
)

// preloaded is a value state and a map state with equal contents.
type preloaded struct {
	t      *testing.T
	store  *Store
	hash   func(uint64) flow.Hash
	values *state.Cells[uint64, struct{}, string]
	maps   *state.Maps[uint64, uint64, string]
}

func openPreloaded(t *testing.T, memory int64, from ...state.Saved) *preloaded {
	p := &preloaded{t: t, store: opener(t, memory, nil)(t, 8, flow.KeyGroupRange{End: 8}).(*Store)}
	err := p.store.Restore(t.Context(), from)
	if err == nil {
		p.hash, err = keyhash.For[uint64]()
	}
	if err == nil {
		p.values, err = state.NewCells[uint64, struct{}, string](p.store, state.Descriptor{Operator: "op", Name: "values"})
	}
	if err == nil {
		p.maps, err = state.NewMaps[uint64, uint64, string](p.store, state.Descriptor{Operator: "op", Name: "maps"})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// set deletes the key if the value is empty.
func (p *preloaded) set(k uint64, v string) {
	if v == "" {
		p.values.Delete(p.hash(k), k, struct{}{})
		p.maps.Delete(p.hash(k/4), k/4, k)
		return
	}
	p.values.Put(p.hash(k), k, struct{}{}, v)
	p.maps.Put(p.hash(k/4), k/4, k, v)
}

func (p *preloaded) check(k uint64, want string) {
	got := ""
	if v := p.values.Find(p.hash(k), k, struct{}{}); v != nil {
		got = *v
	}
	if inMap, _ := p.maps.Get(p.hash(k/4), k/4, k); got != want || inMap != want || p.store.Err() != nil {
		p.t.Fatalf("key %d has %q and %q, want %q; error: %v", k, got, inMap, want, p.store.Err())
	}
}

func (p *preloaded) save() state.Saved {
	saved, err := statetest.Save(p.store, state.FormLSM)
	if err != nil {
		p.t.Fatal(err)
	}
	return saved
}

// TestPreload modifies a restored state while it is scanned. If the state fits in memory, the lookups on disk must end.
func TestPreload(t *testing.T) {
	const keys = 20_000
	first := openPreloaded(t, 64<<20)
	for k := range uint64(keys) {
		first.set(k, "restored")
	}
	saved := first.save()
	for _, memory := range []int64{64 << 20, 3 << 20} {
		p, want, random := openPreloaded(t, memory, saved), make([]string, 2*keys), rand.New(rand.NewPCG(1, 2))
		for k := range keys {
			want[k] = "restored"
		}
		for i := range 4000 {
			k := random.Uint64N(2 * keys)
			p.check(k, want[k])
			want[k] = []string{"", "updated"}[i%2]
			p.set(k, want[k])
			if i%500 == 499 {
				p.save()
			}
			p.store.Step()
		}
		fits := memory > 3<<20
		for _, h := range p.store.states {
			h.disk.credit = 0
		}
		for k := 0; k < len(want); k += 7 {
			p.check(uint64(k), want[k])
		}
		for _, h := range p.store.states {
			if lookups := h.disk.credit / preloadPerLookup; (lookups == 0) != fits {
				t.Errorf("%d bytes: %d lookups of %s on disk", memory, lookups, h.stored.Descriptor)
			}
		}
	}
}
