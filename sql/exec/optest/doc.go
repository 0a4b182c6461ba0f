// Package optest runs keyed SQL operators in tests, without the runtime.
//
// A [KeyedJob] distributes records among the subtasks of one operator, whose stores come from package teststore. It takes
// checkpoints and restores them with another parallelism at random moments. The test applies the operator's output to a
// [Bag], and compares that with the result of a naive implementation over the same [Row] values.
//
// Only tests import this package.
package optest
