package connector

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Encode adapts a sink with its own row type to records of any type. Each record is converted to a row in the subtask
// that receives it. If the conversion returns an error, the record is handled by the bad-record policy; see
// sdk.TryWrite.
//
// This is the recommended way to build a connector for user-defined types: the staged data does not depend on those
// types, and the whole sink is compiled once, with the connector.
func Encode[T, R any](sink Sink[R], encode func(T) (R, error)) operator.Sink[T] {
	return encoded[T, R]{sink, encode}
}

type encoded[T, R any] struct {
	Sink[R]
	encode func(T) (R, error)
}

func (s encoded[T, R]) Writer(ctx *operator.WriterContext) (operator.Writer[T], error) {
	w, err := s.Sink.Writer(ctx)
	return &encoder[T, R]{Writer: w, encode: s.encode, ctx: ctx}, err
}

type encoder[T, R any] struct {
	operator.Writer[R]
	encode func(T) (R, error)
	ctx    *operator.WriterContext
	rows   flow.Batch[R]
}

func (w *encoder[T, R]) Write(b *flow.Batch[T]) error {
	w.rows.Reset()
	for i, v := range b.Values {
		row, err := w.encode(v)
		if err != nil {
			if err := w.ctx.Refuse(i, v, b.Time(i), &flow.Failure{Domain: flow.DomainUser, Cause: err}); err != nil {
				return err
			}
			continue
		}
		w.rows.Append(row, b.Time(i))
	}
	return w.Writer.Write(&w.rows)
}

// Flush is for writers that write rows as they come; see operator.Flusher.
func (w *encoder[T, R]) Flush() error { return w.Writer.(operator.Flusher).Flush() }
