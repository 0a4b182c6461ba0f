// Package logical defines logical plans: trees of relational operators over typed expressions, and their stream
// properties.
//
// A [Node] produces rows. An [Expr] is computed from the columns of one node, which it refers to by position.
// [Analyze] derives whether each node is unbounded, whether it retracts rows, and which columns have a watermark.
//
// The package does no I/O and has no state of its own, so any goroutine may use it.
package logical
