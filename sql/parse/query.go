package parse

import (
	"slices"
	"strings"
)

// query reads WITH … SELECT … ORDER BY … LIMIT ….
func (p *parser) query() *Query {
	defer p.enter()()
	return p.queryAfterWith(p.withClause())
}

// withClause returns a query that has only its WITH clause, which may be absent.
func (p *parser) withClause() *Query {
	q := &Query{Place: p.tok.Place}
	if p.take("with") {
		q.Recursive = p.ahead.isName() && p.take("recursive")
		q.With = list(p, func() With {
			w := With{Place: p.position(), Name: p.name("a name")}
			if p.tok.is("(") {
				w.Columns = p.names("the name of a column")
			}
			p.expect("as")
			_ = p.take("materialized") || p.takeAll("not", "materialized") // The planner decides.
			p.expect("(")
			if p.oneOf("insert", "update", "delete") {
				p.failAt(p.tok, "run it as a statement of its own in the same transaction", "is not supported in WITH")
			}
			w.Query = p.query()
			p.expect(")")
			return w
		})
	}
	return q
}

func (p *parser) queryAfterWith(q *Query) *Query {
	q.Body = p.setOperation(0)
	if p.takeAll("order", "by") {
		q.OrderBy = p.orderBy()
	}
	for {
		switch {
		case p.tok.is("limit") && q.Limit == nil:
			p.advance()
			if p.take("all") {
				continue
			}
			q.Limit = p.rowCount()
			if p.tok.is(",") {
				p.failAt(p.tok, "write LIMIT rows OFFSET rows", "is not expected here")
			}
		case p.tok.is("offset") && q.Offset == nil:
			p.advance()
			q.Offset = p.rowCount()
			_ = p.take("rows") || p.take("row")
		case p.tok.is("fetch") && q.Limit == nil:
			p.advance()
			if !p.take("first") {
				p.expect("next")
			}
			q.Limit = &Number{p.tok.Place, "1"}
			if !p.tok.is("row") && !p.tok.is("rows") {
				q.Limit = p.rowCount()
			}
			if !p.take("rows") {
				p.expect("row")
			}
			if ties := p.tok; !p.takeAll("with", "ties") {
				p.expect("only")
			} else {
				q.WithTies = true
				if q.OrderBy == nil {
					p.failAt(ties, "add ORDER BY", "begins WITH TIES, which needs an order")
				}
			}
		case p.lockingFollows():
			p.locking(q)
		default:
			return q
		}
	}
}

func (p *parser) orderBy() []Order {
	return list(p, func() Order {
		o := Order{Expr: p.expr()}
		if !p.take("asc") {
			o.Descending = p.take("desc")
		}
		if p.tok.is("nulls") {
			p.advance()
			o.Nulls = p.tok.value
			if !p.take("first") && !p.take("last") {
				p.unexpected("FIRST or LAST")
			}
		}
		return o
	})
}

// setOperation parses queries joined by UNION, EXCEPT and INTERSECT, which has the higher precedence.
func (p *parser) setOperation(least int) Body {
	left := p.body()
	for branches, runs := 1, 0; ; branches++ {
		binds := 1
		switch {
		case p.tok.is("intersect"):
			binds = 2
		case !p.tok.is("union") && !p.tok.is("except"):
			return left
		}
		if binds <= least {
			return left
		}
		if branches == maxBranches {
			p.tooComplex("use VALUES for constants, or a pattern in the path for files", "combines more than %d queries", maxBranches)
		} else if runs > MaxDepth {
			p.tooComplex("use fewer, or the same kind of UNION throughout", "is nested more than %d set operations deep", MaxDepth)
		}
		c := &Combined{Place: p.tok.Place, Kind: p.tok.value, Left: left}
		p.advance()
		if c.All = p.take("all"); !c.All {
			p.take("distinct")
		}
		if !c.Continues() {
			runs++
		}
		c.Right = p.setOperation(binds)
		left = c
	}
}

func (p *parser) body() Body {
	at := p.tok.Place
	switch {
	case p.take("("):
		q := p.query()
		p.expect(")")
		return q
	case p.take("values"):
		return &Values{at, list(p, func() []Expr {
			p.expect("(")
			row := list(p, p.expr)
			p.expect(")")
			return row
		})}
	case p.tok.is("table") && p.ahead.isName():
		p.advance()
		t := p.reference("a table")
		return &Select{Place: at, Items: []Item{{Expr: &Star{Place: at}}}, From: []From{t}}
	case p.startsPivot():
		return p.pivotQuery()
	case !p.tok.is("select"):
		p.unexpected("SELECT")
	}
	return p.selectClause()
}

