package rows_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/state/statetest"
)

const groups = 4

var (
	descriptor = state.Descriptor{Operator: "join", Name: "input"}
	hashOf, _  = keyhash.For[string]()
)

func keyOf(key any, slice int64) rows.Key {
	text := fmt.Sprint(key)
	return rows.Key{Hash: hashOf(text), Key: text, Slice: slice}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newEnv(t testing.TB, budget int64) *lsm.Env {
	env, err := lsm.NewEnv(lsm.EnvOptions{Memory: budget})
	check(t, err)
	t.Cleanup(func() { check(t, env.Close()) })
	return env
}

// task is a store with one table.
type task struct {
	state.Store
	table  *rows.Table
	cursor *rows.Cursor
}

// openStore opens a memory store if env is nil.
func openStore(t testing.TB, env *lsm.Env, o lsm.Options) state.Store {
	if env == nil {
		return memory.New(memory.Options{MaxParallelism: groups, KeyGroups: o.KeyGroups})
	}
	if o.Dir == "" {
		o.Dir = "task"
		o.FS = vfs.NewMem()
	}
	o.MaxParallelism = groups
	s, err := env.Open(o)
	check(t, err)
	t.Cleanup(func() { check(t, s.Close()) })
	return s
}

func openTask(t testing.TB, env *lsm.Env, o lsm.Options, from ...state.Saved) task {
	s := openStore(t, env, o)
	check(t, s.Restore(t.Context(), from))
	table, err := rows.Open(s, descriptor)
	check(t, err)
	return task{s, table, table.Cursor()}
}

func save(t testing.TB, s state.Store, form state.Form) state.Saved {
	saved, err := statetest.Save(s, form)
	check(t, err)
	return saved
}

// write completes a snapshot.
func write(s state.Store, z state.Snapshot) (state.Saved, error) {
	return statetest.Save(frozenStore{s, z}, z.Form())
}

type frozenStore struct {
	state.Store
	snapshot state.Snapshot
}

func (s frozenStore) Freeze(state.Form) (state.Snapshot, error) { return s.snapshot, nil }

type entry struct {
	order, row string
	counts     rows.Counts
}

// model has the sorted entries of each key. Its slices are never modified.
type model map[rows.Key][]entry

func (m model) replace(k rows.Key, from, to int, with ...entry) {
	m[k] = slices.Concat(m[k][:from], with, m[k][to:])
	if len(m[k]) == 0 {
		delete(m, k)
	}
}

func (m model) search(k rows.Key, order string) (int, bool) {
	return slices.BinarySearchFunc(m[k], order, func(e entry, order string) int { return cmp.Compare(e.order, order) })
}

func contents(tasks ...task) model {
	m := model{}
	for _, task := range tasks {
		c := task.cursor
		present := map[int64]bool{}
		for range c.Slices(math.MinInt64, math.MaxInt64) {
			present[c.Key().Slice] = true
		}
		for slice := range present {
			for ok := c.Scan(slice); ok; ok = c.Next() {
				k := c.Key()
				k.Key = strings.Clone(k.Key)
				m[k] = append(m[k], entry{strings.Clone(c.Order()), c.Row(), c.Counts()})
			}
		}
	}
	return m
}

func (m model) expect(t testing.TB, tasks ...task) {
	t.Helper()
	got := contents(tasks...)
	for _, task := range tasks {
		check(t, task.Err())
	}
	if !maps.EqualFunc(got, m, slices.Equal) {
		t.Fatalf("the table has %d keys and the model %d, or their entries differ", len(got), len(m))
	}
}

func randomEntry(r *rand.Rand) entry {
	e := entry{order: fmt.Sprintf("%03o", r.IntN(1<<r.IntN(10))), counts: rows.Once()}
	size := r.IntN(120)
	if r.IntN(300) == 0 {
		size = r.IntN(40_000)
	}
	e.row = strings.Repeat(fmt.Sprintf("%08x", r.Uint32()), size/8+1)[:size]
	if r.IntN(4) == 0 {
		e.counts[r.IntN(3)] = int64(r.Uint64()) >> r.IntN(64)
	}
	return e
}

// change applies a random operation to a table and to the model.
func (m model) change(t *testing.T, r *rand.Rand, tasks []task) {
	n := r.IntN(1 << r.IntN(9))
	k := keyOf(strings.Repeat("long", n%3/2*100)+fmt.Sprint(n), []int64{0, 0, -1, 1 << 40}[r.IntN(4)])
	task := tasks[flow.SubtaskOf(flow.KeyGroupOf(k.Hash, groups), groups, len(tasks))]
	c := task.cursor
	e := randomEntry(r)
	i, found := m.search(k, e.order)
	switch op := r.IntN(2000); {
	case op == 0:
		for _, task := range tasks {
			task.table.DropSlices(min(k.Slice, 0), func() {})
		}
		maps.DeleteFunc(m, func(other rows.Key, _ []entry) bool { return other.Slice <= min(k.Slice, 0) })
	case op < 10:
		if c.Seek(k, e.order) {
			c.DeleteRest()
		}
		m.replace(k, i, len(m[k]))
	case op < 600:
		c.Put(k, e.order, e.row, e.counts)
		if found {
			m.replace(k, i, i+1)
		}
		m.replace(k, i, i, e)
	case op < 1500:
		i, _ = m.search(k, e.order+rows.AfterAppended)
		c.Append(k, e.order, e.row, e.counts)
		e.order = strings.Clone(c.Order())
		m.replace(k, i, i, e)
	default:
		ok := c.Seek(k, e.order)
		for ; ok && i < len(m[k]) && r.IntN(8) > 0; ok = c.Next() {
			task.Step()
			want := m[k][i]
			if got := (entry{c.Order(), c.Row(), c.Counts()}); got != want || !c.HasRow(want.row) || c.HasRow(want.row+"x") {
				t.Fatalf("entry %d of %v is %.40v, want %.40v: %v", i, k, got, want, task.Err())
			}
			if r.IntN(2) == 0 {
				c.Delete()
				m.replace(k, i, i+1)
				continue
			}
			c.SetCounts(e.counts)
			m.replace(k, i, i+1, entry{want.order, want.row, e.counts})
			i++
		}
		if ok != (i < len(m[k])) {
			t.Fatalf("the cursor reports %t at entry %d of %d", ok, i, len(m[k]))
		}
	}
}

// TestModel compares tables with a model while they are checkpointed, rescaled and moved between the backends. Each
// snapshot is written after further changes.
func TestModel(t *testing.T) {
	for seed, budget := range []int64{400 << 10, 64 << 20} {
		r := rand.New(rand.NewPCG(60, uint64(seed)))
		env := newEnv(t, budget)
		tasks := []task{openTask(t, env, lsm.Options{})}
		m := model{}
		for round := range 20 {
			for range 800 {
				m.change(t, r, tasks)
			}
			form := state.FormLSM
			if round%7 == 5 {
				form = state.FormPortable
			}
			var snapshots []state.Snapshot
			for _, task := range tasks {
				z, err := task.Freeze(form)
				check(t, err)
				snapshots = append(snapshots, z)
			}
			atBarrier := maps.Clone(m)
			for range 200 {
				m.change(t, r, tasks)
			}
			var checkpoint []state.Saved
			for i, task := range tasks {
				saved, err := write(task, snapshots[i])
				check(t, err)
				checkpoint = append(checkpoint, saved)
			}
			m.expect(t, tasks...)
			if round%3 == 1 {
				continue
			}
			for _, task := range tasks {
				check(t, task.Close())
			}
			backend := env
			if round == 5 {
				backend = nil
			}
			m = atBarrier
			tasks = make([]task, 1+r.IntN(3))
			for i := range tasks {
				tasks[i] = openTask(t, backend, lsm.Options{KeyGroups: flow.RangeOf(groups, len(tasks), i)}, checkpoint...)
			}
			m.expect(t, tasks...)
		}
		for _, task := range tasks {
			for k := range m {
				task.table.Clear(k)
			}
			save(t, task, state.FormLSM)
			if s := task.table.Stats(); !task.table.Empty() || s.Bytes > 0 {
				t.Errorf("a table without entries has %+v", s)
			}
		}
	}
}

func TestIntegersKeepTheirOrder(t *testing.T) {
	values := []int64{223, 224, math.MaxInt64, math.MinInt64}
	for shift := range 63 {
		values = append(values, 1<<shift, 1<<shift-1, -1<<shift, -1<<shift-1)
	}
	slices.Sort(values)
	previous := "\x01"
	for _, v := range slices.Compact(values) {
		encoded := string(rows.AppendInteger(nil, v))
		if got, rest := rows.CutInteger(encoded + "x"); got != v || rest != "x" || encoded <= previous || encoded >= rows.AfterAppended {
			t.Errorf("%d is encoded as %x after %x, and decoded as %d", v, encoded, previous, got)
		}
		previous = encoded
	}
}
