package replica

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/table"
)

// derive returns the table that the target is to have for a definition. old is nil for a new table. backfill indicates that a
// column was replaced, because the target cannot widen it, or that it is no longer excluded.
func (j *Job) derive(old *Table, d *Definition) (next *Table, backfill bool) {
	if old == nil {
		old = &Table{Source: d.Name, Target: j.targetName(d.Name)}
	}
	d = j.withOwnColumns(d)
	t := *old
	t.Dialect = d.Dialect
	t.Server = d.Server
	t.Columns = nil
	t.Key = nil
	t.Retired = slices.Clone(old.Retired)
	t.Excluded = nil
	for _, was := range old.Columns {
		at := slices.IndexFunc(d.Columns, func(c Column) bool { return c.ID == was.From })
		if at < 0 {
			if j.SchemaChanges == Lenient {
				t.Retired = append(t.Retired, was.Name)
			}
			continue
		}
		if j.Excludes(d.Name, d.Columns[at].Name) {
			continue
		}
		c := j.stored(d, d.Columns[at])
		c.ID = was.ID
		if was.As != c.As ||
			!was.Type.Equal(c.Type) && (!j.Target.Widens(was.Type, c.Type) || slices.Contains(d.Key, at) && !keepsText(was.Type, c.Type)) {
			backfill = true
			continue
		}
		t.Columns = append(t.Columns, c)
	}
	find := func(source Column) int {
		return slices.IndexFunc(t.Columns, func(c Column) bool { return c.From == source.ID })
	}
	for _, source := range d.Columns {
		if j.Excludes(d.Name, source.Name) {
			t.Excluded = append(t.Excluded, source.ID)
		} else if find(source) < 0 {
			backfill = backfill || slices.Contains(old.Excluded, source.ID) || source.ID == softDeleteID
			c := j.stored(d, source)
			t.LastID++
			c.ID = t.LastID
			t.Columns = append(t.Columns, c)
		}
		t.Retired = slices.DeleteFunc(t.Retired, func(name string) bool { return strings.EqualFold(name, source.Name) })
	}
	for _, at := range d.Key {
		t.Key = append(t.Key, find(d.Columns[at]))
	}
	return &t, backfill
}

// Alteration is the difference between two definitions of a table. As in MySQL's ALTER TABLE, its parts apply at once: the
// names in Drop and From are those before it.
type Alteration struct {
	Drop   []string
	Modify []Modification
	Add    []Column
	// Reset has the columns that get another type, and NULL in all rows. Unlike Drop and Add, that keeps their indexes and grants.
	Reset []Column
	// ReusesName indicates that a column gets the name of another one, so that the table's columns do not show whether the
	// alteration has been applied. Any other alteration may be repeated.
	ReusesName bool
}

// Modification renames a column, widens it, or both.
type Modification struct{ From, To Column }

// Renames reports whether the name changes.
func (m Modification) Renames() bool { return m.From.Name != m.To.Name }

// Empty reports whether nothing changes.
func (a *Alteration) Empty() bool { return len(a.Drop)+len(a.Modify)+len(a.Add)+len(a.Reset) == 0 }

// alteration returns what turns one definition into a later one.
func alteration(before, after *Table) (a Alteration) {
	drop := func(name string) {
		if !slices.Contains(after.Retired, name) {
			a.Drop = append(a.Drop, name)
		}
	}
	for _, name := range before.Retired {
		drop(name)
	}
	for _, c := range before.Columns {
		if at := after.index(c.ID); at < 0 {
			drop(c.Name)
		} else if !sameColumn(c, after.Columns[at]) {
			a.Modify = append(a.Modify, Modification{c, after.Columns[at]})
		}
	}
	for _, c := range after.Columns {
		if before.index(c.ID) < 0 {
			a.Add = append(a.Add, c)
		}
	}
	return a
}

