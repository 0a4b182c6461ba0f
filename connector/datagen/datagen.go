// Package datagen provides a source that generates its records, for demonstrations, load generation and tests.
//
// The index of a record is its number within the whole source, starting at 0, and a record depends only on its index.
// The indexes are divided into blocks of consecutive indexes, and the blocks are assigned to the parts round-robin:
// block b belongs to part b mod parts. Each part is a split.
//
//	block    0    1    2    3    4    5    6 ...
//	part     0    1    2    0    1    2    0 ...
//
// Invariants:
//
//  1. The records and their division into splits depend only on the options, not on the number of subtasks, on time, or
//     on restarts.
//  2. Within a split, records are in index order. A single subtask reads all records in that order.
//  3. With a rate, a record is never emitted before it is due, and no record is skipped: a source that has fallen
//     behind runs without pauses until it has caught up. It does not make up for the time during which the job was
//     down.
//
// Each reader is used only by its task's goroutine. The user's functions are called concurrently by several tasks and
// must not share mutable state.
package datagen

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// maxBlock is the size of a block where nothing asks for smaller ones: that of a
// full batch.
const maxBlock = 1024

// defaultParts is the number of splits of a source that sets none: enough for any
// parallelism of one machine, few enough that looking through them costs nothing
// beside a batch.
const defaultParts = 64

// maxParts bounds what a reader looks through for each batch.
const maxParts = 1 << 16

// New returns a source of the records that value computes for the indexes 0, 1, 2, ...
func New[T any](value func(index int64) T, opts ...Option) operator.Source[T] {
	s := &source[T]{value: value, options: collect(opts)}
	if value == nil {
		s.options.err = errors.New("datagen: New requires a function that computes a record from its index, but the function is nil")
	}
	return s
}

// Fill is like [New] for a function that generates many records at once. fill must set all elements of out, which
// correspond to the indexes first, first+1, ... On entry, out holds the values of earlier records.
func Fill[T any](fill func(first int64, out []T), opts ...Option) operator.Source[T] {
	s := &source[T]{fill: fill, options: collect(opts)}
	if fill == nil {
		s.options.err = errors.New("datagen: Fill requires a function that sets records, but the function is nil")
	}
	return s
}

// Option is an option of a source.
type Option interface{ apply(*options) }

type option func(*options)

func (o option) apply(opts *options) { o(opts) }

type options struct {
	count   int64 // -1: no end
	rate    float64
	parts   int
	times   func(index int64) flow.Time
	err     error
	hasRate bool
}

func collect(opts []Option) options {
	o := options{count: -1, parts: defaultParts}
	for _, opt := range opts {
		opt.apply(&o)
	}
	return o
}

func (o *options) refuse(format string, args ...any) {
	if o.err == nil {
		o.err = &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("datagen: "+format, args...)}
	}
}

// Count ends the source after n records. Without it the source is unbounded.
func Count(n int64) Option {
	return option(func(o *options) {
		if n < 0 {
			o.refuse("Count(%d): the number of records must not be negative; omit Count for an unbounded source", n)
		}
		o.count = n
	})
}

// Rate sets the number of records per second, across all subtasks. Record i is due i/perSecond seconds after the start.
// Without this option records are generated as fast as the job consumes them.
func Rate(perSecond float64) Option {
	return option(func(o *options) {
		if !(perSecond > 0 && perSecond <= 1e12) {
			o.refuse("Rate(%v): the rate must be more than 0 and at most 1e12 records per second; omit Rate for no limit", perSecond)
		}
		o.rate = perSecond
		o.hasRate = true
	})
}

// Splits sets the number of splits, which is the maximum number of subtasks that can read in parallel. With one split
// all records are in index order. The default is 64.
func Splits(n int) Option {
	return option(func(o *options) {
		if n < 1 || n > maxParts {
			o.refuse("Splits(%d): a source must have between 1 and %d splits", n, maxParts)
		}
		o.parts = n
	})
}

// Timestamps assigns event times to the records. Without it they have none.
func Timestamps(time func(index int64) flow.Time) Option {
	return option(func(o *options) { o.times = time })
}

// blockSize is a full batch, but for two cases. With a rate a block is what is due
// in a millisecond, so that all parts see records as time goes by and not one part
// after the other. And few records are still dealt to all parts.
func (o *options) blockSize() int64 {
	n := int64(maxBlock)
	if o.hasRate {
		n = min(n, int64(o.rate/1000))
	}
	if o.count >= 0 {
		n = min(n, o.count/int64(4*o.parts))
	}
	return max(n, 1)
}

type source[T any] struct {
	value func(int64) T
	fill  func(int64, []T)
	options
}

// Validate says what is wrong with the options, before the job runs.
func (s *source[T]) Validate() error { return s.options.err }

func (s *source[T]) Info() operator.SourceInfo {
	var attrs []graph.Attr
	if s.count >= 0 {
		attrs = append(attrs, graph.Attr{Key: "count", Value: strconv.FormatInt(s.count, 10)})
	}
	if s.hasRate {
		attrs = append(attrs, graph.Attr{Key: "rate", Value: strconv.FormatFloat(s.rate, 'f', -1, 64) + "/s"})
	}
	return operator.SourceInfo{Kind: "datagen", Attrs: attrs, Unbounded: s.count < 0, Assign: operator.AssignSpread}
}

func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.err != nil {
		return nil, s.err
	}
	return &enumerator{options: &s.options}, nil
}

func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	return &reader[T]{source: s, now: ctx.Now, index: -1}, nil
}
