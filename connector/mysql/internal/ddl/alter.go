package ddl

import (
	"fmt"
	"maps"
	"slices"
)

// alteration applies the clauses of one ALTER TABLE to a definition.
type alteration struct {
	parser
	*Definition
	captured Captured
	// shadow is true for the table that an online schema change tool fills. These tools copy with INSERT IGNORE, which
	// adjusts invalid values and omits the rows that violate a constraint.
	shadow   bool
	findings []Finding
	// all indicates that captured follows the changes of the columns, which are collected in columns.
	all     bool
	columns []ColumnChange
}

func (a *alteration) report(effect Effect, format string, args ...any) {
	a.findings = append(a.findings, Finding{Effect: effect, Reason: fmt.Sprintf(format, args...)})
}

// alterTable handles what follows ALTER TABLE.
func (e *execution) alterTable(p tokens, ignore bool) {
	p.acceptCondition()
	name := p.table(e.database)
	p = p.until("PARTITION", "BY") // Repartitioning fails if a row fits no partition.
	p = p.until("REMOVE", "PARTITIONING")
	var clauses []tokens
	var renames []rename
	for _, c := range splitClauses(p) {
		rest := c
		e.noteRename(name, c)
		switch {
		case rest.accept("RENAME") && !rest.peek().is("COLUMN", "INDEX", "KEY"):
			rest.acceptAny("TO", "AS", "=")
			renames = append(renames, rename{name, rest.table(e.database)})
			continue
		case c.peek().is("EXCHANGE", "CONVERT") && c.has("TABLE") && c.has("PARTITION"):
			rest.until("TABLE")
			rest.next()
			e.replace(rest.table(e.database), "it exchanged the table's rows with a partition of another table")
		}
		clauses = append(clauses, c)
	}
	for _, t := range e.Tables {
		a := alteration{parser: e.parser, Definition: t.Definition, captured: t.Captured, all: t.AllColumns}
		if !e.same(name, t.Name) {
			a.Definition = e.shadowOf(t, name)
			a.shadow = true
			a.all = false
			if a.Definition == nil {
				continue
			}
		}
		if ignore {
			a.report(RowsReplaced, "ALTER IGNORE deletes the rows that violate a constraint")
		}
		a.apply(clauses)
		for _, c := range a.columns {
			c.Table = t.Name
			e.Columns = append(e.Columns, c)
		}
		for _, f := range a.findings {
			recorded := slices.ContainsFunc(a.Hazards, func(h Finding) bool { return h.Effect == f.Effect })
			if !a.shadow {
				f.Table = t.Name
				e.Findings = append(e.Findings, f)
			} else if !recorded && f.Effect != ColumnDropped { // The job may no longer read the column at the cut-over.
				a.Hazards = append(a.Hazards, f)
			}
		}
	}
	e.rename(renames)
}

func (e *execution) noteRename(table Name, clause tokens) {
	if !clause.accept("CHANGE") && !clause.accept("RENAME", "COLUMN") {
		return
	}
	clause.accept("COLUMN")
	clause.acceptCondition()
	from := clause.lower()
	clause.accept("TO")
	if to := clause.lower(); to != from {
		e.Renamed = append(e.Renamed, ColumnChange{Table: table, From: from, To: to})
	}
}

// splitClauses splits an ALTER TABLE at its commas, except those within a list of partitions or sort keys.
func splitClauses(p tokens) (clauses []tokens) {
	ordering := false
	for len(p) > 0 {
		if len(p) > 1 && p[0].kind == word && p[1].is("PARTITION") { // A partition command is the last clause.
			return append(clauses, p)
		}
		c := p.until(",")
		p.accept(",")
		sortKey := ordering && (len(c) == 1 || len(c) == 2 && c[1].is("ASC", "DESC"))
		if ordering = sortKey || c.peek().is("ORDER"); !ordering {
			clauses = append(clauses, c)
		}
	}
	return clauses
}

func (a *alteration) apply(clauses []tokens) {
	// The new default character set applies to all column definitions, and a conversion follows them.
	engine := a.Engine
	cascade := a.Cascade
	converted := false
	var others []tokens
	for _, c := range clauses {
		if c.accept("CONVERT", "TO") {
			converted = true
		}
		for a.option(&c) {
			continue
		}
		if len(c) > 0 {
			others = append(others, c)
		}
	}
	if a.Engine != engine && a.Engine != "innodb" {
		a.report(ValuesChanged, "it moved the table to the storage engine %s, which may not keep all rows", a.Engine)
	}
	a.Cascade = ""
	for _, c := range others {
		if !a.clause(c) {
			a.report(ValuesChanged, "the effect of its clause %q on the rows is unknown", c[:min(len(c), 3)].canonical())
		}
	}
	if a.Cascade == "" {
		a.Cascade = cascade
	} else {
		a.report(CascadeAdded, "it added a foreign key that deletes or updates the table's rows")
	}
	if converted {
		a.convert()
	}
}

