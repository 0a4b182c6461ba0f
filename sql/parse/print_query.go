package parse

import (
	"cmp"
	"strconv"
	"strings"
)

func (p *printer) orderBy(all []Order) {
	if len(all) == 0 {
		return
	}
	p.write(" order by ")
	each(p, all, func(o Order) {
		p.write(o.Expr)
		if o.Descending {
			p.write(" desc")
		}
		if o.Nulls != "" {
			p.write(" nulls ", o.Nulls)
		}
	})
}

func (q *Query) print(p *printer) {
	for i, w := range q.With {
		if i == 0 {
			p.write("with ", iff(q.Recursive, "recursive "))
		} else {
			p.write(", ")
		}
		p.write(quote(w.Name))
		if w.Columns != nil {
			p.write(" ", namesOf(w.Columns))
		}
		p.write(" as (", w.Query, ")")
	}
	if q.With != nil {
		p.write(" ")
	}
	p.body(q.Body)
	p.orderBy(q.OrderBy)
	if q.WithTies {
		p.write(" fetch first (", q.Limit, ") rows with ties")
	} else if q.Limit != nil {
		p.write(" limit ", q.Limit)
	}
	if q.Offset != nil {
		p.write(" offset ", q.Offset)
	}
	p.write(iff(q.EmitOnClose, " emit on window close"), iff(q.Locking != nil, " for update"))
}

func (p *printer) body(b Body) {
	if q, ok := b.(*Query); ok {
		p.write("(", q, ")")
		return
	}
	b.print(p)
}

func (s *Select) print(p *printer) {
	p.write("select ")
	p.ttlHints(s.TTL)
	if s.Distinct {
		p.write("distinct ")
	}
	if s.On != nil {
		p.write("on (")
		p.exprs(s.On)
		p.write(") ")
	}
	p.items(s.Items)
	if len(s.From) > 0 {
		p.write(" from ")
		each(p, s.From, func(f From) { f.print(p) })
	}
	if s.Where != nil {
		p.write(" where ", s.Where)
	}
	if len(s.GroupBy) > 0 {
		p.write(" group by ")
		each(p, s.GroupBy, func(g Group) { g.print(p) })
	}
	p.write(iff(s.GroupAll, " group by all"))
	if s.Having != nil {
		p.write(" having ", s.Having)
	}
	if len(s.Windows) > 0 {
		p.write(" window ")
		each(p, s.Windows, func(w NamedWindow) { p.write(quote(w.Name), " as ", w.Window) })
	}
	if s.Qualify != nil {
		p.write(" qualify (", s.Qualify, ")")
	}
}

func (p *printer) items(all []Item) {
	each(p, all, func(i Item) {
		p.write(i.Expr)
		if i.Name != "" {
			p.write(" as ", quote(i.Name))
		}
	})
}

func (g *Group) print(p *printer) {
	if g.Kind == "" {
		if len(g.Sets[0]) > 1 {
			p.write("row(")
			p.exprs(g.Sets[0])
			p.write(")")
			return
		}
		p.exprs(g.Sets[0])
		return
	}
	p.write(g.Kind, " (")
	each(p, g.Sets, func(set []Expr) {
		p.write("(")
		p.exprs(set)
		p.write(")")
	})
	p.write(")")
}

func (c *Combined) print(p *printer) {
	p.body(c.Left)
	p.write(" ", c.Kind, " ")
	if c.All {
		p.write("all ")
	}
	p.body(c.Right)
}

func (v *Values) print(p *printer) {
	p.write("values ")
	each(p, v.Rows, func(row []Expr) {
		p.write("(")
		p.exprs(row)
		p.write(")")
	})
}

func (a *Alias) print(p *printer) {
	if a.Name != "" {
		p.write(" as ", quote(a.Name))
	}
	if a.Columns != nil {
		p.write(" ", namesOf(a.Columns))
	}
}

func (t *Table) print(p *printer) {
	switch {
	case t.Name != nil:
		p.write(dotted(t.Name))
		if t.Options != nil {
			p.write(" /*+ options")
			p.tableOptions(t.Options)
			p.write(" */")
		}
	case t.Options == nil:
		p.write(literal(t.Path))
	default:
		p.write("read_", t.Options[0].Value, "(", literal(t.Path), iff(len(t.Options) > 1, ", "))
		p.options(t.Options[1:])
		p.write(")")
	}
	if t.AsOf != nil {
		p.write(" for system_time as of ")
		p.inner(t.AsOf)
	}
	t.Alias.print(p)
}

func (d *Derived) print(p *printer) {
	if d.Lateral {
		p.write("lateral ")
	}
	p.write("(", d.Query, ")", &d.Alias)
}

func (f *Function) print(p *printer) {
	p.write(quote(f.Name), "(")
	each(p, f.Args, func(a Arg) {
		if a.Name != "" {
			p.write(quote(a.Name), " => ")
		}
		switch {
		case a.Table != nil:
			p.write("table ", a.Table)
		case a.Columns != nil:
			p.write("descriptor", namesOf(a.Columns))
		default:
			p.write(a.Expr)
		}
	})
	p.write(")", iff(f.Numbered, " with ordinality"), &f.Alias)
}

func (j *Join) print(p *printer) {
	p.write(j.Left)
	if j.Natural {
		p.write(" natural")
	}
	p.write(iff(j.Nearest, " asof"), " ", j.Kind, " join ")
	if _, ok := j.Right.(*Join); ok {
		p.write("(", j.Right, ")")
	} else {
		p.write(j.Right)
	}
	switch {
	case j.On != nil:
		p.write(" on ", j.On)
	case j.Using != nil:
		p.write(" using ", namesOf(j.Using))
	}
}

func (t *Type) print(p *printer) {
	name, zone := strings.CutSuffix(t.Name, " with time zone")
	p.write(name)
	if len(t.Fields) > 0 {
		p.write("<")
		each(p, t.Fields, func(f Field) {
			if f.Name != "" {
				p.write(quote(f.Name), " ")
			}
			p.write(f.Type)
		})
		p.write(">")
	}
	if len(t.Args) > 0 {
		p.write("(")
		each(p, t.Args, func(n int) { p.write(strconv.Itoa(n)) })
		p.write(")")
	}
	p.write(iff(zone, " with time zone"))
}

func (c *Change) print(p *printer) {
	if c.Set == nil {
		p.write("delete from ", dotted(c.Table))
	} else {
		p.write("update ", dotted(c.Table), " set ")
		each(p, c.Set, func(i Item) { p.write(quote(i.Name), " = ", i.Expr) })
	}
	if c.Where != nil {
		p.write(" where ", c.Where)
	}
}

func (d *Drop) print(p *printer) {
	p.write("drop ", cmp.Or(iff(d.View, "view "), iff(d.Catalog, "catalog "), "table "), iff(d.IfExists, "if exists "), dotted(d.Name))
}

// iff returns word if a condition holds, and otherwise nothing.
func iff(is bool, word string) string {
	if is {
		return word
	}
	return ""
}

func (i *Insert) print(p *printer) {
	p.write("insert into ", dotted(i.Table), " ")
	if i.Columns != nil {
		p.write(namesOf(i.Columns), " ")
	}
	p.write(i.Query)
}

func (d *Describe) print(p *printer) {
	if d.Query != nil {
		p.write("describe ", d.Query)
	} else {
		p.write("describe ", d.Table)
	}
}

func (*ShowTables) print(p *printer) { p.write("show tables") }

func (e *Explain) print(p *printer) {
	p.write("explain ")
	if e.Analyze {
		p.write("analyze ")
	}
	p.write(e.Statement)
}
