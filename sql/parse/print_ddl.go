package parse

import "cmp"

func (t *CreateTable) print(p *printer) {
	p.write("create ", iff(t.Temporary, "temporary "), "table ", iff(t.IfNotExists, "if not exists "), dotted(t.Name))
	parts := 0
	next := func() {
		parts++
		if parts == 1 {
			p.write(" (")
		} else {
			p.write(", ")
		}
	}
	for _, c := range t.Columns {
		next()
		p.write(cmp.Or(c.Written, quote(c.Name)))
		if c.As != nil {
			p.write(" as ", c.As)
		} else {
			p.write(" ", c.Type)
		}
		if c.From != "" {
			p.write(" metadata from ", literal(c.From), iff(c.Virtual, " virtual"))
		}
		p.write(iff(c.NotNull, " not null"))
	}
	if w := t.Watermark; w != nil {
		next()
		p.write("watermark for ", quote(w.Column), " as ", w.As)
	}
	if t.Key != nil {
		next()
		p.write("primary key ", namesOf(t.Key))
	}
	if parts > 0 {
		p.write(")")
	}
	p.write(iff(t.AppendOnly, " append only"))
	if len(t.Options) > 0 {
		p.write(" with ")
		p.tableOptions(t.Options)
	}
	if t.Like != nil {
		p.write(" like ", dotted(t.Like.Table), " (")
		each(p, t.Like.Rules, func(r [2]string) { p.write(r[0], " ", r[1]) })
		p.write(")")
	}
	if t.Query != nil {
		p.write(" as ", t.Query)
	}
}

func (c *CreateCatalog) print(p *printer) {
	p.write("create catalog ", iff(c.IfNotExists, "if not exists "), quote(c.Name), " with ")
	p.tableOptions(c.Options)
}

func (v *CreateView) print(p *printer) {
	p.write("create ", iff(v.Replace, "or replace "), iff(v.Temporary, "temporary "), "view ", iff(v.IfNotExists, "if not exists "),
		dotted(v.Name))
	if v.Columns != nil {
		p.write(" ", namesOf(v.Columns))
	}
	p.write(" as ", v.Query)
}

func (p *printer) tableOptions(all []Option) {
	p.write("(")
	each(p, all, func(o Option) { p.write(literal(o.Key), " = ", literal(o.Value)) })
	p.write(")")
}
