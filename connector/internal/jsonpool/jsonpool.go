// Package jsonpool decodes JSON messages for connectors whose decoder all subtasks share.
package jsonpool

import (
	"reflect"
	"sync"

	"github.com/weirflow/weir/flow/jsonvalue"
)

// For returns a function that decodes values of a type. The function is safe for concurrent use.
func For[T any]() func(data []byte) (T, error) {
	type decoder struct {
		*jsonvalue.Decoder
		v T // kept here, so that it is not allocated for each record
	}
	idle := sync.Pool{New: func() any { return &decoder{Decoder: jsonvalue.New(reflect.TypeFor[T]())} }}
	return func(data []byte) (v T, err error) {
		d := idle.Get().(*decoder)
		err = d.Decode(data, &d.v)
		v, d.v = d.v, v
		idle.Put(d)
		return v, err
	}
}
