package queryable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/memory"
)

// still is a task that does nothing but answer.
type still struct {
	store state.Store
	asked int
}

func (s *still) Ask(_ context.Context, f func(state.Store) error) error {
	s.asked++
	return f(s.store)
}

func (s *still) Post(f func(state.Store) error, done func(error), flush func()) error {
	s.asked++
	done(f(s.store))
	flush()
	return nil
}

func (*still) View(flow.Epoch, time.Duration) (flow.Epoch, state.View, error) {
	return 0, nil, ErrNoEpochs
}

// Running has the process of the task run nothing else.
func (s *still) Running() *Running {
	plan, err := graph.Build(&graph.Graph{Operators: []*graph.Operator{
		{ID: "o", Kind: graph.KindSource, Outputs: make([]graph.Output, 1)},
		{ID: "end", Kind: graph.KindSink, Inputs: []graph.Input{{Edges: []graph.Edge{{From: "o"}}}}},
	}}, graph.PlanOptions{})
	if err != nil {
		panic(err)
	}
	return &Running{Attempt: 1, Plan: plan, Tasks: map[flow.TaskID]Task{{Chain: "o"}: s}}
}

// shy is a key whose own encoding can't be trusted with what others send.
type shy struct{ Name string }

func (s shy) MarshalBinary() ([]byte, error)   { return []byte(s.Name), nil }
func (*shy) UnmarshalBinary(data []byte) error { panic(fmt.Sprintf("%q is no name", data)) }

// cells declares a state whose values are looked up.
func cells[K comparable](t *testing.T, s state.Store, name string) (c *state.Cells[K, struct{}, string], stored func(K) []byte) {
	t.Helper()
	c, err := state.NewCells[K, struct{}, string](s, state.Descriptor{Operator: "o", Name: name})
	own, kerr := codec.For[K]()
	if err := errors.Join(err, kerr); err != nil {
		t.Fatal(err)
	}
	return c, func(k K) []byte { return own.Append(nil, &k) }
}

