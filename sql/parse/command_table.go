package parse

import (
	"slices"
	"strings"
)

// IsStorageParameter reports whether an option only tunes how PostgreSQL stores a table.
func (o Option) IsStorageParameter() bool {
	key := strings.TrimPrefix(o.Key, "toast.")
	return strings.HasPrefix(key, "autovacuum_") || key == "oids" && o.Value == "false" || slices.Contains([]string{"fillfactor",
		"toast_tuple_target", "parallel_workers", "vacuum_index_cleanup", "vacuum_truncate", "log_autovacuum_min_duration",
		"user_catalog_table", "deduplicate_items"}, key)
}

// HasConnector reports whether CREATE TABLE defines a table with a connector in a database.
func (t *CreateTable) HasConnector() bool {
	own := []string{"retention", "row-retention", "scan.watermark.max-future"}
	return t.Like != nil || slices.ContainsFunc(t.Options, func(o Option) bool { return !slices.Contains(own, o.Key) && !o.IsStorageParameter() })
}

// likeElement parses PostgreSQL's LIKE, which stands among the columns.
func (p *parser) likeElement() *TableLike {
	l := &TableLike{Place: p.position(), Table: p.path("the name of a table")}
	for p.oneOf("including", "excluding") {
		rule := p.label("INCLUDING")
		if !p.oneOf("all", "comments", "compression", "constraints", "defaults", "generated", "identity", "indexes", "statistics", "storage") {
			p.unexpected("ALL, COMMENTS, DEFAULTS, IDENTITY or INDEXES")
		}
		l.Rules = append(l.Rules, [2]string{rule, p.label("ALL")})
	}
	return l
}

// addConstraint parses what follows ADD if that is a table constraint.
func (p *parser) addConstraint(a *Alter) {
	if p.take("constraint") {
		p.name("the constraint's name")
	}
	if !p.takeAll("primary", "key") {
		p.failUnsupported(p.tok, "remove it: the only constraints are PRIMARY KEY and NOT NULL", "is not supported as a constraint")
	} else if p.tok.is("using") {
		p.failUnsupported(p.tok, "list the columns", "is not supported for a primary key")
	}
	a.Action = "add primary key"
	a.Key = p.names("the name of a column")
	if p.take("with") {
		a.Options = p.utilityOptions()
	}
}

// alterColumn parses what follows ALTER TABLE name ALTER.
func (p *parser) alterColumn(a *Alter) {
	p.take("column")
	a.ColumnName = p.name("the name of a column")
	switch {
	case p.takeAll("set", "default"):
		a.Action = "set default"
		a.Value = p.expr()
	case p.takeAll("drop", "default"):
		a.Action = "set default"
	case p.take("restart"):
		a.Action = "restart"
		if p.take("with") || p.tok.kind == number {
			a.Value = p.expr()
		}
	default:
		p.failUnsupported(p.tok, "use SET DEFAULT, DROP DEFAULT or RESTART, or create a new table and copy the rows", "is not supported in ALTER COLUMN")
	}
}
