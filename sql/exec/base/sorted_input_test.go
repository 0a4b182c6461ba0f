package base

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// coldStore is a store in which each record causes a lookup on disk.
type coldStore struct {
	state.Store
	lookups int64
	steps   int
}

func (s *coldStore) DiskLookups() int64 { return s.lookups }
func (s *coldStore) Step() bool         { s.steps++; return false }
func (*coldStore) Err() error           { return nil }

type mailTask struct {
	operator.Task
	mail chan func() error
}

func (mailTask) Context() context.Context   { return context.Background() }
func (t mailTask) Mail(f func() error) bool { t.mail <- f; return true }

type portKey struct {
	port flow.Port
	key  string
}

// recorder is an operator that records its input.
type recorder struct {
	Operator[table.Chunk]
	store *coldStore
	order []portKey
	rows  map[portKey][]string
}

type recorderInlet struct {
	*recorder
	port flow.Port
}

func (r *recorder) Inlet(p flow.Port) any { return recorderInlet{r, p} }

func (in recorderInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	for _, r := range b.Values {
		k := portKey{in.port, r.Key}
		in.order, in.rows[k] = append(in.order, k), append(in.rows[k], r.Row)
		in.store.lookups++
	}
	return nil
}

func TestSortedInput(t *testing.T) {
	const groups, batch = 16, 128
	for name, release := range map[string]func(operator.Operator, mailTask) error{
		"barrier":   func(o operator.Operator, _ mailTask) error { _, err := o.Barrier(flow.Barrier{}); return err },
		"watermark": func(o operator.Operator, _ mailTask) error { _, err := o.Watermark(1); return err },
		"end":       func(o operator.Operator, _ mailTask) error { return o.EndInput(0) },
		"pause": func(_ operator.Operator, task mailTask) error {
			return cmp.Or((<-task.mail)(), (<-task.mail)()) // The first finds that records have arrived.
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				check := func(err error) {
					if err != nil {
						t.Fatal(err)
					}
				}
				inner, task := &recorder{store: &coldStore{}, rows: map[portKey][]string{}}, mailTask{mail: make(chan func() error, 1)}
				impl := &operator.Impl{New: func() operator.Operator { return inner }}
				WithSortedInput(impl)
				o, sent, r := impl.New(), map[portKey][]string{}, rand.New(rand.NewPCG(1, 2))
				inlets := []any{o.Inlet(0), o.Inlet(1)}
				check(o.Open(&operator.Context{State: inner.store, Task: task, MaxParallelism: groups, Batch: operator.Batch{Dir: t.TempDir()}}))
				for round := range 2 {
					start := time.Now()
					for inner.order = nil; len(sent) < 3000*(round+1); {
						b, port := flow.Batch[rowenc.Encoded]{}, flow.Port(r.IntN(2))
						for range batch {
							k, row := portKey{port, fmt.Sprint(round, 1000+r.IntN(1500))}, fmt.Sprint(r.Int())
							b.Values, sent[k] = append(b.Values, rowenc.Encoded{Key: k.key, Row: row}), append(sent[k], row)
						}
						check(inlets[port].(operator.Receiver[rowenc.Encoded]).Receive(&b))
					}
					if len(inner.order) != sortAfter {
						t.Fatalf("%d records were passed on at once", len(inner.order))
					}
					check(release(o, task))
					if !maps.EqualFunc(inner.rows, sent, slices.Equal) || time.Since(start) > 2*maxSortPause {
						t.Fatalf("after %v, the rows of a key differ", time.Since(start))
					}
					if inner.store.steps == 0 || !slices.IsSortedFunc(inner.order[sortAfter:], func(a, b portKey) int {
						return cmp.Or(cmp.Compare(flow.KeyGroupOf(HashKey(a.key), groups), flow.KeyGroupOf(HashKey(b.key), groups)),
							cmp.Compare(a.port, b.port), cmp.Compare(a.key, b.key))
					}) {
						t.Fatalf("the records are not sorted, or the store made %d steps", inner.store.steps)
					}
				}
				check(o.Close())
			})
		})
	}
}
