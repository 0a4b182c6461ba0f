package rows_test

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/state/statetest"
)

// randomKey returns a key as SQL encodes an integer.
func randomKey(r *rand.Rand, keys int64) rows.Key {
	key := string(binary.AppendVarint([]byte{1, 1}, r.Int64N(keys)))
	return rows.Key{Hash: hashOf(key), Key: key}
}

// TestRowsAreWrittenOnce stores several times the memory, and restores it from both forms within that memory.
func TestRowsAreWrittenOnce(t *testing.T) {
	const n, budget = 40_000, 1 << 20
	env := newEnv(t, budget)
	dir := t.TempDir()
	first := openTask(t, env, lsm.Options{Dir: dir})
	r := rand.New(rand.NewPCG(60, 0))
	files := map[string]int{}
	var checkpoint state.Saved
	for i := 1; i <= n; i++ {
		first.cursor.Append(randomKey(r, n), "", rowOf(i), rows.Once())
		if i%500 == 0 {
			first.Step()
		}
		if i%(n/2) == 0 {
			checkpoint = save(t, first, state.FormLSM)
			for _, name := range checkpoint.Files.Names() {
				files[name] = len(readFile(t, checkpoint, name))
			}
		}
	}
	total := 0
	for _, size := range files {
		total += size
	}
	if s := first.table.Stats(); s.Written != n || s.Read > 0 || total > 150*n || first.Bytes() > budget {
		t.Errorf("%d rows of 100 bytes take %d bytes in checkpoints and %d in memory: %+v", n, total, first.Bytes(), s)
	}
	savepoint := save(t, first, state.FormPortable)
	first.table.DropSlices(0, func() {})
	save(t, first, state.FormLSM)
	if left, err := os.ReadDir(filepath.Join(dir, "rows")); err != nil || len(left) > 0 {
		t.Errorf("an empty table has the files %v: %v", left, err)
	}
	check(t, first.Close())

	maps.DeleteFunc(files, func(name string, _ int) bool { return !strings.HasSuffix(name, ".rows") })
	for _, from := range []state.Saved{checkpoint, savepoint} {
		restored := openTask(t, env, lsm.Options{}, from)
		for _, link := range restored.Store.(state.Linker).Linked() {
			delete(files, link.Name)
		}
		if s := restored.table.Stats(); restored.Bytes() > budget || s.Bytes != 108*n || len(files) > 0 {
			t.Errorf("restoring the %s form takes %d bytes, and does not reuse %v: %+v", from.Form, restored.Bytes(), files, s)
		}
		check(t, restored.Close())
	}
}

// TestPrefetch changes a large index between the prefetch of a key and its use.
func TestPrefetch(t *testing.T) {
	task := openTask(t, nil, lsm.Options{})
	r := rand.New(rand.NewPCG(60, 1))
	m := model{}
	keys := make([]rows.Key, rows.PrefetchKeys)
	for round := range 600 {
		near := r.IntN(2000)
		for i := range keys {
			keys[i] = keyOf(near+r.IntN(20), 0)
		}
		task.table.Prefetch(keys)
		for _, k := range keys {
			if round%8 == 7 {
				task.table.Clear(k)
				delete(m, k)
				continue
			}
			task.cursor.Append(k, rowOf(0), "a short row", rows.Once())
			m[k] = append(m[k], entry{strings.Clone(task.cursor.Order()), "a short row", rows.Once()})
		}
	}
	m.expect(t, task)
	task.table.Prefetch(keys[:1])
	before := task.table.Stats().Accesses
	task.table.Cursor().Seek(keys[0], "")
	if n := task.table.Stats().Accesses - before; n != 1 {
		t.Errorf("a prefetched key takes %d page accesses", n)
	}
	for k := range m {
		task.table.Prefetch([]rows.Key{k})
		before = task.table.Stats().Accesses
		task.table.Prefetch([]rows.Key{k, k})
		if n := task.table.Stats().Accesses - before; n != 1 {
			t.Fatalf("prefetching the key %s again takes %d page accesses", k.Key, n)
		}
	}
}

// TestExpiredSlicesAreNotCopied also bounds the segments by the rows that are alive.
func TestExpiredSlicesAreNotCopied(t *testing.T) {
	task := openTask(t, nil, lsm.Options{})
	for slice := range int64(20) {
		for key := range 1000 {
			task.cursor.Append(keyOf(key, slice), "", rowOf(key), rows.Once())
		}
		task.table.DropSlices(slice-3, func() {})
		for task.Step() {
		}
	}
	if s := task.table.Stats(); s.Written != 20_000 || s.Read > 0 || s.Bytes > 4000*108 {
		t.Errorf("3 of 20 slices with 1,000 rows each: %+v", s)
	}
}

