// Package bind turns a syntax tree into a logical plan. It resolves the names of tables, columns and functions, gives
// each expression a type, and decorrelates subqueries.
//
//	n, err := bind.Query(ctx, query, catalog)
//
// Invariants:
//
//  1. Types, NULLs and implicit casts follow PostgreSQL. An untyped string literal takes its type from its context.
//  2. Unsupported SQL is rejected with a [*parse.Error] that gives the position and an alternative.
//
// Only the [Catalog] does I/O. The package has no state of its own, so any goroutine may use it.
package bind
