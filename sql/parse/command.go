package parse

import (
	"strconv"
	"strings"
)

// MaxCommandSize is the greatest size of the SQL text that a database accepts at once, in bytes.
const MaxCommandSize = 64 << 20

// maxParameters is the limit of the PostgreSQL protocol.
const maxParameters = 65535

// Parameter is one occurrence of $n.
type Parameter struct {
	Place
	Number   int  // from 1
	RowCount bool // it is the argument of LIMIT or OFFSET
}

// databaseParser is the additional state of a parser for [ParseCommands].
type databaseParser struct {
	argument func(Parameter) Expr
	rowCount bool
	// locking has the queries of the current statement that have a locking clause.
	locking []*Query
}

// ParseCommands parses the statements for a database. argument returns the expression that replaces a parameter; if it is nil,
// parameters are errors.
func ParseCommands(text string, argument func(Parameter) Expr) (all []Command, _ error) {
	p, err := newParserUpTo(text, MaxCommandSize, "use several statements, or COPY … FROM STDIN")
	if err != nil {
		return nil, err
	}
	p.database = &databaseParser{argument: argument}
	for {
		for p.take(";") {
		}
		if p.tok.kind == end {
			break
		}
		p.terms = 0
		all = append(all, p.command())
		p.checkLocking(all[len(all)-1])
		if p.tok.kind != end && !p.tok.is(";") {
			p.failAt(p.tok, "end the previous statement with a semicolon", "is not expected here")
		}
	}
	if p.failed != nil {
		return nil, p.failed
	}
	return all, nil
}

// ParseReferences parses a query that a database has stored, and also returns its references to named tables and CTEs.
func ParseReferences(text string) (*Query, []*Table, error) {
	p, err := newParserUpTo(text, MaxCommandSize, "divide it into several views")
	if err != nil {
		return nil, nil, err
	}
	p.database = &databaseParser{}
	q := p.maintainedQuery()
	if p.tok.kind != end {
		p.unexpected("nothing after the query")
	}
	if p.failed != nil {
		return nil, nil, p.failed
	}
	return q, p.tables, nil
}

// QuoteName returns a qualified name as SQL text.
func QuoteName(parts ...string) string { return dotted(parts) }

// QuoteString returns a string literal.
func QuoteString(s string) string { return literal(s) }

func (p *parser) parameter() Expr {
	t := p.tok
	n, err := strconv.Atoi(t.value)
	if p.database == nil || p.database.argument == nil || err != nil || n < 1 || n > maxParameters {
		p.fail(Errorf(t.Place, t.raw, "is a parameter without a value").Instead("write the value itself").WithState("42P02"))
		return nil
	}
	p.advance()
	return p.database.argument(Parameter{Place: t.Place, Number: n, RowCount: p.database.rowCount})
}

// rowCount parses the argument of LIMIT or OFFSET.
func (p *parser) rowCount() Expr {
	if p.database != nil {
		p.database.rowCount = true
		defer func() { p.database.rowCount = false }()
	}
	return p.expr()
}

// endsCommandQuery reports whether the current word begins a clause that only a database has, and so is not an alias.
func (p *parser) endsCommandQuery() bool {
	return p.database != nil && (p.tok.is("returning") || p.emitFollows() || p.asofFollows())
}

// unsupportedCommands are the first words of PostgreSQL's other statements.
var unsupportedCommands = []string{"call", "cluster", "do", "grant", "import", "listen", "load", "lock", "merge", "notify", "reassign",
	"reindex", "revoke", "security"}

func (p *parser) command() Command {
	defer p.enter()()
	at := p.position()
	switch {
	case p.tok.is("with"):
		return p.withCommand()
	case p.startsQuery():
		return p.query()
	case p.oneOf("insert", "update", "delete"):
		return p.modify()
	case p.take("truncate"):
		p.take("table")
		t := &Truncate{Place: at, Tables: list(p, func() []string { p.take("only"); return p.path("the name of a table") })}
		t.Restart = !p.takeAll("continue", "identity") && p.takeAll("restart", "identity")
		_ = p.take("cascade") || p.take("restrict") // There are no foreign keys.
		return t
	case p.take("copy"):
		return p.copyCommand(at)
	case p.tok.is("subscribe"):
		return p.subscribe()
	case p.take("explain"):
		return p.explainCommand(at)
	case p.oneOf("describe", "desc", "summarize"), p.tok.is("show") && p.ahead.is("columns"):
		return p.statement()
	case p.take("replicate"):
		return &CreateJob{Place: at, Replicate: p.replicate(at)}
	case p.startsStatementSet() && p.statementSetFollows():
		p.failUnsupported(p.tok, "use CREATE SINK for each INSERT, or run the set as a job, with weir sql and without a database",
			"begins a statement set, which is not supported in a database")
		return nil
	case p.oneOf(unsupportedCommands...):
		p.failUnsupported(p.tok, "", "is not supported in a database")
		return nil
	}
	for _, try := range []func(Place) Command{p.transactionCommand, p.sessionCommand, p.cursorCommand, p.definitionCommand} {
		if c := try(at); c != nil {
			return c
		}
	}
	p.unexpected("a statement, such as SELECT, INSERT, CREATE or DROP")
	return nil
}

