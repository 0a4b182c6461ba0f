package stage

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/memory"
)

// Elements of each key leave in the order of their times, each once; and none before the watermark
// says that no earlier one can come.
func TestSortedInput(t *testing.T) {
	from := pairs(t, fixed)
	by, err := window.Compile(fixed)
	if err != nil {
		t.Fatal(err)
	}
	st := &translate.Stage{Keyed: true, SortedInput: true}
	rapid.Check(t, func(r *rapid.T) {
		store := memory.New(memory.Options{})
		k, _ := openKeys(t, store, from, st)
		at := window.Time(0)
		var want, got []string
		last := map[string]window.Time{}
		feed := func(to flow.Time) {
			for {
				b := &bundle{attempt: &bundleAttempt{done: true, shards: make([]*shard, k.o.shards)}}
				k.o.open = b
				if err := k.feed(to, 0); err != nil {
					r.Fatal(err)
				}
				if len(b.input) == 0 {
					break
				}
				for _, p := range b.input {
					for _, e := range shownElements(r, from, p.data) {
						v, err := firstKeyed(from.Windowed, "", asString(p.data))
						if err != nil {
							r.Fatal(err)
						}
						if e.at < last[v.Key()] || e.at.Time() >= to && to != flow.MaxTime {
							r.Fatalf("%s at %v, behind %v, with the watermark at %v", e.value, e.at, last[v.Key()], to)
						}
						last[v.Key()] = e.at
						got = append(got, e.value)
					}
				}
			}
			if h := k.hold(); to != flow.MaxTime && h > to {
				r.Fatalf("the watermark may go on to %v before %v", h, to)
			}
		}
		for i := range rapid.IntRange(0, 40).Draw(r, "steps") {
			switch rapid.IntRange(0, 5).Draw(r, "what") {
			case 0:
				at += window.Time(rapid.IntRange(0, 1500).Draw(r, "later"))
				feed(at.Time())
			case 1:
				k.marks.Save(k.input.Time())
				store = reopen(t, store)
				k, _ = openKeys(t, store, from, st)
			default:
				key, v := rapid.SampledFrom([]string{"a", "b"}).Draw(r, "key"), fmt.Sprint(i)
				e := element(by, at+window.Time(rapid.IntRange(0, 3000).Draw(r, "at")), key, v)
				one, err := firstKeyed(from.Windowed, "", asString(e))
				if err == nil {
					err = k.takeElements([]Keyed{one}, []flow.Hash{keyHash(one.Key())})
				}
				if err != nil {
					r.Fatal(err)
				}
				want = append(want, string(coder.AppendBytes(nil, []byte(v))))
			}
		}
		feed(flow.MaxTime)
		slices.SortFunc(got, cmp.Compare)
		slices.SortFunc(want, cmp.Compare)
		if !slices.Equal(got, want) || k.sorted.at.Len()+k.sorted.times.Len() > 0 {
			r.Fatalf("got %q, want %q", got, want)
		}
	})
}
