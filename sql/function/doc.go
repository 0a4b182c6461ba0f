// Package function is the registry of built-in SQL functions and operators. A function has one entry, with its names,
// signatures, treatment of NULL, volatility and kernel; the binder, the optimizer and the evaluator all read that entry.
//
// To add a scalar function, add a [Function] to the list in the file of its topic, and a line to
// docs/reference/sql-functions.md. To change the result of a function, give it a [Revision].
//
// A [Kernel] computes one row, and a [Loop] a whole vector. Aggregate, window and table functions are registered here
// too, but they have state: their implementations are in packages eval and exec.
//
// The registry is immutable and safe for concurrent use. A kernel that [Function.New] returns belongs to one task.
package function
