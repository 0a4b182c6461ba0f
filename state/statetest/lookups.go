package statetest

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/state"
)

// testLookups asks a store for its entries by their stored keys, as it is and as it was at a barrier, and
// compares the answers with plain maps.
func testLookups(t *testing.T, open Open) {
	rapid.Check(t, func(rt *rapid.T) {
		s := open(t, 7, all(7))
		a := lookedUpIn(s)
		calls := func() {
			for range rapid.IntRange(0, 60).Draw(rt, "calls") {
				a.call(rt)
			}
		}
		var before state.View
		for range rapid.IntRange(1, 3).Draw(rt, "epochs") {
			calls()
			z := must(s.Freeze(rapid.SampledFrom([]state.Form{state.FormLSM, state.FormPortable}).Draw(rt, "form")))
			view := z.(state.Viewer).View()
			was := maps.Clone(a.model)
			calls()
			must(write(s, z))
			z.Close()
			a.check(rt, nil, a.model)
			a.check(rt, view, was)
			if before != nil {
				before.Close()
				if err := before.Each(desc("values"), 0, nil, nil, nil); !errors.Is(err, state.ErrViewClosed) {
					rt.Fatalf("a view that is closed gives %v", err)
				}
			}
			before = view
		}
		if err := s.Close(); err != nil { // with a view left open
			rt.Fatal(err)
		}
	})
}

// lookedUp is states of all kinds that can be looked up. The model is by state, key and part.
type lookedUp struct {
	store    state.Store
	values   *state.Cells[string, struct{}, int64]
	windows  *state.Cells[uint64, window, string]
	entries  *state.Maps[string, int32, []int64]
	cur      *state.Current[string]
	expiring state.Value[string]
	model    map[string]any
}

func lookedUpIn(s state.Store) *lookedUp {
	a := &lookedUp{store: s, model: map[string]any{}, cur: &state.Current[string]{}}
	a.values = must(state.NewCells[string, struct{}, int64](s, desc("values")))
	a.windows = must(state.NewCells[uint64, window, string](s, desc("windows")))
	a.entries = must(state.NewMaps[string, int32, []int64](s, desc("entries")))
	a.expiring = must(state.NewValue(s, desc("expiring"), a.cur, state.Options[string]{TTL: state.TTL{After: time.Hour}}))
	return a
}

func (a *lookedUp) call(t *rapid.T) {
	n := rapid.IntRange(0, 9).Draw(t, "key")
	part := rapid.IntRange(0, 3).Draw(t, "part")
	v := rapid.Int64Range(1, 1000).Draw(t, "value")
	k := fmt.Sprint("k", n)
	w := window{flow.Time(part), flow.Time(part + 10)}
	put := rapid.Bool().Draw(t, "put")
	note := func(state string, key, part, v any) {
		if at := fmt.Sprint(state, key, part); put {
			a.model[at] = v
		} else {
			delete(a.model, at)
		}
	}
	switch state := rapid.SampledFrom([]string{"values", "windows", "entries", "expiring"}).Draw(t, "state"); state {
	case "values":
		if put {
			a.values.Put(hashOf(k), k, struct{}{}, v)
		} else {
			a.values.Delete(hashOf(k), k, struct{}{})
		}
		note(state, k, struct{}{}, v)
	case "windows":
		if put {
			a.windows.Put(hashOf(uint64(n)), uint64(n), w, fmt.Sprint(v))
		} else {
			a.windows.Delete(hashOf(uint64(n)), uint64(n), w)
		}
		note(state, uint64(n), w, fmt.Sprint(v))
	case "entries":
		if put {
			a.entries.Put(hashOf(k), k, int32(part), []int64{v})
		} else {
			a.entries.Delete(hashOf(k), k, int32(part))
		}
		note(state, k, int32(part), []int64{v})
	case "expiring":
		a.cur.Hash = hashOf(k)
		a.cur.Key = k
		if put {
			a.expiring.Set(fmt.Sprint(v))
		} else {
			a.expiring.Clear()
		}
		note(state, k, struct{}{}, fmt.Sprint(v))
	}
}

// check looks up all keys, in a view or in the store, and compares what is found with a model.
func (a *lookedUp) check(t *rapid.T, v state.View, want map[string]any) {
	got := map[string]any{}
	for _, r := range a.store.(state.Lister).Residents() {
		switch d := r.Descriptor(); d.Name {
		case "values":
			lookUp[string, struct{}, int64](t, r, v, got, false)
		case "windows":
			lookUp[uint64, window, string](t, r, v, got, v == nil)
		case "entries":
			lookUp[string, int32, []int64](t, r, v, got, rapid.Bool().Draw(t, "by part"))
		case "expiring":
			lookUp[string, struct{}, string](t, r, v, got, false)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("looked up (in a view: %t): %v\nwant %v", v != nil, got, want)
	}
}

// lookUp adds to got what a state has for all keys there can be, each with all its parts or one after the other.
func lookUp[K, N comparable, V any](t *rapid.T, r state.Resident, v state.View, got map[string]any, byPart bool) {
	keys := must(codec.For[K]())
	parts := must(codec.For[N]())
	values := must(codec.For[V]())
	type asked struct{ key, part []byte }
	var all []asked
	for n := range 10 {
		var k any = fmt.Sprint("k", n)
		if _, text := any(*new(K)).(string); !text {
			k = uint64(n)
		}
		own := k.(K)
		one := asked{key: keys.Append(nil, &own)}
		for part := range 4 {
			if byPart {
				var p any = int32(part)
				if _, is := any(*new(N)).(window); is {
					p = window{flow.Time(part), flow.Time(part + 10)}
				}
				own := p.(N)
				one.part = parts.Append(nil, &own)
			} else if part > 0 {
				break
			}
			all = append(all, one)
		}
	}
	l := must(state.NewLookup(r, len(all)))
	for _, one := range all {
		if _, err := l.Add(one.key, one.part); err != nil {
			t.Fatal(err)
		}
	}
	err := l.Run
	if v != nil {
		err = func() error { return l.RunIn(v) }
	}
	if err := err(); err != nil {
		t.Fatal(err)
	}
	if err := l.Each(flow.TimeOf(time.Now()), func(i int, part, value []byte, expires flow.Time) {
		var k K
		var n N
		var v V
		must(keys.Decode(all[i].key, &k))
		if len(part) > 0 {
			must(parts.Decode(part, &n))
		}
		must(values.Decode(value, &v))
		if (expires > 0) != (r.Descriptor().Name == "expiring") {
			t.Fatalf("%s expires at %d", r.Descriptor(), expires)
		}
		got[fmt.Sprint(r.Descriptor().Name, k, n)] = v
	}); err != nil {
		t.Fatal(err)
	}
}
