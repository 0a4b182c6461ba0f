package shuffle

import (
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// Type is what an exchange knows of the type of its records. All parts of exchanges take
// batches as [flow.Rows] and a Type: nothing of them is compiled for each type of record but
// the few lines here.
type Type struct {
	*codec.Type
	// pick copies the records at some places of a batch to another one, which has room for them.
	pick  func(to, from *flow.Rows, places []int32)
	entry func(receiver any) func(*flow.Rows) error
}

// Entry is how batches are given to a receiver, which must be a [Receiver] of the type: nil where
// it is not.
func (t *Type) Entry(receiver any) func(*flow.Rows) error { return t.entry(receiver) }

// TypeOf is the Type of records T. The error names the part of T that cannot be encoded.
func TypeOf[T any]() (*Type, error) {
	c, err := codec.Of(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	return &Type{Type: c, pick: pick[T], entry: entry[T]}, nil
}

// pick is the one loop over single records in an exchange.
func pick[T any](to, from *flow.Rows, places []int32) {
	b := flow.BatchOf[T](to)
	vals := flow.BatchOf[T](from).Values
	n := len(b.Values)
	b.Values = b.Values[:n+len(places)]
	out := b.Values[n:][:len(places)]
	for j, i := range places {
		out[j] = vals[i]
	}
}

func entry[T any](receiver any) func(*flow.Rows) error {
	r, ok := receiver.(Receiver[T])
	if !ok {
		return nil
	}
	return func(b *flow.Rows) error { return r.Receive(flow.BatchOf[T](b)) }
}

// Taker takes batches without their type, of which it is asked before. Routers are
// takers.
type Taker interface {
	// Takes reports whether records of t may be given to Take.
	Takes(t reflect.Type) bool
	// Take handles the batch before it returns; the batch is lent.
	Take(b *flow.Rows) error
}

// ReceiverOf is what gives batches of T to a taker of them.
func ReceiverOf[T any](to Taker) Receiver[T] { return taking[T]{to} }

type taking[T any] struct{ to Taker }

func (r taking[T]) Receive(b *flow.Batch[T]) error { return r.to.Take(flow.RowsOf(b)) }

// RecoverEncodeError turns the panic of a record that cannot be encoded into an error of the package pkg. It must be
// deferred directly.
func RecoverEncodeError(pkg string, err *error) {
	switch r := recover().(type) {
	case nil:
	case *codec.EncodeError:
		*err = fmt.Errorf("%s: a record: %w", pkg, r)
	default:
		panic(r) // A user's function has panicked.
	}
}
