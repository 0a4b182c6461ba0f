// Package evolve decides how the state of a SQL job carries over to an edited query. It is pure.
//
// [Reconcile] compares a compiled plan with the plan that wrote the job's checkpoint, in four steps:
//
//  1. Lineage (lineage.go). The rows and columns of every operator are identified by hashes of how they derive from the
//     sources. Names, positions in the text, watermark delays and the order of columns, conjuncts, keys, union branches
//     and join sides are not part of them. The hashes are never stored: both plans are hashed by the running release.
//  2. Matching (match.go). Each source, stateful operator and sink is paired with a stored operator that has the same
//     rows and at least its columns.
//  3. Closure (closure.go). An operator without a match starts empty, which affects operators upstream and downstream.
//  4. Rewriting (rewrite.go). A matched operator is replaced by the stored one, between projections that map the
//     columns. Its state therefore keeps its layout, and needs no migration.
//
// The resulting plan satisfies these invariants:
//
//  1. Every stateful operator downstream of an operator that starts empty also starts empty.
//  2. An operator that starts empty receives all rows of its bounded and retracting inputs: a bounded source is read
//     again, and a retracting operator either re-emits its result or starts empty. So no operator receives a retraction
//     of a row that it never had.
//  3. An append-only unbounded source is never read again, and an append-only operator never repeats its output.
//     The exception is a scan that shares its source and its table with one that starts empty (shared_source.go).
//  4. Each way in which the result differs from that of a job that had always run the new query is a lossy [Effect],
//     except that rows already appended to a sink are not rewritten.
//  5. The result depends only on the two plans, so all processes of a job compute the same one.
package evolve
