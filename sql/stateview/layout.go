// Package stateview shows the keyed state of SQL operators as columns, for weir state and the HTTP API.
//
// Operators store keys and rows in the encoding of package rowenc, which is not self-describing. The graph builder
// therefore attaches a [Layout] to each state in the job graph. Executors report it, and checkpoints contain it, so a
// reader needs neither the script nor its tables. docs/format/sql-state.md specifies the layout.
package stateview

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/table"
)

// Layout describes the keys and values of one state.
type Layout struct {
	Keys []Column `json:"keys"`
	// Marked indicates that a key starts with a byte that is 1 for any key that a user can look up.
	Marked bool `json:"marked,omitempty"`
	// Form says how an entry holds rows with Columns.
	Form    Form     `json:"form,omitempty"`
	Columns []Column `json:"columns,omitempty"`
	// Order says what surrounds a row in a multiset.
	Order Order `json:"order,omitempty"`
}

// Form is the way in which a state's entries hold rows.
type Form string

// The forms. The values of a state without a form are shown as they are stored.
const (
	Group   Form = "group"   // a struct whose first field has the display key, the emitted row and the accumulators
	Row     Form = "row"     // one row
	Rows    Form = "rows"    // a list of rows
	Block   Form = "block"   // length-prefixed rows, alone or in the first field of a struct
	Counted Form = "counted" // the map key is a row, and the value its count
	Page    Form = "page"    // a page of package ordered
	Indexed Form = "indexed" // an entry of package rows
)

// Order is the sort prefix of the rows in a multiset.
type Order string

// The orders. Without one, a value is only a row.
const (
	ByTime Order = "time" // 8 bytes of event time, then the row
	ByRank Order = "rank" // a sort key, the row, and the length of the sort key

	BySlice Order = "slice" // no row, but the start of a slice, the number of its part, a display key and accumulators
)

// Column is a column of a key or a row.
type Column struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
	// Function and Argument describe an aggregate whose accumulator is stored inline. Argument is nil for count(*).
	Function string `json:"function,omitempty"`
	Argument *Type  `json:"argument,omitempty"`
}

// Type is a table.Type whose kind is stored by name.
type Type struct {
	Kind    string `json:"kind"`
	Digits  int    `json:"digits,omitempty"`
	Scale   int    `json:"scale,omitempty"`
	Element *Type  `json:"element,omitempty"`
}

// TypeOf converts a type.
func TypeOf(t table.Type) *Type {
	out := &Type{Kind: t.Kind.String(), Digits: t.Digits, Scale: t.Scale}
	if t.Element != nil {
		out.Element = TypeOf(*t.Element)
	}
	return out
}

// resolve returns the type, with the kind 0 if this release does not know it.
func (t *Type) resolve() table.Type {
	out := table.Type{Digits: t.Digits, Scale: t.Scale}
	for k := table.Bool; k <= table.JSON; k++ {
		if k.String() == t.Kind {
			out.Kind = k
		}
	}
	if t.Element != nil {
		element := t.Element.resolve()
		out.Element = &element
	}
	if (out.Kind == table.Array) != (out.Element != nil && out.Element.Kind != 0) {
		out.Kind = 0
	}
	return out
}

// ColumnsOf converts columns. A name that occurs again gets a suffix, so that it can be the key of a JSON object.
func ColumnsOf(columns []table.Column) []Column {
	out := make([]Column, len(columns))
	taken := map[string]int{}
	for i, c := range columns {
		name := c.Name
		for taken[name] > 0 {
			taken[c.Name]++
			name = fmt.Sprintf("%s_%d", c.Name, taken[c.Name])
		}
		taken[name]++
		out[i] = Column{Name: name, Type: *TypeOf(c.Type)}
	}
	return out
}

// String returns the layout as it is stored in a graph.State.
func (l Layout) String() string {
	text, _ := json.Marshal(l) // Strings and numbers can always be encoded.
	return string(text)
}

// Parse reads a stored layout.
func Parse(text string) (*Layout, error) {
	l := &Layout{}
	if err := json.Unmarshal([]byte(text), l); err != nil {
		return nil, fmt.Errorf("reading the layout of a SQL state: %w", err)
	}
	if !slices.Contains([]Form{"", Group, Row, Rows, Block, Counted, Page, Indexed}, l.Form) ||
		!slices.Contains([]Order{"", ByTime, ByRank, BySlice}, l.Order) {
		return nil, fmt.Errorf("the layout of a SQL state has the unknown form %q or order %q", l.Form, l.Order)
	}
	for _, c := range slices.Concat(l.Keys, l.Columns) {
		if c.Type.resolve().Kind == 0 {
			return nil, fmt.Errorf("column %q of a SQL state has the unknown type %q", c.Name, c.Type.Kind)
		}
	}
	return l, nil
}

// Describe replaces the types in info with the layout's columns.
func (l *Layout) Describe(info *api.StateInfo) {
	info.Key = describe(l.Keys)
	switch row := describe(l.Columns); l.Form {
	case Group, Row:
		info.Value = row
	case Rows, Block:
		info.Value = "[]" + row
	case Counted:
		info.MapKey = row
	case Indexed:
		info.MapKey = "{slice bigint, order text}"
		info.Value = "{row " + row + ", count bigint}"
	case Page:
		info.Value = "[]{row " + row + ", count bigint}"
	}
}

func describe(columns []Column) string {
	parts := make([]string, len(columns))
	for i, c := range columns {
		parts[i] = c.Name + " " + c.Type.resolve().String()
	}
	return "{" + strings.Join(parts, ", ") + "}"
}
