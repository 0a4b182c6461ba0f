// Package opgraph adds SQL operators to a job graph. It is the interface between exec, which walks a physical plan, and
// the packages that implement its operators.
//
// A [Builder] points at one operator of the plan at a time. The function that builds it takes its inputs as edges,
// directly ([Builder.Input]) or through a hash exchange ([Builder.Exchange]), adds one or more graph operators, and
// returns the edges of the last. [Stateless] and [PartitionedOperator] do all of that for an operator with one input.
//
// Invariants:
//
//  1. Exactly one graph operator takes the state id of an operator of the plan: the one that is passed to
//     [Builder.Stateful] or [Builder.Pinned].
//  2. The kinds of operators, the names of states and the names of record types are stored in checkpoints, and must not
//     change, even where they differ from the names in the source.
//
// A Builder belongs to one goroutine. The functions that create instances of operators run later, in any goroutine, and
// must not use it.
package opgraph
