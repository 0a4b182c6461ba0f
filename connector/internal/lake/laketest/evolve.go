package laketest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Evolution drives the keyed sink of a driver while its table is altered.
type Evolution struct {
	T       *testing.T
	Driver  connector.Driver
	Options map[string]string
	// Rows returns the table's rows in order, as in "1|a 2|null". Commits returns a number that each commit increases by one.
	Rows    func() string
	Commits func() int64

	job    sinktest.Job[flow.Change[connector.Row]]
	schema table.Schema
}

// Column parses a name and a type, such as "id int".
func Column(text string) table.Column {
	name, typ, _ := strings.Cut(strings.TrimSpace(text), " ")
	kinds := map[string]table.Kind{"int": table.Int32, "long": table.Int64, "text": table.Text, "date": table.Date, "timestamp": table.Timestamp}
	t := kinds[typ].Of()
	if n, _ := fmt.Sscanf(typ, "decimal(%d,%d)", &t.Digits, &t.Scale); n == 2 {
		t.Kind = table.Decimal
	}
	return table.Column{Name: name, Type: t, Optional: true}
}

// Changes parses changes such as "add x int", "drop x", "rename x y", "type x long" and "truncate".
func Changes(texts ...string) (all []evolve.Change) {
	kinds := map[string]evolve.Kind{"add": evolve.AddColumn, "drop": evolve.DropColumn, "rename": evolve.RenameColumn,
		"type": evolve.AlterType, "truncate": evolve.Truncate}
	for _, text := range texts {
		verb, rest, _ := strings.Cut(text, " ")
		c := evolve.Change{Kind: kinds[verb]}
		if c.Kind == evolve.RenameColumn {
			c.From, rest, _ = strings.Cut(rest, " ")
		}
		c.Column = Column(rest)
		all = append(all, c)
	}
	return all
}

func (e *Evolution) must(err error) {
	e.T.Helper()
	if err != nil {
		e.T.Fatal(err)
	}
}

// Open resumes the job with other columns. The first one is the key.
func (e *Evolution) Open(columns ...string) {
	e.T.Helper()
	e.schema = table.Schema{}
	for _, c := range columns {
		e.schema.Columns = append(e.schema.Columns, Column(c))
	}
	e.schema.Key = []string{e.schema.Columns[0].Name}
	e.schema.Columns[0].Optional = false
	sink, err := e.Driver.Into(connector.Define("t", e.schema, e.Options))
	e.must(err)
	e.job.Name = "job"
	e.T.Cleanup(e.job.Stop)
	e.must(e.job.Start(e.T.Context(), sink))
}

// Commit writes rows such as "1|a" in one checkpoint. "-1" deletes a key.
func (e *Evolution) Commit(rows ...string) {
	e.T.Helper()
	for _, text := range rows {
		c := flow.Change[connector.Row]{Kind: flow.UpdatedTo, Row: slices.Repeat(connector.Row{{Null: true}}, len(e.schema.Columns))}
		if text[0] == '-' {
			c.Kind = flow.Deleted
			text = text[1:]
		}
		for i, value := range strings.Split(text, "|") {
			n, _ := strconv.ParseInt(value, 10, 64) // The kind of the column selects the field.
			c.Row[i] = connector.Value{Integer: n, Text: value}
		}
		e.must(e.job.Write(c))
	}
	_, err := e.job.End(e.T.Context())
	e.must(err)
}

// Want compares the table's rows.
func (e *Evolution) Want(rows string) {
	e.T.Helper()
	if got := e.Rows(); got != rows {
		e.T.Fatalf("the table has %q, want %q", got, rows)
	}
}

func (e *Evolution) try(changes []string) error {
	e.T.Helper()
	t, err := e.Driver.Open(e.T.Context(), connector.Define("t", table.Schema{}, maps.Clone(e.Options)))
	e.must(err)
	return t.(evolve.Table).Alter(e.T.Context(), Changes(changes...))
}

// Alter applies changes twice, which must take one commit.
func (e *Evolution) Alter(changes ...string) {
	e.T.Helper()
	before := e.Commits()
	e.must(e.try(changes))
	e.must(e.try(changes))
	if n := e.Commits() - before; n != 1 {
		e.T.Fatalf("%q took %d commits", changes, n)
	}
}

// Refuses checks that the last of the changes is rejected by name, and that none is applied.
func (e *Evolution) Refuses(reason string, changes ...string) {
	e.T.Helper()
	before, err := e.Commits(), e.try(changes)
	name := Changes(changes...)[len(changes)-1].String()
	if text := fmt.Sprint(err); !strings.Contains(text, reason) || !strings.Contains(text, name) || e.Commits() != before {
		e.T.Errorf("%q: %v, after %d commits; want %q", changes, err, e.Commits()-before, reason)
	}
}

// Run checks the contract of [evolve.Table] on a new table.
func (e *Evolution) Run() {
	e.Open("id int", "a text", "b text")
	e.Commit("1|a1|b1", "2|a2|b2", "3|a3|b3", "4|a4|b4", "5|a5|b5", "6|a6|b6", "7|a7|b7")

	e.Alter("add n decimal(5,2)", "rename n price", "type id long", "rename id key")
	e.Open("key long", "a text", "b text", "price decimal(5,2)")
	e.Commit("1|A1|B1|1.50", "-2", "5000000000|a|b|2.00")
	e.Commit("-6", "-7")
	e.Want("1|A1|B1|1.50 3|a3|b3|null 4|a4|b4|null 5000000000|a|b|2.00 5|a5|b5|null")

	e.Alter("rename a c", "rename b a", "rename c b", "type price decimal(20,2)")
	e.Open("key long", "b text", "a text", "price decimal(20,2)")
	e.Commit("3|A3|B3|3.00", "-5000000000", "-5")
	e.Want("1|A1|B1|1.50 3|A3|B3|3.00 4|a4|b4|null")

	e.Alter("drop a", "add a int")
	e.Open("key long", "b text", "price decimal(20,2)", "a int")
	e.Commit("1|x|4.00|4")
	e.Want("1|x|4.00|4 3|A3|3.00|null 4|a4|null|null")

	e.Refuses("cannot", "add z text", "type key int")
	e.Refuses("cannot", "type b long")
	e.Refuses("has no column", "type none long")
	e.Refuses("has no column", "rename none other")
	e.Refuses("already has", "rename a b")
	e.Refuses("another type", "add b long")

	e.Alter("truncate", "drop price")
	e.Want("")
	e.Open("key long", "b text", "a int")
	e.Commit("4|y|5")
	e.Want("4|y|5")
	e.Alter("truncate")
	e.Commit("8|z|6") // The sink need not be opened again.
	e.Want("8|z|6")
}
