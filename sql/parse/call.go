package parse

// call parses a function call. As in PostgreSQL, calls with a special syntax become ordinary calls.
func (p *parser) call() Expr {
	c := &Call{Place: p.tok.Place, Name: p.tok.value}
	p.advance()
	p.expect("(")
	switch c.Name {
	case "extract":
		if (p.tok.kind == word || p.tok.kind == text) && p.ahead.is("from") {
			c.Args = []Expr{&String{p.tok.Place, p.tok.value}}
			p.advance()
			p.advance()
			c.Args = append(c.Args, p.expr())
			p.expect(")")
			return c
		}
	case "position":
		part := p.exprAbove(bindsIn)
		if p.take("in") {
			c.Name = "strpos"
			c.Args = []Expr{p.exprAbove(bindsIn), part}
		} else {
			p.unexpected("IN")
		}
		p.expect(")")
		return c
	case "overlay":
		c.Args = []Expr{p.expr()}
		if p.take("placing") {
			c.Args = append(c.Args, p.expr())
			p.expect("from")
			c.Args = append(c.Args, p.expr())
			if p.take("for") {
				c.Args = append(c.Args, p.expr())
			}
		}
		for p.take(",") {
			c.Args = append(c.Args, p.expr())
		}
		p.expect(")")
		return c
	case "trim":
		return p.trim(c)
	case "timestampdiff", "timestampadd":
		if p.ahead.is(",") && (p.unit() || p.oneOf("quarter", "microsecond")) {
			p.tok.kind = text
		}
	}
	switch {
	case p.take(")"):
	case p.tok.is("*") && p.ahead.is(")"):
		p.advance()
		p.advance()
		c.Star = true
	default:
		if !p.take("all") {
			c.Distinct = p.take("distinct")
		}
		c.Args = list(p, p.expr)
		if p.tok.is("=>") {
			p.failUnsupported(p.tok, "pass the arguments by position", "is not supported in the arguments of this function")
		}
		if c.Name == "substring" && len(c.Args) == 1 {
			p.substring(c)
		}
		if c.Name == "floor" && p.take("to") { // Flink's FLOOR(time TO unit)
			c.Name, c.Args = "date_trunc", append([]Expr{&String{p.position(), p.label("a unit, such as HOUR")}}, c.Args...)
		}
		p.nullTreatment(c)
		if p.takeAll("order", "by") {
			c.OrderBy = p.orderBy()
		}
		p.expect(")")
	}
	if p.takeAll("within", "group") {
		p.expect("(")
		p.expect("order")
		p.expect("by")
		c.Within = p.orderBy()
		p.expect(")")
	}
	if p.tok.is("filter") && p.ahead.is("(") {
		p.advance()
		p.advance()
		p.expect("where")
		c.Filter = p.expr()
		p.expect(")")
	}
	p.nullTreatment(c)
	if p.take("over") {
		c.Over = p.window()
	}
	return c
}

// nullTreatment parses IGNORE NULLS or RESPECT NULLS, which is the default.
func (p *parser) nullTreatment(c *Call) {
	if !p.takeAll("respect", "nulls") && p.takeAll("ignore", "nulls") {
		c.IgnoreNulls = true
	}
}

// substring reads substring(x FROM 2 FOR 3).
func (p *parser) substring(c *Call) {
	from := Expr(&Number{c.Place, "1"})
	if p.take("from") {
		from = p.expr()
	} else if !p.tok.is("for") {
		return
	}
	c.Args = append(c.Args, from)
	if p.take("for") {
		c.Args = append(c.Args, p.expr())
	}
}

// trim reads trim(LEADING 'x' FROM y), which is ltrim(y, 'x').
func (p *parser) trim(c *Call) Expr {
	c.Name = "btrim"
	switch {
	case p.take("leading"):
		c.Name = "ltrim"
	case p.take("trailing"):
		c.Name = "rtrim"
	default:
		p.take("both")
	}
	if p.take("from") {
		c.Args = []Expr{p.expr()}
	} else {
		c.Args = list(p, p.expr)
		if p.take("from") {
			c.Args = append([]Expr{p.expr()}, c.Args...)
		}
	}
	p.expect(")")
	return c
}

func (p *parser) window() *Window {
	w := &Window{Place: p.tok.Place}
	if p.tok.isName() {
		w.Name = p.name("the name of a window")
		return w
	}
	p.expect("(")
	if p.tok.isName() && !p.oneOf("rows", "range", "groups") {
		w.Name = p.name("the name of a window")
	}
	if p.takeAll("partition", "by") {
		w.PartitionBy = list(p, p.expr)
	}
	if p.takeAll("order", "by") {
		w.OrderBy = p.orderBy()
	}
	if p.oneOf("rows", "range", "groups") {
		w.Frame = p.tok.value
		p.advance()
		if p.take("between") {
			w.From = p.bound()
			p.expect("and")
			w.To = p.bound()
		} else {
			w.From, w.To = p.bound(), Bound{Kind: "current row"}
		}
		if p.tok.is("exclude") {
			p.failUnsupported(p.tok, "", "is not supported")
		}
	}
	p.expect(")")
	return w
}

func (p *parser) bound() Bound {
	if p.takeAll("current", "row") {
		return Bound{Kind: "current row"}
	}
	b := Bound{}
	if p.take("unbounded") {
		b.Kind = "unbounded "
	} else {
		b.By = p.exprAbove(bindsIn)
	}
	if !p.oneOf("preceding", "following") {
		p.unexpected("PRECEDING or FOLLOWING")
	}
	b.Kind += p.tok.value
	p.advance()
	return b
}
