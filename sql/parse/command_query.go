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

// lockingFollows reports whether the word for begins FOR UPDATE or one of its variants.
func (p *parser) lockingFollows() bool {
	return p.database != nil && p.tok.is("for") && (p.ahead.is("update") || p.ahead.is("share") || p.ahead.is("no") || p.ahead.is("key"))
}

// locking parses a locking clause of a query.
func (p *parser) locking(q *Query) {
	if q.Locking != nil {
		p.failUnsupported(p.tok, "name all tables in one", "is not supported as a second locking clause")
	}
	q.Locking, p.database.locking = &Locking{Place: p.position()}, append(p.database.locking, q)
	p.advance()
	if p.takeAll("no", "key") {
		p.expect("update")
	} else if !p.take("update") {
		p.take("key")
		p.expect("share")
	}
	if p.take("of") {
		q.Locking.Of = list(p, func() string { return p.name("the name of a table") })
	}
	q.Locking.NoWait = p.take("nowait")
	if p.tok.is("skip") {
		p.failUnsupported(p.tok, "remove SKIP LOCKED to wait for the lock, or use NOWAIT", "is not supported, because a lock covers a whole table")
	}
}

// checkLocking rejects the locking clauses of a statement, unless the statement is their query.
func (p *parser) checkLocking(c Command) {
	for _, q := range p.database.locking {
		if Command(q) != c {
			p.fail(Errorf(q.Locking.Place, "", "a locking clause is supported only in a SELECT that is a statement of its own").
				Instead("remove it, and run SELECT … FOR UPDATE earlier in the transaction").WithState(FeatureNotSupported))
		}
	}
	p.database.locking = nil
}
