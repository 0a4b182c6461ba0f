// Package optimize rewrites logical plans by an ordered list of rules.
//
// No rule changes the result of a query. The package does no I/O and has no state of its own, so any goroutine may
// use it.
package optimize
