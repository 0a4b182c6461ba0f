package pgcatalog

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// The OIDs of PostgreSQL's built-in types. Clients have them compiled in.
const (
	BoolOID         uint32 = 16
	ByteaOID        uint32 = 17
	CharOID         uint32 = 18
	NameOID         uint32 = 19
	Int8OID         uint32 = 20
	Int2OID         uint32 = 21
	Int4OID         uint32 = 23
	RegprocOID      uint32 = 24
	TextOID         uint32 = 25
	OIDOID          uint32 = 26
	JSONOID         uint32 = 114
	Float4OID       uint32 = 700
	Float8OID       uint32 = 701
	UnknownOID      uint32 = 705
	BpcharOID       uint32 = 1042
	VarcharOID      uint32 = 1043
	DateOID         uint32 = 1082
	TimeOID         uint32 = 1083
	TimestampOID    uint32 = 1114
	TimestamptzOID  uint32 = 1184
	IntervalOID     uint32 = 1186
	NumericOID      uint32 = 1700
	RegclassOID     uint32 = 2205
	RegtypeOID      uint32 = 2206
	UUIDOID         uint32 = 2950
	JSONBOID        uint32 = 3802
	RegnamespaceOID uint32 = 4089
)

// Type is a scalar type of PostgreSQL. Its array type has the name "_" + Name, variable length and the category 'A'.
type Type struct {
	// OID identifies the type, and ArrayOID its array type. ArrayOID is 0 if there is none.
	OID, ArrayOID uint32
	// Name is the name in pg_type, such as int8. SQLName is the one that format_type returns, such as bigint.
	Name, SQLName string
	// Length is the size of a value in bytes, -1 if it varies, and -2 for a C string.
	Length int16
	// Category and Align are typcategory and typalign of pg_type.
	Category, Align byte
	// Kind is the kind that holds the values. It is 0 for the type unknown.
	Kind table.Kind
}

// Types lists the scalar types. The first type of each kind is the one that columns have; the others are accepted as
// parameters.
var Types = []Type{
	{BoolOID, 1000, "bool", "boolean", 1, 'B', 'c', table.Bool},
	{Int2OID, 1005, "int2", "smallint", 2, 'N', 's', table.Int16},
	{Int4OID, 1007, "int4", "integer", 4, 'N', 'i', table.Int32},
	{Int8OID, 1016, "int8", "bigint", 8, 'N', 'd', table.Int64},
	{Float4OID, 1021, "float4", "real", 4, 'N', 'i', table.Float32},
	{Float8OID, 1022, "float8", "double precision", 8, 'N', 'd', table.Float64},
	{NumericOID, 1231, "numeric", "numeric", -1, 'N', 'i', table.Decimal},
	{TextOID, 1009, "text", "text", -1, 'S', 'i', table.Text},
	{ByteaOID, 1001, "bytea", "bytea", -1, 'U', 'i', table.Bytes},
	{UUIDOID, 2951, "uuid", "uuid", 16, 'U', 'c', table.UUID},
	{DateOID, 1182, "date", "date", 4, 'D', 'i', table.Date},
	{TimeOID, 1183, "time", "time without time zone", 8, 'D', 'd', table.TimeOfDay},
	{TimestampOID, 1115, "timestamp", "timestamp without time zone", 8, 'D', 'd', table.Timestamp},
	{TimestamptzOID, 1185, "timestamptz", "timestamp with time zone", 8, 'D', 'd', table.Instant},
	{IntervalOID, 1187, "interval", "interval", 16, 'T', 'd', table.Interval},
	{JSONBOID, 3807, "jsonb", "jsonb", -1, 'U', 'i', table.JSON},

	{VarcharOID, 1015, "varchar", "character varying", -1, 'S', 'i', table.Text},
	{BpcharOID, 1014, "bpchar", "character", -1, 'S', 'i', table.Text},
	{NameOID, 1003, "name", "name", 64, 'S', 'c', table.Text},
	{CharOID, 1002, "char", `"char"`, 1, 'Z', 'c', table.Text},
	{JSONOID, 199, "json", "json", -1, 'U', 'i', table.JSON},
	{OIDOID, 1028, "oid", "oid", 4, 'N', 'i', table.Int64},
	{RegprocOID, 1008, "regproc", "regproc", 4, 'N', 'i', table.Int64},
	{RegclassOID, 2210, "regclass", "regclass", 4, 'N', 'i', table.Int64},
	{RegtypeOID, 2211, "regtype", "regtype", 4, 'N', 'i', table.Int64},
	{RegnamespaceOID, 4090, "regnamespace", "regnamespace", 4, 'N', 'i', table.Int64},
	{UnknownOID, 0, "unknown", "unknown", -2, 'X', 'c', 0},
}

// Lookup returns the scalar type with an OID, or the element type if the OID is that of an array type. It returns nil
// for any other OID.
func Lookup(oid uint32) (t *Type, array bool) {
	for i := range Types {
		if t := &Types[i]; oid != 0 && (t.OID == oid || t.ArrayOID == oid) {
			return t, t.ArrayOID == oid
		}
	}
	return nil, false
}

// OIDOf returns the OID of the type that clients see for t. An invalid type is text.
func OIDOf(t table.Type) uint32 {
	array := t.Kind == table.Array && t.Element != nil
	if array {
		t = *t.Element
	}
	if logical.SystemTypeOf(t) == logical.OID && (array || t.Kind == table.Int32) { // See [logical.OutputType].
		p, _ := Lookup(OIDOID)
		return choose(array, p.ArrayOID, p.OID)
	}
	for i := range Types {
		switch p := &Types[i]; {
		case p.Kind != t.Kind || p.Kind == 0:
		case array:
			return p.ArrayOID
		default:
			return p.OID
		}
	}
	return TextOID
}

// Length returns the size of t's values as pg_type has it, or -1 if it varies.
func Length(t table.Type) int16 {
	if p, array := Lookup(OIDOf(t)); !array {
		return p.Length
	}
	return -1
}

// Modifier returns the type modifier of t, as in atttypmod, or -1 if it has none.
func Modifier(t table.Type) int32 {
	if t.Element != nil {
		t = *t.Element
	}
	if t.Kind != table.Decimal || t.Digits == 0 {
		return -1
	}
	const header = 4
	return int32(t.Digits<<16|t.Scale) + header
}

// TypeOf returns the type that holds the values of a PostgreSQL type. For the type unknown, its kind is 0.
func TypeOf(oid uint32) (t table.Type, ok bool) {
	p, array := Lookup(oid)
	switch {
	case p == nil:
		return t, false
	case array:
		return table.ArrayOf(p.Kind.Of()), true
	}
	return p.Kind.Of(), true
}
