package parse

import (
	"slices"
	"strings"
)

// This file has the syntax by which PostgreSQL's clients name built-in objects regardless of the search path. The tree has only
// the unqualified names, since no other schema has functions, types, operators or collations.

// takeSystemSchema consumes "pg_catalog." or "information_schema.".
func (p *parser) takeSystemSchema() bool {
	if !p.tok.isName() || p.tok.value != "pg_catalog" && p.tok.value != "information_schema" || !p.ahead.is(".") {
		return false
	}
	p.advance()
	p.advance()
	return true
}

// qualifiedCallFollows reports whether "schema.name(" follows.
func (p *parser) qualifiedCallFollows() bool {
	if !p.tok.isName() || !p.ahead.is(".") {
		return false
	}
	l := p.lexer // a copy, to look ahead
	name, err := l.next()
	if err != nil || name.kind != word && name.kind != quoted {
		return false
	}
	open, err := l.next()
	return err == nil && open.is("(")
}

// functionSchema consumes the schema of a call for which [parser.qualifiedCallFollows] holds.
func (p *parser) functionSchema() {
	if t := p.tok; !p.takeSystemSchema() {
		p.fail(Errorf(t.Place, t.raw, "is a schema without functions").Instead("remove it from the call").WithState(UndefinedFunction))
	}
}

// operatorConstruct parses OPERATOR(pg_catalog.op) and its right operand.
func (p *parser) operatorConstruct(x Expr) Expr {
	p.advance()
	p.advance()
	p.takeSystemSchema()
	if like := p.likeOperator(x); like != nil {
		p.expect(")")
		like.Pattern = p.exprAbove(bindsOther)
		return like
	}
	t := p.tok
	if t.kind != sign || binary[t.value] == 0 {
		p.unexpected("an operator")
	}
	p.advance()
	p.expect(")")
	return p.rightOperand(x, t, bindsOther)
}

// likeOperator consumes ~~, ~~*, !~~ or !~~*, which are two tokens each. It returns nil if none follows.
func (p *parser) likeOperator(x Expr) *Like {
	t := p.tok
	if !t.is("~") && !t.is("!~") || !p.ahead.is("~") && !p.ahead.is("~*") || p.ahead.offset != t.offset+len(t.raw) {
		return nil
	}
	like := &Like{Place: t.Place, X: x, Not: t.is("!~"), AnyCase: p.ahead.is("~*")}
	p.advance()
	p.advance()
	return like
}

// collation parses a COLLATE clause. It accepts the collations that compare bytes, and so have no effect.
func (p *parser) collation() {
	p.advance()
	p.takeSystemSchema()
	if t := p.tok; !slices.Contains([]string{"default", "c", "posix", "ucs_basic"}, strings.ToLower(p.label("the name of a collation"))) {
		p.failUnsupported(t, "remove COLLATE: strings are sorted by their bytes", "is not supported as a collation")
	}
}

// Identifiers parses a qualified name.
func Identifiers(text string) ([]string, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	parts := []string{p.label("a name")}
	for p.take(".") {
		parts = append(parts, p.label("a name after the dot"))
	}
	if p.failed != nil || p.tok.kind != end {
		return nil, Errorf(Place{}, text, "is not a valid name").Instead("put double quotes around a name with special characters").
			WithState(InvalidName)
	}
	return parts, nil
}