// statementSetFollows tells a statement set from the EXECUTE of a prepared statement with the name "statement".
func (p *parser) statementSetFollows() bool {
	rest := p.lexer
	third, _ := rest.next() // The parser reports an error when it gets there.
	return third.is("set")
}

// withCommand parses a query or a modification that begins with WITH.
func (p *parser) withCommand() Command {
	q := p.withClause()
	if !p.oneOf("insert", "update", "delete") {
		return p.queryAfterWith(q)
	}
	m := p.modify()
	m.With = q.With
	return m
}

func (p *parser) explainCommand(at Place) Command {
	e := &ExplainCommand{Place: at}
	if p.tok.is("(") && !p.queryFollows() {
		for _, o := range p.utilityOptions() {
			switch {
			case o.Key == "analyze":
				e.Analyze = o.Value != "false" && o.Value != "off"
			case o.Key == "format" && !strings.EqualFold(o.Value, "text"):
				p.fail(Errorf(o.Place, o.Value, "is not supported as the format of a plan").Instead("use text").WithState("0A000"))
			}
		}
	}
	e.Analyze = p.take("analyze") || p.take("analyse") || e.Analyze
	p.take("verbose")
	e.Command = p.command()
	return e
}

// utilityOptions parses (name [=] [value], …), in which a missing value is "true".
func (p *parser) utilityOptions() []Option {
	p.expect("(")
	all := list(p, func() Option {
		o := Option{Place: p.position(), Key: p.settingKey(), Value: "true"}
		if p.take("*") {
			o.Value = "*"
		} else if p.take("=") || !p.tok.is(",") && !p.tok.is(")") {
			o.Value = p.optionValue()
		}
		return o
	})
	p.expect(")")
	return all
}

func (p *parser) transactionCommand(at Place) Command {
	t := &Transaction{Place: at}
	switch {
	case p.take("begin"), p.takeAll("start", "transaction"):
		t.Action = "begin"
	case p.take("commit"), p.take("end"):
		t.Action = "commit"
	case p.take("rollback"), p.take("abort"):
		t.Action = "rollback"
	case p.takeAll("set", "transaction"):
		t.Action = "set"
		if p.tok.is("snapshot") {
			p.failUnsupported(p.tok, "use one transaction for all statements", "is not supported")
		}
	case p.take("savepoint"):
		t.Action, t.Savepoint = "savepoint", p.name("a name for the savepoint")
		return t
	case p.take("release"):
		p.take("savepoint")
		t.Action, t.Savepoint = "release", p.name("the name of a savepoint")
		return t
	default:
		return nil
	}
	_ = p.take("work") || p.take("transaction")
	if t.Action == "rollback" && p.take("to") {
		p.take("savepoint")
		t.Action, t.Savepoint = "rollback to", p.name("the name of a savepoint")
	} else if t.Action == "begin" || t.Action == "set" {
		p.transactionModes(t)
	}
	return t
}

func (p *parser) transactionModes(t *Transaction) {
	for ; ; p.take(",") {
		switch {
		case p.takeAll("isolation", "level"):
			switch {
			case p.take("serializable"):
				t.Isolation = "serializable"
			case p.takeAll("repeatable", "read"):
				t.Isolation = "repeatable read"
			case p.takeAll("read", "committed"), p.takeAll("read", "uncommitted"):
				t.Isolation = "read committed"
			default:
				p.unexpected("READ COMMITTED, REPEATABLE READ or SERIALIZABLE")
			}
		case p.takeAll("read", "only"):
			t.Access = "read only"
		case p.takeAll("read", "write"):
			t.Access = "read write"
		case t.Action != "set default" && p.takeAll("for", "system_time"):
			p.expectAll("as", "of")
			t.AsOf = p.expr()
		case p.take("deferrable"), p.takeAll("not", "deferrable"):
		default:
			return
		}
	}
}

