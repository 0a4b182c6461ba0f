package parse

import (
	"slices"
	"strings"
)

// from parses a table and its joins.
func (p *parser) from() From {
	left := p.relation()
	for joins := 0; ; joins++ {
		j := &Join{Place: p.position(), Kind: "inner", Left: left, Natural: p.take("natural")}
		j.Nearest = p.asofFollows() && p.take("asof")
		switch {
		case p.tok.is("left") || p.tok.is("right") || p.tok.is("full"):
			j.Kind = p.tok.value
			p.advance()
			p.take("outer")
		case p.tok.is("cross"):
			j.Kind = "cross"
			p.advance()
		default:
			if !p.take("inner") && !p.tok.is("join") {
				if j.Natural {
					p.unexpected("JOIN")
				}
				return left
			}
		}
		if joins > MaxDepth {
			p.tooComplex("join fewer tables", "joins more than %d tables", MaxDepth)
		}
		p.expect("join")
		j.Right = p.relation()
		switch {
		case j.Kind == "cross" || j.Natural:
		case p.take("on"):
			j.On = p.expr()
		case p.take("using"):
			j.Using = p.names("the name of a column")
		default:
			p.unexpected("ON with a condition, or CROSS JOIN if there is none")
		}
		left = j
	}
}

// relation parses one table reference.
func (p *parser) relation() From {
	defer p.enter()()
	f := p.primaryRelation()
	if p.take("tablesample") {
		f = p.sample(f)
	}
	if p.pivotFollows() {
		f = p.pivot(f)
	}
	if p.matchFollows() {
		f = p.matchRecognize(f)
	}
	return f
}

func (p *parser) primaryRelation() From {
	at := p.tok.Place
	lateral := p.take("lateral")
	if p.qualifiedCallFollows() {
		p.functionSchema()
	} else if p.ahead.isName() {
		p.take("only") // No table has descendants.
	}
	switch {
	case p.tok.is("(") && !lateral && !p.queryFollows():
		p.advance()
		f := p.from()
		p.expect(")")
		return f
	case p.take("("):
		d := &Derived{Place: at, Lateral: lateral, Query: p.query()}
		p.expect(")")
		d.Alias = p.alias()
		return d
	case p.tok.is("table") && p.ahead.is("("):
		p.advance()
		p.advance()
		f := p.function()
		p.expect(")")
		f.Alias = p.alias()
		return f
	case p.startsFiles():
		t := p.files()
		t.Alias = p.alias()
		return t
	case p.tok.isName() && p.ahead.is("("):
		f := p.function()
		f.Numbered = p.takeAll("with", "ordinality")
		f.Alias = p.alias()
		return f
	}
	t := p.reference("the name of a table, or a file path in single quotes")
	t.Options = p.optionsHint()
	if p.takeAll("for", "system_time") {
		p.expect("as")
		p.expect("of")
		t.AsOf = p.expr()
	}
	t.Alias = p.alias()
	t.Options = append(t.Options, p.optionsHint()...)
	return t
}

// queryFollows reports whether a query follows the current parenthesis.
func (p *parser) queryFollows() bool {
	if p.ahead.is("pivot") {
		inside := parser{lexer: p.lexer, ahead: p.ahead}
		inside.advance()
		return inside.startsPivot()
	}
	return p.ahead.is("select") || p.ahead.is("with") || p.ahead.is("values") || p.ahead.is("(") && p.queryWithin()
}

// queryWithin reports whether two parentheses open a query, and not a join or an expression that starts with one.
func (p *parser) queryWithin() bool {
	l := p.lexer // a copy, to look ahead
	t, err := l.next()
	open := 1
	for ; err == nil && t.is("(") && open <= MaxDepth; t, err = l.next() {
		open++
	}
	if err != nil || !t.is("select") && !t.is("with") && !t.is("values") {
		return false
	}
	// Each of the opening parentheses must enclose a query, so only a part of a query may follow where it is closed.
	for least := open; err == nil && open > 0 && t.kind != end; {
		if t.is("(") {
			open++
		} else if t.is(")") {
			open--
		}
		if t, err = l.next(); open < least && t.kind != end && !t.is(")") &&
			!slices.ContainsFunc([]string{"union", "except", "intersect", "order", "limit", "offset", "fetch"}, t.is) {
			return false
		}
		least = min(least, open)
	}
	return err == nil
}

// qualifyFollows reports whether the word qualify begins a clause. It is not reserved, so it may be an alias.
func (p *parser) qualifyFollows() bool {
	return p.tok.is("qualify") && (p.ahead.isName() || p.ahead.kind == number || p.ahead.kind == text ||
		slices.ContainsFunc([]string{"(", "-", "+", "~", "not", "case", "cast", "exists", "true", "false", "null", "interval", "array", "row"}, p.ahead.is))
}

func (p *parser) alias() (a Alias) {
	if p.take("as") {
		a.Name = p.name("a name for the table")
	} else if p.tok.isName() && !p.qualifyFollows() && !p.pivotFollows() && !p.matchFollows() && !p.endsCommandQuery() {
		// A name cannot follow an alias, so the alias is probably a misspelt keyword.
		for _, w := range []string{"where", "group", "order", "limit", "join", "having", "union"} {
			if p.tok.kind == word && isNearMiss(p.tok.value, w) && (p.ahead.isName() || p.ahead.kind == number || p.ahead.kind == text) {
				p.unexpected(strings.ToUpper(w))
			}
		}
		a.Name = p.name("a name")
	}
	if a.Name != "" && p.tok.is("(") {
		a.Columns = p.names("the name of a column")
	}
	return a
}

// function reads a table function: TUMBLE(TABLE bids, DESCRIPTOR(at), INTERVAL '10' SECOND).
func (p *parser) function() *Function {
	f := &Function{Place: p.position(), Name: p.name("the name of a table function")}
	p.expect("(")
	if p.take(")") {
		return f
	}
	var by []string // TABLE name PARTITION BY column
	f.Args = list(p, func() (a Arg) {
		if p.tok.isName() && p.ahead.is("=>") {
			a.Name = p.tok.value
			p.advance()
			p.advance()
		}
		switch {
		case p.take("table"):
			switch at := p.tok.Place; {
			case p.take("("):
				a.Table = &Derived{Place: at, Query: p.query()}
				p.expect(")")
			case p.startsFiles():
				a.Table = p.files()
			default:
				a.Table = p.reference("the name of a table")
			}
			if p.takeAll("partition", "by") {
				by = p.oneOrMoreNames()
			}
		case p.tok.is("descriptor") && p.ahead.is("("):
			p.advance()
			a.Columns = p.names("the name of a column")
		default:
			a.Expr = p.expr()
		}
		return a
	})
	p.expect(")")
	p.referToWindowTable(f)
	if by != nil {
		f.Args = append(f.Args, Arg{Name: "partition", Columns: by})
	}
	return f
}
