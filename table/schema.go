package table

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Schema describes the rows of a table.
type Schema struct {
	Columns []Column
	// Key names the columns of the primary key. A table without a key may have duplicate rows.
	Key []string
	// Time names the event-time column, or is "" if there is none.
	Time string
}

// Column is a column of a table.
type Column struct {
	Name string
	Type Type
	// Optional indicates that the column is nullable.
	Optional bool
}

// Type is the data type of a column.
type Type struct {
	Kind Kind
	// Digits is the precision of a Decimal, and Scale is its number of fractional digits. If Digits is 0, both are
	// unconstrained.
	Digits, Scale int
	// Element is the type of an Array's elements, each of which may be NULL.
	Element *Type
	// Shape is the structure of a JSON value, or nil if it is unknown. It does not affect Equal and String.
	Shape *Shape
}

// Kind is a type without its parameters, such as precision or element type.
type Kind uint8

// The kinds of types.
const (
	Bool Kind = 1 + iota
	Int16
	Int32
	Int64
	Float32
	Float64
	Decimal   // an exact decimal number
	Text      // a UTF-8 string
	Bytes     // a binary string
	UUID      // 16 bytes
	Date      // a calendar date
	TimeOfDay // a time without a date
	Timestamp // a timestamp without time zone
	Instant   // a timestamp with time zone: an absolute point in time
	Interval  // months, days and a duration, which are separate because their lengths vary
	Array     // elements of one type
	JSON      // any JSON value
)

// kinds has their names in PostgreSQL.
var kinds = [...]string{Bool: "boolean", Int16: "smallint", Int32: "integer", Int64: "bigint", Float32: "real", Float64: "double precision",
	Decimal: "numeric", Text: "text", Bytes: "bytea", UUID: "uuid", Date: "date", TimeOfDay: "time", Timestamp: "timestamp", Instant: "timestamptz",
	Interval: "interval", Array: "array", JSON: "jsonb"}

// String returns the PostgreSQL name of the kind, such as "bigint".
func (k Kind) String() string {
	if k == 0 || int(k) >= len(kinds) {
		return fmt.Sprintf("kind(%d)", uint8(k))
	}
	return kinds[k]
}

// Of returns the type of this kind without parameters.
func (k Kind) Of() Type { return Type{Kind: k} }

// ArrayOf returns the type of arrays of t.
func ArrayOf(t Type) Type { return Type{Kind: Array, Element: &t} }

// String formats the type as PostgreSQL does, as in "numeric(12,2)" or "bigint[]".
func (t Type) String() string {
	switch {
	case t.Kind == Decimal && t.Digits > 0:
		return fmt.Sprintf("numeric(%d,%d)", t.Digits, t.Scale)
	case t.Kind == Array && t.Element != nil:
		return t.Element.String() + "[]"
	}
	return t.Kind.String()
}

// Equal reports whether two types have the same values.
func (t Type) Equal(other Type) bool {
	if t.Element != nil && other.Element != nil && !t.Element.Equal(*other.Element) {
		return false
	}
	return t.Kind == other.Kind && t.Digits == other.Digits && t.Scale == other.Scale && (t.Element == nil) == (other.Element == nil)
}

func (t Type) validate() error {
	switch {
	case t.Kind == 0 || int(t.Kind) >= len(kinds):
		return errors.New("it has no type")
	case (t.Kind == Array) != (t.Element != nil):
		return errors.New("an array must have an element type, and other types must not")
	case t.Kind != Decimal && (t.Digits != 0 || t.Scale != 0):
		return fmt.Errorf("type %s has neither precision nor scale", t.Kind)
	case t.Digits < 0 || t.Scale < 0 || t.Scale > t.Digits:
		return fmt.Errorf("precision %d with scale %d is not valid", t.Digits, t.Scale)
	case t.Element != nil:
		return t.Element.validate()
	}
	return nil
}

// Find returns the index of the column with exactly this name or, failing that, of the column that matches
// case-insensitively. It returns -1 if there is no match, or more than one.
func (s *Schema) Find(name string) int {
	found := -1
	for i := range s.Columns {
		switch c := s.Columns[i].Name; {
		case c == name:
			return i
		case !strings.EqualFold(c, name):
		case found >= 0:
			found = len(s.Columns)
		default:
			found = i
		}
	}
	if found == len(s.Columns) {
		return -1
	}
	return found
}

// Names returns the column names.
func (s *Schema) Names() []string {
	names := make([]string, len(s.Columns))
	for i := range s.Columns {
		names[i] = s.Columns[i].Name
	}
	return names
}

// String formats the schema like a SQL table definition, as in (id bigint not null, name text, primary key (id)).
func (s *Schema) String() string {
	var parts []string
	for _, c := range s.Columns {
		part := c.Name + " " + c.Type.String()
		if !c.Optional {
			part += " not null"
		}
		parts = append(parts, part)
	}
	if len(s.Key) > 0 {
		parts = append(parts, "primary key ("+strings.Join(s.Key, ", ")+")")
	}
	if s.Time != "" {
		parts = append(parts, "event time "+s.Time)
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

// Validate rejects an invalid schema, with an error that names the column.
func (s *Schema) Validate() error {
	if len(s.Columns) == 0 {
		return errors.New("table: a schema without columns")
	}
	names := s.Names()
	for i, c := range s.Columns {
		if c.Name == "" {
			return fmt.Errorf("table: column %d has no name", i+1)
		}
		if slices.Contains(names[:i], c.Name) {
			return fmt.Errorf("table: two columns are named %q", c.Name)
		}
		if err := c.Type.validate(); err != nil {
			return fmt.Errorf("table: column %q: %w", c.Name, err)
		}
	}
	for _, k := range s.Key {
		switch i := slices.Index(names, k); {
		case i < 0:
			return fmt.Errorf("table: the key column %q does not exist; the columns are %q", k, names)
		case s.Columns[i].Optional:
			return fmt.Errorf("table: the column %q is part of the key, so it cannot be nullable", k)
		}
	}
	if s.Time == "" {
		return nil
	}
	i := slices.Index(names, s.Time)
	if i < 0 {
		return fmt.Errorf("table: the event-time column %q does not exist; the columns are %q", s.Time, names)
	}
	if k := s.Columns[i].Type.Kind; k != Instant && k != Timestamp {
		return fmt.Errorf("table: the event-time column %q has type %s, but must be a timestamp", s.Time, s.Columns[i].Type)
	}
	return nil
}

// UniqueNames returns the columns with a suffix on each repeated name, as in sum, sum_1 and sum_2.
func UniqueNames(columns []Column) []Column {
	const reserved = -1
	next := make(map[string]int, len(columns)) // the next suffix of each name that has been seen
	for _, c := range columns {
		next[c.Name] = reserved
	}
	columns = slices.Clone(columns)
	for i, c := range columns {
		repeated := next[c.Name] != reserved
		for repeated && next[columns[i].Name] != 0 {
			columns[i].Name = fmt.Sprintf("%s_%d", c.Name, next[c.Name])
			next[c.Name]++
		}
		next[columns[i].Name] = 1
	}
	return columns
}
