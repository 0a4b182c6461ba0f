package parse

import "strconv"

// typ parses a type name, which the binder resolves.
func (p *parser) typ() *Type {
	defer p.enter()()
	t := &Type{Place: p.tok.Place}
	qualified := p.takeSystemSchema()
	switch t.Name = p.tok.value; {
	case t.Name == "char" && (qualified || p.tok.kind == quoted):
		t.Name = `"char"` // Without quotes it is character(1).
		p.advance()
	case p.tok.kind == quoted && quote(t.Name) == t.Name:
		p.advance()
	case p.tok.kind == word && (!reserved[t.Name] || t.Name == "interval" || t.Name == "array" || t.Name == "row"):
		p.advance()
	default:
		p.unexpected("a type, such as BIGINT")
	}
	switch t.Name {
	case "double":
		if p.take("precision") {
			t.Name = "double precision"
		}
	case "character", "char":
		if p.take("varying") {
			t.Name = "character varying"
		}
	case "struct":
		if p.tok.is("<") {
			t.Name = "row"
			p.fields(t)
		}
	case "array", "map", "multiset", "row":
		if p.tok.is("<") || t.Name == "row" && p.tok.is("(") {
			p.fields(t)
		}
	}
	if p.take("(") {
		for {
			n, err := strconv.Atoi(p.tok.value)
			if p.tok.kind != number || err != nil {
				p.unexpected("an integer")
			}
			t.Args = append(t.Args, n)
			p.advance()
			if !p.take(",") {
				break
			}
		}
		p.expect(")")
	}
	if t.Name == "time" || t.Name == "timestamp" {
		switch {
		case p.takeAll("with", "time"):
			p.expect("zone")
			t.Name += " with time zone"
		case p.takeAll("without", "time"):
			p.expect("zone")
		case p.takeAll("with", "local"):
			p.expect("time")
			p.expect("zone")
			t.Name += " with time zone"
		}
	}
	for dimensions := 0; ; dimensions++ {
		switch {
		case p.takeAll("[", "]"):
		case p.tok.is("array") && !p.ahead.is("["):
			p.advance()
		default:
			return t
		}
		if dimensions == MaxDepth {
			p.failAt(p.tok, "", "has too many dimensions")
		}
		t = &Type{Place: t.Place, Name: "array", Fields: []Field{{Type: t}}}
	}
}

// fields reads the types between < and >, or between parentheses.
func (p *parser) fields(t *Type) {
	closing := map[string]string{"<": ">", "(": ")"}[p.tok.value]
	p.advance()
	t.Fields = list(p, func() (f Field) {
		if t.Name == "row" {
			written := p.tok
			f.Name = p.label("the name of a field")
			if written.kind == word {
				f.Name = written.raw // JSON keys are case-sensitive
			}
		}
		f.Type = p.typ()
		return f
	})
	if p.tok.is(">>") && closing == ">" { // it closes a nested type and this one
		p.tok.value, p.tok.raw = ">", ">"
		p.tok.Column++
		return
	}
	p.expect(closing)
}
