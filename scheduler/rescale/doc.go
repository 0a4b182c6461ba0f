// Package rescale is the autoscaler: it chooses a job's parallelism from its metrics. A [Scaler] receives a sample
// every few seconds, and returns a decision with an explanation.
//
// A load is the metrics of an operator or chain. Its capacity is its true processing rate: the observed rate divided by
// the share of time that it was busy. Its demand is its target rate: the rate that it would receive without
// backpressure. A job is skewed if one subtask is much busier than the others.
//
//	demand of a source    = arrival rate + backlog / CatchUp
//	demand of an operator = input rate × demand of its inputs / their current rate
//	subtasks              = demand / (capacity per subtask × Utilisation)
//
// The obvious alternative, adding or removing a subtask at a utilisation threshold, needs many steps, each of which is
// a restart. It also converges badly, because an operator downstream of a bottleneck looks idle until the bottleneck is
// removed. Capacities give the parallelism of every operator in one step.
//
// Invariants:
//
//  1. Decisions are deterministic. The samples' timestamps are the only clock.
//  2. The chosen parallelism is between Min and Max.
//  3. After a change, no decision is made for Settle. Scaling up requires a higher demand throughout UpAfter, and
//     scaling down a lower demand throughout DownAfter.
//  4. A scale-down that is soon reverted doubles the wait before the next one. A scale-up that did not raise the
//     throughput pauses further scale-ups.
//  5. Invalid samples are rejected with a reason, and change nothing.
//
// Nothing here starts a goroutine, reads a clock or does I/O. A Scaler is not safe for concurrent use. It retains a
// bounded number of samples.
package rescale
