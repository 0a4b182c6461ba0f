// Package accumulator computes aggregate functions for many groups at once, in typed arrays.
//
// Terms: a group is a consecutive id, which the caller assigns. An array has the accumulators of one aggregate for all
// groups, and a [Set] has the arrays of one aggregation. Rows enter a set as input columns, and partial results move
// between sets as state columns, or in the stored encoding of [eval.Partial].
//
//	aggregate                                       array                        file
//	count                                           counts                       array.go
//	sum, avg                                        exactSums, floatSums         sum.go
//	min, max, bool_and, bool_or, bit_and, …         folded, extremeTexts         fold.go, texts.go
//	variances, standard deviations, covariances     variances, covariances       moments.go
//	any_value, arg_min, first_value, …              extremeRows                  extreme_row.go
//	percentiles, mode, string_agg, array_agg, …     collection                   collection*.go
//	approx_percentile                               sketches                     sketch.go
//	user-defined and rare aggregates                partials                     partials.go
//
// Invariants:
//
//  1. An array gives the result that [eval.AggregateFunction] gives for the same rows in the same order, including the
//     scale of a decimal and the rounding of a float.
//  2. Only the arrays in partials.go have pointers for each group.
//  3. Input vectors may be lent and encoded, and are never retained. Returned vectors, including their strings, are
//     valid until the next call.
//
// A set belongs to one task.
package accumulator
