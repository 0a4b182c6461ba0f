package parse

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// MaxSize is the greatest size of SQL text, in bytes.
	MaxSize = 1 << 20
	// MaxDepth is the greatest nesting depth of expressions and queries.
	MaxDepth = 200
	// maxTerms is the greatest number of operators in SQL text.
	maxTerms = 20_000
	// maxBranches is the greatest number of queries in a chain of set operations.
	maxBranches = 4000
)

// Parse parses statements that are separated by semicolons.
func Parse(text string) ([]Statement, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	return p.statements()
}

// Paths returns the distinct file paths that text uses as tables, up to its first syntax error.
func Paths(text string) []string {
	p, err := newParser(text)
	if err != nil {
		return nil
	}
	_, _ = p.statements() // Parse reports the errors.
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
	var names []string
	for _, t := range p.tables {
		names = append(names, strings.Join(t.Name, "."))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// reference parses the name of a table that a query reads.
func (p *parser) reference(what string) *Table {
	t := &Table{Place: p.position(), Name: p.path(what)}
	p.tables = append(p.tables, t)
	return t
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
			p.failAt(p.tok, "end the previous statement with a semicolon", "is not expected here")
		}
	}
	if p.failed != nil {
		return nil, p.failed
	}
	return all, nil
}

// ParseQuery parses a single query.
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
	return nil, Errorf(Place{1, 1}, "", "exactly one query is expected").Instead("write SELECT …")
}

// Template parses an expression that Weir supplies. All its nodes get the position of the user's text that it stands for.
func Template(text string, at Place) Expr {
	p := parserAt(text, at)
	x := p.expr()
	if p.failed != nil || p.tok.kind != end {
		panic("parse: invalid template " + text)
	}
	return x
}

// TypeNamed parses the name of a type, like a [Template].
func TypeNamed(name string, at Place) (*Type, error) {
	p := parserAt(name, at)
	if t := p.typ(); p.failed == nil {
		return t, nil
	}
	return nil, p.failed
}

func parserAt(text string, at Place) *parser {
	p := &parser{lexer: lexer{text: text, line: 1}, origin: &at}
	p.advance()
	p.advance()
	return p
}

// parser is a recursive-descent parser. After the first error it behaves as if the text had ended, so that its methods
// need not return errors.
type parser struct {
	lexer
	tok    token // the current token
	ahead  token // the next token
	depth  int
	terms  int // operators so far
	failed *Error
	origin *Place   // if set, the position of all tokens
	tables []*Table // the references to named tables
	paths  []string // the files that are used as tables
	// database is nil unless the text is for a database, which has more statements.
	database *databaseParser
}

func newParser(text string) (*parser, error) {
	return newParserUpTo(text, MaxSize, "put the data into files")
}

func newParserUpTo(text string, limit int, remedy string) (*parser, error) {
	if len(text) > limit {
		return nil, Errorf(Place{1, 1}, "", "the SQL text has %d bytes, and the limit is %d", len(text), limit).
			Instead("%s", remedy).WithState(ProgramLimitExceeded)
	}
	if !utf8.ValidString(text) {
		at := strings.IndexRune(text, utf8.RuneError)
		l := lexer{text: text, line: 1, at: max(at, 0)}
		l.newlines(0)
		return nil, Errorf(l.position(l.at), "", "the SQL text is not valid UTF-8")
	}
	p := &parser{lexer: lexer{text: text, line: 1}}
	p.advance()
	p.advance()
	return p, nil
}

// position returns the position of the current token. It is a method so that Go evaluates it before the calls that follow
// it in a composite literal.
func (p *parser) position() Place { return p.tok.Place }

func (p *parser) advance() {
	if p.failed != nil {
		return
	}
	if hints := p.ahead.hints; hints != nil && !p.tok.is("select") {
		p.fail(Errorf(hints[0].Place, "", "a STATE_TTL hint has no effect here").Instead("move it directly after SELECT"))
		return
	}
	if hint := p.tok.options; hint != nil {
		p.fail(Errorf(hint.Place, "", "an OPTIONS hint has no effect here").Instead("move it directly after the name of a table in FROM"))
		return
	}
	p.tok = p.ahead
	t, err := p.next()
	if err != nil {
		p.fail(err)
		return
	}
	p.ahead = t
	if p.origin != nil {
		p.ahead.Place = *p.origin
	}
}

// fail records the first error, and ends the input.
func (p *parser) fail(err *Error) {
	if p.failed == nil {
		p.failed = err
		p.tok = token{}
		p.ahead = token{}
	}
}

