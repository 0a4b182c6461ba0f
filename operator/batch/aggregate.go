package batch

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
)

// Part is a partial accumulator, with the event time of its last record.
type Part[A any] struct {
	// At is the event time, encoded so that 0 means none.
	At  uint64 `msgpack:"t"`
	Acc A      `msgpack:"a"`
}

// stampOf and timeOf turn times into numbers that are small where there is no time.
func stampOf(t flow.Time) uint64    { return uint64(t) ^ 1<<63 }
func timeOf(stamp uint64) flow.Time { return flow.Time(stamp ^ 1<<63) }

// mergeable is what grouping by accumulators that can be merged needs.
type mergeable[K comparable, In, A, Out any] struct {
	of     func(In, flow.Time) K
	hash   shuffle.Hashes // of the keys of a batch of In
	make   func() A
	add    func(acc *A, v *In, t flow.Time)
	merge  func(into, from *A)
	result func(k K, acc *A) (Out, flow.Time)
}

// timeless is a key that does not depend on the record's time.
func timeless[K comparable, In any](of func(In) K) func(In, flow.Time) K {
	return func(v In, _ flow.Time) K { return of(v) }
}

// impl is an operator with a combining one in front of its exchange.
func (m mergeable[K, In, A, Out]) impl() (*operator.BatchImpl, error) {
	c, err := operator.NewCombine[K, A](func() operator.Operator {
		return newCombiner(m)
	})
	if err != nil {
		return nil, err
	}
	hash := c.Hash.(operator.HashFunc[operator.KeyValue[K, A]])
	return &operator.BatchImpl{Combine: c, Steps: true, New: func() operator.Operator {
		g := &grouping[K, In, A, Out]{m: m}
		g.hash = hash
		g.result = m.result
		return g
	}}, nil
}

// combiner makes less of the records in front of an exchange.
type combiner[K comparable, In, A, Out any] struct {
	base[In, operator.KeyValue[K, A]]
	m       mergeable[K, In, A, Out]
	partial *Partial[K, A]
	slots   []int // where the keys of the batch most likely are
}

func newCombiner[K comparable, In, A, Out any](m mergeable[K, In, A, Out]) *combiner[K, In, A, Out] {
	return &combiner[K, In, A, Out]{m: m}
}

func (c *combiner[K, In, A, Out]) Inlet(flow.Port) any { return c }

// Open makes the table.
func (c *combiner[K, In, A, Out]) Open(ctx *operator.Context) (err error) {
	c.open(ctx, func() error { return c.partial.Flush() })
	c.partial, err = NewPartial(PartialOptions[K, A]{New: c.m.make, Emit: c.send, Memory: ctx.Batch.Memory})
	return err
}

// send sends groups without their hashes: those of windows are of more than the key.
func (c *combiner[K, In, A, Out]) send(b *flow.Batch[operator.KeyValue[K, A]]) error {
	c.batch.Values = b.Values
	err := c.out.Send(&c.batch)
	c.batch.Values = nil
	return err
}

// Receive adds the records to the table.
func (c *combiner[K, In, A, Out]) Receive(b *flow.Batch[In]) error {
	c.Metrics.RecordsIn.Add(int64(len(b.Values)))
	if err := c.partial.count(len(b.Values)); err != nil {
		return err
	}
	receive := c.combine
	if c.partial.pass > 0 {
		receive = c.passOn
	}
	if err := receive(b); err != nil {
		return err
	}
	c.cursor.Leave()
	return nil
}

// combine adds the records to the groups of the table.
func (c *combiner[K, In, A, Out]) combine(b *flow.Batch[In]) error {
	p, t := c.partial, &c.partial.table
	c.hashes = c.m.hash(flow.RowsOf(b), c.hashes[:0]) // Those that a batch brings are of another key.
	c.slots = guess(c.slots[:0], t.tags, c.hashes)
	large := t.size() >= touchFrom
	operator.Enter(&c.cursor, b)
	for i, h := range c.hashes {
		if large && i%fetchKeys == 0 && i+fetchAhead < len(c.slots) {
			t.fetch(c.slots[i+fetchAhead:])
		}
		c.cursor.I = i
		v, at := &b.Values[i], b.Time(i)
		key := c.m.of(*v, at)
		// The table may have changed since the guess. It is empty while records pass by.
		if slot := c.slots[i]; slot < len(t.slots) && t.slots[slot].mark != 0 && t.slots[slot].key == key {
			p.round++
			c.m.add(&t.slots[slot].acc, v, at)
			continue
		}
		acc, err := p.upsert(h, key)
		if err != nil {
			return err
		}
		c.m.add(acc, v, at)
	}
	return nil
}

// passOn sends each record as a group of its own, which needs no hash.
func (c *combiner[K, In, A, Out]) passOn(b *flow.Batch[In]) error {
	p := c.partial
	if err := p.flush(); err != nil {
		return err
	}
	p.pass = max(p.pass-int64(len(b.Values)), 0)
	p.stats.Passed += int64(len(b.Values))
	p.out.Values = slices.Grow(p.out.Values, len(b.Values))[:len(b.Values)]
	operator.Enter(&c.cursor, b)
	for i := range b.Values {
		c.cursor.I = i
		v, at := &b.Values[i], b.Time(i)
		g := &p.out.Values[i]
		g.Key = c.m.of(*v, at)
		g.Value = p.opt.New()
		c.m.add(&g.Value, v, at)
	}
	return p.flush()
}

// grouping merges what combiners send, and gives each key's result in the end.
type grouping[K comparable, In, A, Out any] struct {
	grouped[K, operator.KeyValue[K, A], A, Out]
	m       mergeable[K, In, A, Out]
	grouper *Grouper[K, A]
}

