package parse

import "strings"

// Print returns SQL text that parses to the same tree.
func Print(n interface{ print(*printer) }) string {
	p := &printer{}
	n.print(p)
	return p.String()
}

type printer struct{ strings.Builder }

// say writes strings as they are, and prints nodes.
func (p *printer) say(parts ...any) {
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
		p.say("(", x, ")")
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
			p.say(", ")
		}
		f(x)
	}
}

func (p *printer) exprs(all []Expr) { each(p, all, func(x Expr) { x.print(p) }) }

func (n *Name) print(p *printer)   { p.say(dotted(n.Parts)) }
func (n *Number) print(p *printer) { p.say(n.Text) }
func (n *String) print(p *printer) { p.say(literal(n.Text)) }
func (n *Null) print(p *printer)   { p.say("null") }

func (n *Star) print(p *printer) {
	if len(n.Table) > 0 {
		p.say(dotted(n.Table), ".")
	}
	p.say("*")
}

func (n *Bool) print(p *printer) {
	if n.True {
		p.say("true")
	} else {
		p.say("false")
	}
}

func (n *Interval) print(p *printer) {
	p.say("interval ", literal(n.Text))
	if n.Unit != "" {
		p.say(" ", n.Unit)
	}
}

func (n *Unary) print(p *printer) {
	p.say(n.Op, " ")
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
		p.say(" ", chain[i].Op, " ")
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
	p.say(" is", not(n.Not), " ", n.What)
}

func (n *Between) print(p *printer) {
	p.inner(n.X)
	p.say(not(n.Not), " between ")
	p.inner(n.From)
	p.say(" and ")
	p.inner(n.To)
}

func (n *In) print(p *printer) {
	p.inner(n.X)
	p.say(not(n.Not), " in (")
	if n.Query != nil {
		n.Query.print(p)
	}
	p.exprs(n.List)
	p.say(")")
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
	p.say(not(n.Not), word)
	p.inner(n.Pattern)
	if n.Esc != nil {
		p.say(" escape ")
		p.inner(n.Esc)
	}
}

func (n *Case) print(p *printer) {
	p.say("case")
	if n.Of != nil {
		p.say(" ", n.Of)
	}
	for _, w := range n.When {
		p.say(" when ", w.If, " then ", w.Then)
	}
	if n.Else != nil {
		p.say(" else ", n.Else)
	}
	p.say(" end")
}

func (n *Cast) print(p *printer) { p.say("cast(", n.X, " as ", n.Type, ")") }

func (n *Call) print(p *printer) {
	switch n.Name {
	case "left", "right", "current_date", "current_time", "current_timestamp", "localtime", "localtimestamp":
		p.say(n.Name, "(")
	default:
		p.say(quote(n.Name), "(")
	}
	if n.Star {
		p.say("*")
	}
	if n.Distinct {
		p.say("distinct ")
	}
	p.exprs(n.Args)
	p.orders(n.OrderBy)
	p.say(")")
	if n.Within != nil {
		p.say(" within group (")
		p.orders(n.Within)
		p.say(")")
	}
	if n.Filter != nil {
		p.say(" filter (where ", n.Filter, ")")
	}
	if n.Over != nil {
		p.say(" over ", n.Over)
	}
}

func (w *Window) print(p *printer) {
	if w.Name != "" && len(w.PartitionBy)+len(w.OrderBy) == 0 && w.Frame == "" {
		p.say(quote(w.Name))
		return
	}
	p.say("(")
	if w.Name != "" {
		p.say(quote(w.Name), " ")
	}
	if len(w.PartitionBy) > 0 {
		p.say("partition by ")
		p.exprs(w.PartitionBy)
	}
	p.orders(w.OrderBy)
	if w.Frame != "" {
		p.say(" ", w.Frame, " between ", &w.From, " and ", &w.To)
	}
	p.say(")")
}

func (n *Quantified) print(p *printer) {
	p.inner(n.X)
	p.say(" ", n.Op, " ", map[bool]string{true: "all", false: "any"}[n.All], " ")
	if q, ok := n.Of.(*Subquery); ok {
		p.say(q)
	} else {
		p.say("(", n.Of, ")")
	}
}

func (b *Bound) print(p *printer) {
	if b.By != nil {
		p.inner(b.By)
		p.say(" ")
	}
	p.say(b.Kind)
}

func (n *Subquery) print(p *printer) { p.say("(", n.Query, ")") }
func (n *Exists) print(p *printer)   { p.say("exists (", n.Query, ")") }

func (n *Array) print(p *printer) {
	if n.Query != nil {
		p.say("array(", n.Query, ")")
		return
	}
	p.say("array[")
	p.exprs(n.Elements)
	p.say("]")
}

func (n *Row) print(p *printer) {
	p.say("row(")
	p.exprs(n.Parts)
	p.say(")")
}

func (n *Index) print(p *printer) {
	p.inner(n.X)
	if !n.Slice {
		p.say("[", n.I, "]")
		return
	}
	p.say("[")
	if n.From != nil {
		p.say(n.From)
	}
	if p.say(":"); n.To != nil {
		p.say(n.To)
	}
	p.say("]")
}
