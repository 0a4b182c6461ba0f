// Package base holds what the SQL operators share at run time.
//
// Each operator embeds an [Operator], which has its output, counts its rows, and runs its transition after the query was
// edited (see [Replayer]). An operator that is driven by watermarks also embeds an [EventTime]. A [RecordEncoder] turns
// chunks into the keyed records of a hash exchange, [HashRecords] assigns them to key groups, and a [ChangeBuilder] turns
// them back into chunks. [Lists] is keyed state with a list of rows for each key. An [Expiry] applies a state TTL.
//
// A value of any of these types belongs to one task. The invariants of package exec apply to all operators.
package base
