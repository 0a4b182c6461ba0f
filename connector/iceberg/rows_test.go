package iceberg

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// define returns a SQL definition. columns is a list such as "id long key, v string required"; options alternates names
// and values.
func define(base map[string]string, columns string, options ...string) *connector.Definition {
	var s table.Schema
	for column := range strings.SplitSeq(columns, ",") {
		words := strings.Fields(column)
		if len(words) == 0 {
			continue
		}
		c := table.Column{Name: words[0], Type: kinds[words[1]].Of(), Optional: len(words) == 2}
		if words[1] == "decimal" {
			c.Type = table.Type{Kind: table.Decimal, Digits: 12, Scale: 2}
		}
		s.Columns = append(s.Columns, c)
		if slices.Contains(words, "key") {
			s.Key = append(s.Key, c.Name)
		}
	}
	all := maps.Clone(base)
	for i := 0; i < len(options); i += 2 {
		all[options[i]] = options[i+1]
	}
	return connector.Define("t", s, all)
}

// sqlJob writes rows in the form "1|a" through the SQL driver, as upserts if the definition has a key.
type sqlJob struct {
	t       *testing.T
	d       *connector.Definition
	appends sinktest.Job[connector.Row]
	upserts sinktest.Job[flow.Change[connector.Row]]
}

func startJob(t *testing.T, d *connector.Definition) *sqlJob {
	t.Helper()
	j := newJob(t)
	no(t, j.restart(d))
	return j
}

func newJob(t *testing.T) *sqlJob {
	j := &sqlJob{t: t}
	j.appends.Name, j.upserts.Name = "job", "job"
	t.Cleanup(j.appends.Stop)
	t.Cleanup(j.upserts.Stop)
	return j
}

// restart resumes from the latest checkpoint with a definition.
func (j *sqlJob) restart(d *connector.Definition) error {
	j.d = d
	if len(d.Schema.Key) > 0 {
		sink, err := Driver().Into(d)
		no(j.t, err)
		return j.upserts.Start(j.t.Context(), sink)
	}
	sink, err := Driver().Append(d)
	no(j.t, err)
	no(j.t, d.Unknown())
	return j.appends.Start(j.t.Context(), sink)
}

// try writes one checkpoint. A row that begins with "-" is a deletion.
func (j *sqlJob) try(rows ...string) (err error) {
	for _, text := range rows {
		text, deletion := strings.CutPrefix(text, "-")
		var row connector.Row
		for i, v := range strings.Split(text, "|") {
			value := connector.Value{Null: v == "null", Text: v}
			if j.d.Schema.Columns[i].Type.Kind.Store() == table.InIntegers {
				value.Integer, _ = strconv.ParseInt(v, 10, 64) // 0 for null
			}
			row = append(row, value)
		}
		switch {
		case len(j.d.Schema.Key) == 0:
			err = j.appends.Write(row)
		case deletion:
			err = j.upserts.Write(flow.Change[connector.Row]{Row: row, Kind: flow.Deleted})
		default:
			err = j.upserts.Write(flow.Change[connector.Row]{Row: row, Kind: flow.UpdatedTo})
		}
		if err != nil {
			return err
		}
	}
	if len(j.d.Schema.Key) == 0 {
		_, err = j.appends.End(j.t.Context())
	} else {
		_, err = j.upserts.End(j.t.Context())
	}
	return err
}

func (j *sqlJob) commit(rows ...string) {
	j.t.Helper()
	no(j.t, j.try(rows...))
}

// selectAll reads a table through the SQL driver, and returns its sorted rows in the form "1|a 2|null".
func selectAll(t *testing.T, d *connector.Definition) (string, error) {
	t.Helper()
	opened, err := Driver().Open(t.Context(), d)
	if err != nil {
		return "", err
	}
	s := opened.Schema()
	chunks, err := readAll(t, opened.Scan(s.Names()))
	var rows []string
	for _, c := range chunks {
		for row := range c.Rows {
			values := make([]string, len(s.Columns))
			for i := range values {
				values[i] = "null"
				if !c.Columns[i].Null(row) {
					values[i] = c.Columns[i].Text(s.Columns[i].Type, row)
				}
			}
			rows = append(rows, strings.Join(values, "|"))
		}
	}
	slices.Sort(rows)
	return strings.Join(rows, " "), err
}

// wantStop requires a failure that a retry does not help with, and whose message has all of the given phrases.
func wantStop(t *testing.T, err error, phrases ...string) {
	t.Helper()
	if err == nil || flow.FailureOf(err).Retryable {
		t.Fatalf("got %v, want a permanent failure with %q", err, phrases)
	}
	for _, phrase := range phrases {
		if !strings.Contains(err.Error(), phrase) {
			t.Errorf("the error lacks %q: %v", phrase, err)
		}
	}
}

// follower drives a streaming source, and can restart it from its state.
type follower[T any] struct {
	t       *testing.T
	src     operator.Source[T]
	e       operator.Enumerator
	pending []operator.Split
	opened  func() // is called when a reader has loaded the table, unless it is nil
}

func follow[T any](t *testing.T, src operator.Source[T]) *follower[T] {
	t.Helper()
	e, err := src.Enumerator()
	no(t, err)
	f := &follower[T]{t: t, src: src, e: e}
	t.Cleanup(func() { no(t, f.e.Close()) })
	return f
}

func (f *follower[T]) restart(src operator.Source[T]) {
	f.t.Helper()
	state, err := f.e.Snapshot()
	no(f.t, err)
	no(f.t, f.e.Close())
	f.src = src
	f.e, err = src.Enumerator()
	no(f.t, err)
	no(f.t, f.e.Restore(state))
}

// discover polls the table without reading the new files.
func (f *follower[T]) discover() error {
	d, err := f.e.Discover(f.t.Context())
	f.pending = append(f.pending, d.Splits...)
	return err
}

// poll returns the rows that are new.
func (f *follower[T]) poll() (all []T, err error) {
	if err := f.discover(); err != nil {
		return nil, err
	}
	return f.readPending()
}

func (f *follower[T]) readPending() (all []T, err error) {
	r, err := f.src.Reader(&operator.ReaderContext{Context: f.t.Context(), Name: "in", Parallelism: 1, Wake: func() {},
		Now: func() flow.Time { return 0 }, Log: quiet})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if f.opened != nil {
		f.opened()
	}
	for _, s := range f.pending {
		no(f.t, r.Add(s))
	}
	for f.pending = nil; ; {
		var into operator.Records[T]
		status, err := r.Read(&into, 100)
		if into.Done {
			f.e.Finished([]string{into.Split})
		}
		all = append(all, into.Values...)
		if err != nil || status.Wait {
			return all, err
		}
	}
}
