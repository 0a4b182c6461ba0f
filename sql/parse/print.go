package parse

import "strings"

// Print returns SQL text that parses to the same tree.
func Print(n interface{ print(*printer) }) string {
	p := &printer{}
	n.print(p)
	return p.String()
}

type printer struct{ strings.Builder }

// write writes strings as they are, and prints nodes.
func (p *printer) write(parts ...any) {
	for _, x := range parts {
		switch x := x.(type) {
		case string:
			p.WriteString(x)
		case interface{ print(*printer) }:
			x.print(p)
		}
	}
}

// inner prints a subexpression, in parentheses if it needs them.
func (p *printer) inner(x Expr) {
	switch x.(type) {
	case *Name, *Star, *Number, *String, *Bool, *Null, *Call, *Cast, *Case, *Subquery, *Exists, *Row, *Array:
		x.print(p)
	default:
		p.write("(", x, ")")
	}
}

// quote returns a name in double quotes, if it needs them.
func quote(name string) string {
	plain := name != "" && !digit(name[0]) && !reserved[name] && lower(name) == name
	for i := range len(name) {
		plain = plain && (letter(name[i]) || digit(name[i]) || name[i] == '$' && i > 0)
	}
	if plain {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

func dotted(parts []string) string {
	all := make([]string, len(parts))
	for i, n := range parts {
		all[i] = quote(n)
	}
	return strings.Join(all, ".")
}

func namesOf(names []string) string {
	all := make([]string, len(names))
	for i, n := range names {
		all[i] = quote(n)
	}
	return "(" + strings.Join(all, ", ") + ")"
}

// each prints a comma-separated list.
func each[T any](p *printer, all []T, f func(T)) {
	for i, x := range all {
		if i > 0 {
			p.write(", ")
		}
		f(x)
	}
}

func (p *printer) exprs(all []Expr) { each(p, all, func(x Expr) { x.print(p) }) }

func (n *Name) print(p *printer)   { p.write(dotted(n.Parts)) }
func (n *Number) print(p *printer) { p.write(n.Text) }
func (n *String) print(p *printer) { p.write(literal(n.Text)) }
func (n *Null) print(p *printer)   { p.write("null") }

func (n *Star) print(p *printer) {
	if len(n.Table) > 0 {
		p.write(dotted(n.Table), ".")
	}
	p.write("*")
	if n.Exclude != nil {
		p.write(" exclude ", namesOf(n.Exclude))
	}
}

func (n *Bool) print(p *printer) {
	if n.True {
		p.write("true")
	} else {
		p.write("false")
	}
}

func (n *Interval) print(p *printer) {
	p.write("interval ", literal(n.Text))
	if n.Unit != "" {
		p.write(" ", n.Unit)
	}
}

func (n *Unary) print(p *printer) {
	p.write(n.Op, " ")
	p.inner(n.X)
}

func (n *Binary) print(p *printer) {
	// A chain of operators is printed from left to right, without recursion.
	chain := []*Binary{n}
	for {
		l, ok := chain[len(chain)-1].Left.(*Binary)
		if !ok || binary[l.Op] != binary[n.Op] || binary[l.Op] == bindsComparison || binary[l.Op] == 0 {
			break
		}
		chain = append(chain, l)
	}
	p.inner(chain[len(chain)-1].Left)
	for i := len(chain) - 1; i >= 0; i-- {
		p.write(" ", chain[i].Op, " ")
		p.inner(chain[i].Right)
	}
}

func not(is bool) string {
	if is {
		return " not"
	}
	return ""
}

func (n *Is) print(p *printer) {
	p.inner(n.X)
	p.write(" is", not(n.Not), " ", n.What)
}

func (n *Between) print(p *printer) {
	p.inner(n.X)
	p.write(not(n.Not), " between ")
	p.inner(n.From)
	p.write(" and ")
	p.inner(n.To)
}

func (n *In) print(p *printer) {
	p.inner(n.X)
	p.write(not(n.Not), " in (")
	if n.Query != nil {
		n.Query.print(p)
	}
	p.exprs(n.List)
	p.write(")")
}

func (n *Like) print(p *printer) {
	p.inner(n.X)
	word := " like "
	switch {
	case n.AnyCase:
		word = " ilike "
	case n.Similar:
		word = " similar to "
	}
	p.write(not(n.Not), word)
	p.inner(n.Pattern)
	if n.Esc != nil {
		p.write(" escape ")
		p.inner(n.Esc)
	}
}

func (n *Case) print(p *printer) {
	p.write("case")
	if n.Of != nil {
		p.write(" ", n.Of)
	}
	for _, w := range n.When {
		p.write(" when ", w.If, " then ", w.Then)
	}
	if n.Else != nil {
		p.write(" else ", n.Else)
	}
	p.write(" end")
}

func (n *Cast) print(p *printer) { p.write(iff(n.Try, "try_"), "cast(", n.X, " as ", n.Type, ")") }

func (n *Call) print(p *printer) {
	switch n.Name {
	case "left", "right", "current_date", "current_time", "current_timestamp", "localtime", "localtimestamp":
		p.write(n.Name, "(")
	default:
		p.write(quote(n.Name), "(")
	}
	if n.Star {
		p.write("*")
	}
	if n.Distinct {
		p.write("distinct ")
	}
	p.exprs(n.Args)
	p.orderBy(n.OrderBy)
	p.write(")")
	if n.Within != nil {
		p.write(" within group (")
		p.orderBy(n.Within)
		p.write(")")
	}
	if n.Filter != nil {
		p.write(" filter (where ", n.Filter, ")")
	}
	p.write(iff(n.IgnoreNulls, " ignore nulls"))
	if n.Over != nil {
		p.write(" over ", n.Over)
	}
}

func (w *Window) print(p *printer) {
	if w.Name != "" && len(w.PartitionBy)+len(w.OrderBy) == 0 && w.Frame == "" {
		p.write(quote(w.Name))
		return
	}
	p.write("(")
	if w.Name != "" {
		p.write(quote(w.Name), " ")
	}
	if len(w.PartitionBy) > 0 {
		p.write("partition by ")
		p.exprs(w.PartitionBy)
	}
	p.orderBy(w.OrderBy)
	if w.Frame != "" {
		p.write(" ", w.Frame, " between ", &w.From, " and ", &w.To)
	}
	p.write(")")
}

func (n *Quantified) print(p *printer) {
	p.inner(n.X)
	p.write(" ", n.Op, " ", map[bool]string{true: "all", false: "any"}[n.All], " ")
	if q, ok := n.Of.(*Subquery); ok {
		p.write(q)
	} else {
		p.write("(", n.Of, ")")
	}
}

func (b *Bound) print(p *printer) {
	if b.By != nil {
		p.inner(b.By)
		p.write(" ")
	}
	p.write(b.Kind)
}

func (n *Subquery) print(p *printer) { p.write("(", n.Query, ")") }
func (n *Exists) print(p *printer)   { p.write("exists (", n.Query, ")") }

func (n *Array) print(p *printer) {
	if n.Query != nil {
		p.write("array(", n.Query, ")")
		return
	}
	p.write("array[")
	p.exprs(n.Elements)
	p.write("]")
}

func (n *Row) print(p *printer) {
	p.write("row(")
	p.exprs(n.Parts)
	p.write(")")
}

func (n *Index) print(p *printer) {
	if n.Field {
		p.write("(", n.X, ").", quote(n.I.(*String).Text))
		return
	}
	p.inner(n.X)
	if !n.Slice {
		p.write("[", n.I, "]")
		return
	}
	p.write("[")
	if n.From != nil {
		p.write(n.From)
	}
	p.write(":")
	if n.To != nil {
		p.write(n.To)
	}
	p.write("]")
}
