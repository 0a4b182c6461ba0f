// Package eval compiles expressions into vectorised programs, and implements the scalar and aggregate functions.
//
// A [Program] computes one vector from a chunk, a [Predicate] selects rows of a chunk, and a [Partial] is the mergeable
// accumulator of an aggregate function. No value is boxed. A compiled program reuses its buffers, so it belongs to one
// task.
//
// Programs pass the encodings of package vector from one call to the next. A literal is a constant vector, and CASE over
// literals is a dictionary vector. A deterministic expression of one column is evaluated once for each entry of that
// column's dictionary, and its result has a dictionary too. Decimals stay narrow until a vector overflows, which is then
// computed again with [table.Number]. No result and no error depends on an encoding.
package eval
