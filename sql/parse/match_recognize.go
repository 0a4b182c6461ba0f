package parse

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/pattern"
)

// MatchRecognize is a table with a MATCH_RECOGNIZE clause.
type MatchRecognize struct {
	Place
	Input       From
	PartitionBy []Expr
	OrderBy     []Order
	Measures    []Item
	Skip        pattern.Skip
	SkipTo      string
	Pattern     []PatternTerm
	Within      Expr // nil if absent
	Define      []Item
	Alias
}

// PatternTerm is a pattern variable with its quantifier.
type PatternTerm struct {
	Place
	Variable string
	pattern.Quantifier
}

// matchFollows reports whether the word match_recognize begins a clause. It is not reserved, so it may be an alias.
func (p *parser) matchFollows() bool { return p.tok.is("match_recognize") && p.ahead.is("(") }

func (p *parser) expectAll(words ...string) {
	for _, w := range words {
		p.expect(w)
	}
}

func (p *parser) matchRecognize(input From) From {
	m := &MatchRecognize{Place: p.tok.Place, Input: input}
	p.expectAll("match_recognize", "(")
	if p.takeAll("partition", "by") {
		m.PartitionBy = list(p, p.expr)
	}
	p.expectAll("order", "by")
	m.OrderBy = p.orderBy()
	if p.take("measures") {
		m.Measures = list(p, func() Item {
			x := p.expr()
			p.expect("as")
			return Item{x, p.label("a name for the measure")}
		})
	}
	if p.tok.is("all") {
		p.failAt(p.tok, "write ONE ROW PER MATCH, and collect the rows with array_agg", "begins ALL ROWS PER MATCH, which is not supported")
	} else if p.take("one") {
		p.expectAll("row", "per", "match")
	}
	if p.take("after") {
		p.afterMatch(m)
	}
	p.expectAll("pattern", "(")
	for more := true; more; more = p.failed == nil && !p.take(")") {
		m.Pattern = append(m.Pattern, p.patternTerm())
	}
	if p.take("within") {
		m.Within = p.expr()
	}
	p.expect("define")
	m.Define = list(p, func() Item {
		name := p.name("a pattern variable")
		p.expect("as")
		return Item{p.expr(), name}
	})
	p.expect(")")
	m.Alias = p.alias()
	return m
}

func (p *parser) afterMatch(m *MatchRecognize) {
	p.expectAll("match", "skip")
	if p.take("past") {
		p.expectAll("last", "row")
		return
	}
	p.expect("to")
	switch {
	case p.takeAll("next", "row"):
		m.Skip = pattern.ToNextRow
		return
	case p.take("first"):
		m.Skip = pattern.ToFirst
	default:
		p.take("last")
		m.Skip = pattern.ToLast
	}
	m.SkipTo = p.name("a pattern variable")
}

func (p *parser) patternTerm() PatternTerm {
	if slices.ContainsFunc([]string{"(", "|", "^", "{"}, p.tok.is) {
		p.failUnsupported(p.tok, "write a sequence of variables with quantifiers, and alternatives with OR in DEFINE", "is not supported in a pattern")
	}
	t := PatternTerm{Place: p.position(), Variable: p.name("a pattern variable")}
	switch {
	case p.take("*"):
		t.Max = pattern.Unbounded
	case p.take("+"):
		t.Min, t.Max = 1, pattern.Unbounded
	case p.take("?"):
		t.Max = 1
	case p.take("{"):
		t.Min = p.repetitions(0)
		t.Max = t.Min
		if p.take(",") {
			t.Max = p.repetitions(pattern.Unbounded)
		}
		p.expect("}")
	default:
		t.Min, t.Max = 1, 1
	}
	t.Reluctant = p.take("?")
	return t
}

// repetitions parses a bound of a quantifier, which may be omitted.
func (p *parser) repetitions(omitted int) int {
	if p.tok.kind != number {
		return omitted
	}
	n, err := strconv.Atoi(p.tok.value)
	if err != nil {
		p.unexpected(fmt.Sprint("an integer of at most ", pattern.MaxRepetitions))
	}
	p.advance()
	return n
}

func (m *MatchRecognize) print(p *printer) {
	_, isJoin := m.Input.(*Join)
	_, isMatch := m.Input.(*MatchRecognize)
	p.write(iff(isJoin || isMatch, "("), m.Input, iff(isJoin || isMatch, ")"), " match_recognize (", iff(m.PartitionBy != nil, "partition by "))
	p.exprs(m.PartitionBy)
	p.orderBy(m.OrderBy)
	p.write(iff(m.Measures != nil, " measures "))
	p.items(m.Measures)
	p.write(" after match skip ", [...]string{"past last row", "to next row", "to first ", "to last "}[m.Skip])
	p.write(iff(m.SkipTo != "", quote(m.SkipTo)), " pattern (")
	for i, t := range m.Pattern {
		p.write(iff(i > 0, " "), quote(t.Variable), t.Quantifier.String())
	}
	p.write(")")
	if m.Within != nil {
		p.write(" within ", m.Within)
	}
	p.write(" define ")
	each(p, m.Define, func(d Item) { p.write(quote(d.Name), " as ", d.Expr) })
	p.write(")", &m.Alias)
}
