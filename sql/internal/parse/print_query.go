package parse

import (
	"cmp"
	"strconv"
	"strings"
)

func (p *printer) orders(all []Order) {
	if len(all) == 0 {
		return
	}
	p.say(" order by ")
	each(p, all, func(o Order) {
		p.say(o.Expr)
		if o.Descending {
			p.say(" desc")
		}
		if o.Nulls != "" {
			p.say(" nulls ", o.Nulls)
		}
	})
}

func (q *Query) print(p *printer) {
	for i, w := range q.With {
		if i == 0 {
			p.say("with ")
		} else {
			p.say(", ")
		}
		p.say(quote(w.Name))
		if w.Columns != nil {
			p.say(" ", namesOf(w.Columns))
		}
		p.say(" as (", w.Query, ")")
	}
	if q.With != nil {
		p.say(" ")
	}
	p.body(q.Body)
	p.orders(q.OrderBy)
	if q.Limit != nil {
		p.say(" limit ", q.Limit)
	}
	if q.Offset != nil {
		p.say(" offset ", q.Offset)
	}
}

func (p *printer) body(b Body) {
	if q, ok := b.(*Query); ok {
		p.say("(", q, ")")
		return
	}
	b.print(p)
}

func (s *Select) print(p *printer) {
	p.say("select ")
	if s.Distinct {
		p.say("distinct ")
	}
	if s.On != nil {
		p.say("on (")
		p.exprs(s.On)
		p.say(") ")
	}
	each(p, s.Items, func(i Item) {
		p.say(i.Expr)
		if i.Name != "" {
			p.say(" as ", quote(i.Name))
		}
	})
	if len(s.From) > 0 {
		p.say(" from ")
		each(p, s.From, func(f From) { f.print(p) })
	}
	if s.Where != nil {
		p.say(" where ", s.Where)
	}
	if len(s.GroupBy) > 0 {
		p.say(" group by ")
		each(p, s.GroupBy, func(g Group) { g.print(p) })
	}
	if s.Having != nil {
		p.say(" having ", s.Having)
	}
	if len(s.Windows) > 0 {
		p.say(" window ")
		each(p, s.Windows, func(w NamedWindow) { p.say(quote(w.Name), " as ", w.Window) })
	}
}

func (g *Group) print(p *printer) {
	if g.Kind == "" {
		if len(g.Sets[0]) > 1 {
			p.say("row(")
			p.exprs(g.Sets[0])
			p.say(")")
			return
		}
		p.exprs(g.Sets[0])
		return
	}
	p.say(g.Kind, " (")
	each(p, g.Sets, func(set []Expr) {
		p.say("(")
		p.exprs(set)
		p.say(")")
	})
	p.say(")")
}

func (c *Combined) print(p *printer) {
	p.body(c.Left)
	p.say(" ", c.Kind, " ")
	if c.All {
		p.say("all ")
	}
	p.body(c.Right)
}

func (v *Values) print(p *printer) {
	p.say("values ")
	each(p, v.Rows, func(row []Expr) {
		p.say("(")
		p.exprs(row)
		p.say(")")
	})
}

func (a *Alias) print(p *printer) {
	if a.Name != "" {
		p.say(" as ", quote(a.Name))
	}
	if a.Columns != nil {
		p.say(" ", namesOf(a.Columns))
	}
}

func (t *Table) print(p *printer) {
	if t.Name == nil {
		p.say(literal(t.Path))
	} else {
		p.say(dotted(t.Name))
	}
	if t.AsOf != nil {
		p.say(" for system_time as of ")
		p.inner(t.AsOf)
	}
	t.Alias.print(p)
}

func (d *Derived) print(p *printer) {
	if d.Lateral {
		p.say("lateral ")
	}
	p.say("(", d.Query, ")", &d.Alias)
}

func (f *Function) print(p *printer) {
	p.say(quote(f.Name), "(")
	each(p, f.Args, func(a Arg) {
		if a.Name != "" {
			p.say(quote(a.Name), " => ")
		}
		switch {
		case a.Table != nil:
			p.say("table ", a.Table)
		case a.Columns != nil:
			p.say("descriptor", namesOf(a.Columns))
		default:
			p.say(a.Expr)
		}
	})
	p.say(")", iff(f.Numbered, " with ordinality"), &f.Alias)
}