// failAt fails at a token.
func (p *parser) failAt(t token, advice, format string, args ...any) {
	p.fail(Errorf(t.Place, t.raw, format, args...).Instead("%s", advice))
}

// failUnsupported fails at a token that begins a feature which is not supported.
func (p *parser) failUnsupported(t token, advice, format string, args ...any) {
	p.fail(Errorf(t.Place, t.raw, format, args...).Instead("%s", advice).WithState(FeatureNotSupported))
}

// tooComplex fails at the current token, because the text exceeds a limit.
func (p *parser) tooComplex(advice, format string, limit int) {
	p.fail(Errorf(p.tok.Place, p.tok.raw, format, limit).Instead("%s", advice).WithState(StatementTooComplex))
}

// unexpected fails at the current token, and says what was expected.
func (p *parser) unexpected(want string) {
	t := p.tok
	switch {
	case t.kind == end:
		p.failAt(t, "write "+want, "the SQL text ends unexpectedly")
	case t.is("=="):
		p.failAt(t, "write =", "is not an operator")
	case t.is("&&"):
		p.failAt(t, "write AND", "is not an operator")
	case t.kind == word:
		for w := range strings.FieldsSeq(want) {
			if w = strings.Trim(w, ",.()"); len(w) > 2 && w == strings.ToUpper(w) && isNearMiss(t.value, lower(w)) {
				p.failAt(t, "write "+w, "is not expected here")
			}
		}
	}
	p.failAt(t, "write "+want, "is not expected here")
}

// isNearMiss reports whether two words differ by one substituted, missing or extra letter, or by two transposed letters.
func isNearMiss(a, b string) bool {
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

// take consumes the current token if it is v.
func (p *parser) take(v string) bool {
	if !p.tok.is(v) {
		return false
	}
	p.advance()
	return true
}

// takeAll consumes two words if both follow.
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

// enter increases the nesting depth until the returned function is called.
func (p *parser) enter() func() {
	p.depth++
	if p.depth > MaxDepth {
		p.tooComplex("move the inner parts into CTEs (WITH)", "is nested more than %d levels deep", MaxDepth)
	}
	return func() { p.depth-- }
}

// reserved are the keywords that are names only in quotes.
var reserved = map[string]bool{}

func init() {
	for w := range strings.FieldsSeq(`
		all and any array as asc between both case cast check collate column constraint create cross current_date current_time
		current_timestamp default desc distinct do else end except exists false fetch for foreign from full grant group having ilike
		in inner intersect interval into is join lateral leading left like limit localtime localtimestamp natural not null offset on
		only or order outer over partition primary references right row select some symmetric table tablesample then to trailing
		true union unique using values when where window with`) {
		reserved[w] = true
	}
}

// isName reports whether a token is an identifier.
func (t *token) isName() bool { return t.kind == quoted || t.kind == word && !reserved[t.value] }

// name consumes an identifier. what describes it for an error.
func (p *parser) name(what string) string {
	t := p.tok
	switch {
	case t.isName():
		p.advance()
		return t.value
	case t.kind == word:
		p.failAt(t, `put it between double quotes if it is a name: "`+t.value+`"`, "is a keyword, and %s is expected", what)
	case t.kind == text:
		p.failAt(t, "use double quotes or no quotes", "is a string, and %s is expected", what)
	}
	p.unexpected(what)
	return ""
}

// label consumes a name after AS, where keywords are allowed too.
func (p *parser) label(what string) string {
	if p.tok.kind == word {
		v := p.tok.value
		p.advance()
		return v
	}
	return p.name(what)
}

// path consumes a qualified name.
func (p *parser) path(what string) []string {
	parts := []string{p.name(what)}
	for p.take(".") {
		parts = append(parts, p.label("a name after the dot"))
	}
	return parts
}

// names consumes a list of names in parentheses.
func (p *parser) names(what string) []string {
	p.expect("(")
	all := []string{p.name(what)}
	for p.take(",") {
		all = append(all, p.name(what))
	}
	p.expect(")")
	return all
}

// list parses a comma-separated list.
func list[T any](p *parser, part func() T) []T {
	all := []T{part()}
	for p.tok.is(",") {
		comma := p.tok
		p.advance()
		if p.tok.is("from") || p.tok.is(")") || p.tok.kind == end {
			p.failAt(comma, "remove it", "is not followed by an item")
		}
		all = append(all, part())
	}
	return all
}

func (p *parser) oneOf(words ...string) bool {
	return p.tok.kind == word && slices.Contains(words, p.tok.value)
}
