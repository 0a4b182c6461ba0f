package stage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// openKeys is the part of a stage with the states and timers, without workers.
func openKeys(t testing.TB, store state.Store, from *translate.Collection, st *translate.Stage) (*keyedState, *task) {
	t.Helper()
	s, err := window.Compile(from.Windowing)
	if err != nil {
		t.Fatal(err)
	}
	opt := &Options{}
	opt.EnsureDefaults()
	o := newStage(&stageSpec{opt: opt, step: &translate.Step{Name: "stateful", Stage: st}, from: from, strategy: s, shards: 2})
	ctx := opContext(t)
	k := &task{wake: flow.MaxTime}
	ctx.Task, ctx.State = k, store
	o.Context = ctx
	if err := o.keys.open(nil); err != nil {
		t.Fatal(err)
	}
	return o.keys, k
}

// Every kind of state behaves like a reference map, across bundles that succeed, fail and
// are tried again, or are too large to wait for their end, and over restarts.
func TestUserState(t *testing.T) {
	text, err := coder.Compile(map[string]*pipepb.Coder{"s": {Spec: &pipepb.FunctionSpec{Urn: urn.CoderString}}}, "s")
	if err != nil {
		t.Fatal(err)
	}
	from, st := pairs(t, fixed), &translate.Stage{Keyed: true, States: []translate.State{
		{Local: "bag", Protocol: urn.StateBag}, {Local: "map", Protocol: urn.StateMultimap, Value: text}, {Local: "list", Protocol: urn.StateOrderedList},
	}}
	rapid.Check(t, func(r *rapid.T) {
		d := userStates{T: r, store: memory.New(memory.Options{}), kept: userModel{}, now: userModel{}}
		d.open = func() {
			d.keys, _ = openKeys(t, d.store, from, st)
			d.keys.o.open = &bundle{}
		}
		d.open()
		if rapid.Bool().Draw(r, "small") {
			d.keys.o.opt.Output = 50_000
		}
		for range rapid.IntRange(1, 60).Draw(r, "steps") {
			d.step()
		}
		d.over()
	})
}

// userStates is a state of each kind, and a model of what they hold.
type userStates struct {
	*rapid.T
	store     *memory.Store
	open      func()
	keys      *keyedState
	kept, now userModel // when the last bundle ended, and now
}

func (d *userStates) step() {
	switch rapid.SampledFrom([]string{"bag", "bag", "map", "map", "list", "list", "end", "fail", "restart"}).Draw(d.T, "what") {
	case "bag":
		d.bag(d.somewhere("bag"))
	case "map":
		d.mapped(d.somewhere("map"))
	case "list":
		d.list(d.somewhere("list"))
	case "end":
		d.end()
	case "fail":
		if !d.keys.o.open.flushedEarly {
			d.keys.begin(nil)
			d.now = d.kept.clone()
		}
	case "restart":
		d.end()
		d.store = reopen(d.T, d.store)
		d.open()
	}
	for _, s := range d.keys.states {
		if s.size() > d.keys.o.opt.Output {
			d.keys.flushEarly()
		}
	}
}

func (d *userStates) end() {
	if err := d.keys.end(nil); err != nil {
		d.Fatal(err)
	}
	d.kept = d.now.clone()
	d.keys.o.open = &bundle{}
}

// userCell is a place in a state, and a value to be put there.
type userCell struct {
	asker
	key, window []byte
	name        string // in the model
	value       string
}

func (d *userStates) somewhere(kind string) userCell {
	key := rapid.SampledFrom([]string{"a", "b"}).Draw(d.T, "key")
	win := appendWindow(nil, window.Span(window.Time(rapid.IntRange(0, 1).Draw(d.T, "window")*1000), 2000))
	size := rapid.SampledFrom([]int{0, 1, 40, pageBytes - 2, pageBytes + 1, responseBytes}).Draw(d.T, "size")
	return userCell{asker{d.T, d.keys.states[kind], 0}, []byte(key), win, fmt.Sprintf("%s/%s/%x/", kind, key, win), strings.Repeat("v", size)}
}

func (d *userStates) bag(c userCell) {
	id := &fnpb.StateKey{Type: &fnpb.StateKey_BagUserState_{BagUserState: &fnpb.StateKey_BagUserState{UserStateId: "bag", Window: c.window, Key: c.key}}}
	d.values(c, id, c.name, rapid.IntRange(0, 3).Draw(d.T, "do"))
}

// values clears, reads or adds to what is a list of strings: 0, 1 and anything else.
func (d *userStates) values(c userCell, id *fnpb.StateKey, name string, do int) {
	switch do {
	case 0:
		c.clear(id)
		delete(d.now, name)
	case 1:
		if got := strs(c.get(id)); !slices.Equal(got, d.now[name]) {
			d.Fatalf("%s: %d values, not %d", name, len(got), len(d.now[name]))
		}
	default:
		c.append(id, coder.AppendBytes(nil, []byte(c.value)))
		d.now[name] = append(d.now[name], c.value)
	}
}

