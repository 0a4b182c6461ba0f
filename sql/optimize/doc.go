// Package optimize rewrites logical plans by an ordered list of named rules, which is in rules.go.
//
// Invariants:
//
//  1. A rule that is not marked as required does not change the result of a query.
//  2. No rule moves, duplicates or folds a volatile expression.
//  3. Statistics decide only the cost of a plan, never its result.
//  4. A batch rule never changes the plan of a streaming job or a view, and adds no scan: a table may change between two.
//
// The package does no I/O and has no state of its own, so any goroutine may use it.
package optimize
