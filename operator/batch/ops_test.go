package batch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/state/memory"
)

// order is a record of the tests: Nth tells them apart.
type order struct {
	Key  string
	Nth  int
	Note string
}

// stamped is one with its time, which is beside it in a batch.
type stamped struct {
	order
	at flow.Time
}

func keyOfOrder(t testing.TB) operator.Key[order, string] {
	t.Helper()
	k, err := operator.NewKey(func(o order) string { return o.Key })
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// result is what an operator gave.
type result[T any] struct {
	V    T
	Time flow.Time
}

type results[T any] struct{ got []result[T] }

func (r *results[T]) Receive(b *flow.Batch[T]) error {
	for i, v := range b.Values {
		r.got = append(r.got, result[T]{v, b.Time(i)})
	}
	return nil
}

type stillTask struct{ operator.Task }

func (stillTask) Context() context.Context                { return context.Background() }
func (stillTask) Now() flow.Time                          { return 0 }
func (stillTask) WakeAt(_ operator.Operator, _ flow.Time) {}

func opened(t interface {
	Helper()
	Fatal(...any)
}, op operator.Operator, b operator.Batch) operator.Operator {
	t.Helper()
	if err := op.Open(&operator.Context{Operator: "op", Name: "op", BatchSize: 7, MaxParallelism: 128, Parallelism: 1,
		KeyGroups: flow.KeyGroupRange{End: 128}, State: memory.New(memory.Options{}), Metrics: &obs.Operator{},
		Log: slog.New(slog.DiscardHandler), Task: stillTask{}, Batch: b}); err != nil {
		t.Fatal(err)
	}
	return op
}

// orders draws records: of few keys or of more than fit, with and without times.
func orders(r *rapid.T, label string) []stamped {
	n := rapid.SampledFrom([]int{0, 1, 50, 3000}).Draw(r, label)
	distinct := rapid.SampledFrom([]int{1, 20, 20_000}).Draw(r, label+" keys")
	note := strings.Repeat("x", rapid.SampledFrom([]int{0, 900}).Draw(r, label+" size"))
	timed := rapid.Bool().Draw(r, label+" timed")
	rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(r, label+" seed"), 1))
	all := make([]stamped, n)
	for i := range all {
		all[i] = stamped{order{Key: fmt.Sprint(rng.IntN(distinct)), Nth: i, Note: note}, flow.MinTime}
		if timed {
			all[i].at = flow.Time(rng.IntN(1000))
		}
	}
	return all
}

// give hands records to a port in batches, with hashes or without.
func give(r *rapid.T, op operator.Operator, p flow.Port, hash operator.HashFunc[order], all []stamped) {
	hashed := rapid.Bool().Draw(r, "hashed")
	for part := range slices.Chunk(all, 100) {
		var b flow.Batch[order]
		for _, o := range part {
			b.Append(o.order, o.at)
		}
		if hashed {
			b.Hashes = hash(b.Values, nil)
		}
		if err := op.Inlet(p).(operator.Receiver[order]).Receive(&b); err != nil {
			r.Fatal(err)
		}
	}
}

// inSteps divides records into steps by their keys, as they come from exchanges on disk. Before the
// next step the operator hears that the last is over.
func inSteps(r *rapid.T, all []stamped, op operator.Operator, give func(part []stamped)) {
	steps := make([][]stamped, rapid.SampledFrom([]int{1, 3}).Draw(r, "steps"))
	for _, o := range all {
		s := int(textHash(o.Key) % flow.Hash(len(steps)))
		steps[s] = append(steps[s], o)
	}
	for i, part := range steps {
		if i > 0 {
			if w, err := op.Watermark(flow.MinTime + flow.Time(i)); err != nil || w != flow.MinTime {
				r.Fatalf("step %d: %v, %v: event time must stand still", i, w, err)
			}
		}
		give(part)
	}
}

func endOf(r *rapid.T, ops ...operator.Operator) {
	for _, op := range ops {
		if w, err := op.Watermark(50); err != nil || w != flow.MinTime {
			r.Fatalf("watermark 50: %v, %v: event time must stand still", w, err)
		}
		if w, err := op.Watermark(flow.MaxTime); err != nil || w != flow.MaxTime {
			r.Fatalf("watermark: %v, %v", w, err)
		}
		if err := op.EndInput(0); err != nil {
			r.Fatal(err)
		}
	}
}

