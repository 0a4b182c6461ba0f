package dbtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// BadValue describes a column of which SQL can hold one value, and cannot hold another with the inferred type.
type BadValue struct {
	Column, Type string
	// Good and Bad are the values as Weir prints them.
	Good, Bad string
}

// Database is a database in which [CheckBadValues] runs.
type Database struct {
	Engine         Engine[Row]
	Changes, Table connector.Driver
	// Options are the options that both drivers need.
	Options map[string]string
	// Create creates a table whose changes can be captured, and returns its name. It is called when no job is running.
	Create func(definition string) string
	Do     func(sql string)
	// Literal returns the SQL literal of a value.
	Literal func(column BadValue, value string) string
}

// badTable is a table with an id and the columns of some bad values.
type badTable struct {
	Database
	t      *testing.T
	name   string
	values []BadValue
}

// CheckBadValues checks that each bad value stops a job with a message that locates it, and that the remedies work.
func CheckBadValues(t *testing.T, d Database, values []BadValue) {
	t.Helper()
	definition := "(id int PRIMARY KEY"
	for _, v := range values {
		definition += ", " + v.Column + " " + v.Type
	}
	for _, policy := range []string{"null", "skip"} {
		b := &badTable{d, t, d.Create(definition + ")"), values}
		b.checkChanges(policy)
		if policy == "skip" {
			b.checkScans()
		}
	}
}

func (b *badTable) open(d connector.Driver, s table.Schema, policy string) *Table {
	return Open(b.t, d, b.name, s, b.Options, map[string]string{"bad-values": policy})
}

// insert inserts a row in which only the column with the given index is bad.
func (b *badTable) insert(id, bad int) string {
	sql := fmt.Sprintf("INSERT INTO %s VALUES (%d", b.name, id)
	for i, v := range b.values {
		if i == bad {
			sql += ", " + b.Literal(v, v.Bad)
		} else {
			sql += ", " + b.Literal(v, v.Good)
		}
	}
	return sql + ")"
}

// row formats a change in which only the column with the given index is NULL.
func (b *badTable) row(sign string, id, null int) string {
	texts := []string{fmt.Sprint(sign, id)}
	for i, v := range b.values {
		texts = append(texts, v.Good)
		if i == null {
			texts[len(texts)-1] = "NULL"
		}
	}
	return strings.Join(texts, "|")
}

// message returns what the error about the bad value of a column in a row must contain.
func (b *badTable) message(id, bad int) []string {
	v := b.values[bad]
	return []string{"table " + b.name, fmt.Sprintf("column %q of the row with id = '%d' has the value '%s'", v.Column, id, v.Bad),
		"'bad-values' = 'null'", "'bad-values' = 'skip'"}
}

// checkChanges stops a job on a bad value in the log, and resumes it from its state with a policy.
func (b *badTable) checkChanges(policy string) {
	const none = -1
	t, state := b.t, b.t.TempDir()
	b.Do(b.insert(100, none))
	job := Start(t, b.Engine, b.open(b.Changes, table.Schema{}, "").All(), state)
	Expect(job, b.row("+", 100, none))
	b.Do(b.insert(0, 0))
	job.Fails(b.message(0, 0)...)

	opened := b.open(b.Changes, table.Schema{}, policy)
	job = Start(t, b.Engine, opened.All(), state)
	var want []string
	expect := func(sign string, id, bad int) {
		if bad == none || policy == "null" {
			want = append(want, b.row(sign, id, bad))
		}
	}
	for i, v := range b.values {
		if i > 0 {
			b.Do(b.insert(i, i))
		}
		expect("+", i, i)
		for _, step := range []struct {
			value    string
			from, to int
		}{{v.Bad, i, i}, {v.Good, i, none}, {v.Bad, none, i}} {
			b.Do(fmt.Sprintf("UPDATE %s SET %s = %s, id = id + 1000 WHERE id < 100", b.name, v.Column, b.Literal(v, step.value)))
			b.Do(fmt.Sprintf("UPDATE %s SET id = id - 1000 WHERE id >= 1000", b.name))
			expect("-", i, step.from)
			expect("+", i+1000, step.to)
			expect("-", i+1000, step.to)
			expect("+", i, step.to)
		}
		b.Do(fmt.Sprintf("DELETE FROM %s WHERE id = %d", b.name, i))
		expect("-", i, i)
	}
	b.Do("DELETE FROM " + b.name)
	expect("-", 100, none)
	Expect(job, want...)
	if got, want := opened.metrics.Load().Bad.Load(), int64(5*len(b.values)); got != want {
		t.Errorf("the policy %s counts %d bad records, want %d", policy, got, want)
	}
	job.Stop()
}

// checkScans reads bad values from a snapshot.
func (b *badTable) checkScans() {
	t := b.t
	scan := func(policy string, s table.Schema, r table.ScanRequest) *Job[Row] {
		return Start(t, b.Engine, b.open(b.Table, s, policy).Rows(r), "")
	}
	expect := func(job *Job[Row], want ...string) {
		t.Helper()
		rows, err := job.Rest()
		got := make([]string, len(rows))
		for i, r := range rows {
			got[i] = r.String()
		}
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q and the error %v, want %q", got, err, want)
		}
	}
	inferred := b.open(b.Table, table.Schema{}, "").Schema()
	for i := range b.values {
		b.Do(b.insert(i, i))
	}
	b.Do(b.insert(100, -1))
	expect(scan("skip", inferred, table.ScanRequest{Columns: []string{"id"}, Limit: 1}), "+100")
	for i, v := range b.values {
		id, column := inferred.Columns[0], inferred.Columns[i+1]
		r := table.ScanRequest{Columns: []string{"id", v.Column}}
		scan("", inferred, r).Fails(b.message(i, i)...)

		isNull, err := table.PredicateOf(table.Condition{Column: v.Column, Relation: table.IsNull}, column.Type)
		if err != nil {
			t.Fatal(err)
		}
		nulls := table.ScanRequest{Columns: r.Columns, Predicates: []table.Predicate{isNull}}
		expect(scan("null", inferred, nulls), fmt.Sprintf("+%d|NULL", i))

		column.Optional = false
		if i == 0 {
			scan("null", table.Schema{Columns: []table.Column{id, column}}, r).Fails("NOT NULL", "'bad-values' = 'skip'")
		}
		if column.Type.Kind == table.Text {
			continue
		}
		only, err := table.PredicateOf(table.Equal("id", int64(i)), id.Type)
		if err != nil {
			t.Fatal(err)
		}
		column.Type = table.Text.Of()
		r.Predicates = []table.Predicate{only}
		expect(scan("", table.Schema{Columns: []table.Column{id, column}}, r), fmt.Sprintf("+%d|%s", i, v.Bad))
	}
}
