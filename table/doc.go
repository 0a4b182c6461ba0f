// Package table defines the types with which connectors and their users describe tables.
//
// A [Schema] describes rows: the columns and their types, the primary key, and the event-time column. Connectors infer
// it from their input, SQL plans queries with it, and [SchemaOf] derives it from a Go struct.
//
// A [Condition] is a predicate that is pushed down to a connector, which then skips the other rows before it creates
// records for them:
//
//	table.Equal("kind", 1)
//	table.OneOf("state", "OR", "ID", "CA")
//	table.AtLeast("price", 9.99)
//
// A condition is plain data: the program creates it, and the connector decides how to find the matching rows. A
// connector that decodes values itself compiles the condition to a [Test].
//
// A [ScanRequest] is what a query asks of a table: columns, a limit, and predicates, each of which is a row filter
// together with the conditions that it implies. The table answers each [Predicate] with a [Support].
//
// Invariants:
//
//  1. A condition has the semantics of the corresponding Go comparison. NaN is not equal to, less than or greater than
//     any value.
//  2. A NULL value satisfies [Null] and no other condition, unless a connector treats it as the zero value, as for a
//     non-pointer field.
//
// Values of this package are immutable once created, and safe for concurrent use.
package table