// agree compares what an operator gives in batch mode with the last that it gives
// of each key otherwise.
func agree[K comparable, Out any](r *rapid.T, hash operator.HashFunc[order], streaming operator.Operator, b *operator.BatchImpl, keyOf func(Out) K) {
	all := orders(r, "records")
	var live, final results[Out]
	if err := streaming.Outlet(0).Attach(&live); err != nil {
		r.Fatal(err)
	}
	give(r, opened(r, streaming, operator.Batch{}), 0, hash, all)
	last := map[K]result[Out]{}
	for _, res := range live.got {
		last[keyOf(res.V)] = res
	}

	fs, dir := scratchFS()
	budget := operator.Batch{Memory: rapid.SampledFrom([]int{1, 1 << 20, 0}).Draw(r, "memory"), FS: fs, Dir: dir}
	op := b.New()
	if err := op.Outlet(0).Attach(&final); err != nil {
		r.Fatal(err)
	}
	opened(r, op, budget)
	inSteps(r, all, op, func(part []stamped) {
		before := len(final.got)
		if b.Combine == nil {
			give(r, op, 0, hash, part)
		} else {
			combined(r, b.Combine, op, budget, hash, part)
		}
		if len(final.got) > before {
			r.Fatalf("%d results before the end", len(final.got)-before)
		}
	})
	endOf(r, op)
	if err := op.Close(); err != nil {
		r.Fatal(err)
	}
	left(r, fs, dir)
	for _, res := range final.got {
		k := keyOf(res.V)
		if want, ok := last[k]; !ok || fmt.Sprint(want) != fmt.Sprint(res) {
			r.Fatalf("key %v has %.300v, and not %.300v (%t)", k, res, want, ok)
		}
		delete(last, k)
	}
	if len(last) > 0 {
		r.Fatalf("%d keys have no result", len(last))
	}
}

// combined gives records to an operator by two producers, which have a key each: order is kept for one
// producer only.
func combined(r *rapid.T, by *operator.Combine, op operator.Operator, budget operator.Batch, hash operator.HashFunc[order], all []stamped) {
	var parts [2][]stamped
	for _, o := range all {
		p := len(o.Key) % 2
		parts[p] = append(parts[p], o)
	}
	for _, part := range parts {
		c := by.New()
		if err := c.Outlet(0).Attach(op.Inlet(0)); err != nil {
			r.Fatal(err)
		}
		opened(r, c, budget)
		give(r, c, 0, hash, part)
		endOf(r, c)
		if err := c.Close(); err != nil {
			r.Fatal(err)
		}
	}
}

// TestFinalResults: an operator in batch mode gives the last of what it gives otherwise.
func TestFinalResults(t *testing.T) {
	key := keyOfOrder(t)
	// As in a fold whose function is neither associative nor commutative.
	chain := func(acc, o order) order { o.Nth += 3 * acc.Nth; return o }
	joined := operator.Aggregator[order, []int, string]{
		New:    func() []int { return []int{-1} },
		Add:    func(acc *[]int, o order) { *acc = append(*acc, o.Nth) },
		Result: func(acc *[]int) string { return fmt.Sprint(*acc) },
	}
	summed := operator.Aggregator[order, int64, int64]{
		Add:    func(acc *int64, o order) { *acc += int64(o.Nth) },
		Merge:  func(into, from *int64) { *into += *from },
		Result: func(acc *int64) int64 { return *acc },
	}
	less := func(a, b order) bool { return a.Nth%7 > b.Nth%7 }
	ofOrder := func(o order) string { return o.Key }
	t.Run("reduce", rapid.MakeCheck(func(r *rapid.T) {
		agree(r, key.Hash, operator.NewReduce(key, chain), NewReduce(key, chain), ofOrder)
	}))
	t.Run("aggregate", rapid.MakeCheck(func(r *rapid.T) {
		b, err := NewAggregate(key, summed)
		if err != nil || b.Combine == nil {
			r.Fatal(b, err)
		}
		agree(r, key.Hash, operator.NewRunning(key, summed), b, func(kv operator.KeyValue[string, int64]) string { return kv.Key })
	}))
	t.Run("aggregate that cannot merge", rapid.MakeCheck(func(r *rapid.T) {
		b, err := NewAggregate(key, joined)
		if err != nil || b.Combine != nil {
			r.Fatal(b, err)
		}
		agree(r, key.Hash, operator.NewRunning(key, joined), b, func(kv operator.KeyValue[string, string]) string { return kv.Key })
	}))
	t.Run("distinct", rapid.MakeCheck(func(r *rapid.T) {
		b, err := NewDistinct(key)
		if err != nil {
			r.Fatal(err)
		}
		agree(r, key.Hash, operator.NewDistinct(key), b, ofOrder)
	}))
	t.Run("topn", rapid.MakeCheck(func(r *rapid.T) {
		b, err := NewTopN(key, 3, less)
		if err != nil {
			r.Fatal(err)
		}
		agree(r, key.Hash, operator.NewTopN(key, 3, less), b, func(k operator.Ranking[string, order]) string { return k.Key })
	}))
}

