package parse

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// MaxSize is how many bytes a text may have.
	MaxSize = 1 << 20
	// MaxDepth is how deep expressions and queries may lie in each other.
	MaxDepth = 200
	// maxTerms is how many operators a text may have.
	maxTerms = 20_000
)

// Parse reads statements with a semicolon between them.
func Parse(text string) ([]Statement, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	return p.statements()
}

// Paths are those of the files that a text names as tables, each once, as far as it can be read.
func Paths(text string) []string {
	p, err := newParser(text)
	if err != nil {
		return nil
	}
	_, _ = p.statements() // Who parses it is told what is wrong.
	slices.Sort(p.paths)
	return slices.Compact(p.paths)
}

// TableNames returns the names that a script's queries use as tables, each once, up to its first syntax error.
func TableNames(text string) []string {
	p, err := newParser(text)
	if err != nil {
		return nil
	}
	_, _ = p.statements() // Parse reports the error.
	slices.Sort(p.tables)
	return slices.Compact(p.tables)
}

// tableName parses the name of a table that a query reads.
func (p *parser) tableName(what string) []string {
	name := p.path(what)
	p.tables = append(p.tables, strings.Join(name, "."))
	return name
}

func (p *parser) statements() ([]Statement, error) {
	var all []Statement
	for {
		for p.take(";") {
		}
		if p.tok.kind == end {
			break
		}
		all = append(all, p.statement())
		if p.tok.kind != end && !p.tok.is(";") {
			p.refuse(p.tok, "end a statement by a semicolon before the next one", "is not expected here")
		}
	}
	if p.failed != nil {
		return nil, p.failed
	}
	return all, nil
}

// ParseQuery reads one query.
func ParseQuery(text string) (*Query, error) {
	all, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if len(all) == 1 {
		if q, ok := all[0].(*Query); ok {
			return q, nil
		}
	}
	return nil, Errorf(Place{1, 1}, "", "one query is wanted").Instead("write SELECT …")
}

// parser reads a text from its beginning to its end, or to its first mistake: behind that all functions find the end of the text, and return
// whatever they have. So none of them has to hand an error on.
type parser struct {
	lexer
	tok    token // in hand
	ahead  token // behind it
	depth  int
	terms  int // operators so far
	failed *Error
	tables []string // names that are used as tables
	paths  []string // of files that stand for tables
}

func newParser(text string) (*parser, error) {
	if len(text) > MaxSize {
		return nil, Errorf(Place{1, 1}, "", "the text has %d bytes, more than %d", len(text), MaxSize).Instead("put data into files")
	}
	if !utf8.ValidString(text) {
		at := strings.IndexRune(text, utf8.RuneError)
		l := lexer{text: text, line: 1, at: max(at, 0)}
		l.newlines(0)
		return nil, Errorf(l.place(l.at), "", "the text is not in UTF-8")
	}
	p := &parser{lexer: lexer{text: text, line: 1}}
	p.advance()
	p.advance()
	return p, nil
}

// here is the place of the token in hand. As a call it is made before those behind it in an expression.
func (p *parser) here() Place { return p.tok.Place }

func (p *parser) advance() {
	if p.failed != nil {
		return
	}
	p.tok = p.ahead
	t, err := p.next()
	if err != nil {
		p.fail(err)
		return
	}
	p.ahead = t
}

// fail ends the text at its first mistake.
func (p *parser) fail(err *Error) {
	if p.failed == nil {
		p.failed, p.tok, p.ahead = err, token{}, token{}
	}
}

// refuse fails at a token.
func (p *parser) refuse(t token, advice, format string, args ...any) {
	err := Errorf(t.Place, t.raw, format, args...)
	err.Advice = advice
	p.fail(err)
}

