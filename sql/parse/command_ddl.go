package parse

// objectKind parses the kind of an object.
func (p *parser) objectKind() ObjectKind {
	switch t := p.tok; {
	case p.takeAll("materialized", "view"):
		return "materialized view"
	case p.takeAll("foreign", "table"):
		return "table"
	case p.oneOf("table", "view", "index", "source", "sink", "secret", "schema", "database", "catalog", "job", "column"):
		p.advance()
		return ObjectKind(t.value)
	case p.oneOf("aggregate", "domain", "extension", "function", "policy", "procedure", "publication", "role", "rule", "sequence",
		"subscription", "trigger", "type", "user"):
		p.failUnsupported(t, "", "is not supported as a kind of object")
	}
	p.unexpected("TABLE, VIEW, MATERIALIZED VIEW, INDEX, SOURCE, SINK, JOB, SECRET, SCHEMA, DATABASE or CATALOG")
	return ""
}

func (p *parser) definitionCommand(at Place) Command {
	switch {
	case p.take("create"):
		return p.createCommand(at)
	case p.take("drop"):
		d := &DropObjects{Place: at, Kind: p.objectKind()}
		p.take("concurrently")
		d.IfExists = p.takeAll("if", "exists")
		d.Names = list(p, func() []string { return p.path("a name") })
		d.Cascade = !p.take("restrict") && p.take("cascade")
		d.Purge = p.take("purge")
		return d
	case p.take("undrop"):
		u := &Undrop{Place: at, Kind: p.objectKind(), Name: p.path("a name")}
		if p.take("as") {
			u.As = p.name("the new name")
		}
		return u
	case p.take("purge"):
		if p.take("dropped") {
			return &Purge{Place: at}
		}
		return &Purge{Place: at, Kind: p.objectKind(), Name: p.path("a name")}
	case p.take("alter"):
		return p.alter(at)
	case p.takeAll("comment", "on"):
		c := &Comment{Place: at, Kind: p.objectKind(), Name: p.path("a name")}
		p.expect("is")
		if !p.take("null") {
			c.Text = p.stringValue()
		}
		return c
	case p.take("refresh"):
		r := &Refresh{Place: at, Kind: p.objectKind()}
		p.take("concurrently")
		r.Name = p.path("a name")
		r.Full = p.take("full")
		p.withData()
		return r
	case p.take("verify"):
		p.expect("materialized")
		p.expect("view")
		return &Verify{at, p.path("the name of a materialized view")}
	case p.take("preview"):
		first := p.tok
		view, ok := p.command().(*CreateMaterializedView)
		if !ok || !view.Replace {
			p.failAt(first, "write CREATE OR REPLACE MATERIALIZED VIEW", "begins a statement that has no preview")
		}
		return &Preview{at, view}
	}
	return nil
}

func (p *parser) stringValue() string {
	if p.tok.kind != text {
		p.unexpected("a string in single quotes")
	}
	value := p.tok.value
	p.advance()
	return value
}

// withData parses WITH DATA.
func (p *parser) withData() {
	if !p.takeAll("with", "data") && p.tok.is("with") && p.ahead.is("no") {
		p.failUnsupported(p.ahead, "remove WITH NO DATA", "is not supported")
	}
}

func (p *parser) createCommand(at Place) Command {
	replace := p.takeAll("or", "replace")
	temporary := p.take("temporary") || p.take("temp")
	p.take("unlogged")
	if p.tok.is("unique") {
		p.failUnsupported(p.tok, "use a primary key, or an index without UNIQUE", "is not supported for an index")
	}
	first := p.tok
	kind := p.objectKind()
	if replace && kind != "view" && kind != "materialized view" && kind != "secret" && kind != "job" || temporary && kind != "view" && kind != "table" {
		p.failUnsupported(first, "remove OR REPLACE or TEMPORARY", "is not supported with this modifier")
	}
	if kind == "index" {
		return p.createIndex(at)
	}
	ifNotExists := p.ifNotExists()
	switch kind {
	case "table", "source":
		t := &CreateTable{Place: at, Temporary: temporary, IfNotExists: ifNotExists, Name: p.path("a name")}
		if kind == "source" && (p.tok.kind == end || p.tok.is(";")) {
			t.Options = []Option{{Place: at, Key: "connector", Value: "stream"}}
			return CreateSource{t}
		}
		p.tableDefinition(t)
		if t.AppendOnly && (kind == "source" || t.HasConnector()) {
			p.fail(Errorf(at, "", "APPEND ONLY applies only to a table without a connector").Instead("remove it").WithState(FeatureNotSupported))
		}
		if kind == "source" {
			return CreateSource{t}
		}
		p.withData()
		return t
	case "view", "materialized view":
		v := &CreateMaterializedView{CreateView: &CreateView{Place: at, Replace: replace, Temporary: temporary, IfNotExists: ifNotExists,
			Name: p.path("a name for the view")}}
		if p.tok.is("(") {
			v.Columns = p.names("the name of a column")
		}
		if kind != "view" && p.take("with") {
			v.Options = p.utilityOptions()
		}
		p.expect("as")
		if kind == "view" {
			v.Query = p.query()
			return v.CreateView
		}
		v.Query = p.maintainedQuery()
		p.withData()
		return v
	case "sink":
		return p.createSink(&CreateSink{Place: at, IfNotExists: ifNotExists, Name: p.path("a name for the sink")})
	case "job":
		j := &CreateJob{Place: at, IfNotExists: ifNotExists, Replace: replace, Name: p.name("a name for the job")}
		p.expect("as")
		if p.tok.is("insert") {
			p.failUnsupported(p.tok, "use CREATE SINK, or run the INSERT with weir sql --submit", "cannot be the job of a database")
		}
		start := p.position()
		p.expect("replicate")
		j.Replicate = p.replicate(start)
		return j
	case "catalog":
		c := &CreateCatalog{Place: at, IfNotExists: ifNotExists, Name: p.name("a name for the catalog")}
		p.expect("with")
		c.Options = p.tableOptions()
		return c
	case "column":
		p.failAt(first, "use ALTER TABLE … ADD COLUMN", "is not expected here")
	}
	c := &CreateNamed{Place: at, Kind: kind, IfNotExists: ifNotExists, Replace: replace, Name: p.name("a name")}
	if kind == "secret" {
		p.expect("as")
		c.Value = p.stringValue()
	}
	return c
}