func (j *Join) print(p *printer) {
	p.say(j.Left)
	if j.Natural {
		p.say(" natural")
	}
	p.say(" ", j.Kind, " join ")
	if _, ok := j.Right.(*Join); ok {
		p.say("(", j.Right, ")")
	} else {
		p.say(j.Right)
	}
	switch {
	case j.On != nil:
		p.say(" on ", j.On)
	case j.Using != nil:
		p.say(" using ", namesOf(j.Using))
	}
}

func (t *Type) print(p *printer) {
	name, zone := strings.CutSuffix(t.Name, " with time zone")
	p.say(name)
	if len(t.Fields) > 0 {
		p.say("<")
		each(p, t.Fields, func(f Field) {
			if f.Name != "" {
				p.say(quote(f.Name), " ")
			}
			p.say(f.Type)
		})
		p.say(">")
	}
	if len(t.Args) > 0 {
		p.say("(")
		each(p, t.Args, func(n int) { p.say(strconv.Itoa(n)) })
		p.say(")")
	}
	p.say(iff(zone, " with time zone"))
}

func (t *CreateTable) print(p *printer) {
	p.say("create ", iff(t.Temporary, "temporary "), "table ", iff(t.IfNotExists, "if not exists "), dotted(t.Name))
	parts := 0
	next := func() {
		if parts++; parts == 1 {
			p.say(" (")
		} else {
			p.say(", ")
		}
	}
	for _, c := range t.Columns {
		next()
		p.say(cmp.Or(c.Written, quote(c.Name)))
		if c.As != nil {
			p.say(" as ", c.As)
		} else {
			p.say(" ", c.Type)
		}
		if c.From != "" {
			p.say(" metadata from ", literal(c.From), iff(c.Virtual, " virtual"))
		}
		p.say(iff(c.NotNull, " not null"))
	}
	if w := t.Watermark; w != nil {
		next()
		p.say("watermark for ", quote(w.Column), " as ", w.As)
	}
	if t.Key != nil {
		next()
		p.say("primary key ", namesOf(t.Key))
	}
	if parts > 0 {
		p.say(")")
	}
	if t.Options != nil {
		p.say(" with (")
		each(p, t.Options, func(o Option) { p.say(literal(o.Key), " = ", literal(o.Value)) })
		p.say(")")
	}
	if t.Query != nil {
		p.say(" as ", t.Query)
	}
}

func (c *Change) print(p *printer) {
	if c.Set == nil {
		p.say("delete from ", dotted(c.Table))
	} else {
		p.say("update ", dotted(c.Table), " set ")
		each(p, c.Set, func(i Item) { p.say(quote(i.Name), " = ", i.Expr) })
	}
	if c.Where != nil {
		p.say(" where ", c.Where)
	}
}

func (d *Drop) print(p *printer) {
	p.say("drop ", map[bool]string{true: "view ", false: "table "}[d.View], iff(d.IfExists, "if exists "), dotted(d.Name))
}

// iff returns word if a condition holds, and otherwise nothing.
func iff(is bool, word string) string {
	if is {
		return word
	}
	return ""
}

func (v *CreateView) print(p *printer) {
	p.say("create ", iff(v.Replace, "or replace "), iff(v.Temporary, "temporary "), "view ", iff(v.IfNotExists, "if not exists "), dotted(v.Name))
	if v.Columns != nil {
		p.say(" ", namesOf(v.Columns))
	}
	p.say(" as ", v.Query)
}

func (i *Insert) print(p *printer) {
	p.say("insert into ", dotted(i.Table), " ")
	if i.Columns != nil {
		p.say(namesOf(i.Columns), " ")
	}
	p.say(i.Query)
}

func (d *Describe) print(p *printer) { p.say("describe ", d.Table) }
func (*ShowTables) print(p *printer) { p.say("show tables") }

func (e *Explain) print(p *printer) {
	if p.say("explain "); e.Analyze {
		p.say("analyze ")
	}
	p.say(e.Statement)
}
