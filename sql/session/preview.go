package session

import (
	"context"
	"errors"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Preview is a script that has been run up to its last statement, for an editor that shows rows but writes none.
type Preview struct {
	// Tables lists the script's tables and views, and the files that it names.
	Tables []api.SQLTable
	// Inserts reports that the last statement is an INSERT or a statement set.
	Inserts bool
	// Result is the statement whose rows to show: for an INSERT, its query. It is nil if there are no rows to show.
	Result Statement
}

// Preview runs the statements of a script that change only the session. With an error, it still returns the tables that
// were defined before it.
func (n *Session) Preview(ctx context.Context, text string) (p Preview, err error) {
	all, err := parse.Parse(text)
	if err != nil {
		return p, err
	}
	if len(all) == 0 {
		return p, errors.New("the script has no statement: write one such as SELECT count(*) FROM '/data/file.csv'")
	}
	for i, s := range all {
		switch {
		case n.changesSessionOnly(s):
			err = n.Run(ctx, s, nil)
		case i < len(all)-1:
			err = parse.Errorf(s.At(), "", "the statement is not the last statement, and only the rows of the last one are shown").
				Instead("turn it into a view with CREATE VIEW name AS, or remove it")
		case jobOf(s).replicate != nil:
			err = parse.Errorf(s.At(), "", "REPLICATE has no rows to show").Instead("submit the script as a job, with weir sql --submit")
		case writtenQuery(s) != nil:
			p.Result = writtenQuery(s)
			n.say("these are the rows of the query; to write them, run the statement with weir sql")
		default:
			p.Result = s
		}
		if err != nil {
			break
		}
	}
	inserts := jobInserts(all[len(all)-1])
	p.Tables = n.describeTables(ctx, text)
	p.Inserts = inserts != nil
	if p.Result != nil && p.Inserts {
		p.Result = inserts[0].Query
	}
	if p.Result != nil && len(inserts) > 1 {
		n.say("these are the rows of the first of %d INSERT statements", len(inserts))
	}
	return p, err
}

func (n *Session) describeTables(ctx context.Context, text string) (all []api.SQLTable) {
	add := func(name string, t *parse.Table) {
		columns, _ := n.Columns(ctx, &parse.Describe{Table: t}) // A query that reads the table reports the error.
		defined := n.catalog.Table(name)
		shown := api.SQLTable{Name: name, Columns: DescribeColumns(columns), Writable: defined != nil && len(defined.Columns) > 0}
		if shown.Writable && columns == nil { // The table cannot be read, or has no files yet.
			for _, c := range defined.Columns {
				if c.Type != nil {
					shown.Columns = append(shown.Columns, api.SQLColumn{Name: c.Name, Type: parse.Print(c.Type)})
				}
			}
		}
		all = append(all, shown)
	}
	for _, name := range n.Names() {
		add(name, &parse.Table{Name: []string{name}})
	}
	for _, path := range parse.Paths(text) {
		add("'"+strings.ReplaceAll(path, "'", "''")+"'", &parse.Table{Path: path})
	}
	return all
}

// DescribeColumns returns the names and types of columns, as the HTTP API has them.
func DescribeColumns(columns []table.Column) []api.SQLColumn {
	all := make([]api.SQLColumn, len(columns))
	for i, c := range columns {
		all[i] = api.SQLColumn{Name: c.Name, Type: c.Type.String()}
	}
	return all
}
