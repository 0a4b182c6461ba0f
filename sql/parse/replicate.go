package parse

// Replicate is REPLICATE {ALL TABLES | TABLES 'pattern', …} [EXCEPT 'pattern', …] FROM source TO target [WITH (…)].
type Replicate struct {
	Place
	// Tables is nil for all tables.
	Tables, Except []string
	From, To       Endpoint
	Options        []Option
}

// Endpoint is the source or the target of a replication: the name of a catalog, a list of options, or both.
type Endpoint struct {
	Place
	Catalog string
	Options []Option
}

func (p *parser) replicate(at Place) *Replicate {
	r := &Replicate{Place: at}
	pattern := func() string {
		value := p.tok.value
		if p.tok.kind != text {
			p.unexpected("a pattern in single quotes, such as 'public.order*'")
		}
		p.advance()
		return value
	}
	switch {
	case p.takeAll("all", "tables"):
	case p.take("tables") || p.take("table"):
		r.Tables = list(p, pattern)
	default:
		p.unexpected("ALL TABLES, or TABLES and patterns")
	}
	if p.take("except") {
		r.Except = list(p, pattern)
	}
	p.expect("from")
	r.From = p.endpoint()
	p.expect("to")
	r.To = p.endpoint()
	if p.take("with") {
		r.Options = p.tableOptions()
	}
	return r
}

func (p *parser) endpoint() Endpoint {
	e := Endpoint{Place: p.tok.Place}
	if !p.tok.is("(") {
		e.Catalog = p.name("the name of a catalog, or (connector = '…', …)")
	}
	if p.tok.is("(") {
		e.Options = p.tableOptions()
	}
	return e
}

func (r *Replicate) print(p *printer) {
	patterns := func(keyword string, all []string) {
		if all != nil {
			p.write(keyword)
			each(p, all, func(pattern string) { p.write(literal(pattern)) })
		}
	}
	p.write("replicate", iff(r.Tables == nil, " all tables"))
	patterns(" tables ", r.Tables)
	patterns(" except ", r.Except)
	p.write(" from ")
	r.From.print(p)
	p.write(" to ")
	r.To.print(p)
	if r.Options != nil {
		p.write(" with ")
		p.tableOptions(r.Options)
	}
}

func (e *Endpoint) print(p *printer) {
	if e.Catalog != "" {
		p.write(quote(e.Catalog), iff(e.Options != nil, " "))
	}
	if e.Options != nil {
		p.tableOptions(e.Options)
	}
}
