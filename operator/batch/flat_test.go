package batch

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestManyKeys: the table in front of an exchange grows to what its keys need, and each key's records are added in their order.
func TestManyKeys(t *testing.T) {
	type event struct{ Key, Nth int64 }
	type last struct{ Count, Sum, Nth int64 }
	key, err := operator.NewKey(func(e event) int64 { return e.Key })
	if err != nil {
		t.Fatal(err)
	}
	b, err := NewAggregate(key, operator.Aggregator[event, last, last]{
		Add: func(a *last, e event) {
			if e.Nth < a.Nth {
				t.Errorf("key %d: record %d comes behind %d", e.Key, e.Nth, a.Nth)
			}
			*a = last{a.Count + 1, a.Sum + e.Nth, e.Nth}
		},
		Merge:  func(into, from *last) { *into = last{into.Count + from.Count, into.Sum + from.Sum, from.Nth} },
		Result: func(a *last) last { return *a },
	})
	if err != nil {
		t.Fatal(err)
	}
	const keys, n = 400_000, 2_000_000
	budget := operator.Batch{Memory: 256 << 20, Dir: t.TempDir()}
	c, op := b.Combine.New(), b.New()
	var got results[operator.KeyValue[int64, last]]
	for _, err := range []error{c.Outlet(0).Attach(op.Inlet(0)), op.Outlet(0).Attach(&got)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	opened(t, c, budget)
	opened(t, op, budget)
	want := make([]last, keys)
	rng := rand.New(rand.NewPCG(1, 2))
	var in flow.Batch[event]
	for i := range int64(n) {
		k := rng.Int64N(keys)
		want[k] = last{want[k].Count + 1, want[k].Sum + i, i}
		in.Append(event{k, i}, flow.Time(i%5))
		if in.Len() == 1000 {
			if err := c.Inlet(0).(operator.Receiver[event]).Receive(&in); err != nil {
				t.Fatal(err)
			}
			in.Reset()
		}
	}
	p := c.(*combiner[int64, event, Part[last], operator.KeyValue[int64, last]]).partial
	if st := p.Stats(); st.Groups > 0 || p.table.size() > 3*keys*p.table.slotBytes() {
		t.Errorf("the table has %d bytes, and has done this: %+v", p.table.size(), st)
	}
	for _, o := range []operator.Operator{c, op} {
		if _, err := o.Watermark(flow.MaxTime); err != nil {
			t.Fatal(err)
		}
		if err := o.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range got.got {
		if w := want[r.V.Key]; r.V.Value != w || r.Time != flow.Time(w.Nth%5) {
			t.Fatalf("key %d has %v, and not %v", r.V.Key, r, w)
		}
		want[r.V.Key] = last{}
	}
	for k, w := range want {
		if w.Count > 0 {
			t.Fatalf("key %d is missing", k)
		}
	}
}

// TestHomeless: the key whose hash looks like a free slot is counted as any other.
func TestHomeless(t *testing.T) {
	got := map[int]int{}
	p, err := NewPartial(PartialOptions[int, int]{Emit: func(b *flow.Batch[operator.KeyValue[int, int]]) error {
		for _, kv := range b.Values {
			got[kv.Key] += kv.Value
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3000 {
		n, err := p.Upsert([]flow.Hash{homeless, 0, 1}[i%3], i%3)
		if err != nil {
			t.Fatal(err)
		}
		*n++
	}
	if err := p.Flush(); err != nil || !maps.Equal(got, map[int]int{0: 1000, 1: 1000, 2: 1000}) {
		t.Error(got, err)
	}
}
