package parse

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
				p.failUnsupported(p.tok, "run it as a statement of its own in the same transaction", "is not supported in WITH")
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
		p.failUnsupported(p.tok, "write CREATE TABLE name AS SELECT …", "is not supported in SELECT")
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
