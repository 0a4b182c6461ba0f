// Package eval compiles expressions into vectorised programs, and implements the scalar and aggregate functions.
//
// A [Program] computes one vector from a chunk, a [Predicate] selects rows of a chunk, and a [Partial] is the mergeable
// accumulator of an aggregate function. No value is boxed. A compiled program reuses its buffers, so it belongs to one
// task.
package eval
