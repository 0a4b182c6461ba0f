package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// InDatabase implements [bind.DatabaseCatalog].
func (n *Session) InDatabase() bool { return n.Database != nil }

// Function returns the user-defined function with a name, or nil.
func (n *Session) Function(name string) *logical.Function {
	if n.Database != nil {
		return n.Database.Function(name)
	}
	return n.Functions[name]
}

// Embed compiles a text that a program runs as a part of its own job: definitions, followed by one query. If the
// program's records have a schema with columns, the rows are converted to it, and its key is the key of the result.
// appendOnly indicates that the program accepts no retractions.
func (n *Session) Embed(ctx context.Context, text string, records table.Schema, appendOnly bool) (_ *Embedded, err error) {
	defer n.substituted.maskIn(&err)
	all, err := parse.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errors.New("the SQL text has no query")
	}
	for _, s := range all[:len(all)-1] {
		if err := checkEmbeddable(s); err != nil {
			return nil, err
		}
		if err := n.Run(ctx, s, nil); err != nil {
			return nil, err
		}
	}
	q, ok := all[len(all)-1].(*parse.Query)
	if !ok {
		return nil, parse.Errorf(all[len(all)-1].At(), "", "the last statement is not a query").Instead("end the text with SELECT")
	}
	statement := compile.Statement{Query: q, Unordered: true, AppendOnly: appendOnly, Columns: records.Columns}
	for _, name := range records.Key {
		statement.Sink.Key = append(statement.Sink.Key, records.Find(name))
	}
	sql := jobSQL{n, n.digest(parse.Print(q), n.programInterface(records)), func(o compile.Options) (*physical.Plan, error) {
		o.Rules.BroadcastBytes = -1 // A program's streams cannot wait for a build stage.
		return n.compile(context.WithoutCancel(ctx), []compile.Statement{statement}, o)
	}}
	p, err := sql.plan(compile.Options{})
	if err != nil {
		return nil, err
	}
	return &Embedded{sql: sql, plan: p, records: records}, nil
}

// checkEmbeddable returns an error unless a statement may precede an embedded query.
func checkEmbeddable(s parse.Statement) error {
	switch s := s.(type) {
	case *parse.CreateView, *parse.CreateCatalog:
		return nil
	case *parse.CreateTable:
		if s.Options != nil {
			return nil
		}
	case *parse.Set:
		found, err := findSetting(s.At(), s.Option.Key)
		if err != nil || found.ofQuery {
			return err
		}
		return parse.Errorf(s.At(), "", "'%s' applies to the whole job", s.Option.Key).Instead("use the program's flags or run options")
	}
	return parse.Errorf(s.At(), "", "only definitions may precede the query").Instead("use CREATE VIEW or CREATE TABLE … WITH (…)")
}

// programInterface describes the Go types on which the plan of an embedded query depends.
func (n *Session) programInterface(records table.Schema) string {
	var b strings.Builder
	describe := func(name string, s table.Schema) {
		fmt.Fprintf(&b, "%q key %q time %q", name, s.Key, s.Time)
		for _, c := range s.Columns {
			fmt.Fprintf(&b, ", %q %s %t", c.Name, c.Type, c.Optional)
		}
	}
	describe("", records)
	for _, name := range slices.Sorted(maps.Keys(n.Given)) {
		describe(name, n.Given[name].Schema())
	}
	return b.String()
}
