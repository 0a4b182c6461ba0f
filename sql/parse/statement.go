package parse

import (
	"slices"
	"strings"
)

func (p *parser) statement() Statement {
	at := p.tok.Place
	switch {
	case p.take("copy"):
		return p.copyTo(at)
	case p.take("replicate"):
		return p.replicate(at)
	case p.take("summarize"):
		return &Summarize{at, p.queryOrTable()}
	case p.startsQuery():
		return p.query()
	case p.tok.is("create"):
		return p.create()
	case p.startsStatementSet():
		return p.statementSet()
	case p.tok.is("set"):
		return p.set()
	case p.tok.is("reset"):
		return p.reset()
	case p.take("insert"):
		p.expect("into")
		i := &Insert{Place: at, Table: p.path("the name of a table")}
		if p.tok.is("(") && !p.queryFollows() {
			i.Columns = p.names("the name of a column")
		}
		i.Query = p.query()
		return i
	case p.take("describe") || p.take("desc"):
		if p.startsQuery() {
			return &Describe{Place: at, Query: p.query()}
		}
		return &Describe{Place: at, Table: p.namedTable()}
	case p.take("update"):
		c := &Change{Place: at, Table: p.path("the name of a table")}
		p.expect("set")
		c.Set = list(p, func() Item {
			i := Item{Name: p.name("the name of a column")}
			p.expect("=")
			i.Expr = p.expr()
			return i
		})
		if p.take("where") {
			c.Where = p.expr()
		}
		return c
	case p.take("delete"):
		p.expect("from")
		c := &Change{Place: at, Table: p.path("the name of a table")}
		if p.take("where") {
			c.Where = p.expr()
		}
		return c
	case p.take("drop"):
		p.rejectWithoutDatabase(databaseKinds...)
		d := &Drop{Place: at, View: p.tok.is("view"), Catalog: p.tok.is("catalog")}
		if !d.View && !d.Catalog && !p.tok.is("table") {
			p.unexpected("TABLE, VIEW or CATALOG")
		}
		p.advance()
		if d.IfExists = p.tok.is("if"); d.IfExists {
			p.advance()
			p.expect("exists")
		}
		d.Name = p.path("the name of a table")
		return d
	case p.takeAll("show", "columns"):
		if !p.take("in") {
			p.expect("from")
		}
		return &Describe{Place: at, Table: p.namedTable()}
	case p.take("show"):
		p.rejectWithoutDatabase("streams", "jobs", "sources", "sinks", "materialized", "views", "create")
		p.expect("tables")
		return &ShowTables{at}
	case p.take("explain"):
		defer p.enter()()
		analyze := p.take("analyze") || p.take("analyse")
		if p.tok.is("explain") {
			p.unexpected("a query")
		}
		return &Explain{at, analyze, p.statement()}
	}
	p.rejectWithoutDatabase("truncate", "begin", "commit", "rollback", "alter", "subscribe", "refresh", "verify")
	if p.tok.is("merge") {
		p.failUnsupported(p.tok, "what can be written is SELECT, INSERT INTO, UPDATE, DELETE, CREATE and DROP of a TABLE or a VIEW, "+
			"COPY, REPLICATE, DESCRIBE, SUMMARIZE, SHOW TABLES, EXPLAIN, SET and EXECUTE STATEMENT SET", "is not supported")
	}
	p.unexpected("SELECT, INSERT, CREATE, DROP, DESCRIBE, SHOW or EXPLAIN")
	return nil
}

// databaseKinds are the first words of the kinds of objects that only a database has.
var databaseKinds = []string{"materialized", "source", "sink", "index", "secret", "schema", "database", "job"}

// rejectWithoutDatabase fails if the current token is one of some words that only a database accepts.
func (p *parser) rejectWithoutDatabase(words ...string) {
	if p.oneOf(words...) {
		p.failUnsupported(p.tok, "run the statement in a database, with weir sql --database weir or a PostgreSQL client",
			"is not supported without a database")
	}
}

func (p *parser) create() Statement {
	at := p.tok.Place
	p.advance()
	replace := p.takeAll("or", "replace")
	temporary := p.take("temporary") || p.take("temp")
	if p.take("view") {
		v := &CreateView{Place: at, Replace: replace, Temporary: temporary, IfNotExists: p.ifNotExists(),
			Name: p.path("a name for the view")}
		if p.tok.is("(") {
			v.Columns = p.names("the name of a column")
		}
		p.expect("as")
		v.Query = p.query()
		return v
	}
	p.rejectWithoutDatabase(databaseKinds...)
	if !replace && !temporary && p.take("catalog") {
		c := &CreateCatalog{Place: at, IfNotExists: p.ifNotExists(), Name: p.name("a name for the catalog")}
		p.expect("with")
		c.Options = p.tableOptions()
		return c
	}
	if replace || !p.tok.is("table") {
		p.unexpected("TABLE, VIEW or CATALOG")
	}
	p.advance()
	t := &CreateTable{Place: at, Temporary: temporary, IfNotExists: p.ifNotExists(), Name: p.path("a name for the table")}
	return p.tableDefinition(t)
}

