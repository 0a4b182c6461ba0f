// Package optimize rewrites logical plans by an ordered list of named rules, which is in rules.go.
//
// Invariants:
//
//  1. A rule that is not marked as required does not change the result of a query.
//  2. No rule moves, duplicates or folds a volatile expression.
//
// The package does no I/O and has no state of its own, so any goroutine may use it.
package optimize
