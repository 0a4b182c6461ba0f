package catalog

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/parse"
)

func TestFileView(t *testing.T) {
	for _, c := range []struct{ definition, query, err string }{
		{definition: "WITH (path = 'p')", query: "SELECT * FROM (SELECT * FROM 'p')"},
		{definition: "(a varchar(3), b AS a || 'x', c numeric(5, 2)) WITH (connector = 'filesystem', path = 'p', format = 'csv')",
			query: "SELECT a AS a, a || 'x' AS b, c AS c FROM (SELECT a::varchar AS a, c::numeric(5, 2) AS c FROM read_csv('p'))"},
		{definition: "(a int) WITH (format = 'csv')", err: "has no path"},
	} {
		statements, err := parse.Parse("CREATE TABLE t " + c.definition + ";" + c.query)
		if err != nil {
			t.Fatal(err)
		}
		switch v, err := FileView(statements[0].(*parse.CreateTable), ViewOptions{}); {
		case (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err):
			t.Errorf("%s: the error is %v, want %q", c.definition, err, c.err)
		case err == nil && parse.Print(v.Query) != parse.Print(statements[1]):
			t.Errorf("%s: the view is %s, want %s", c.definition, parse.Print(v.Query), parse.Print(statements[1]))
		}
	}
}
