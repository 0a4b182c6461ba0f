// Package physical turns optimized logical plans into a physical plan: a directed acyclic graph of operators, each with
// its implementation, its exchanges and its properties. The physical plan is what EXPLAIN prints, what a job stores and
// ships to its executors (docs/format/sql.md), and what package exec builds a job graph from.
//
// Invariants:
//
//  1. Every choice of implementation is made here. Package exec only decides when an operator spills.
//  2. A plan depends on the statements, the tables and the [Options], but not on the machine that runs it.
//  3. If the plan has checkpoints, no operator is [Operator.Transient].
//  4. No row reaches an operator before the build stages that it reads are complete: see [Operator.Await].
//  5. An operator refers to its inputs through [Operator.Inputs] only. The children of its logical node are [Row]
//     leaves, so the columns of any operator are known without traversing the plan.
//  6. Decoding an encoded plan gives an equivalent plan, whose encoding is identical.
//
// The package does no I/O. A plan may be read by several goroutines.
package physical