// TestNode asks a task for many keys, for too much, and for keys that no program would send.
func TestNode(t *testing.T) {
	task := &still{store: memory.New(memory.Options{})}
	defer task.store.Close()
	values, stored := cells[uint64](t, task.store, "values")
	_, name := cells[shy](t, task.store, "shy")
	hash, err := keyhash.For[uint64]()
	if err != nil {
		t.Fatal(err)
	}
	const keys, large = 3*atOnce + 5, 1 << 40
	many := Get{Chain: "o", Operator: "o", Name: "values"}
	for k := range uint64(keys) {
		many.Keys = append(many.Keys, stored(k))
		if k%3 > 0 {
			v, _ := values.Ref(hash(k), k, struct{}{})
			*v = fmt.Sprint(k)
		}
	}
	v, _ := values.Ref(hash(large), large, struct{}{})
	*v = strings.Repeat("x", 1<<20)
	n := NewNode(task)
	do := func(gets ...Get) *Reply {
		t.Helper()
		r, err := n.Do(t.Context(), &Request{Attempt: 1, Gets: gets})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := do(many)
	for _, e := range r.Entries {
		if want, _ := codec.For[string](); !bytes.Equal(e.Value, want.Append(nil, new(fmt.Sprint(e.Key)))) || e.Key%3 == 0 {
			t.Fatalf("key %d: %q", e.Key, e.Value)
		}
	}
	if len(r.Entries) != keys-(keys+2)/3 || task.asked != 1+4 { // once for its states
		t.Errorf("%d entries, %d questions: %s", len(r.Entries), task.asked, r.Text)
	}
	again := make([]Get, 2*state.MaxLookup>>20)
	for i := range again {
		again[i] = Get{Chain: "o", Operator: "o", Name: "values", Keys: [][]byte{stored(large)}}
	}
	if r := do(again...); r.Problem != TooLarge {
		t.Errorf("%d times 1 MB: %q %s", len(again), r.Problem, r.Text)
	}
	if r := do(Get{Chain: "o", Operator: "o", Name: "shy", Keys: [][]byte{name(shy{"x"})}}); r.Problem != Broken || !strings.Contains(r.Text, "is no name") {
		t.Errorf("a key that makes the program panic: %q %s", r.Problem, r.Text)
	}
}

// heavy is an executor all of whose tasks have one entry of so many bytes.
type heavy int

func (h heavy) Do(_ context.Context, q *Request) (*Reply, error) {
	return &Reply{Attempt: q.Attempt, Epoch: uint64(max(q.At, 0)), Entries: []Entry{{Value: make([]byte, h)}}}, nil
}

// TestBounds has executors answer more than fits into one answer.
func TestBounds(t *testing.T) {
	all := &Known{places: make([]string, 5), key: newKeyType(codec.Schema{Kind: codec.KindBool})}
	table := &Table{Attempt: 1, MaxParallelism: 8}
	pages := 0
	for from, next := (&cursor{Attempt: 1, Epoch: 1}), "more"; next != ""; pages++ {
		found, more, err := NewJob("j", alone{heavy(maxPage / 2)}).page(t.Context(), table, all, api.KeyRange{}, 100, from)
		if err != nil || len(found.Entries[0]) > 3 {
			t.Fatalf("%d entries, %v", len(found.Entries[0]), err)
		}
		if next = more; next != "" {
			if from, err = parseCursor(next); err != nil {
				t.Fatal(err)
			}
		}
	}
	if pages != 2 {
		t.Errorf("%d pages", pages)
	}
	_, err := NewJob("j", alone{heavy(maxFound + 1)}).look(t.Context(), table, Now, []Keys{{Of: all, Keys: [][]byte{{0xc3}}}}, nil)
	if told := (*api.Error)(nil); !errors.As(err, &told) || told.Code != api.CodeTooLarge {
		t.Error(err)
	}
}

// shelf is a task that has nothing but an epoch of one state: its entries by key group, in their order.
type shelf struct {
	*still
	of map[flow.KeyGroup][]string
}

func (s *shelf) View(flow.Epoch, time.Duration) (flow.Epoch, state.View, error) { return 7, s, nil }
func (*shelf) MaxParallelism() int                                              { return flow.DefaultMaxParallelism }
func (*shelf) KeyGroups() flow.KeyGroupRange {
	return flow.KeyGroupRange{End: flow.DefaultMaxParallelism}
}
func (*shelf) Close() {}

func (s *shelf) Running() *Running {
	r := s.still.Running()
	r.Tasks = map[flow.TaskID]Task{{Chain: "o"}: s}
	return r
}

func (s *shelf) Each(_ state.Descriptor, g flow.KeyGroup, _, from []byte, f func(key, value []byte) bool) error {
	for _, key := range s.of[g] {
		if key >= string(from) && !f([]byte(key), []byte{0xa0}) {
			return nil
		}
	}
	return nil
}

// TestRange reads the keys of ranges page by page.
func TestRange(t *testing.T) {
	task := &shelf{&still{store: memory.New(memory.Options{})}, map[flow.KeyGroup][]string{}}
	defer task.store.Close()
	_, stored := cells[int16](t, task.store, "values")
	cells[shy](t, task.store, "shy")
	for k := int16(-2000); k < 2000; k += 3 {
		g := flow.KeyGroup(uint16(k) * 40503 % 50)
		task.of[g] = append(task.of[g], string(stored(k)))
	}
	for _, keys := range task.of {
		slices.Sort(keys)
	}
	j := Alone("j", task)
	for _, c := range []struct {
		keys     api.KeyRange
		from, to int
	}{{api.KeyRange{}, -2000, 2000}, {api.KeyRange{From: "-20"}, -20, 2000}, {api.KeyRange{To: "-1990"}, -2000, -1990}, {api.KeyRange{From: "-300", To: "301"}, -300, 301}, {api.KeyRange{From: "5", To: "5"}, 5, 5}} {
		for _, limit := range []int{1, 7, 5000} {
			var got []int
			for next := "-"; next != ""; {
				a, err := j.Page(t.Context(), "values", c.keys, limit, strings.Trim(next, "-"))
				if err != nil || len(a.States[0].Entries) > limit {
					t.Fatalf("%v, limit %d: %v, %v", c.keys, limit, a.States, err)
				}
				for _, e := range a.States[0].Entries {
					k, err := strconv.Atoi(string(e.Key))
					if err != nil {
						t.Fatal(err)
					}
					got = append(got, k)
				}
				next = a.Next
			}
			slices.Sort(got)
			var want []int
			for k := -2000; k < 2000; k += 3 {
				if c.from <= k && k < c.to {
					want = append(want, k)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%v, limit %d: %d keys, want %d", c.keys, limit, len(got), len(want))
			}
		}
	}
	for name, keys := range map[string]api.KeyRange{"values": {From: "x"}, "shy": {To: "x"}} {
		_, err := j.Page(t.Context(), name, keys, 10, "")
		if told := (*api.Error)(nil); !errors.As(err, &told) || told.Code != api.CodeInvalid {
			t.Errorf("%s, %v: %v", name, keys, err)
		}
	}
}

// TestSpare: a process that has fewer processors than the machine gets no more when nobody asks any longer.
func TestSpare(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	given := runtime.NumCPU() + 3
	runtime.GOMAXPROCS(given)
	var s spareProcessor
	s.want()
	with := runtime.GOMAXPROCS(0)
	s.asked.Store(0)
	s.look()
	if after := runtime.GOMAXPROCS(0); with != given+1 || after != given {
		t.Errorf("%d processors, %d while somebody asks, %d after it", given, with, after)
	}
}
