package operator

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Placed is a ranked row: a record with its rank among the top records of its key, starting at 1.
type Placed[T any] struct {
	Place int
	Value T
}

// NewTopNChanges returns an operator that maintains the top n records of each key, like [NewTopN], but emits only those
// whose rank changed: a record that enters the ranking, and the records that it moves down.
func NewTopNChanges[K comparable, T any](key Key[T, K], n int, less func(a, b T) bool) Operator {
	return &topNChanges[K, T]{hasher: hasher[T, K]{key: key}, n: n, less: less}
}

type topNChanges[K comparable, T any] struct {
	one[T, Placed[T]]
	hasher[T, K]
	n     int
	less  func(a, b T) bool
	cells *state.Cells[K, struct{}, []T]
	emit  Emitter[Placed[T]]
}

func (o *topNChanges[K, T]) Inlet(flow.Port) any { return o }

func (o *topNChanges[K, T]) Open(ctx *Context) (err error) {
	if err := o.one.Open(ctx); err != nil {
		return err
	}
	o.emit.Bind(&o.out, ctx.BatchSize)
	o.cells, err = state.NewCells[K, struct{}, []T](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: TopNState})
	return err
}

func (o *topNChanges[K, T]) Receive(b *flow.Batch[T]) error {
	o.enter(b)
	hashes := o.hashes(b)[:len(b.Values)]
	o.cells.Ahead(hashes, struct{}{})
	for i := range b.Values {
		o.cursor.I = i
		top, _ := o.cells.Ref(hashes[i], o.key.Of(b.Values[i]), struct{}{})
		place := Rank(top, o.n, b.Values[i], o.less)
		if place < 0 {
			continue
		}
		o.emit.At(b.Time(i))
		for at := place; at < len(*top); at++ {
			o.emit.Emit(Placed[T]{at + 1, (*top)[at]})
		}
	}
	o.cursor.Leave()
	return o.emit.Flush()
}

// Rank inserts v into the top n records, which are ordered best first, and drops any excess. It returns the index of v,
// or -1 if v is not in the top n. Equal records stay in arrival order.
func Rank[T any](top *[]T, n int, v T, less func(a, b T) bool) int {
	s := *top
	if len(s) > n { // there were more once
		clear(s[n:])
		s = s[:n]
		*top = s
	}
	// The place is behind all that v is not better than.
	lo, hi := 0, len(s)
	for lo < hi {
		if m := (lo + hi) / 2; less(v, s[m]) {
			hi = m
		} else {
			lo = m + 1
		}
	}
	if lo >= n {
		return -1
	}
	if len(s) < n {
		if len(s) == cap(s) { // few steps, and no room that is never used
			s = slices.Grow(s, min(n, 4*len(s)+2)-len(s))
		}
		s = s[:len(s)+1]
	}
	copy(s[lo+1:], s[lo:len(s)-1])
	s[lo] = v
	*top = s
	return lo
}