// within omits the parts that an administrator has already applied to a table with the given columns.
func (a *Alteration) within(names []string) {
	has := func(name string) bool { return slices.Contains(names, name) }
	freed := func(name string) bool {
		return slices.Contains(a.Drop, name) || slices.ContainsFunc(a.Modify, func(m Modification) bool { return m.From.Name == name })
	}
	a.ReusesName = slices.ContainsFunc(a.Add, func(c Column) bool { return freed(c.Name) }) ||
		slices.ContainsFunc(a.Modify, func(m Modification) bool { return m.Renames() && freed(m.To.Name) })
	a.Add = slices.DeleteFunc(a.Add, func(c Column) bool { return has(c.Name) && !freed(c.Name) })
	for i, m := range a.Modify {
		if !has(m.From.Name) && has(m.To.Name) && !freed(m.To.Name) {
			a.Modify[i].From.Name = m.To.Name
		}
	}
	a.Drop = slices.DeleteFunc(a.Drop, func(name string) bool { return !has(name) })
}

// onto adapts the alteration to a table of a database. It returns the user's columns that have the name of an added column. They
// get that column's type unless they are unlimited text, because their own type might round its values.
func (a *Alteration) onto(e *Existing) (taken []string) {
	added := slices.Clone(a.Add)
	a.within(e.Columns)
	for _, c := range added {
		if slices.Contains(e.Replicated, c.Name) || slices.ContainsFunc(a.Add, func(missing Column) bool { return missing.ID == c.ID }) {
			continue
		}
		taken = append(taken, c.Name)
		if !holdsExactly(e.typeOf(c.Name), "text") {
			a.Modify = append(a.Modify, Modification{From: Column{ID: c.ID, Name: c.Name}, To: c})
		}
	}
	a.inPlace()
	return taken
}

// inPlace resets the columns that would be dropped and added again.
func (a *Alteration) inPlace() {
	a.Add = slices.DeleteFunc(a.Add, func(c Column) bool {
		at := slices.Index(a.Drop, c.Name)
		if at >= 0 {
			a.Drop = slices.Delete(a.Drop, at, at+1)
			a.Reset = append(a.Reset, c)
		}
		return at >= 0
	})
}

// Steps returns the alteration, except for Reset, as changes that apply one after the other.
func (a *Alteration) Steps() (steps []evolve.Change) {
	add := func(kind evolve.Kind, name string, of table.Type, from string) {
		steps = append(steps, evolve.Change{Kind: kind, Column: table.Column{Name: name, Type: of, Optional: true}, From: from})
	}
	for _, name := range a.Drop {
		add(evolve.DropColumn, name, table.Type{}, "")
	}
	var second []Modification // those whose new name is still in use
	for _, m := range a.Modify {
		if !m.Renames() {
			continue
		}
		if slices.ContainsFunc(a.Modify, func(o Modification) bool { return o.From.Name == m.To.Name }) {
			temporary := "weir_column_" + strconv.Itoa(m.To.ID)
			add(evolve.RenameColumn, temporary, m.From.Type, m.From.Name)
			m.From.Name = temporary
			second = append(second, m)
		} else {
			add(evolve.RenameColumn, m.To.Name, m.From.Type, m.From.Name)
		}
	}
	for _, m := range second {
		add(evolve.RenameColumn, m.To.Name, m.From.Type, m.From.Name)
	}
	for _, m := range a.Modify {
		if !m.From.Type.Equal(m.To.Type) || m.From.Native != m.To.Native {
			add(evolve.AlterType, m.To.Name, m.To.Type, "")
		}
	}
	for _, c := range a.Add {
		add(evolve.AddColumn, c.Name, c.Type, "")
	}
	return steps
}

// describeChange says how the source has changed a table, for messages.
func describeChange(before, after *Table) string {
	was, now := *before, *after
	was.Retired, now.Retired = nil, nil
	a := alteration(&was, &now)
	var parts []string
	for _, name := range a.Drop {
		if !slices.ContainsFunc(a.Add, func(c Column) bool { return c.Name == name }) {
			parts = append(parts, fmt.Sprintf("column %q was dropped", name))
		}
	}
	for _, m := range a.Modify {
		if m.Renames() {
			parts = append(parts, fmt.Sprintf("column %q was renamed to %q", m.From.Name, m.To.Name))
		} else {
			parts = append(parts, fmt.Sprintf("column %q was widened", m.To.Name))
		}
	}
	for _, c := range a.Add {
		if slices.Contains(a.Drop, c.Name) {
			parts = append(parts, fmt.Sprintf("column %q was converted or replaced", c.Name))
		} else {
			parts = append(parts, fmt.Sprintf("column %q was added", c.Name))
		}
	}
	if !before.sameKey(after) {
		parts = append(parts, "the key was changed")
	}
	return strings.Join(parts, ", ")
}
