package parse

import (
	"slices"
	"strings"
)

// The precedence levels of operators, as in PostgreSQL's manual, "Operator Precedence".
const (
	bindsOr = 1 + iota
	bindsAnd
	bindsNot
	bindsIs
	bindsComparison
	bindsIn // BETWEEN, IN, LIKE
	bindsOther
	bindsSum
	bindsProduct
	bindsPower
	bindsZone // AT TIME ZONE
	bindsMinus
	bindsCast
)

var binary = map[string]int{
	"or": bindsOr, "and": bindsAnd, "=": bindsComparison, "<>": bindsComparison, "!=": bindsComparison, "<": bindsComparison,
	"<=": bindsComparison, ">": bindsComparison, ">=": bindsComparison, "||": bindsOther, "->": bindsOther, "->>": bindsOther,
	"~": bindsOther, "!~": bindsOther, "~*": bindsOther, "!~*": bindsOther, "&": bindsOther, "|": bindsOther, "#": bindsOther,
	"<<": bindsOther, ">>": bindsOther, "@>": bindsOther, "<@": bindsOther, "&&": bindsOther, "#>": bindsOther,
	"#>>": bindsOther, "?": bindsOther, "+": bindsSum, "-": bindsSum, "*": bindsProduct, "/": bindsProduct, "%": bindsProduct,
	"^": bindsPower,
}

func (p *parser) expr() Expr { return p.exprAbove(0) }

// exprAbove parses an expression whose operators have a higher precedence than least.
func (p *parser) exprAbove(least int) Expr {
	defer p.enter()()
	x := p.prefix()
	for {
		next := p.infixOrPostfix(x, least)
		if next == nil {
			return x
		}
		p.terms++
		if p.terms > maxTerms {
			p.tooComplex("put the data into files, and join with them", "exceeds the limit of %d operators", maxTerms)
		}
		x = next
	}
}

// infixOrPostfix parses an operator that follows x, if its precedence is higher than least, and otherwise returns nil.
func (p *parser) infixOrPostfix(x Expr, least int) Expr {
	t := p.tok
	if t.kind != word && t.kind != sign {
		return nil
	}
	if b := binary[t.value]; b > 0 {
		if b <= least {
			return nil
		}
		if like := p.likeOperator(x); like != nil {
			like.Pattern = p.exprAbove(b)
			return like
		}
		p.advance()
		return p.rightOperand(x, t, b)
	}
	switch t.value {
	case "==", "@", "!":
		if t.is("@") && p.ahead.is("@") {
			p.failUnsupported(t, "match the text with ILIKE or a regular expression", "is not supported, because there is no text search")
		} else if t.kind == sign {
			p.unexpected("another operator")
		}
	case "overlaps":
		if _, isRow := x.(*Row); isRow && p.ahead.is("(") {
			p.failUnsupported(t, "write start1 < end2 AND start2 < end1", "is not supported")
		}
	case "is":
		if least >= bindsIs {
			return nil
		}
		return p.is(x)
	case "isnull", "notnull":
		if least >= bindsIs {
			return nil
		}
		p.advance()
		return &Is{t.Place, x, t.value == "notnull", "null"}
	case "not", "between", "in", "like", "ilike", "similar":
		if least >= bindsIn {
			return nil
		}
		if t.value == "not" && !p.ahead.is("between") && !p.ahead.is("in") && !p.ahead.is("like") && !p.ahead.is("ilike") &&
			!p.ahead.is("similar") {
			return nil
		}
		return p.inBetweenOrLike(x)
	case "at":
		if least >= bindsZone || !p.ahead.is("time") {
			return nil
		}
		p.advance()
		p.advance()
		p.expect("zone")
		return &Call{Place: t.Place, Name: "timezone", Args: []Expr{p.exprAbove(bindsZone), x}}
	case "collate":
		p.collation()
		return x
	case "operator":
		if least < bindsOther && p.ahead.is("(") {
			return p.operatorConstruct(x)
		}
	case "::":
		if least >= bindsCast {
			return nil
		}
		p.advance()
		return &Cast{Place: t.Place, X: x, Type: p.typ()}
	case "[":
		if least >= bindsCast+1 {
			return nil
		}
		return p.subscript(x)
	case ".":
		p.advance()
		return &Index{Place: t.Place, X: x, Field: true, I: &String{p.position(), p.label("the name of a field")}}
	}
	return nil
}

// rightOperand parses what follows the binary operator t, which has the precedence b.
func (p *parser) rightOperand(x Expr, t token, b int) Expr {
	op := t.value
	if op == "!=" {
		op = "<>"
	}
	if p.oneOf("any", "some", "all") && binary[op] == bindsComparison && p.ahead.is("(") {
		q := &Quantified{Place: t.Place, X: x, Op: op, All: p.tok.value == "all"}
		p.advance()
		if q.Of = p.unary(); q.Of == nil {
			p.unexpected("a subquery or an array")
		}
		return q
	}
	r := p.exprAbove(b)
	if n := binary[p.tok.value]; b == bindsComparison && n == b && p.tok.kind == sign {
		p.failAt(p.tok, "combine two comparisons with AND", "follows another comparison")
	}
	return &Binary{t.Place, op, x, r}
}

