package parse

// This file has the parts of queries that only a database accepts.

// asofFollows reports whether the word asof begins a join. It is not reserved, so it may be an alias.
func (p *parser) asofFollows() bool {
	return p.database != nil && p.tok.is("asof") && (p.ahead.is("join") || p.ahead.is("left") || p.ahead.is("inner"))
}

// emitFollows reports whether the word emit begins EMIT ON WINDOW CLOSE.
func (p *parser) emitFollows() bool {
	if !p.tok.is("emit") || !p.ahead.is("on") {
		return false
	}
	l := p.lexer // a copy, to look ahead
	third, err := l.next()
	return err == nil && third.is("window")
}

// maintainedQuery parses the query of a materialized view.
func (p *parser) maintainedQuery() *Query {
	q := p.query()
	if q.EmitOnClose = p.takeAll("emit", "on"); q.EmitOnClose {
		p.expect("window")
		p.expect("close")
	}
	return q
}

// referToWindowTable rewrites TUMBLE(t, at, …) as TUMBLE(TABLE t, DESCRIPTOR(at), …), so that t is a reference which a stored query
// can replace.
func (p *parser) referToWindowTable(f *Function) {
	if p.database == nil || len(f.Args) < 2 || f.Name != "tumble" && f.Name != "hop" && f.Name != "cumulate" && f.Name != "session" {
		return
	}
	name, isTable := f.Args[0].Expr.(*Name)
	column, isColumn := f.Args[1].Expr.(*Name)
	if isTable && isColumn {
		t := &Table{Place: name.Place, Name: name.Parts}
		p.tables, f.Args[0], f.Args[1] = append(p.tables, t), Arg{Table: t}, Arg{Columns: column.Parts}
	}
}
