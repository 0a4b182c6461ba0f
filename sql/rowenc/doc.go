// Package rowenc serialises the rows and keys that SQL operators exchange and store. docs/format/sql.md specifies the
// encoding.
//
// Keys that are equal in SQL have equal bytes: 1.0 and 1.00, both zeros, and all NaNs. The functions are safe for
// concurrent use; a [Builder] belongs to one task.
package rowenc
