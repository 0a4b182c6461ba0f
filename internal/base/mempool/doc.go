// Package mempool divides the memory of a process among its queries and their operators.
//
// Terms: a [Pool] has a limit in bytes. Each query, or job, opens an [Account]. An operator that buffers data holds a
// [Reservation] in that account and resizes it once per batch. The pool only counts bytes; it allocates nothing.
//
// An operator resizes its reservation in one of three ways:
//
//   - [Reservation.TryResize], if it can spill. After a refusal it writes its data to disk and shrinks the reservation.
//   - [Reservation.Resize], if it cannot spill. A refusal is an error that fails its query, and no other.
//   - [Reservation.Set], if it enforces a limit of its own, as a cache does. Spilling operators then use less.
//
// Invariants:
//
//  1. The fair share of an account is the pool's limit divided by the number of accounts that hold memory.
//  2. Spillable memory is granted only within the account's fair share. When the share shrinks, TryResize refuses even
//     the current size, so an operator releases the excess at its next batch.
//  3. No spillable reservation can take all of a share: one equal part is left for an operator that starts later. Each
//     is also guaranteed a quarter of an equal part, so that it always makes progress.
//  4. Unspillable memory is granted while the unspillable memory of all accounts fits in the pool. Within its fair
//     share, an account is granted it even if other accounts have filled the pool.
//  5. Resize never takes the pool beyond one and a half times its limit.
//  6. No call blocks, and no call cancels a query.
//
// Pools and accounts are safe for concurrent use. The design follows the fair spill pool of Apache DataFusion.
package mempool
