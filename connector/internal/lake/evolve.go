package lake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Evolving is a table that SQL reads and whose schema can be changed.
type Evolving struct {
	*Defined
	Change func(ctx context.Context, changes []evolve.Change) error
}

var _ evolve.Table = Evolving{}

// Alter implements [evolve.Table]. The schema of the receiver stays the one with which it was opened.
func (t Evolving) Alter(ctx context.Context, changes []evolve.Change) error {
	return t.Change(ctx, changes)
}

// Columns is the schema of a table while it is being altered. Its errors complete the sentence "the table cannot take the change:".
type Columns interface {
	// Find returns the table's spelling of a column's name, or "".
	Find(name string) string
	// Holds reports whether a column has a type.
	Holds(name string, t table.Type) bool
	Add(c table.Column) error
	Drop(name string) error
	Rename(from, to string) error
	Widen(name string, to table.Type) error
}

// AlteredProperty is the table property that identifies the last list of changes that altered the schema: a checksum of the list, a
// space, and the number of such lists.
const AlteredProperty = "weir.altered"

// Alter applies the changes of columns. last is the value of [AlteredProperty]. Alter returns its new value, or "" if the schema
// is unchanged.
//
// A list that has been applied is recognised by its result. That is not enough for a list that gives a column's name to another
// column, because the table may have the same names before and after it; the property decides then.
func Alter(kind, name string, columns Columns, changes []evolve.Change, last string) (altered string, _ error) {
	sum := xxh3.HashString(fmt.Sprint(changes))
	count := 0
	var lastSum uint64
	_, _ = fmt.Sscanf(last, "%x %d", &lastSum, &count) // They are 0 without the property.
	if holds, reuses := resultHolds(columns, changes); holds && (!reuses || sum == lastSum) {
		return "", nil
	}
	for _, c := range changes {
		changed, err := alter(columns, c)
		if err != nil {
			return "", Refused(kind, name, c, err)
		}
		if changed {
			altered = strconv.FormatUint(sum, 16) + " " + strconv.Itoa(count+1)
		}
	}
	return altered, nil
}

// Refused returns the error for a change that a table cannot take.
func Refused(kind, name string, c evolve.Change, reason error) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("%s: the table %s cannot take the change %s: %w", kind, name, c, reason)}
}

// Truncates reports whether one of the changes removes all rows.
func Truncates(changes []evolve.Change) bool {
	return slices.ContainsFunc(changes, func(c evolve.Change) bool { return c.Kind == evolve.Truncate })
}

// resultHolds reports whether the columns are as the changes leave them, and whether the changes reuse a name that they have freed.
func resultHolds(columns Columns, changes []evolve.Change) (holds, reuses bool) {
	type outcome struct {
		exists bool
		typ    *table.Type // nil if any will do
	}
	names := map[string]outcome{}
	for _, c := range changes {
		next := outcome{true, &c.Column.Type}
		switch c.Kind {
		case evolve.AddColumn, evolve.AlterType:
		case evolve.DropColumn:
			next = outcome{}
		case evolve.RenameColumn:
			next.typ = names[c.From].typ
			names[c.From] = outcome{}
		case evolve.Truncate:
			continue
		default:
			return false, false
		}
		was, mentioned := names[c.Column.Name]
		names[c.Column.Name] = next
		reuses = reuses || mentioned && !was.exists && next.exists
	}
	for name, o := range names {
		if found := columns.Find(name); (found != "") != o.exists || o.typ != nil && !columns.Holds(found, *o.typ) {
			return false, reuses
		}
	}
	return true, reuses
}

// alter applies one change, unless the columns already have its effect.
func alter(columns Columns, c evolve.Change) (changed bool, _ error) {
	name := columns.Find(c.Column.Name)
	switch from := columns.Find(c.From); {
	case c.Kind == evolve.Truncate:
		return false, nil
	case c.Kind < evolve.AddColumn || c.Kind > evolve.Truncate:
		return false, errors.ErrUnsupported
	case c.Column.Name == "":
		return false, errors.New("the column has no name")
	case c.Kind == evolve.AddColumn && name == "":
		return true, columns.Add(c.Column)
	case c.Kind == evolve.AddColumn && !columns.Holds(name, c.Column.Type):
		return false, fmt.Errorf("it already has the column %q, with another type", name)
	case c.Kind == evolve.DropColumn && name != "":
		return true, columns.Drop(name)
	case c.Kind == evolve.RenameColumn && from == "" && name == "":
		return false, fmt.Errorf("it has no column %q", c.From)
	case c.Kind == evolve.RenameColumn && from != "" && name != "" && name != from:
		return false, fmt.Errorf("it already has the column %q; drop or rename that one first", name)
	case c.Kind == evolve.RenameColumn && from != "" && from != c.Column.Name:
		return true, columns.Rename(from, c.Column.Name)
	case c.Kind == evolve.AlterType && name == "":
		return false, fmt.Errorf("it has no column %q", c.Column.Name)
	case c.Kind == evolve.AlterType && !columns.Holds(name, c.Column.Type):
		return true, columns.Widen(name, c.Column.Type)
	}
	return false, nil
}
