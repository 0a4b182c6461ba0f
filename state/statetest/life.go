package statetest

import (
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// testLife gives a state another time to live from one program to the next: it counts from when
// the value was written, twice over.
func testLife(t *testing.T, open Open) {
	clock := flow.Time(1000)
	var cur state.Current[string]
	cur.Key = "k"
	cur.Hash = hashOf[string]("k")
	declare := func(s state.Store, after time.Duration) (state.Value[int], state.Map[int, int]) {
		o := state.Options[int]{TTL: state.TTL{After: after * time.Microsecond}, Clock: func() flow.Time { return clock }}
		return must(state.NewValue(s, desc("value"), &cur, o)), must(state.NewMap[string, int](s, desc("map"), &cur, o))
	}
	s := open(t, 4, all(4))
	v, m := declare(s, 100)
	v.Set(1)
	m.Set(1, 1)
	for _, c := range []struct {
		now   flow.Time
		after time.Duration
		there bool
	}{{1050, 300, true}, {1250, 300, true}, {1299, 250, false}, {1300, 1000, false}} {
		b := must(save(s))
		clock = c.now
		s = open(t, 4, all(4))
		if err := load(s, b); err != nil {
			t.Fatal(err)
		}
		v, m = declare(s, c.after)
		_, inValue := v.Get()
		if _, inMap := m.Get(1); inValue != c.there || inMap != c.there {
			t.Errorf("at %d, kept for %d: value %v, map %v; want %v", c.now, c.after, inValue, inMap, c.there)
		}
	}
}
