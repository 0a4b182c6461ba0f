// Package place makes placement decisions. For the cluster's leader, [Fleet.Place] decides how many executors of a job
// run on which agents, with how many slots each. For a job's coordinator, [Preferences] and [Claim] assign slots to the
// executors that hold their local state.
//
// A slot runs one subtask of each chain. An executor is a process on one node, with a fixed number of slots. A policy
// chooses among the nodes with free slots. A closed node is unschedulable: it gets no new executors.
//
// Invariants:
//
//  1. Placement is deterministic, and independent of the order in which nodes and executors are listed.
//  2. A node never gets more slots than it has free, nor an executor more than its size.
//  3. Placement is all or nothing (gang scheduling). If a job does not fit, nothing changes and the plan says why. A
//     partial placement could not run the job, and would withhold slots from other jobs.
//  4. Running executors are not rebalanced, even when nodes are added. A moved job restarts and loses its local state,
//     which costs more than an even load gains.
//
// Nothing here starts a goroutine, reads a clock or does I/O. A Fleet is not safe for concurrent use.
package place
