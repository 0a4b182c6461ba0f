package sdk

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Map transforms each record into exactly one record.
func Map[In, Out any](s *Stream[In], f func(In) Out, opts ...Option) *Stream[Out] {
	return add[Out](s.p, spec{kind: "map", inputs: []graph.Input{input(s, "in")}, opts: opts,
		errs: []error{notNil(f == nil, "the function of Map")},
		impl: impl(func() operator.Operator { return operator.NewMap(f) })})
}

// FlatMap transforms each record into zero or more records.
func FlatMap[In, Out any](s *Stream[In], f func(v In, out *operator.Emitter[Out]), opts ...Option) *Stream[Out] {
	return add[Out](s.p, spec{kind: "flatmap", inputs: []graph.Input{input(s, "in")}, opts: opts,
		errs: []error{notNil(f == nil, "the function of FlatMap")},
		impl: impl(func() operator.Operator { return operator.NewFlatMap(f) })})
}

// Filter emits only the records for which keep returns true.
func Filter[T any](s *Stream[T], keep func(T) bool, opts ...Option) *Stream[T] {
	return add[T](s.p, spec{kind: "filter", inputs: []graph.Input{input(s, "in")}, opts: opts,
		errs: []error{notNil(keep == nil, "the function of Filter")},
		impl: impl(func() operator.Operator { return operator.NewFilter(keep) })})
}

// FilterMap transforms each record into one record, or drops it if f returns false. f must not modify in, and must set
// every field of out, whose initial contents are undefined. For records with more than four fields, FilterMap is
// several times as fast as [Map] and [FlatMap], which copy each record. f must not retain either pointer.
func FilterMap[In, Out any](s *Stream[In], f func(in *In, out *Out) bool, opts ...Option) *Stream[Out] {
	return add[Out](s.p, spec{kind: "filtermap", inputs: []graph.Input{input(s, "in")}, opts: opts,
		errs: []error{notNil(f == nil, "the function of FilterMap")},
		impl: impl(func() operator.Operator { return operator.NewFilterMap(f) })})
}

// TryMap transforms each record into one record, or rejects it if f returns an error. [FailOnBad] (the default),
// [SkipBad] or [DeadLetterBad] determines how rejected records are handled.
func TryMap[In, Out any](s *Stream[In], f func(In) (Out, error), opts ...TryOption) *Stream[Out] {
	so := tryOptions(opts)
	return add[Out](s.p, spec{kind: "trymap", inputs: []graph.Input{input(s, "in")}, opts: so.common,
		sides: []graph.Output{sideOutput[BadRecord]("dead-letter")},
		errs:  []error{so.bad.Validate(), notNil(f == nil, "the function of TryMap")},
		impl:  impl(func() operator.Operator { return operator.NewTryMap(f, so.bad) })})
}

// AssignTime assigns a new event time to each record. Watermarks are unchanged, so a record whose new time is earlier
// than the watermark is late.
func AssignTime[T any](s *Stream[T], timestamp func(T) Time, opts ...Option) *Stream[T] {
	return add[T](s.p, spec{kind: "assign-time", passes: true, inputs: []graph.Input{input(s, "in")}, opts: opts,
		errs: []error{notNil(timestamp == nil, "the function of AssignTime")},
		impl: impl(func() operator.Operator {
			return operator.NewTimestamps(func(v T, _ Time) Time { return timestamp(v) })
		})})
}

// Union merges streams, in no particular order. It has no runtime cost: the downstream operator reads each stream
// directly, with any partitioning that [Rebalance] or [Broadcast] has set for that stream.
func Union[T any](s *Stream[T], more ...*Stream[T]) *Stream[T] {
	u := &Stream[T]{s.stream}
	for _, m := range more {
		u.stream = u.with(&m.stream)
	}
	return u
}

// Rebalance distributes the records evenly over the subtasks of the downstream operator.
func Rebalance[T any](s *Stream[T]) *Stream[T] { return &Stream[T]{s.spread(graph.Rebalance)} }

// Broadcast sends every record to every subtask of the downstream operator.
func Broadcast[T any](s *Stream[T]) *Stream[T] { return &Stream[T]{s.spread(graph.Broadcast)} }
