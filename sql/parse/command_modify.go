package parse

import "slices"

// modify parses INSERT, UPDATE or DELETE.
func (p *parser) modify() *Modify {
	m := &Modify{Place: p.position(), Verb: p.tok.value}
	p.advance()
	switch m.Verb {
	case "insert":
		p.expect("into")
	case "delete":
		p.expect("from")
	}
	p.take("only")
	m.Target = &Table{Place: p.position(), Name: p.path("the name of a table")}
	if p.take("as") || m.Verb != "insert" && p.tok.isName() && !p.oneOf("set", "returning") {
		m.Target.Alias.Name = p.name("a name for the table")
	}
	switch m.Verb {
	case "insert":
		p.insertRows(m)
	case "update":
		m.Set = p.assignments()
		if p.take("from") {
			m.From = list(p, p.from)
		}
	case "delete":
		if p.take("using") {
			m.From = list(p, p.from)
		}
	}
	if m.Verb != "insert" && p.take("where") {
		m.Where = p.expr()
	}
	if p.take("returning") {
		m.Returning = p.selectList()
	}
	return m
}

func (p *parser) insertRows(m *Modify) {
	if p.tok.is("(") && !p.queryFollows() {
		m.Columns = p.names("the name of a column")
	}
	if m.Overriding = p.takeAll("overriding", "system"); m.Overriding {
		p.expect("value")
	} else if p.tok.is("overriding") {
		p.failUnsupported(p.ahead, "omit the identity column", "is not supported after OVERRIDING")
	}
	switch at := p.position(); {
	case p.takeAll("default", "values"):
		m.Columns = []string{}
		m.Rows = [][]Expr{{}}
	case p.take("values"):
		m.Rows = list(p, func() []Expr {
			p.terms = 0 // The rows are evaluated separately, so their number needs no limit.
			p.expect("(")
			defer p.expect(")")
			return list(p, p.exprOrDefault)
		})
		if p.oneOf("order", "limit", "offset", "union", "except", "intersect") {
			p.fail(Errorf(at, "values", "is not supported with further clauses").Instead("write SELECT * FROM (VALUES …) v").WithState("0A000"))
		}
	default:
		m.Query = p.query()
	}
	if at := p.position(); p.takeAll("on", "conflict") {
		m.Conflict = &Conflict{Place: at}
		if p.tok.is("(") {
			m.Conflict.Columns = p.names("the name of a column")
		} else if p.takeAll("on", "constraint") {
			p.name("the name of the primary key")
		}
		p.expect("do")
		if !p.take("nothing") {
			p.expect("update")
			m.Conflict.Set = p.assignments()
			if p.take("where") {
				m.Conflict.Where = p.expr()
			}
		}
	}
}

func (p *parser) exprOrDefault() Expr {
	if p.take("default") {
		return nil
	}
	return p.expr()
}

// assignments parses SET column = value, (column, …) = (value, …), ….
func (p *parser) assignments() []Item {
	p.expect("set")
	return slices.Concat(list(p, func() (items []Item) {
		if !p.tok.is("(") {
			name := p.name("the name of a column")
			p.expect("=")
			return []Item{{Name: name, Expr: p.exprOrDefault()}}
		}
		names := p.names("the name of a column")
		p.expect("=")
		p.take("row")
		p.expect("(")
		for i, name := range names {
			if i > 0 {
				p.expect(",")
			}
			items = append(items, Item{Name: name, Expr: p.exprOrDefault()})
		}
		p.expect(")")
		return items
	})...)
}

// copyCommand parses what follows COPY in a database.
func (p *parser) copyCommand(at Place) Command {
	c := &CopyStream{Place: at}
	if p.take("(") {
		c.Query = p.queryOrSubscribe()
		p.expect(")")
	} else {
		c.Table = p.path("the name of a table")
		if p.tok.is("(") {
			c.Columns = p.names("the name of a column")
		}
	}
	if c.In = c.Query == nil && p.takeAll("from", "stdin"); !c.In && !p.takeAll("to", "stdout") {
		q, ok := c.Query.(*Query)
		if c.Query == nil {
			q = SelectColumns(&Table{Place: at, Name: c.Table}, c.Columns)
		} else if !ok {
			p.unexpected("TO STDOUT")
		}
		return p.copyTarget(&Copy{Place: at, Query: q})
	}
	p.take("with")
	if p.tok.is("(") {
		c.Options = p.utilityOptions()
		return c
	}
	for p.tok.kind == word { // the syntax before PostgreSQL 9.0
		o := Option{Place: p.position(), Key: p.label("an option"), Value: "true"}
		switch o.Key {
		case "csv", "binary":
			o.Key, o.Value = "format", o.Key
		case "delimiter", "null", "quote", "escape":
			p.take("as")
			o.Value = p.optionValue()
		}
		c.Options = append(c.Options, o)
	}
	return c
}

// SelectColumns returns the query of some columns of a table, or of all if there are no names.
func SelectColumns(from From, names []string) *Query {
	q := SelectAll(from)
	if s := q.Body.(*Select); names != nil {
		s.Items = nil
		for _, name := range names {
			s.Items = append(s.Items, Item{Expr: &Name{Place: q.Place, Parts: []string{name}}})
		}
	}
	return q
}