// tableDefinition parses what follows the name in CREATE TABLE.
func (p *parser) tableDefinition(t *CreateTable) *CreateTable {
	if p.take("(") {
		list(p, func() bool { p.tableElement(t); return true })
		p.expect(")")
	}
	t.AppendOnly = p.database != nil && p.takeAll("append", "only")
	if p.tok.is("comment") && p.ahead.kind == text {
		p.advance()
		p.advance()
	}
	if o := (Option{Place: p.tok.Place, Key: "partition-by"}); p.takeAll("partitioned", "by") {
		o.Value = strings.Join(p.names("the name of a column"), ", ")
		t.Options = append(t.Options, o)
		if !p.tok.is("with") {
			p.unexpected("WITH (connector = '…')")
		}
	}
	if p.take("as") {
		t.Query = p.query()
		return t
	}
	if len(t.Columns) > 0 && (p.tok.kind == end || p.tok.is(";")) {
		return t // a table in memory
	}
	if p.tok.is("like") { // The options are not nil, because the table has a connector.
		t.Options = []Option{}
		t.Like = p.tableLike()
		return t
	}
	if !p.tok.is("with") {
		p.unexpected("WITH (connector = '…')")
	}
	p.advance()
	t.Options = append(t.Options, p.tableOptions()...)
	if p.take("as") {
		t.Query = p.query()
	} else if p.tok.is("like") {
		t.Like = p.tableLike()
	}
	return t
}

// tableOptions parses ('key' = 'value', …).
func (p *parser) tableOptions() []Option {
	p.expect("(")
	all := list(p, func() Option {
		o := Option{Place: p.tok.Place, Key: p.tok.value}
		if p.tok.kind == text || p.tok.is("table") {
			p.advance()
		} else {
			o.Key = strings.Join(p.path("the name of an option"), ".")
		}
		p.expect("=")
		if p.tok.kind == quoted || p.tok.kind == word && !p.oneOf("true", "false") && (p.database == nil || !o.IsStorageParameter()) {
			p.unexpected("a string in single quotes")
		}
		o.Value = p.optionValue()
		return o
	})
	p.expect(")")
	return all
}

func (p *parser) tableLike() *TableLike {
	p.expect("like")
	l := &TableLike{Place: p.tok.Place}
	l.Table = p.path("the name of a table")
	if !p.take("(") {
		return l
	}
	keyword := func(all ...string) string {
		i := slices.IndexFunc(all, p.take)
		if i < 0 {
			p.unexpected(strings.ToUpper(strings.Join(all, ", ")))
		}
		return all[i]
	}
	for ; !p.take(")"); p.take(",") {
		l.Rules = append(l.Rules, [2]string{keyword("including", "excluding", "overwriting"),
			keyword("all", "constraints", "generated", "metadata", "options", "partitions", "watermarks")})
	}
	return l
}

func (p *parser) ifNotExists() bool {
	if !p.takeAll("if", "not") {
		return false
	}
	p.expect("exists")
	return true
}

// tableElement parses a column definition or a table constraint.
func (p *parser) tableElement(t *CreateTable) {
	at := p.tok.Place
	if p.take("constraint") {
		p.name("the constraint's name")
		if !p.tok.is("primary") {
			p.unexpected("PRIMARY KEY")
		}
	}
	switch {
	case p.takeAll("watermark", "for"):
		if t.Watermark != nil {
			p.failAt(p.tok, "remove one of them", "defines a second watermark")
		}
		t.Watermark = &Watermark{Place: at, Column: p.name("the name of a column")}
		p.expect("as")
		t.Watermark.As = p.expr()
		return
	case p.database != nil && p.take("like"):
		t.Columns = append(t.Columns, ColumnDefinition{Place: at, Like: p.likeElement()})
		return
	case p.takeAll("primary", "key"):
		p.key(t, at, p.names("the name of a column"))
		return
	case p.tok.is("unique") || p.tok.is("check") || p.tok.is("foreign"):
		p.failUnsupported(p.tok, "remove it", "is not supported, because it would not be enforced")
	}
	written := p.tok
	c := ColumnDefinition{Place: at, Name: p.name("the name of a column")}
	if written.kind == word && written.raw != c.Name {
		c.Written = written.raw
	}
	if p.take("as") {
		c.As = p.expr()
	} else {
		c.Type = p.typ()
		if p.take("metadata") {
			c.From = c.Name
			if p.take("from") {
				if p.tok.kind != text {
					p.unexpected("a string in single quotes")
				}
				c.From = p.tok.value
				p.advance()
			}
			c.Virtual = p.take("virtual")
		}
	}
	for {
		switch {
		case p.takeAll("not", "null"):
			c.NotNull = true
		case p.take("null"):
		case p.takeAll("primary", "key"):
			p.key(t, at, []string{c.Name})
		case p.tok.is("comment") && p.ahead.kind == text:
			p.advance()
			p.advance()
		case p.database != nil && p.columnConstraint(&c):
		case p.tok.is("default") || p.tok.is("references") || p.tok.is("unique") || p.tok.is("check"):
			p.failUnsupported(p.tok, "remove it", "is not supported")
		default:
			t.Columns = append(t.Columns, c)
			return
		}
	}
}

func (p *parser) key(t *CreateTable, at Place, columns []string) {
	if p.tok.is("not") && p.ahead.is("enforced") {
		p.advance()
		p.advance()
	}
	if t.Key != nil {
		p.fail(Errorf(at, "", "the table has two primary keys").Instead("remove one of them"))
	}
	t.Key = columns
}
