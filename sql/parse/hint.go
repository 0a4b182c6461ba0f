package parse

import (
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// TTLHint is one entry of SELECT /*+ STATE_TTL('table' = 'duration', …) */.
type TTLHint struct {
	Place
	Table, Duration string
}

// hintComment is the text of a comment that starts with /*+, without its delimiters.
type hintComment struct {
	Place
	text string
}

// These match the start of the hints that have a meaning. Others are comments.
var (
	stateTTL    = lazyregexp.New(`(?i)\bstate_ttl\s*\(`)
	optionsHint = lazyregexp.New(`(?i)^\s*options\s*\(`)
)

// optionsHint parses and consumes the OPTIONS hint before the current token, if there is one.
func (p *parser) optionsHint() []Option {
	c := p.tok.options
	p.tok.options = nil
	if c == nil {
		return nil
	}
	in := parserAt(c.text, c.Place)
	in.advance()
	all := in.tableOptions()
	if in.failed != nil {
		p.fail(Errorf(c.Place, "", "the OPTIONS hint is not valid").Instead("write /*+ OPTIONS('key' = 'value') */"))
	}
	return all
}

// ttlHints parses the STATE_TTL hints before the current token.
func (p *parser) ttlHints() (all []TTLHint) {
	for _, c := range p.tok.hints {
		in := parserAt(c.text, c.Place)
		for in.tok.kind != end {
			if !in.takeAll("state_ttl", "(") {
				in.advance()
				continue
			}
			all = append(all, list(in, in.ttlHint)...)
			in.expect(")")
		}
		if in.failed != nil {
			p.fail(Errorf(c.Place, "", "the STATE_TTL hint is not valid").Instead("write /*+ STATE_TTL('table' = '1 d', 'other' = '2 h') */"))
		}
	}
	return all
}

func (p *parser) ttlHint() TTLHint {
	h := TTLHint{Place: p.tok.Place, Table: p.tok.value}
	if p.tok.kind != text && !p.tok.isName() {
		p.unexpected("a table")
	}
	p.advance()
	p.expect("=")
	if p.tok.kind != text {
		p.unexpected("a duration")
	}
	h.Duration = p.tok.value
	p.advance()
	return h
}

func (p *printer) ttlHints(all []TTLHint) {
	if len(all) > 0 {
		p.write("/*+ state_ttl(")
		each(p, all, func(h TTLHint) { p.write(literal(h.Table), " = ", literal(h.Duration)) })
		p.write(") */ ")
	}
}
