package sdktest

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// Timed is a record with its event time, which is flow.MinTime if the record has none.
type Timed[T any] struct {
	Value T
	Time  sdk.Time
}

// Out holds the records collected from a stream.
type Out[T any] struct {
	h  *Harness
	mu struct {
		sync.Mutex
		records []Timed[T]
	}
}

// Collect collects the records of a stream. They are available as soon as they are emitted, without waiting for a
// commit.
func Collect[T any](h *Harness, s *sdk.Stream[T]) *Out[T] {
	h.t.Helper()
	h.building("Collect")
	out := &Out[T]{h: h}
	sdk.Write(s, operator.Sink[T](outputSink[T]{out}))
	return out
}

// Take returns the records that were emitted since the last call.
func (o *Out[T]) Take() []T {
	o.h.t.Helper()
	var vs []T
	for _, r := range o.TakeTimed() {
		vs = append(vs, r.Value)
	}
	return vs
}

// TakeTimed is like Take, but includes the event times.
func (o *Out[T]) TakeTimed() []Timed[T] {
	o.h.t.Helper()
	o.h.start()
	o.h.settle()
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.mu.records
	o.mu.records = nil
	return r
}

type outputSink[T any] struct{ out *Out[T] }

func (outputSink[T]) Info() operator.SinkInfo { return operator.SinkInfo{Kind: "sdktest"} }
func (outputSink[T]) Committer(*operator.CommitterContext) (operator.Committer, error) {
	return nil, nil
}
func (s outputSink[T]) Writer(*operator.WriterContext) (operator.Writer[T], error) {
	return writer[T](s), nil
}

type writer[T any] struct{ out *Out[T] }

func (w writer[T]) Write(b *flow.Batch[T]) error {
	w.out.mu.Lock()
	defer w.out.mu.Unlock()
	for i, v := range b.Values {
		w.out.mu.records = append(w.out.mu.records, Timed[T]{v, b.Time(i)})
	}
	return nil
}

func (writer[T]) Idle() error                          { return nil }
func (writer[T]) Prepare(flow.Barrier) ([]byte, error) { return nil, nil }
func (writer[T]) Tick(flow.Time) error                 { return nil }
func (writer[T]) Close() error                         { return nil }

// Equal fails the test unless got and want contain the same records in the same order. Nil and empty slices are equal.
func Equal[T any](t testing.TB, got, want []T) {
	t.Helper()
	if len(got) == 0 && len(want) == 0 || reflect.DeepEqual(got, want) {
		return
	}
	if missing, surplus := difference(got, want); len(missing)+len(surplus) > 0 {
		t.Errorf("got %d records, want %d%s", len(got), len(want), describe(missing, surplus))
		return
	}
	t.Errorf("the records are in a different order:\n got  %+v\n want %+v", got, want)
}

// EqualAnyOrder fails the test unless got and want contain the same records in any order.
func EqualAnyOrder[T any](t testing.TB, got, want []T) {
	t.Helper()
	if missing, surplus := difference(got, want); len(missing)+len(surplus) > 0 {
		t.Errorf("got %d records, want %d, in any order%s", len(got), len(want), describe(missing, surplus))
	}
}

// difference is what is in want and not in got, and the other way round.
func difference[T any](got, want []T) (missing, surplus []T) {
	left := append([]T(nil), got...)
next:
	for _, w := range want {
		for i, g := range left {
			if reflect.DeepEqual(g, w) {
				left = append(left[:i], left[i+1:]...)
				continue next
			}
		}
		missing = append(missing, w)
	}
	return missing, left
}

func describe[T any](missing, surplus []T) string {
	const most = 20
	var b strings.Builder
	for _, s := range []struct {
		what string
		recs []T
	}{{"missing", missing}, {"unexpected", surplus}} {
		for i, r := range s.recs {
			if i == most {
				fmt.Fprintf(&b, "\n %s: … and %d more", s.what, len(s.recs)-most)
				break
			}
			fmt.Fprintf(&b, "\n %s: %+v", s.what, r)
		}
	}
	return b.String()
}
