package warehouse

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/internal/test/localcluster"
)

func TestCommandsAndMetrics(t *testing.T) {
	c := start(t, localcluster.Options{})
	sql := func(script string, flags ...string) (string, error) {
		return c.Run(c.ctx, append([]string{"sql", "--database", "weir", "-e", script}, flags...)...)
	}
	_, err := sql(`CREATE TABLE t (n integer, note text); INSERT INTO t VALUES (1, 'a;b'), (2, NULL);
		CREATE MATERIALIZED VIEW v AS SELECT n, 10 / n AS share, note FROM t`)
	c.must(err)
	if got, err := sql("SELECT * FROM v ORDER BY n", "-o", "json"); err != nil || strings.ReplaceAll(got, " ", "") != `{"n":1,"share":10,"note":"a;b"}`+"\n"+`{"n":2,"share":5,"note":null}`+"\n" {
		t.Errorf("got %s, %v", got, err)
	}
	for script, want := range map[string]string{
		"SELECT 'é';\nSELECT n,\n  nothing FROM v": "line 3, column 3",
		"/* all */ COPY t TO STDOUT":               "require a PostgreSQL client",
		"BEGIN; DELETE FROM t":                     "has left a transaction open",
	} {
		if _, err := sql(script); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
	if _, err := c.Run(c.ctx, "sql", "--database", "none", "-e", "SELECT 1"); err == nil || !strings.Contains(err.Error(), `"none" does not exist`) {
		t.Errorf("an unknown database: %v", err)
	}

	text, err := c.Run(c.ctx, "views", "-o", "json")
	c.must(err)
	var catalog api.Catalog
	c.must(json.Unmarshal([]byte(text), &catalog))
	if len(catalog.Databases) != 1 || len(catalog.Databases[0].Objects) != 2 {
		t.Fatalf("want one database with two objects: %s", text)
	}
	if table, view := catalog.Databases[0].Objects[0], catalog.Databases[0].Objects[1]; view.State != "ready" || view.Rows != 2 || len(view.Inputs) != 1 || view.Inputs[0] != table.ID {
		t.Errorf("want a ready view of the table, with two rows: %s", text)
	}
	if rows, err := scrape.Sum(c.leader().HTTP, "weir_database_object_rows", `name="v"`, `database="weir"`); err != nil || rows != 2 {
		t.Errorf("the metric of the view's rows is %v, %v", rows, err)
	}

	_, err = sql("INSERT INTO t VALUES (0, '')")
	c.must(err)
	if text, err := c.Run(c.ctx, "views"); err != nil || !strings.Contains(text, "failed") || !strings.Contains(text, "division by zero") {
		t.Errorf("want the failed view with its cause: %s, %v", text, err)
	}
}