// clause applies a clause that is not a table option, and reports whether it is known.
func (a *alteration) clause(p tokens) bool {
	if len(p) > 1 && p[1].is("PARTITION") || p.peek().is("DISCARD", "IMPORT", "CONVERT") {
		return a.partitionCommand(p)
	}
	switch {
	case p.accept("ADD"):
		return a.add(p)
	case p.accept("DROP"):
		return a.drop(p)
	case p.accept("MODIFY"):
		p.accept("COLUMN")
		p.acceptCondition()
		name := p.lower()
		a.modify(name, p)
	case p.accept("CHANGE"):
		p.accept("COLUMN")
		p.acceptCondition()
		from, to := p.lower(), p.lower()
		a.renameColumn(from, to)
		a.modify(to, p)
	case p.accept("RENAME", "COLUMN"):
		p.acceptCondition()
		from := p.lower()
		p.accept("TO")
		a.renameColumn(from, p.lower())
	case p.accept("RENAME"): // an index
		p.next()
		p.acceptCondition()
		from := p.lower()
		p.accept("TO")
		parts := a.Unique[from]
		delete(a.Unique, from)
		a.addUnique(p.lower(), parts)
	case p.accept("ALTER"): // a default, the visibility of a column or an index, or the enforcement of a constraint
	default:
		return p.acceptAny("FORCE", "SECONDARY_LOAD", "SECONDARY_UNLOAD") || p.accept("ENABLE", "KEYS") || p.accept("DISABLE", "KEYS") ||
			p.accept("WITH", "VALIDATION") || p.accept("WITHOUT", "VALIDATION") || p.accept("UPGRADE", "PARTITIONING")
	}
	return true
}

func (a *alteration) partitionCommand(p tokens) bool {
	switch command := p.next(); {
	case command.is("ADD", "COALESCE", "REBUILD", "OPTIMIZE", "ANALYZE", "CHECK", "REPAIR") && p.accept("PARTITION"):
	case command.is("REORGANIZE") && p.accept("PARTITION"):
		// The server verifies that new RANGE partitions cover the old ones, but it does not verify LIST partitions.
		p.until("INTO")
		p.next()
		partitions := p.group().list()
		if slices.ContainsFunc(partitions, func(d tokens) bool { return d.has("VALUES", "IN") }) &&
			!slices.ContainsFunc(partitions, func(d tokens) bool { return d.has("DEFAULT") }) {
			a.report(RowsReplaced, "reorganising LIST partitions deletes the rows whose values are no longer listed")
		}
	default:
		a.report(RowsReplaced, "it removed or replaced the rows of a partition or tablespace")
	}
	return true
}

func (a *alteration) add(p tokens) bool {
	if p.accept("SYSTEM", "VERSIONING") { // From then on, the binlog records a DELETE as an update.
		return false
	}
	p.accept("COLUMN")
	conditional := p.acceptCondition()
	elements := []tokens{p}
	if p.peek().is("(") {
		elements = p.group().list()
	}
	for _, e := range elements {
		if a.shadow && (e.has("CHECK") || e.has("REFERENCES")) {
			a.report(RowsReplaced, "the copy omits the rows that violate the new constraint")
		}
		if isConstraint(e) {
			for _, name := range a.addConstraint(e) {
				to := a.Columns[name]
				to.NotNull = true
				a.change(name, to)
			}
			continue
		}
		name := e.lower()
		_, known := a.Columns[name]
		if known && conditional {
			continue
		}
		a.addInlineConstraints(name, e)
		if a.all && !known {
			c := a.column(e, a.Definition)
			filled := c.NotNull || c.AutoIncrement || c.Generated != "" || e.has("DEFAULT") && !e.has("DEFAULT", "NULL")
			// Without explicit_defaults_for_timestamp, the server makes it NOT NULL.
			filled = filled || c.Type == "timestamp" && !e.has("NULL")
			a.captured[name], a.columns, conditional = Use{}, append(a.columns, ColumnChange{To: name, Filled: filled}), false
		}
		if _, ok := a.captured[name]; !ok {
			continue
		}
		if known || a.shadow {
			a.report(ValuesChanged, "it set the values of the added column %q", name)
		}
		if !conditional {
			a.setColumn(name, a.column(e, a.Definition))
		}
	}
	return true
}