func (p *parser) createIndex(at Place) Command {
	p.take("concurrently") // Every index is built without blocking.
	x := &CreateIndex{Place: at, IfNotExists: p.ifNotExists()}
	if !p.tok.is("on") {
		x.Name = p.name("a name for the index")
	}
	p.expect("on")
	x.Table = p.path("the name of a table")
	if p.take("using") && !p.take("btree") && !p.take("hash") {
		p.failUnsupported(p.tok, "use btree", "is not supported as an index method")
	}
	p.expect("(")
	x.Columns = list(p, func() string {
		if p.tok.is("(") || p.ahead.is("(") {
			p.failUnsupported(p.tok, "select the expression in a materialized view, and index that", "is not supported in an index")
		}
		name := p.name("the name of a column")
		_ = p.take("asc") || p.take("desc") // An index is read in both directions.
		_ = p.takeAll("nulls", "first") || p.takeAll("nulls", "last")
		return name
	})
	p.expect(")")
	if p.take("include") { // Every index has all columns.
		p.names("the name of a column")
	}
	if p.take("with") {
		x.Options = p.utilityOptions()
	}
	if p.tok.is("where") {
		p.failUnsupported(p.tok, "filter the rows in a materialized view, and index that", "is not supported in an index")
	}
	return x
}

func (p *parser) createSink(s *CreateSink) Command {
	if p.take("into") {
		s.Into = p.path("the name of a table with a connector")
	}
	if p.take("as") {
		s.Query = p.query()
	} else {
		p.expect("from")
		s.Query = SelectAll(p.reference("the name of a table, source or view"))
	}
	if s.Into == nil {
		p.expect("with")
		s.Options = p.tableOptions()
	}
	return s
}

func (p *parser) alter(at Place) Command {
	a := &Alter{Place: at, Kind: p.objectKind(), IfExists: p.takeAll("if", "exists")}
	p.take("only")
	a.Name = p.path("a name")
	switch {
	case p.takeAll("rename", "to"):
		a.Action, a.To = "rename", p.name("the new name")
	case p.takeAll("set", "schema"):
		a.Action, a.To = "set schema", p.name("the name of a schema")
	case p.takeAll("owner", "to"):
		a.Action, a.To = "owner", p.label("the name of a role")
	case p.oneOf("set", "reset") && p.ahead.is("("):
		a.Action = p.label("SET")
		a.Options = p.utilityOptions()
	case p.takeAll("reset", "watermark"):
		a.Action = "reset watermark"
	case p.take("alter"):
		p.alterColumn(a)
	case p.take("add"):
		if p.oneOf("constraint", "primary", "unique", "check", "foreign") {
			p.addConstraint(a)
			break
		}
		p.take("column")
		a.Action = "add column"
		a.IfNotExists = p.ifNotExists()
		t, first := &CreateTable{}, p.tok
		p.tableElement(t)
		if len(t.Columns) == 0 || t.Key != nil || t.Columns[0].Like != nil {
			p.failUnsupported(first, "create a new table, and copy the rows", "is not supported as an addition to a table")
		} else {
			a.Column = &t.Columns[0]
		}
	default:
		p.failUnsupported(p.tok, "use RENAME TO, SET SCHEMA, ADD COLUMN, ADD PRIMARY KEY, ALTER COLUMN, SET (…) or RESET (…)", "is not supported in ALTER")
	}
	if p.tok.is(",") {
		p.failUnsupported(p.tok, "use one statement for each action", "is not supported in ALTER")
	}
	return a
}

// columnConstraint parses what only the columns of a database's tables have, and reports whether there was any.
func (p *parser) columnConstraint(c *ColumnDefinition) bool {
	switch {
	case p.take("default"):
		c.Default = p.exprAbove(bindsIs)
	case p.tok.is("generated") && (p.ahead.is("by") || p.ahead.is("always")):
		p.advance()
		if c.Always = p.take("always"); !c.Always {
			p.expectAll("by", "default")
		}
		p.expect("as")
		if p.tok.is("(") {
			p.failUnsupported(p.tok, "compute the column in a view", "is not supported in GENERATED")
		}
		p.expect("identity")
		if p.tok.is("(") {
			p.failUnsupported(p.tok, "remove the options, and set the first value with ALTER COLUMN … RESTART WITH", "is not supported for an identity column")
		}
		c.Identity = true
	case p.take("constraint"):
		p.name("the constraint's name")
	default:
		return false
	}
	return true
}
