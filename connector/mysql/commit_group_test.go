//go:build integration

package mysql_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/internal/dbrow/dbtest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// groupSchema creates a database, and returns it with its URL. It has no marker table yet.
func (d database) groupSchema(t *testing.T) (dbtest.Schema, string) {
	name := fmt.Sprintf("group_%08x", rand.Uint32())
	d.do(t, "CREATE DATABASE "+name, "USE "+name)
	t.Cleanup(func() { d.do(t, "USE weir", "DROP DATABASE "+name) })
	url := strings.TrimSuffix(d.url, "weir") + name
	return dbtest.Schema{Name: name, Killed: &flow.Failure{Domain: flow.DomainExternal, Cause: errKilled},
		Do:  func(sql string) { d.do(t, sql) },
		Ask: func(sql string) []string { return strings.Fields(d.ask(t, sql)) },
		Sink: func(table string, step func(string) error) operator.Sink[flow.Change[dbtest.Pair]] {
			return mysql.ChangeSink[dbtest.Pair](url, table, mysql.Key("id"), mysql.Step(step))
		}}, url
}

func TestCommitGroup(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		dbtest.CheckCommitGroup(t, func(t *testing.T) dbtest.Schema {
			s, _ := d.groupSchema(t)
			return s
		})
	})
}

// TestManySinks runs a job whose sinks delete stale rows, which refer to those of the next table. One sink appends.
func TestManySinks(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		const sinks = 10
		s, url := d.groupSchema(t)
		connections := 0
		step := mysql.Step(func(name string) error {
			if name == "connected" {
				connections++
			}
			return nil
		})
		p := sdk.New("many " + s.Name)
		rows := sdk.Read(p, slice.Splits([]dbtest.Pair{{ID: "1", V: "1"}, {ID: "2", V: "1"}}))
		changes := sdk.Map(rows, func(r dbtest.Pair) sdk.Change[dbtest.Pair] { return sdk.Change[dbtest.Pair]{Row: r} })
		for i, parent := sinks-1, ""; i >= 0; i-- {
			d.do(t, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, v int%s)", i, parent), fmt.Sprintf("INSERT INTO t%d VALUES (9, 9)", i))
			parent = fmt.Sprintf(", FOREIGN KEY (v) REFERENCES t%d (id)", i)
			sdk.Write(changes, mysql.ChangeSink[dbtest.Pair](url, fmt.Sprint("t", i), mysql.Key("id"), mysql.DeleteStaleRows(), step))
		}
		d.do(t, "CREATE TABLE log (id int, v int, FOREIGN KEY (v) REFERENCES t0 (id))")
		sdk.Write(rows, mysql.Sink[dbtest.Pair](url, "log", step))
		must(t, run.Run(t.Context(), p, run.Options{Parallelism: 2}))
		for _, table := range []string{"log", "t0", "t5", "t9"} {
			if got := d.ask(t, "SELECT id FROM "+table+" ORDER BY id"); got != "1\n2" {
				t.Errorf("table %s has the keys %q", table, got)
			}
		}
		if connections != 2 {
			t.Errorf("the job has connected %d times, want once to start and once to commit", connections)
		}
	})
}
