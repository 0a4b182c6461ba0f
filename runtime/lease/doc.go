// Package lease decides how long an agent may run executors without a response from the leader.
//
// The leader reschedules an agent's executors when its lease expires. The agent must have killed them by then, by its
// own clock, because the partition that stops its heartbeats (reports) also stops any order from the leader.
//
//	report 7 sent ────────────────► leader
//	   │                              │  "for 3 s from when you sent 7"
//	   ├──────────── 3 s ─────────────┼────────────┤ the leader counts from the arrival of 7,
//	   │                 │◄─ margin ─►│            │ so its 3 s end later
//	   └ held ───────────┴ executors are killed
//
// A lease is held from the first response until its expiry minus the margin, which is the time needed to kill the
// executors. It is then over until the caller has confirmed that they are dead, and the leader has answered a heartbeat
// that was sent after that. Each period in which the lease is held is a tenure.
//
// Invariants:
//
//  1. A lease counts from when its heartbeat was sent, never from when the response arrived.
//  2. Every call checks for expiry first, so an agent that was suspended loses its lease before it accepts a response.
//  3. A response to a heartbeat of an earlier tenure renews nothing.
//  4. Poll returns Stop once for each tenure.
//  5. A response never shortens a held lease.
//
// The package has no goroutines and no I/O. Callers pass in the time, which they should take from [Clock]. A Lease has
// no lock, and belongs to one goroutine.
package lease
