package ddl

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxNameLength is the maximum number of characters in a table name.
const maxNameLength = 64

// IsShadow reports whether a name is one that gh-ost or pt-online-schema-change gives to its altered copy of a table.
func (s Server) IsShadow(name, table string) bool {
	if s.FoldCase {
		name, table = strings.ToLower(name), strings.ToLower(table)
	}
	base, ok := strings.CutSuffix(name, "_gho")
	if !ok {
		base, ok = strings.CutSuffix(name, "_new")
	}
	if !ok || !strings.HasPrefix(base, "_") {
		return false
	}
	if prefix, ok := strings.CutSuffix(base, table); ok { // pt-online-schema-change adds underscores until the name is free.
		return prefix != "" && strings.Trim(prefix, "_") == ""
	}
	return utf8.RuneCountInString(name) == maxNameLength && strings.HasPrefix(table, base[1:]) // gh-ost shortens the name.
}

// shadowKey returns the key in Table.Shadows for a name, or "" if it is not the name of a shadow table of t.
func (s Server) shadowKey(t *Table, n Name) string {
	switch {
	case !s.equal(n.Database, t.Name.Database) || !s.IsShadow(n.Table, t.Name.Table):
		return ""
	case s.FoldCase:
		return strings.ToLower(n.Table)
	}
	return n.Table
}

func (s Server) shadowOf(t *Table, n Name) *Definition { return t.Shadows[s.shadowKey(t, n)] }

// AddShadow records the definition of a shadow table of t. It ignores other tables.
func (s Server) AddShadow(t *Table, n Name, d *Definition) {
	if key := s.shadowKey(t, n); key != "" {
		if t.Shadows == nil {
			t.Shadows = map[string]*Definition{}
		}
		t.Shadows[key] = d
	}
}

// Written records that a table has received rows. It reports whether that changes a definition.
func (t *Tracker) Written(n Name) (changed bool) {
	for _, table := range t.Tables {
		if d := t.shadowOf(table, n); d != nil && d.Empty {
			d.Empty, changed = false, true
		}
	}
	return changed
}

// HasShadows reports whether an online schema change is in progress.
func (t *Tracker) HasShadows() bool {
	return slices.ContainsFunc(t.Tables, func(t *Table) bool { return len(t.Shadows) > 0 })
}

// recogniseTool notices gh-ost's comment and the triggers of pt-online-schema-change. They distinguish the migration of
// an empty table from a swap that empties a table.
func (t *Tracker) recogniseTool(s Statement, all tokens) {
	if t.HasShadows() && (strings.Contains(s.Text, "/* gh-ost */") || all.peek().is("CREATE") && all.has("TRIGGER")) {
		for _, n := range all.names(s.Database) {
			t.Written(n)
		}
	}
}

type rename struct{ from, to Name }

// renameTable handles what follows RENAME TABLE.
func (e *execution) renameTable(p tokens) {
	p.acceptCondition()
	var renames []rename
	for _, pair := range p.list() {
		from := pair.table(e.database)
		pair.accept("TO")
		renames = append(renames, rename{from, pair.table(e.database)})
	}
	e.rename(renames)
}

// rename applies the renames of one statement, which the server performs in order and atomically.
func (e *execution) rename(renames []rename) {
	for _, t := range e.Tables {
		// origin is the previous name of the table that now has the captured name; destination is the converse.
		origin := t.Name
		destination := t.Name
		vacant := false
		for _, r := range slices.Backward(renames) {
			if e.same(r.to, origin) {
				origin = r.from
			} else if e.same(r.from, origin) {
				vacant = true
				break
			}
		}
		for _, r := range renames {
			if e.same(r.from, destination) {
				destination = r.to
			}
		}
		switch shadow := e.shadowOf(t, origin); {
		case vacant && len(t.Shadows) > 0 && strings.HasPrefix(destination.Table, "_") && strings.HasSuffix(destination.Table, "_del"):
			e.report(t, CutOver, "gh-ost began a two-step cut-over")
		case vacant:
			e.reportReplaced(t, fmt.Sprintf("it renamed the table to %v, whose changes are not captured", destination))
		case e.same(origin, t.Name):
		case shadow != nil && !shadow.Empty:
			e.cutOver(t, shadow, origin)
		default:
			e.reportReplaced(t, fmt.Sprintf("it replaced the table with %v, whose rows were not captured", origin))
		}
		for _, r := range renames {
			delete(t.Shadows, e.shadowKey(t, r.from))
		}
	}
}

// cutOver replaces a table with its shadow table, which is assumed to hold a copy of every row.
func (e *execution) cutOver(t *Table, shadow *Definition, name Name) {
	a := alteration{parser: e.parser, Definition: t.Definition, captured: t.Captured, shadow: true, findings: shadow.Hazards}
	for _, column := range slices.Sorted(maps.Keys(t.Captured)) {
		if to, ok := shadow.Columns[column]; ok {
			a.change(column, to)
		} else {
			a.report(ColumnDropped, "the copy lacks the column %q", column)
		}
	}
	for _, index := range slices.Sorted(maps.Keys(shadow.Unique)) {
		if !t.Definition.guarantees(shadow.Unique[index]) {
			a.report(RowsReplaced, "the copy omits the rows that violate the new unique index %q", index)
		}
	}
	if shadow.Cascade != "" {
		a.report(CascadeAdded, "the copy has a foreign key that deletes or updates its rows")
	}
	for _, f := range a.findings {
		e.report(t, f.Effect, fmt.Sprintf("it completed an online schema change with the copy %v, and %s", name, f.Reason))
	}
	e.report(t, CutOver, fmt.Sprintf("an online schema change replaced the table with its copy %v", name))
	t.Definition = shadow
	shadow.Hazards = nil
}