// unexpected fails at the token in hand, where something else is wanted.
func (p *parser) unexpected(want string) {
	t := p.tok
	switch {
	case t.kind == end:
		p.refuse(t, "write "+want, "the text ends too early")
	case t.is("=="):
		p.refuse(t, "write =", "is no operator")
	case t.is("&&"):
		p.refuse(t, "write AND", "is no operator")
	case t.kind == word:
		for w := range strings.FieldsSeq(want) {
			if w = strings.Trim(w, ",.()"); len(w) > 2 && w == strings.ToUpper(w) && like(t.value, lower(w)) {
				p.refuse(t, "write "+w, "is not expected here")
			}
		}
	}
	p.refuse(t, "write "+want, "is not expected here")
}

// like reports whether a word was probably meant to be another one: one letter is wrong, missing, too much, or two are exchanged.
func like(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	i := 0
	for i < len(a) && a[i] == b[i] {
		i++
	}
	switch {
	case len(b)-len(a) == 1:
		return a[i:] == b[i+1:]
	case len(a) != len(b) || i == len(a):
		return false
	}
	return a[i+1:] == b[i+1:] || i+1 < len(a) && a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:]
}

// take takes the token in hand if it is this one.
func (p *parser) take(v string) bool {
	if !p.tok.is(v) {
		return false
	}
	p.advance()
	return true
}

// takeAll takes some words if all of them follow; two at most.
func (p *parser) takeAll(first, second string) bool {
	if !p.tok.is(first) || !p.ahead.is(second) {
		return false
	}
	p.advance()
	p.advance()
	return true
}

func (p *parser) expect(v string) {
	if !p.take(v) {
		p.unexpected(strings.ToUpper(v))
	}
}

// enter goes one level deeper, until the function that it returns is called.
func (p *parser) enter() func() {
	p.depth++
	if p.depth > MaxDepth {
		p.refuse(p.tok, "name the inner parts by WITH", "lies more than %d levels deep", MaxDepth)
	}
	return func() { p.depth-- }
}

// reserved are the words that name nothing unless they are in quotes.
var reserved = map[string]bool{}

func init() {
	for w := range strings.FieldsSeq(`all and any array as asc between both case cast check collate column constraint create cross current_date
		current_time current_timestamp default desc distinct do else end except exists false fetch for foreign from full grant group having ilike in
		inner intersect interval into is join lateral leading left like limit localtime localtimestamp natural not null offset on only or
		order outer over partition primary references right row select some symmetric table tablesample then to trailing true union unique using values when
		where window with`) {
		reserved[w] = true
	}
}

// isName reports whether a token names something.
func (t *token) isName() bool { return t.kind == quoted || t.kind == word && !reserved[t.value] }

// name takes a name of what.
func (p *parser) name(what string) string {
	t := p.tok
	switch {
	case t.isName():
		p.advance()
		return t.value
	case t.kind == word:
		p.refuse(t, `put it between double quotes if it is a name: "`+t.value+`"`, "is a keyword, and %s is expected", what)
	case t.kind == text:
		p.refuse(t, "write it between double quotes, or without any", "is a string, and %s is expected", what)
	}
	p.unexpected(what)
	return ""
}

// label is a name behind AS, where keywords may be names too.
func (p *parser) label(what string) string {
	if p.tok.kind == word {
		v := p.tok.value
		p.advance()
		return v
	}
	return p.name(what)
}

// path is a name with those of what it is in before it.
func (p *parser) path(what string) []string {
	parts := []string{p.name(what)}
	for p.take(".") {
		parts = append(parts, p.label("a name behind the point"))
	}
	return parts
}

// names are some between brackets.
func (p *parser) names(what string) []string {
	p.expect("(")
	all := []string{p.name(what)}
	for p.take(",") {
		all = append(all, p.name(what))
	}
	p.expect(")")
	return all
}

// list reads parts with a comma between them.
func list[T any](p *parser, part func() T) []T {
	all := []T{part()}
	for p.tok.is(",") {
		comma := p.tok
		p.advance()
		if p.tok.is("from") || p.tok.is(")") || p.tok.kind == end {
			p.refuse(comma, "leave it out", "is followed by nothing")
		}
		all = append(all, part())
	}
	return all
}

func (p *parser) oneOf(words ...string) bool {
	return p.tok.kind == word && slices.Contains(words, p.tok.value)
}