// subscript parses x[i], x[from:to] and MAP[key, value, …].
func (p *parser) subscript(x Expr) Expr {
	t := p.tok
	p.advance()
	i := &Index{Place: t.Place, X: x}
	if !p.tok.is(":") {
		i.I = p.expr()
	}
	if name, ok := x.(*Name); ok && slices.Equal(name.Parts, []string{"map"}) && p.take(",") {
		defer p.expect("]")
		return &Call{Place: name.Place, Name: "map", Args: append([]Expr{i.I}, list(p, p.expr)...)}
	}
	if p.take(":") {
		i.Slice = true
		i.From = i.I
		i.I = nil
		if !p.tok.is("]") {
			i.To = p.expr()
		}
	}
	p.expect("]")
	return i
}

func (p *parser) is(x Expr) Expr {
	at := p.tok.Place
	p.advance()
	not := p.take("not")
	if p.takeAll("distinct", "from") {
		op := "is distinct from"
		if not {
			op = "is not distinct from"
		}
		return &Binary{at, op, x, p.exprAbove(bindsComparison)}
	}
	what := p.tok.value
	if !p.oneOf("null", "true", "false", "unknown") {
		p.unexpected("NULL, TRUE, FALSE, UNKNOWN or DISTINCT FROM")
	}
	p.advance()
	return &Is{at, x, not, what}
}

func (p *parser) inBetweenOrLike(x Expr) Expr {
	at := p.tok.Place
	not := p.take("not")
	t := p.tok
	p.advance()
	switch t.value {
	case "between":
		symmetric, terms := p.take("symmetric"), p.terms
		b := &Between{Place: at, X: x, Not: not, From: p.exprAbove(bindsIn)}
		p.expect("and")
		b.To = p.exprAbove(bindsIn)
		if symmetric {
			p.terms += p.terms - terms // The tree has both bounds twice.
			ends := []Expr{b.From, b.To}
			b.From = &Call{Place: at, Name: "least", Args: ends}
			b.To = &Call{Place: at, Name: "greatest", Args: ends}
		}
		return b
	case "in":
		in := &In{Place: at, X: x, Not: not}
		if p.tok.is("(") && p.queryFollows() {
			p.advance()
			in.Query = p.query()
		} else {
			p.expect("(")
			in.List = list(p, p.expr)
		}
		p.expect(")")
		return in
	case "similar":
		p.expect("to")
	}
	l := &Like{Place: at, X: x, Not: not, AnyCase: t.value == "ilike", Similar: t.value == "similar"}
	if p.oneOf("any", "some", "all") {
		return p.quantifiedLike(*l)
	}
	l.Pattern = p.exprAbove(bindsIn)
	if p.take("escape") {
		l.Esc = p.exprAbove(bindsIn)
	}
	return l
}

// quantifiedLike parses what follows LIKE in x LIKE ANY (ARRAY[…]), as a comparison with each pattern.
func (p *parser) quantifiedLike(like Like) (all Expr) {
	op := map[bool]string{true: "and", false: "or"}[p.tok.is("all")]
	p.advance()
	p.expect("(")
	if !p.takeAll("array", "[") {
		p.unexpected("the patterns as ARRAY[…]")
	}
	size := 0
	Some(like.X, func(Expr) bool { size++; return false })
	for _, like.Pattern = range list(p, p.expr) {
		p.terms += size
		if all == nil { // The tree has the operand once for each pattern.
			all = new(like)
		} else {
			all = &Binary{like.Place, op, all, new(like)}
		}
	}
	p.expect("]")
	p.expect(")")
	return all
}

func (p *parser) prefix() Expr {
	if p.qualifiedCallFollows() {
		p.functionSchema()
		return p.call()
	}
	t := p.tok
	switch t.kind {
	case end:
		p.unexpected("an expression")
	case number:
		p.advance()
		return &Number{t.Place, t.value}
	case text:
		p.advance()
		return &String{t.Place, t.value}
	case quoted:
		if p.ahead.is("(") {
			return p.call()
		}
		return p.column()
	case sign:
		return p.unary()
	case parameter:
		return p.parameter()
	}
	switch t.value {
	case "not":
		p.advance()
		return &Unary{t.Place, "not", p.exprAbove(bindsNot - 1)}
	case "null":
		p.advance()
		return &Null{t.Place}
	case "true", "false":
		p.advance()
		return &Bool{t.Place, t.value == "true"}
	case "interval":
		return p.interval()
	case "case":
		return p.caseExpr()
	case "cast", "try_cast":
		if t.value != "cast" && !p.ahead.is("(") {
			break
		}
		p.advance()
		p.expect("(")
		c := &Cast{Place: t.Place, X: p.expr(), Try: t.value != "cast"}
		p.expect("as")
		c.Type = p.typ()
		p.expect(")")
		return c
	case "exists":
		p.advance()
		p.expect("(")
		e := &Exists{t.Place, p.query()}
		p.expect(")")
		return e
	case "array":
		p.advance()
		a := &Array{Place: t.Place}
		if p.tok.is("(") && p.queryFollows() {
			p.advance()
			a.Query = p.query()
			p.expect(")")
			return a
		}
		p.expect("[")
		if !p.tok.is("]") {
			a.Elements = list(p, p.expr)
		}
		p.expect("]")
		return a
	case "row":
		p.advance()
		p.expect("(")
		r := &Row{t.Place, list(p, p.expr)}
		p.expect(")")
		return r
	case "current_date", "current_time", "current_timestamp", "localtime", "localtimestamp":
		p.advance()
		c := &Call{Place: t.Place, Name: t.value}
		if p.take("(") && !p.take(")") {
			c.Args = list(p, p.expr)
			p.expect(")")
		}
		return c
	case "left", "right":
		if p.ahead.is("(") {
			return p.call()
		}
	}
	if p.literal() {
		at := p.tok.Place
		typ := p.typ()
		s := &String{p.tok.Place, p.tok.value}
		p.advance()
		return &Cast{Place: at, X: s, Type: typ}
	}
	if p.ahead.is("(") && !reserved[t.value] {
		return p.call()
	}
	return p.column()
}

