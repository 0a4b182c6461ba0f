package parse

// Pivot is a table with a column for each value of an expression: table PIVOT (aggregates FOR on IN (values)).
type Pivot struct {
	Place
	Input      From
	Aggregates []Item
	On         Expr
	// Values is nil if they are taken from the data, and GroupBy if all other columns are the grouping keys.
	Values  []Item
	GroupBy []string
	Alias
}

func (p *parser) startsPivot() bool {
	return p.tok.is("pivot") && (p.ahead.isName() && !p.ahead.is("at") || p.ahead.kind == text || p.ahead.is("("))
}

// pivotQuery parses DuckDB's form: PIVOT table ON column [IN (values)] [USING aggregates] [GROUP BY columns].
func (p *parser) pivotQuery() Body {
	v := &Pivot{Place: p.tok.Place, Aggregates: []Item{{Expr: &Call{Place: p.tok.Place, Name: "count", Star: true}}}}
	p.advance()
	v.Input = p.relation()
	p.expect("on")
	p.pivotValues(v)
	if p.take("using") {
		v.Aggregates = list(p, p.namedExpr)
	}
	p.pivotKeys(v)
	return SelectAll(v).Body
}

// pivotFollows reports whether PIVOT (aggregate( follows, and not the alias pivot with a list of columns.
func (p *parser) pivotFollows() bool {
	if !p.tok.is("pivot") || !p.ahead.is("(") {
		return false
	}
	l := p.lexer // a copy, to look ahead
	_, _ = l.next()
	t, err := l.next()
	return err == nil && !t.is(",") && !t.is(")")
}

// pivot parses the clause that follows a table.
func (p *parser) pivot(input From) From {
	v := &Pivot{Place: p.tok.Place, Input: input}
	p.advance()
	p.advance()
	v.Aggregates = list(p, p.namedExpr)
	p.expect("for")
	p.pivotValues(v)
	p.pivotKeys(v)
	p.expect(")")
	v.Alias = p.alias()
	return v
}

func (p *parser) pivotValues(v *Pivot) {
	v.On = p.exprAbove(bindsIn)
	if p.take("in") {
		p.expect("(")
		v.Values = list(p, p.namedExpr)
		p.expect(")")
	} else if p.tok.is(",") {
		p.failUnsupported(p.tok, "combine the columns in one expression, such as a || '_' || b", "is not supported here")
	}
}

func (p *parser) pivotKeys(v *Pivot) {
	if p.takeAll("group", "by") {
		v.GroupBy = list(p, func() string { return p.name("the name of a column") })
	}
}

func (p *parser) namedExpr() Item {
	i := Item{Expr: p.expr()}
	if p.take("as") {
		i.Name = p.label("a name for the column")
	}
	return i
}

func (v *Pivot) print(p *printer) {
	if _, nested := v.Input.(*Pivot); nested || isJoin(v.Input) {
		p.write("(", v.Input, ")")
	} else {
		p.write(v.Input)
	}
	p.write(" pivot (")
	p.items(v.Aggregates)
	p.write(" for ")
	p.inner(v.On)
	if v.Values != nil {
		p.write(" in (")
		p.items(v.Values)
		p.write(")")
	}
	p.write(iff(v.GroupBy != nil, " group by "))
	each(p, v.GroupBy, func(name string) { p.write(quote(name)) })
	p.write(")", &v.Alias)
}

func isJoin(f From) bool {
	_, ok := f.(*Join)
	return ok
}