func (p *parser) selectClause() *Select {
	s := &Select{Place: p.tok.Place}
	p.advance()
	s.TTL = p.ttlHints()
	if p.tok.is("top") && p.ahead.kind == number {
		p.failAt(p.tok, "write LIMIT at the end of the query", "is not PostgreSQL syntax")
	}
	if !p.take("all") {
		s.Distinct = p.take("distinct")
	}
	if s.Distinct && p.take("on") {
		p.expect("(")
		s.On = list(p, p.expr)
		p.expect(")")
	}
	if !p.tok.is("from") {
		s.Items = p.selectList()
	} else if s.Distinct || p.database == nil && p.depth <= 2 { // Outside a database, a result without columns is a mistake.
		p.unexpected("* or the columns")
	}
	if p.tok.is("into") {
		p.failAt(p.tok, "write CREATE TABLE name AS SELECT …", "is not supported in SELECT")
	}
	p.clauses(s)
	return s
}

func (p *parser) selectList() []Item {
	return list(p, func() Item {
		i := Item{}
		if at := p.tok.Place; p.take("*") {
			i.Expr = &Star{Place: at}
		} else {
			i.Expr = p.expr()
		}
		if star, ok := i.Expr.(*Star); ok && (p.ahead.is("(") || p.ahead.isName()) && p.take("exclude") {
			star.Exclude = p.oneOrMoreNames()
		}
		if p.take("as") {
			i.Name = p.label("a name for the column")
		} else if p.tok.isName() && !p.qualifyFollows() && !p.endsCommandQuery() {
			if p.tok.kind == word && isNearMiss(p.tok.value, "from") && (p.ahead.isName() || p.ahead.kind == text) {
				p.unexpected("FROM")
			}
			i.Name = p.name("a name")
		} else if p.tok.kind == text {
			p.failAt(p.tok, "write AS and a name, in double quotes or without quotes",
				"is a string, and the name of the column is expected")
		}
		return i
	})
}

// oneOrMoreNames parses the name of a column, or several in parentheses.
func (p *parser) oneOrMoreNames() []string {
	if p.tok.is("(") {
		return p.names("the name of a column")
	}
	return []string{p.name("the name of a column")}
}

// clauses parses what follows the SELECT list.
func (p *parser) clauses(s *Select) {
	if p.take("from") {
		s.From = list(p, p.from)
	}
	p.usingSample(s)
	if p.take("where") {
		s.Where = p.expr()
	}
	if p.takeAll("group", "by") {
		if s.GroupAll = p.take("all"); !s.GroupAll {
			s.GroupBy = list(p, p.group)
		}
	}
	if p.take("having") {
		s.Having = p.expr()
	}
	if p.take("window") {
		s.Windows = list(p, func() NamedWindow {
			w := NamedWindow{Name: p.name("a name for the window")}
			p.expect("as")
			w.Window = p.window()
			return w
		})
	}
	if p.take("qualify") {
		s.Qualify = p.expr()
	}
	p.usingSample(s)
	if p.tok.is("where") {
		p.failAt(p.tok, "move it before GROUP BY, or use HAVING", "is not expected here")
	}
}

func (p *parser) group() Group {
	g := Group{Place: p.tok.Place}
	switch {
	case p.takeAll("grouping", "sets"):
		g.Kind = "grouping sets"
	case (p.tok.is("rollup") || p.tok.is("cube")) && p.ahead.is("("):
		g.Kind = p.tok.value
		p.advance()
	default:
		if p.tok.is("(") && p.ahead.is(")") {
			p.advance()
			p.advance()
			g.Kind = "grouping sets"
			g.Sets = [][]Expr{nil}
			return g
		}
		g.Sets = [][]Expr{{p.expr()}}
		if r, ok := g.Sets[0][0].(*Row); ok {
			g.Sets[0] = r.Parts
		}
		return g
	}
	p.expect("(")
	g.Sets = list(p, func() []Expr {
		if !p.take("(") {
			return []Expr{p.expr()}
		}
		if p.take(")") {
			return nil
		}
		set := list(p, p.expr)
		p.expect(")")
		return set
	})
	p.expect(")")
	return g
}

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