// TestFolderTables: small inputs are folded in the table, large ones beside it, and
// accumulators that grow do not stay in it.
func TestFolderTables(t *testing.T) {
	type lists = []string
	for _, c := range []struct {
		name              string
		keys, each, bytes int
		sorted            bool
	}{
		{"all in the table", 100, 10, 1, false},
		{"keys beside the table", 20_000, 2, 100, true},
		{"accumulators that grow", 20, 3000, 100, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs, dir := scratchFS()
			f, err := NewFolder(FolderOptions[int, order, lists]{Key: func(o order) int { return o.Nth }, Memory: 1 << 20, FS: fs, Dir: dir,
				Add: func(acc *lists, fresh bool, o *order, _ flow.Time) {
					if fresh != (len(*acc) == 0) {
						t.Errorf("fresh is %t with %d in it", fresh, len(*acc))
					}
					*acc = append(*acc, o.Note)
				}})
			if err != nil {
				t.Fatal(err)
			}
			for i := range c.each {
				for k := range c.keys {
					o := order{Nth: k, Note: fmt.Sprintf("%0*d", c.bytes, i)}
					if err := f.Add(t.Context(), mix(uint64(k)), &o, flow.MinTime); err != nil {
						t.Fatal(err)
					}
				}
			}
			seen := 0
			err = f.Emit(t.Context(), func(b *flow.Batch[operator.KeyValue[int, lists]]) error {
				for i, g := range b.Values {
					seen++
					if len(g.Value) != c.each || !slices.IsSorted(g.Value) || b.Hashes[i] != mix(uint64(g.Key)) {
						return fmt.Errorf("group %d has %d of %d, sorted %t", g.Key, len(g.Value), c.each, slices.IsSorted(g.Value))
					}
				}
				return nil
			})
			if err != nil || seen != c.keys {
				t.Fatalf("%d groups of %d, %v", seen, c.keys, err)
			}
			st := f.Stats()
			if (st.Sorted > 0) != c.sorted || st.Groups != int64(c.keys) || st.Records != int64(c.keys*c.each) {
				t.Errorf("%+v", st)
			}
			if st.Memory > 2<<20 {
				t.Errorf("it held %d bytes of 1 MB", st.Memory)
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			left(t, fs, dir)
		})
	}
}

// TestOperatorsTellErrors: a disk that fails is an error of the operator, and closing it still removes what it can.
func TestOperatorsTellErrors(t *testing.T) {
	key := keyOfOrder(t)
	op := NewReduce(key, func(_, o order) order { return o }).New()
	opened(t, op, operator.Batch{Memory: 1, FS: failing{vfs.NewMem()}, Dir: "tmp"})
	if err := op.Outlet(0).Attach(&results[order]{}); err != nil {
		t.Fatal(err)
	}
	var err error
	for i := 0; i < 100_000 && err == nil; i++ {
		b := flow.Batch[order]{Values: []order{{Key: fmt.Sprint(i), Note: strings.Repeat("n", 100)}}}
		err = op.Inlet(0).(operator.Receiver[order]).Receive(&b)
	}
	if err == nil || !strings.Contains(err.Error(), "spilling to tmp: no disk") {
		t.Fatalf("the error is %v", err)
	}
	if err := op.Close(); err != nil {
		t.Fatal(err)
	}
}

// failing is a file system that makes nothing.
type failing struct{ vfs.FS }

func (failing) MkdirAll(string, os.FileMode) error { return errNoDisk }

var errNoDisk = errors.New("no disk")
