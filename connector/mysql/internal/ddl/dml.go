package ddl

import (
	"slices"
	"strings"
)

// write handles DML that a session logged as a statement. targets are the tokens that name the tables it may change.
func (e *execution) write(targets, all tokens) {
	names := targets.names(e.database)
	for _, t := range e.Tables {
		if slices.ContainsFunc(names, func(n Name) bool { return e.same(n, t.Name) }) {
			e.report(t, StatementFormat, "a session wrote to the table with binlog_format = STATEMENT or MIXED")
		}
	}
	e.Kind = Write
	for _, n := range names {
		e.Invoked = append(e.Invoked, strings.ToLower(n.Table))
	}
	for i, t := range all {
		if t.isName() && all[i+1:].peek().is("(") {
			e.Invoked = append(e.Invoked, strings.ToLower(t.text))
		}
	}
}

// insertTarget returns the table name of an INSERT or REPLACE. The statement only reads the other tables that it names.
func insertTarget(p tokens) tokens {
	for p.acceptAny("LOW_PRIORITY", "DELAYED", "HIGH_PRIORITY", "IGNORE", "INTO") {
		continue
	}
	rest := p
	rest.table("")
	return p[:len(p)-len(rest)]
}

// Object is a view, a stored routine or a trigger. A trigger has the name of its table.
type Object struct {
	Name string
	// Body is empty if the user may not see it.
	Body string
}

// Writers returns the lower-case names of the objects through which a statement may change a table, directly or not. It
// disregards databases, and so may return too many.
func (s Server) Writers(table string, objects []Object) map[string]bool {
	bodies := make([]tokens, len(objects))
	for i, o := range objects {
		bodies[i], _ = tokenize(o.Body, ANSIQuotes, s.MariaDB)
	}
	writers := map[string]bool{}
	writes := func(t token) bool {
		return t.isName() && (strings.EqualFold(t.text, table) || writers[strings.ToLower(t.text)])
	}
	for grown := true; grown; {
		grown = false
		for i, o := range objects {
			if name := strings.ToLower(o.Name); !writers[name] && (o.Body == "" || slices.ContainsFunc(bodies[i], writes)) {
				writers[name], grown = true, true
			}
		}
	}
	return writers
}