func (g *grouping[K, In, A, Out]) Inlet(flow.Port) any { return g }

// Open makes the groups.
func (g *grouping[K, In, A, Out]) Open(ctx *operator.Context) (err error) {
	const what = "the merging of spilled groups"
	g.open(ctx, func() error { return g.sendResults(what, g.grouper.Emit) })
	g.step = func() error { return g.sendResults(what, g.grouper.emitStep) }
	g.grouper, err = NewGrouper[K](GrouperOptions[A]{New: g.m.make, Merge: g.m.merge,
		Memory: ctx.Batch.Memory, FS: ctx.Batch.FS, Dir: ctx.Batch.Dir})
	return err
}

// Receive merges groups.
func (g *grouping[K, In, A, Out]) Receive(b *flow.Batch[operator.KeyValue[K, A]]) error {
	hashes := g.enter(b)
	if err := g.grouper.mergeAll(g.Task.Context(), hashes, b.Values, &g.cursor); err != nil {
		return err
	}
	g.cursor.Leave()
	return nil
}

// Close removes the files.
func (g *grouping[K, In, A, Out]) Close() error {
	if g.grouper == nil {
		return nil
	}
	return g.grouper.Close()
}

// NewAggregate returns the batch-mode implementation of a running aggregate, which emits the key and the result of each
// group once. Accumulators that can be merged are pre-aggregated before the exchange.
func NewAggregate[K comparable, In, Acc, Out any](key operator.Key[In, K], a operator.Aggregator[In, Acc, Out]) (*operator.BatchImpl, error) {
	make := a.New
	if make == nil {
		make = func() (acc Acc) { return acc }
	}
	result := func(k K, p *Part[Acc]) (operator.KeyValue[K, Out], flow.Time) {
		return operator.KeyValue[K, Out]{Key: k, Value: a.Result(&p.Acc)}, timeOf(p.At)
	}
	if a.Merge == nil {
		return folding(key, func(p *Part[Acc], fresh bool, v *In, t flow.Time) {
			if fresh {
				p.Acc = make()
			}
			p.At = stampOf(t)
			a.Add(&p.Acc, *v)
		}, result), nil
	}
	return mergeable[K, In, Part[Acc], operator.KeyValue[K, Out]]{
		of: timeless(key.Of), hash: shuffle.HashesOf(key.Hash),
		make: func() Part[Acc] { return Part[Acc]{Acc: make()} },
		add: func(p *Part[Acc], v *In, t flow.Time) {
			p.At = uint64(t) ^ 1<<63 // This is stampOf, which the compiler would call from generic code.
			a.Add(&p.Acc, *v)
		},
		merge:  func(into, from *Part[Acc]) { into.At = from.At; a.Merge(&into.Acc, &from.Acc) },
		result: result,
	}.impl()
}

// First is the first record of a key.
type First[T any] struct {
	Some bool   `msgpack:"s"`
	At   uint64 `msgpack:"t"`
	V    T      `msgpack:"v"`
}

// NewDistinct returns a batch-mode operator that emits the first record of each key.
func NewDistinct[K comparable, T any](key operator.Key[T, K]) (*operator.BatchImpl, error) {
	return mergeable[K, T, First[T], T]{
		of: timeless(key.Of), hash: shuffle.HashesOf(key.Hash),
		add: func(f *First[T], v *T, t flow.Time) {
			if !f.Some {
				*f = First[T]{true, stampOf(t), *v}
			}
		},
		merge: func(into, from *First[T]) {
			if !into.Some {
				*into = *from
			}
		},
		result: func(_ K, f *First[T]) (T, flow.Time) { return f.V, timeOf(f.At) },
	}.impl()
}

// Best holds the top records of a key so far.
type Best[T any] struct {
	// Seen is the number of records received.
	Seen uint64      `msgpack:"n"`
	Top  []Ranked[T] `msgpack:"r"`
}

// Ranked is one of the top records. Nth is its position in arrival order.
type Ranked[T any] struct {
	V   T      `msgpack:"v"`
	At  uint64 `msgpack:"t"`
	Nth uint64 `msgpack:"n"`
}

// NewTopN returns a batch-mode operator that emits the top n records of each key. The timestamp of a ranking is that of
// its last record to arrive, which is the record that last changed it.
func NewTopN[K comparable, T any](key operator.Key[T, K], n int, less func(a, b T) bool) (*operator.BatchImpl, error) {
	better := func(a, b Ranked[T]) bool { return less(a.V, b.V) }
	return mergeable[K, T, Best[T], operator.Ranking[K, T]]{
		of: timeless(key.Of), hash: shuffle.HashesOf(key.Hash),
		add: func(acc *Best[T], v *T, t flow.Time) {
			operator.Rank(&acc.Top, n, Ranked[T]{*v, stampOf(t), acc.Seen}, better)
			acc.Seen++
		},
		merge: func(into, from *Best[T]) {
			for _, r := range from.Top {
				r.Nth += into.Seen
				if operator.Rank(&into.Top, n, r, better) < 0 {
					break // what follows is no better
				}
			}
			into.Seen += from.Seen
		},
		result: func(k K, acc *Best[T]) (operator.Ranking[K, T], flow.Time) {
			r := operator.Ranking[K, T]{Key: k, Top: make([]T, len(acc.Top))}
			last := 0
			for i := range acc.Top {
				r.Top[i] = acc.Top[i].V
				if acc.Top[i].Nth > acc.Top[last].Nth {
					last = i
				}
			}
			if len(acc.Top) == 0 {
				return r, flow.MinTime
			}
			return r, timeOf(acc.Top[last].At)
		},
	}.impl()
}
