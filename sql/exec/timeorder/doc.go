// Package timeorder passes the rows of each partition of an append-only input, in order, to a [Processor]. Window
// functions over streams, MATCH_RECOGNIZE and ORDER BY on an event time are such processors.
//
// In event time, rows wait in a sorted buffer until the watermark passes them, and late rows are dropped. In processing
// time they are passed on as they arrive. A bounded input is buffered until its end. The package also stores the
// processor's state of each partition, wakes it when time has advanced, and applies the state TTL.
//
// Invariants:
//
//  1. A partition with buffered rows has a timer at or before the first of them.
//  2. Rows that are equal in all sort keys stay in their order of arrival.
//  3. Buffered rows never expire. A partition whose state expires ends as at the end of the input.
//
// An operator and its processor belong to their task.
package timeorder