func (a *alteration) drop(p tokens) bool {
	switch {
	case p.accept("SYSTEM", "VERSIONING"):
		return false
	case p.accept("FOREIGN", "KEY"), p.accept("CHECK"), p.accept("PERIOD", "FOR"), p.accept("PERIOD", "IF"):
	case p.accept("PRIMARY", "KEY"):
		delete(a.Unique, "primary")
	case p.acceptAny("INDEX", "KEY", "CONSTRAINT"):
		p.acceptCondition()
		delete(a.Unique, p.lower())
	default:
		p.accept("COLUMN")
		p.acceptCondition()
		name := p.lower()
		if _, ok := a.captured[name]; ok {
			a.report(ColumnDropped, "it dropped the column %q", name)
			delete(a.Columns, name)
			if a.all {
				delete(a.captured, name)
				a.columns = append(a.columns, ColumnChange{From: name})
			}
		} else {
			a.checkGenerated(name, false)
		}
	}
	return true
}

func (a *alteration) renameColumn(from, to string) {
	_, lost := a.captured[from]
	_, replaced := a.captured[to]
	switch {
	case from == to || !lost && !replaced:
	case !a.all:
		a.report(ColumnRenamed, "it renamed the column %q to %q", from, to)
	case replaced: // The clauses of a statement apply at once.
		a.report(ValuesChanged, "it gave the column %q the name of the column %q", from, to)
	default:
		if c, known := a.Columns[from]; known {
			a.setColumn(to, c)
		}
		delete(a.Columns, from)
		delete(a.captured, from)
		a.captured[to], a.columns = Use{}, append(a.columns, ColumnChange{From: from, To: to})
	}
}

func (a *alteration) modify(name string, p tokens) {
	a.addInlineConstraints(name, p)
	to := a.column(p, a.Definition)
	if _, ok := a.captured[name]; !ok {
		a.checkGenerated(name, true)
		if to.Type != "int" || to.Length < 8 { // The previous type is unknown, so only BIGINT is wide enough for a key.
			a.checkKey(name)
		}
	}
	a.change(name, to)
}

// checkKey reports a column of a shadow table's unique index whose values may have become equal.
func (a *alteration) checkKey(column string) {
	if a.shadow && slices.Contains(a.keyColumns(), column) {
		a.report(RowsReplaced, "the copy omits the rows that the new type or collation of the column %q makes duplicates", column)
	}
}

// checkGenerated reports the captured generated columns that may depend on a column whose type is not tracked. The
// dependency of a modified column may be indirect, through another generated column.
func (a *alteration) checkGenerated(input string, indirect bool) {
	for _, name := range slices.Sorted(maps.Keys(a.Columns)) {
		expression, _ := tokenize(a.Columns[name].Generated, 0, false)
		for i, t := range expression {
			_, tracked := a.captured[t.text]
			isColumn := t.kind == word && (t.text[0] < '0' || t.text[0] > '9') && !expression[i+1:].peek().is("(")
			if isColumn && (t.text == input || indirect && !tracked) {
				a.report(ValuesChanged, "it may have changed the values of the generated column %q", name)
				break
			}
		}
	}
}

// change gives a column a new definition, if it is captured.
func (a *alteration) change(name string, to Column) {
	use, ok := a.captured[name]
	if !ok {
		return
	}
	from, known := a.Columns[name]
	c := conversion{from, to, a.mode&Strict != 0 && !a.shadow, use.AsText}
	switch why := c.hazard(); {
	case !known:
		a.report(ValuesChanged, "it changed the column %q, whose previous definition the job's checkpoint does not record", name)
		a.findings[len(a.findings)-1].Column = name
	case why != "":
		a.report(ValuesChanged, "it may have changed the values of the column %q, because %s", name, why)
		a.findings[len(a.findings)-1].Column = name
	case !c.keepsEquality():
		a.checkKey(name)
	}
	if to.Type != "" {
		a.setColumn(name, to)
	}
}

// convert applies CONVERT TO CHARACTER SET.
func (a *alteration) convert() {
	for _, name := range slices.Sorted(slices.Values(a.keyColumns())) {
		if _, ok := a.captured[name]; !ok {
			a.checkKey(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.captured)) {
		to, known := a.Columns[name]
		if known && (!to.isString() || to.Charset == binaryCharset) {
			continue
		}
		if to.Type == "text" && to.Length < 4 && to.Charset != a.Charset && maxCharacterBytes(a.Charset) > 1 {
			to.Length++ // The server chooses the next larger type.
		}
		to.Charset, to.Collation = a.Charset, a.Collation
		a.change(name, to)
	}
}
