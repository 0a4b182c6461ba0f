//go:build integration

package mysql_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/table"
)

// TestSQLRemedies stops a job repeatedly, and resumes it from its state with the remedy that it offers.
func TestSQLRemedies(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		parent := d.table(t, "(id int PRIMARY KEY)")
		name, state := d.table(t, "(id int PRIMARY KEY, v decimal(5,2), p int)"), t.TempDir()
		options, schema := map[string]string{"url": d.url}, table.Schema{}
		var job *dbtest.Job[dbtest.Row]
		start := func() {
			job = dbtest.Start(t, runSource, dbtest.Open(t, mysql.ChangeDriver(), name, schema, options).All(), state)
		}
		insert := func(id string) {
			d.do(t, "INSERT INTO "+name+" (id) VALUES ("+id+")")
			for job.Next(1)[0].Values[0].Text != id { // A job that resumes may repeat earlier rows.
				continue
			}
		}
		start()
		insert("1")
		insert("2") // This row comes from the binlog, so the job has a checkpoint.

		// The table keeps its declared scale, so the values stay the same.
		d.do(t, "ALTER TABLE "+name+" MODIFY v decimal(9,4)")
		insert("3")

		cascade := "ALTER TABLE " + name + " ADD FOREIGN KEY (p) REFERENCES " + parent + " (id) ON DELETE CASCADE"
		for _, c := range []struct{ statement, option, id string }{
			{"TRUNCATE " + name, "skip-truncate", "4"},
			{"ALTER TABLE " + name + " MODIFY v decimal(5,1)", "skip-alter", "5"},
			{cascade, "skip-cascades", "6"},
		} {
			d.do(t, c.statement)
			job.Fails(c.statement, "--fresh", "'"+c.option+"' = 'true'")
			options[c.option] = "true"
			start()
			insert(c.id)
		}

		schema = dbtest.Open(t, mysql.ChangeDriver(), name, schema, options).Schema()
		d.do(t, "ALTER TABLE "+name+" DROP v")
		const leaveOut = "leave the column out of the table's definition"
		job.Fails(`dropped the column "v"`, leaveOut+" and the query, unless it exists again, and restart the job with --fresh")
		start()
		job.Fails(`has no column "v"`, leaveOut)
		schema.Columns = schema.Columns[:1]
		start()
		insert("7")
		job.Stop()

		state, options["skip-cascades"] = t.TempDir(), "false"
		start()
		job.Fails("by its foreign key", "'skip-cascades' = 'true'")

		options["skip-cascades"] = "maybe"
		_, err := mysql.ChangeDriver().Open(t.Context(), connector.Define(name, schema, options))
		if err == nil || !strings.Contains(err.Error(), "must be 'true' or 'false'") {
			t.Errorf("got %v", err)
		}
	})
}
