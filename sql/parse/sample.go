package parse

import (
	"cmp"
	"strconv"
)

// sample parses what follows TABLESAMPLE or USING SAMPLE, and returns the subquery that draws the sample: a percentage
// filters the rows at random, and a number of rows takes the first in a random order.
func (p *parser) sample(from From) From {
	at := p.tok.Place
	percent := p.take("bernoulli") || p.take("system")
	p.take("reservoir")
	enclosed := p.take("(")
	size := &Number{p.tok.Place, p.tok.value}
	sizeToken := p.tok
	if p.tok.kind != number {
		p.unexpected("the size of the sample, such as 10 PERCENT or 100 ROWS")
	}
	p.advance()
	percent = p.take("%") || p.take("percent") || !p.take("rows") && percent
	if n, _ := strconv.ParseFloat(size.Text, 64); percent && n > 100 {
		p.failAt(sizeToken, "write a number from 0 to 100", "is not a percentage")
	}
	if enclosed {
		p.expect(")")
	}
	if p.tok.is("repeatable") {
		p.failUnsupported(p.tok, "filter by a hash of a key instead, such as md5(id::text) < '2'", "is not supported")
	}
	d := &Derived{Place: at, Query: SelectAll(from)}
	random := &Call{Place: at, Name: "random"}
	switch from := from.(type) {
	case *Table:
		if d.Name = from.Alias.Name; d.Name == "" && from.Name != nil {
			d.Name = from.Name[len(from.Name)-1]
		}
	case *Derived:
		d.Name = from.Name
		d.Lateral = from.Lateral
	case *Function:
		d.Name = cmp.Or(from.Alias.Name, from.Name)
	}
	if percent {
		d.Query.Body.(*Select).Where = &Binary{at, "<", &Binary{at, "*", random, &Number{at, "100"}}, size}
	} else {
		d.Query.OrderBy = []Order{{Expr: random}}
		d.Query.Limit = size
	}
	return d
}

// usingSample parses DuckDB's USING SAMPLE, if it follows. It applies to the FROM clause, before WHERE.
func (p *parser) usingSample(s *Select) {
	switch using := p.tok; {
	case !p.takeAll("using", "sample"):
	case len(s.From) != 1 || isJoin(s.From[0]):
		p.failAt(using, "write TABLESAMPLE after one table, or sample a subquery", "begins a sample, which needs exactly one table")
	default:
		s.From[0] = p.sample(s.From[0])
	}
}