// literal reports whether a typed literal follows, such as DATE '2026-12-23'.
func (p *parser) literal() bool {
	names := []string{
		"date", "time", "timestamp", "timestamptz", "timestamp_ltz", "uuid", "json", "jsonb", "bytea", "numeric", "decimal", "bool",
		"boolean", "smallint", "int", "integer", "bigint", "int2", "int4", "int8", "real", "float4", "float8", "text", "varchar",
		"oid", "regclass", "regtype",
	}
	if !slices.Contains(names, p.tok.value) {
		return false
	}
	if p.ahead.kind == text {
		return true
	}
	if !strings.HasPrefix(p.tok.value, "time") || !(p.ahead.is("with") || p.ahead.is("without") || p.ahead.is("(")) {
		return false
	}
	l := p.lexer // a copy, to look ahead through timestamp(3) with time zone '…'
	for range 8 {
		t, err := l.next()
		if err != nil || t.kind == end || t.kind == text {
			return err == nil && t.kind == text
		}
		if t.kind != number && !t.is(")") && !t.is("with") && !t.is("without") && !t.is("time") && !t.is("zone") && !t.is("local") {
			return false
		}
	}
	return false
}

func (p *parser) unary() Expr {
	t := p.tok
	switch t.value {
	case "|/", "||/", "@":
		p.advance()
		return &Call{Place: t.Place, Name: map[string]string{"|/": "sqrt", "||/": "cbrt", "@": "abs"}[t.value],
			Args: []Expr{p.exprAbove(bindsOther)}}
	case "-", "+", "~":
		p.advance()
		return &Unary{t.Place, t.value, p.exprAbove(bindsMinus)}
	case "(":
		if p.queryFollows() {
			p.advance()
			q := &Subquery{t.Place, p.query()}
			p.expect(")")
			return q
		}
		p.advance()
		parts := list(p, p.expr)
		p.expect(")")
		if len(parts) == 1 {
			return parts[0]
		}
		return &Row{t.Place, parts}
	}
	p.unexpected("an expression")
	return nil
}

// column reads a.b.c or a.*.
func (p *parser) column() Expr {
	n := &Name{Place: p.position(), Parts: []string{p.name("an expression")}}
	for p.tok.is(".") {
		p.advance()
		if p.take("*") {
			return &Star{Place: n.Place, Table: n.Parts}
		}
		n.Parts = append(n.Parts, p.label("a name, or *"))
	}
	return n
}

func (p *parser) caseExpr() Expr {
	c := &Case{Place: p.tok.Place}
	p.advance()
	if !p.tok.is("when") {
		c.Of = p.expr()
	}
	for p.take("when") {
		w := When{If: p.expr()}
		p.expect("then")
		w.Then = p.expr()
		c.When = append(c.When, w)
	}
	if len(c.When) == 0 {
		p.unexpected("WHEN")
	}
	if p.take("else") {
		c.Else = p.expr()
	}
	p.expect("end")
	return c
}

// units are the units of interval literals.
var units = []string{"year", "month", "week", "day", "hour", "minute", "second", "millisecond"}

func (p *parser) interval() Expr {
	i := &Interval{Place: p.tok.Place}
	p.advance()
	if p.tok.kind != text {
		p.unexpected("a string, as in INTERVAL '10' SECOND")
	}
	i.Text = p.tok.value
	p.advance()
	if !p.unit() {
		return i
	}
	i.Unit = strings.TrimSuffix(p.tok.value, "s")
	p.advance()
	if p.take("to") {
		if !p.unit() {
			p.unexpected("a unit, such as SECOND")
		}
		i.Unit += " to " + strings.TrimSuffix(p.tok.value, "s")
		p.advance()
	}
	return i
}

func (p *parser) unit() bool {
	return p.tok.kind == word && slices.Contains(units, strings.TrimSuffix(p.tok.value, "s"))
}
