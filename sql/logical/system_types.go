package logical

import "github.com/weirflow/weir/table"

// SystemType is a type of PostgreSQL's system catalogs that has the values of another type, but its own text form or
// subscripts. Only the binder distinguishes it from that base type, by a type modifier, so operators and stored formats need no
// kind for it. See [OutputType] for the result of a query.
type SystemType int

// The system types. The OID alias types are bigints that print as the name of an object.
const (
	// OID prints as a bigint. A query returns it as one too, except in an array: some clients need the type oid[].
	OID SystemType = 1 + iota
	Regclass
	Regtype
	Regnamespace
	Regproc
	Regrole
	// Int2Vector and OIDVector are arrays whose subscripts start at 0, and that print with spaces between the elements.
	Int2Vector
	OIDVector
	// VectorArray marks an array that a vector has been cast to. It keeps the subscripts.
	VectorArray
)

var systemTypeNames = [...]string{OID: "oid", Regclass: "regclass", Regtype: "regtype", Regnamespace: "regnamespace", Regproc: "regproc",
	Regrole: "regrole", Int2Vector: "int2vector", OIDVector: "oidvector", VectorArray: "anyarray"}

// SystemTypeNamed returns the system type with a name, or 0.
func SystemTypeNamed(name string) SystemType {
	for s := OID; s < VectorArray; s++ {
		if s.String() == name {
			return s
		}
	}
	return 0
}

// SystemTypeOf returns the system type that t is, or 0.
func SystemTypeOf(t table.Type) SystemType {
	if t.Kind != table.Int64 && t.Kind != table.Int32 && t.Kind != table.Array {
		return 0
	}
	return SystemType(t.Digits)
}

func (s SystemType) String() string { return systemTypeNames[s] }

// IsAlias reports whether s is an OID alias type.
func (s SystemType) IsAlias() bool { return s >= Regclass && s <= Regrole }

// ZeroBased reports whether s is an array whose subscripts start at 0.
func (s SystemType) ZeroBased() bool { return s >= Int2Vector }

// Type returns the data type of the values. s must not be [VectorArray].
func (s SystemType) Type() table.Type {
	t := table.Int64.Of()
	switch s {
	case Int2Vector:
		t = table.ArrayOf(table.Int16.Of())
	case OIDVector:
		t = table.ArrayOf(t)
	}
	t.Digits = int(s)
	return t
}

// TypeName is like [table.Type.String], but knows the system types.
func TypeName(t table.Type) string {
	if s := SystemTypeOf(t); s != 0 && s != VectorArray {
		return s.String()
	} else if t.Element != nil {
		return TypeName(*t.Element) + "[]"
	}
	return t.String()
}

// AliasOfElements returns the OID alias type of an array's elements, or 0.
func AliasOfElements(t table.Type) SystemType {
	if t.Element != nil && SystemTypeOf(*t.Element).IsAlias() {
		return SystemTypeOf(*t.Element)
	}
	return 0
}

// OutputType returns the type with which a query returns values of type t.
func OutputType(t table.Type) table.Type {
	switch system := SystemTypeOf(t); {
	case AliasOfElements(t) != 0:
		return table.ArrayOf(table.Text.Of())
	case system == OID:
		return table.Int64.Of()
	case system == 0 && t.Element != nil && SystemTypeOf(*t.Element) == OID: // The binary form of an oid is that of an integer.
		return table.ArrayOf(table.Type{Kind: table.Int32, Digits: int(OID)})
	case system == VectorArray:
		return table.ArrayOf(*t.Element)
	case system != 0:
		return table.Text.Of()
	}
	return t
}
