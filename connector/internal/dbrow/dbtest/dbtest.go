// Package dbtest holds the tests of values that the database connectors share, and runs their sources in jobs.
package dbtest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Engine runs a job that passes the records of a source to a function, with checkpoints in a state directory unless
// that is "". The caller provides it, because this package is in a lower layer than the engine.
type Engine[T any] func(ctx context.Context, source operator.Source[T], state string, each func(T)) error

// Job is a running job.
type Job[T any] struct {
	t       *testing.T
	records chan T
	ended   chan struct{}
	err     error // valid once ended is closed
	cancel  context.CancelFunc
}

// patience is how long a job may run.
const patience = time.Minute

// Start starts a job, which ends with the test at the latest.
func Start[T any](t *testing.T, engine Engine[T], source operator.Source[T], state string) *Job[T] {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	j := &Job[T]{t: t, records: make(chan T, 4096), ended: make(chan struct{}), cancel: cancel}
	go func() {
		defer close(j.ended)
		j.err = engine(ctx, source, state, func(record T) {
			select {
			case j.records <- record:
			case <-ctx.Done():
			}
		})
		close(j.records)
	}()
	t.Cleanup(func() { cancel(); <-j.ended })
	return j
}

// Next waits for the next n records.
func (j *Job[T]) Next(n int) []T {
	j.t.Helper()
	var got []T
	for len(got) < n {
		record, ok := <-j.records
		if !ok {
			j.t.Fatalf("the job ended after %d of %d records: %v", len(got), n, j.err)
		}
		got = append(got, record)
	}
	return got
}

// Rest waits until the job has ended, and returns the remaining records and its error.
func (j *Job[T]) Rest() (rest []T, err error) {
	for record := range j.records {
		rest = append(rest, record)
	}
	return rest, j.err
}

// Stop cancels the job, which must not have failed.
func (j *Job[T]) Stop() {
	j.t.Helper()
	j.cancel()
	if _, err := j.Rest(); !errors.Is(err, context.Canceled) {
		j.t.Errorf("the job ended with %v", err)
	}
}

// Fails waits until the job fails with all the given phrases, and with no advice that is meant for Go programs.
func (j *Job[T]) Fails(phrases ...string) {
	j.t.Helper()
	_, err := j.Rest()
	if err == nil {
		j.t.Fatal("the job succeeded")
	}
	for _, phrase := range phrases {
		if !strings.Contains(err.Error(), phrase) {
			j.t.Errorf("the error %q lacks %q", err, phrase)
		}
	}
	for _, phrase := range []string{"field", `:"-"`, "dead-letter", "time.Time"} {
		if strings.Contains(err.Error(), phrase) {
			j.t.Errorf("the error %q tells a SQL user about %q", err, phrase)
		}
	}
}

// Row is a row of a SQL table, or its retraction. All values are in their text form.
type Row struct {
	Values []connector.Value
	Gone   bool
}

// String formats a row as in +1|NULL.
func (r Row) String() string {
	texts := make([]string, len(r.Values))
	for i, v := range r.Values {
		texts[i] = v.Text
		if v.Null {
			texts[i] = "NULL"
		}
	}
	if r.Gone {
		return "-" + strings.Join(texts, "|")
	}
	return "+" + strings.Join(texts, "|")
}

// Expect waits for the given rows, in order.
func Expect(j *Job[Row], want ...string) {
	j.t.Helper()
	for i, row := range j.Next(len(want)) {
		if row.String() != want[i] {
			j.t.Fatalf("row %d of %q is %q", i, want, row)
		}
	}
}

// Compare compares rows in any order. The first column identifies a row.
func Compare(t *testing.T, what string, columns []string, got, want []Row) {
	t.Helper()
	byID := map[string]Row{}
	for _, r := range got {
		byID[r.Values[0].Text] = r
	}
	if len(byID) != len(want) || len(got) != len(want) {
		t.Fatalf("%s: %d rows with %d keys, want %d", what, len(got), len(byID), len(want))
	}
	for _, r := range want {
		other, ok := byID[r.Values[0].Text]
		if !ok {
			t.Fatalf("%s: row %s is missing", what, r.Values[0].Text)
		}
		for i, v := range r.Values {
			if g := other.Values[i]; g != v {
				same := 0
				for same < min(len(g.Text), len(v.Text)) && g.Text[same] == v.Text[same] {
					same++
				}
				from := max(same-40, 0)
				t.Errorf("%s: %s of row %s is, from byte %d on, %.100q (NULL: %t), want %.100q (NULL: %t)",
					what, columns[i], r.Values[0].Text, from, g.Text[from:], g.Null, v.Text[from:], v.Null)
			}
		}
	}
}

// Table is a table as SQL reads it.
type Table struct {
	connector.TableProvider
	metrics atomic.Pointer[obs.Operator]
}

// Open opens a table with the union of some sets of options. If the schema is empty, the driver infers it.
func Open(t *testing.T, d connector.Driver, name string, s table.Schema, options ...map[string]string) *Table {
	t.Helper()
	all := map[string]string{}
	for _, o := range options {
		maps.Copy(all, o)
	}
	opened, err := d.Open(t.Context(), connector.Define(name, s, all))
	if err != nil {
		t.Fatal(err)
	}
	return &Table{TableProvider: connector.ProviderOf(opened)}
}

// All returns a source of all columns.
func (t *Table) All() operator.Source[Row] {
	var names []string
	for _, c := range t.Schema().Columns {
		names = append(names, c.Name)
	}
	return t.Rows(table.ScanRequest{Columns: names})
}

// Rows returns the source of a scan.
func (t *Table) Rows(r table.ScanRequest) operator.Source[Row] {
	schema := t.Schema()
	type chunks = operator.Records[table.Chunk]
	return connector.Convert(t.Source(r), func(task *operator.ReaderContext) func(*chunks, *operator.Records[Row]) error {
		t.metrics.Store(task.Metrics)
		return func(read *chunks, into *operator.Records[Row]) error {
			for _, c := range read.Values {
				for i := range c.Rows {
					if c.Chosen != nil && !slices.Contains(c.Chosen, int32(i)) {
						continue
					}
					row := Row{Values: make([]connector.Value, len(c.Columns)), Gone: c.Back(i)}
					for j := range c.Columns {
						if row.Values[j].Null = c.Columns[j].Null(i); !row.Values[j].Null {
							row.Values[j].Text = c.Columns[j].Text(schema.Columns[schema.Find(r.Columns[j])].Type, i)
						}
					}
					into.Values = append(into.Values, row)
				}
			}
			return nil
		}
	})
}