// TestQueries looks a key up in the table and in a view whose rows have since been deleted, and scans that view in pages.
func TestQueries(t *testing.T) {
	for _, env := range []*lsm.Env{nil, newEnv(t, 1<<20)} {
		task := openTask(t, env, lsm.Options{})
		for i := range 60 {
			task.cursor.Append(keyOf(i%10, int64(i/30)), "", rowOf(i), rows.Once())
		}
		z, err := task.Freeze(state.FormLSM)
		check(t, err)
		view := z.(state.Viewer).View()
		_, err = write(task, z)
		check(t, err)
		task.table.DropSlices(0, func() {})
		save(t, task, state.FormLSM)

		want := []string{rowOf(7), rowOf(17), rowOf(27), rowOf(37), rowOf(47), rowOf(57)}
		if got := lookUp(t, task, "7", (*state.Lookup).Run); !slices.Equal(got, want[3:]) {
			t.Errorf("the table has %q", got)
		}
		if got := lookUp(t, task, "7", func(l *state.Lookup) error { return l.RunIn(view) }); !slices.Equal(got, want) {
			t.Errorf("the view has %q", got)
		}
		seen := 0
		for g := range flow.KeyGroup(groups) {
			var last []byte
			for more := true; more && seen <= 60; {
				more = false
				check(t, view.Each(descriptor, g, nil, last, func(key, _ []byte) bool {
					more = !bytes.Equal(key, last)
					if more {
						last = bytes.Clone(key)
						seen++
					}
					return !more
				}))
			}
		}
		if seen != 60 {
			t.Errorf("the scan has %d entries, want 60", seen)
		}
		view.Close()
	}
}

func lookUp(t *testing.T, task task, key string, run func(*state.Lookup) error) (found []string) {
	l, err := state.NewLookup(task.Store.(state.Lister).Residents()[0], 1)
	check(t, err)
	keys, err := codec.For[string]()
	check(t, err)
	_, err = l.Add(keys.Append(nil, &key), nil)
	check(t, err)
	check(t, run(l))
	check(t, l.Each(0, func(_ int, part, value []byte, _ flow.Time) {
		_, v, err := rows.DecodeEntry(part, value)
		check(t, err)
		found = append(found, v.Row)
	}))
	return found
}

// TestGoldenSnapshots restores the snapshots in testdata, which every release must read. WEIR_UPDATE=1 writes one that
// does not exist.
func TestGoldenSnapshots(t *testing.T) {
	env := newEnv(t, 64<<20)
	today := openTask(t, env, lsm.Options{})
	for i := range 200 {
		today.cursor.Append(keyOf(i%7, int64(i%3-1)*1000), "", rowOf(i)[100-i%40:], rows.Counts{1, int64(-i % 2)})
	}
	for _, form := range []state.Form{state.FormLSM, state.FormPortable} {
		dir := filepath.Join("testdata", form.String())
		if os.Getenv("WEIR_UPDATE") != "" && os.Mkdir(dir, 0o755) == nil {
			saved := save(t, today, form)
			for _, name := range saved.Files.Names() {
				check(t, saved.Files.Fetch(t.Context(), name, filepath.Join(dir, name)))
			}
		}
		files, err := os.ReadDir(dir)
		check(t, err)
		kept := &statetest.Kept{}
		for _, f := range files {
			check(t, kept.Link(f.Name(), filepath.Join(dir, f.Name())))
		}
		contents(today).expect(t, openTask(t, env, lsm.Options{}, state.Saved{Form: form, Files: kept}))
	}
}

// BenchmarkJoin inserts each row into one of two tables, and reads the rows of its key from the other.
func BenchmarkJoin(b *testing.B) {
	store, err := newEnv(b, 32_000_000).Open(lsm.Options{Dir: b.TempDir(), MaxParallelism: 64})
	check(b, err)
	defer store.Close()
	var tables [2]*rows.Table
	var sides [2]*rows.Cursor
	for i, name := range []string{"left", "right"} {
		table, err := rows.Open(store, state.Descriptor{Operator: "join", Name: name})
		check(b, err)
		tables[i] = table
		sides[i] = table.Cursor()
	}
	r := rand.New(rand.NewPCG(60, 0))
	row := rowOf(0)
	keys := make([]rows.Key, rows.PrefetchKeys)
	for i := 0; b.Loop(); i++ {
		if i%len(keys) == 0 {
			for j := range keys {
				keys[j] = randomKey(r, 1_000_000)
			}
			tables[0].Prefetch(keys)
			tables[1].Prefetch(keys)
		}
		k := keys[i%len(keys)]
		sides[i%2].Append(k, "", row, rows.Once())
		other := sides[1-i%2]
		for ok := other.Seek(k, ""); ok; ok = other.Next() {
			other.Row()
		}
		if i%1024 == 0 {
			store.Step()
		}
	}
	check(b, store.Err())
}