func (d *userStates) mapped(c userCell) {
	in := rapid.SampledFrom([]string{"", "x", "xy"}).Draw(d.T, "map key")
	id := &fnpb.StateKey{Type: &fnpb.StateKey_MultimapUserState_{MultimapUserState: &fnpb.StateKey_MultimapUserState{
		UserStateId: "map", Window: c.window, Key: c.key, MapKey: coder.AppendBytes(nil, []byte(in))}}}
	keys := &fnpb.StateKey_MultimapKeysUserState{UserStateId: "map", Window: c.window, Key: c.key}
	all := &fnpb.StateKey{Type: &fnpb.StateKey_MultimapKeysUserState_{MultimapKeysUserState: keys}}
	name := c.name + in + "="
	switch do := rapid.IntRange(0, 7).Draw(d.T, "do"); do {
	case 2:
		c.clear(all)
		d.now.clear(c.name)
	case 3:
		var want []string
		for _, k := range d.now.under(c.name) {
			want = append(want, strings.TrimSuffix(k, "="))
		}
		if got := strs(c.get(all)); !slices.Equal(got, want) {
			d.Fatalf("keys of %s: %q, not %q", c.name, got, want)
		}
	case 4:
		want := d.entries(&c)
		if got := c.get(entriesOf(d.T, keys)); !bytes.Equal(got, want) {
			d.Fatalf("entries of %s: %d bytes, not %d", c.name, len(got), len(want))
		}
	case 5: // a value without bytes
		c.append(id, nil)
		d.now[name] = append([]string{}, d.now[name]...)
	default:
		d.values(c, id, name, do)
	}
}

// entries are those of a map, as Java's SDK reads them.
func (d *userStates) entries(c *userCell) (all []byte) {
	for _, k := range d.now.under(c.name) {
		before, values := len(all), d.now[c.name+k]
		all = coder.AppendBytes(all, []byte(strings.TrimSuffix(k, "=")))
		all = binary.BigEndian.AppendUint32(all, uint32(len(values)))
		for _, v := range values {
			all = coder.AppendBytes(all, []byte(v))
		}
		c.whole = max(c.whole, len(all)-before)
	}
	return all
}

func (d *userStates) list(c userCell) {
	const least, most = -2, 5 // of sort keys
	from := rapid.Int64Range(least, most-1).Draw(d.T, "from")
	to := rapid.Int64Range(from, most).Draw(d.T, "to")
	of := &fnpb.StateKey_OrderedListUserState{UserStateId: "list", Window: c.window, Key: c.key, Range: &fnpb.OrderedListRange{Start: from, End: to}}
	if rapid.IntRange(0, 3).Draw(d.T, "all") == 0 {
		of.Range, from, to = nil, least, most
	}
	id := &fnpb.StateKey{Type: &fnpb.StateKey_OrderedListUserState_{OrderedListUserState: of}}
	name := func(sort int64) string { return fmt.Sprintf("%s%d", c.name, sort) }
	switch rapid.IntRange(0, 3).Draw(d.T, "do") {
	case 0:
		c.clear(id)
		for i := from; i < to; i++ {
			delete(d.now, name(i))
		}
	case 1:
		var want []byte
		for i := from; i < to; i++ {
			before := len(want)
			for _, v := range d.now[name(i)] {
				want = coder.AppendBytes(coder.AppendVarint(want, i), []byte(v))
			}
			c.whole = max(c.whole, len(want)-before)
		}
		if got := c.get(id); !bytes.Equal(got, want) {
			d.Fatalf("%s from %d to %d: %d bytes, not %d", c.name, from, to, len(got), len(want))
		}
	default:
		i := rapid.Int64Range(least, most-1).Draw(d.T, "sort key")
		c.append(id, coder.AppendBytes(coder.AppendVarint(nil, i), []byte(c.value)))
		d.now[name(i)] = append(d.now[name(i)], c.value)
	}
}

// over ends all windows, of which nothing may be left.
func (d *userStates) over() {
	d.end()
	if err := d.keys.feed(flow.MaxTime, 0); err != nil {
		d.Fatal(err)
	}
	bag, maps, list := d.keys.states["bag"].(*bagState), d.keys.states["map"].(*mapState), d.keys.states["list"].(*listState)
	n := int64(0)
	for _, b := range []bags{bag.bags, maps.maps.bags} {
		n += b.first.Resident().Entries() + b.pages.Resident().Entries()
	}
	for _, key := range []string{"a", "b"} {
		o := d.keys.keyForRead([]byte(key))
		n += int64(maps.maps.index.Len(o.hash, o.key) + list.lists.at.Len(o.hash, o.key))
	}
	if n != 0 || d.keys.expiries.Len() != 0 {
		d.Fatalf("%d entries are left, and %d windows", n, d.keys.expiries.Len())
	}
}
