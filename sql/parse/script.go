package parse

import "strings"

// StatementSet is a group of INSERT statements that run as one job: EXECUTE STATEMENT SET BEGIN … END, or
// BEGIN STATEMENT SET; … END.
type StatementSet struct {
	Place
	Inserts []*Insert // at least one
}

// Set is SET 'key' = 'value'. Without a key, it lists the settings.
type Set struct {
	Place
	Option Option
}

// Reset is RESET 'key'. Without a key, it resets all settings.
type Reset struct {
	Place
	Key string
}

// startsStatementSet reports whether the current token begins a statement set.
func (p *parser) startsStatementSet() bool {
	return (p.tok.is("execute") || p.tok.is("begin")) && p.ahead.is("statement") || p.tok.is("statement") && p.ahead.is("set")
}

func (p *parser) statementSet() Statement {
	set := &StatementSet{Place: p.tok.Place}
	opened := p.take("begin")
	if !opened {
		p.take("execute") // EXPLAIN STATEMENT SET has none
	}
	p.expect("statement")
	p.expect("set")
	if opened {
		p.expect(";")
	} else {
		p.expect("begin")
	}
	for p.failed == nil {
		switch {
		case p.take(";"):
		case p.tok.is("end") && len(set.Inserts) > 0:
			p.advance()
			return set
		case p.tok.is("insert"):
			if insert, ok := p.statement().(*Insert); ok {
				set.Inserts = append(set.Inserts, insert)
			}
			if !p.tok.is("end") {
				p.expect(";")
			}
		case p.tok.kind == end:
			p.failAt(p.tok, "add END after its last INSERT", "the statement set is not closed")
		case p.tok.is("end"):
			p.failAt(p.tok, "add an INSERT INTO statement before it", "closes an empty statement set")
		default:
			p.failAt(p.tok, "move other statements before the set",
				"is not allowed in a statement set, which contains only INSERT statements")
		}
	}
	return set
}

// set parses SET.
func (p *parser) set() Statement {
	s := &Set{Place: p.tok.Place}
	p.advance()
	if p.tok.kind == end || p.tok.is(";") {
		return s
	}
	s.Option.Place = p.position()
	if p.takeAll("time", "zone") {
		s.Option.Key = "timezone"
	} else {
		s.Option.Key = p.settingKey()
		if !p.take("to") {
			p.expect("=")
		}
	}
	s.Option.Value = p.tok.value
	if p.tok.kind != text && p.tok.kind != number && p.tok.kind != word {
		p.unexpected("a value in single quotes")
	}
	p.advance()
	return s
}

// reset parses RESET.
func (p *parser) reset() Statement {
	r := &Reset{Place: p.tok.Place}
	p.advance()
	if p.tok.kind != end && !p.tok.is(";") && !p.take("all") {
		r.Key = p.settingKey()
	}
	return r
}

// settingKey parses the name of a setting: a string, or words separated by dots and hyphens.
func (p *parser) settingKey() string {
	const what = "the name of a setting in single quotes"
	if t := p.tok; t.kind == text {
		if t.value == "" {
			p.unexpected(what)
		}
		p.advance()
		return t.value
	}
	var key strings.Builder
	key.WriteString(p.label(what))
	for p.tok.is(".") || p.tok.is("-") {
		key.WriteString(p.tok.value)
		p.advance()
		key.WriteString(p.label(what))
	}
	return key.String()
}

func (n *StatementSet) print(p *printer) {
	p.write("execute statement set begin ")
	for _, insert := range n.Inserts {
		p.write(insert, "; ")
	}
	p.write("end")
}

func (n *Set) print(p *printer) {
	p.write("set")
	if n.Option.Key != "" {
		p.write(" ", literal(n.Option.Key), " = ", literal(n.Option.Value))
	}
}

func (n *Reset) print(p *printer) {
	p.write("reset")
	if n.Key != "" {
		p.write(" ", literal(n.Key))
	}
}

// Ended reports whether a script ends with the semicolon of a complete statement. A semicolon in a string, a quoted
// name, a comment or an open statement set does not end one.
func Ended(script string) bool {
	l := lexer{text: script, line: 1}
	var last token
	inSet, cases := false, 0 // cases counts the CASE expressions that are open, each of which has an END of its own
	for {
		t, err := l.next()
		switch {
		case err != nil:
			// The parser reports a lexical error. An unterminated token continues on the next line.
			return last.is(";") && err.Word != "'" && err.Word != `"` && err.Word != "/*"
		case t.kind == end:
			return last.is(";") && !inSet
		case t.is("begin") && last.is("set"), t.is("statement") && last.is("begin"):
			inSet = true
		case t.is(";"):
			cases = 0
		case t.is("case"):
			cases++
		case t.is("end") && cases > 0:
			cases--
		case t.is("end"):
			inSet = false
		}
		last = t
	}
}
