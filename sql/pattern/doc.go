// Package pattern finds the row patterns of MATCH_RECOGNIZE in a sequence of rows. It is pure, and never sees a row: an
// [Evaluator] decides the conditions, and keeps what it needs of the rows of each partial match in an opaque summary.
//
// The SQL standard defines matches by backtracking: the earliest start wins, and then the quantifiers from left to right.
// Backtracking would have to store the rows, and can take exponential time. A [Matcher] instead advances all partial
// matches together, one row at a time, as Pike's regular expression machine does.
//
// Invariants:
//
//  1. The partial matches are in order of preference.
//  2. A complete match is the last of those with its start, and is final once all that can displace it have failed.
//  3. Of two partial matches that accept the same future rows, the second is dropped if the first would displace it.
//
// A Matcher belongs to one goroutine.
package pattern