func (p *parser) sessionCommand(at Place) Command {
	switch verb := p.tok.value; {
	case p.take("set"):
		return p.setParameter(at)
	case p.take("reset"):
		s := &SetParameter{Place: at, IsReset: true}
		if p.takeAll("time", "zone") {
			s.Name = "timezone"
		} else if !p.take("all") {
			s.Name = p.settingKey()
		}
		return s
	case p.takeAll("show", "create"):
		return &ShowCreate{Place: at, Kind: p.objectKind(), Name: p.path("a name")}
	case p.take("show"):
		words := []string{p.settingKey()}
		for p.tok.kind == word {
			words = append(words, p.label("a name"))
		}
		return &Show{at, lower(strings.Join(words, " "))}
	case p.take("flush"), p.take("checkpoint"):
		return &Utility{Place: at, Verb: verb}
	case p.take("discard"):
		return &Utility{at, verb, p.label("ALL")}
	case p.take("deallocate"), p.take("close"), p.take("unlisten"):
		p.take("prepare")
		if p.take("all") || p.take("*") {
			return &Utility{Place: at, Verb: verb}
		}
		return &Utility{at, verb, p.name("a name, or ALL")}
	case p.take("vacuum"), p.take("analyze"), p.take("analyse"): // Storage and statistics need no maintenance.
		p.skipStatement()
		return &Utility{Place: at, Verb: strings.Replace(verb, "analyse", "analyze", 1)}
	case p.take("prepare"):
		s := &Prepare{Place: at, Name: p.name("a name for the statement")}
		if p.take("(") {
			s.Types = list(p, p.typ)
			p.expect(")")
		}
		p.expect("as")
		s.Text = p.skipStatement()
		return s
	case p.take("execute"):
		e := &Execute{Place: at, Name: p.name("the name of a prepared statement")}
		if p.take("(") {
			e.Args = list(p, p.expr)
			p.expect(")")
		}
		return e
	}
	return nil
}

// skipStatement returns the rest of the statement.
func (p *parser) skipStatement() string {
	from := p.tok.offset
	for p.tok.kind != end && !p.tok.is(";") {
		p.advance()
	}
	return p.text[from:max(from, p.tok.offset)]
}

func (p *parser) setParameter(at Place) Command {
	if p.takeAll("session", "characteristics") {
		t := &Transaction{Place: at, Action: "set default"}
		p.expect("as")
		p.expect("transaction")
		p.transactionModes(t)
		return t
	}
	s := &SetParameter{Place: at, Local: p.take("local")}
	p.take("session")
	switch {
	case p.takeAll("time", "zone"):
		s.Name = "timezone"
		if p.take("local") {
			return s
		}
	case p.take("names"):
		s.Name = "client_encoding"
	case p.take("schema"):
		s.Name = "search_path"
	case p.oneOf("role", "authorization", "constraints"):
		p.failUnsupported(p.tok, "", "is not supported in SET")
	default:
		s.Name = p.settingKey()
		if !p.take("to") {
			p.expect("=")
		}
	}
	if !p.take("default") {
		s.Values = list(p, p.optionValue)
	}
	return s
}

func (p *parser) cursorCommand(at Place) Command {
	switch {
	case p.take("declare"):
		d := &Declare{Place: at, Name: p.name("a name for the cursor"), Binary: p.take("binary")}
		_ = p.take("insensitive") || p.take("asensitive")
		p.takeAll("no", "scroll")
		if p.tok.is("scroll") {
			p.failUnsupported(p.tok, "remove it: cursors only move forward", "is not supported")
		}
		p.expect("cursor")
		d.Hold = !p.takeAll("without", "hold") && p.takeAll("with", "hold")
		p.expect("for")
		d.For = p.queryOrSubscribe()
		return d
	case p.oneOf("fetch", "move"):
		f := &Fetch{Place: at, Count: 1, Move: p.tok.is("move")}
		p.advance()
		_ = p.take("next") || p.take("forward")
		if n, err := strconv.ParseInt(p.tok.value, 10, 64); p.tok.kind == number && err == nil {
			f.Count = n
			p.advance()
		} else if p.take("all") {
			f.Count = -1
		} else if p.tok.is("-") || p.oneOf("prior", "first", "last", "absolute", "relative", "backward") && p.ahead.kind != end && !p.ahead.is(";") {
			p.failUnsupported(p.tok, "use FORWARD", "is not supported, because cursors only move forward")
		}
		_ = p.take("from") || p.take("in")
		f.Name = p.name("the name of a cursor")
		if p.take("with") {
			f.Options = p.utilityOptions()
		}
		return f
	}
	return nil
}

func (p *parser) queryOrSubscribe() Command {
	if p.tok.is("subscribe") {
		return p.subscribe()
	}
	return p.query()
}

func (p *parser) subscribe() *Subscribe {
	s := &Subscribe{Place: p.position()}
	p.advance()
	p.take("to")
	s.Name = p.path("the name of a table, source or materialized view")
	if p.take("after") {
		s.After = p.rowCount()
	}
	if p.take("with") {
		s.Options = p.utilityOptions()
	}
	return s
}
