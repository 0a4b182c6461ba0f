package session

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sql/session/host"
)

// endless is a source that says so, and ends all the same, for a test to do so.
type endless struct {
	operator.Source[connector.Message]
}

func (e endless) Info() operator.SourceInfo {
	i := e.Source.Info()
	i.Unbounded = true
	return i
}

// stoppable has a table and a stream, which rest behind their first rows, and the same as files have it.
func stoppable(t *testing.T) (definitions, files string, drivers []connector.Driver) {
	const people, orders = "SELECT n AS id, n * 10 AS score FROM generate_series(1, 200) g (n)", "SELECT n AS id, n % 250 AS person FROM generate_series(1, 400) g (n)"
	first, of := streamed(t, "people", people, "", 5)
	second, live := streamed(t, "orders", orders, "", 2)
	read := live.Read
	live.Read = func(d *connector.Definition) (operator.Source[connector.Message], error) {
		s, err := read(d)
		return endless{s}, err
	}
	return first + second, "CREATE VIEW people AS " + people + "; CREATE VIEW orders AS " + orders + ";", []connector.Driver{of, live}
}

// stop runs the job of a text, and stops it in its middle, as people do on a cluster; or not, if at is nil.
func stop(t *testing.T, text string, drivers []connector.Driver, state host.State, at func()) {
	t.Helper()
	s := &Session{Options: Options{Parallelism: 2, Drivers: drivers}}
	o := host.Options{Interval: time.Millisecond, BatchSize: 4, State: state}
	var e *node.Embedded
	epochs := 0
	o.Listener.Committed = func(flow.Barrier) {
		epochs++
		if at != nil && epochs == 5 {
			e.Stop()
			at()
		}
	}
	w, err := s.PrepareJob(t.Context(), text, o)
	if err != nil {
		t.Fatal(err)
	}
	if e, err = node.NewEmbedded(w.Plan, local.NodeOptions(w.Options)); err != nil {
		t.Fatal(err)
	}
	if err := e.Run(t.Context()); (at != nil) != errors.Is(err, scheduler.ErrStopped) || at == nil && err != nil {
		t.Fatal(err)
	}
}

// TestStoppedStream stops a job whose stream waits for a table of which a part was read. What was read of the stream is joined with all of the table.
func TestStoppedStream(t *testing.T) {
	definitions, files, drivers := stoppable(t)
	const query = "SELECT o.id AS a, p.score AS b FROM orders o LEFT JOIN (SELECT id, max(score) AS score FROM people GROUP BY id) p ON o.person = p.id"
	written := collect.New[connector.Message]()
	sink := connector.Driver{Name: "kept", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
	resting.Store(true)
	defer resting.Store(false)
	stop(t, definitions+"CREATE TABLE out (a bigint, b bigint) WITH (connector = 'kept'); INSERT INTO out "+query, append(drivers, sink), host.State{Location: t.TempDir()},
		func() { time.AfterFunc(20*time.Millisecond, func() { resting.Store(false) }) })
	want := linesOf(t, files+query, Session{})
	got := written.Results()
	for _, m := range got {
		if !slices.Contains(want, string(m.Value)) {
			t.Errorf("%s was written", m.Value)
		}
	}
	if len(got) == 0 || len(got) == len(want) {
		t.Errorf("%d rows were written", len(got))
	}
}

// TestStoppedTables stops jobs before their tables were read to the end. They write nothing that is of a part, and all if they go on.
func TestStoppedTables(t *testing.T) {
	definitions, files, drivers := stoppable(t)
	defer resting.Store(false)
	for name, query := range map[string]string{
		"a total":                "SELECT count(*) AS a, sum(score) AS b FROM people",
		"groups":                 "SELECT id % 7 AS a, sum(score) AS b FROM people GROUP BY id % 7",
		"numbered rows":          "SELECT id AS a, row_number() OVER (ORDER BY score DESC) AS b FROM people",
		"functions of all rows":  "SELECT id AS a, sum(score) OVER (PARTITION BY id % 7) AS b FROM people",
		"rows without a partner": "SELECT p.id AS a, q.score AS b FROM people p LEFT JOIN people q ON p.id = q.id + 300",
		"pairs with a condition": "SELECT p.id AS a, q.score AS b FROM people p LEFT JOIN people q ON p.id % 50 = q.id AND p.score > q.score * 2",
	} {
		t.Run(name, func(t *testing.T) {
			written := collect.New[connector.Message]()
			sink := connector.Driver{Name: "kept", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
			all := append(slices.Clone(drivers), sink)
			text := definitions + "CREATE TABLE out (a bigint, b bigint) WITH (connector = 'kept'); INSERT INTO out " + query
			dir := t.TempDir()
			resting.Store(true)
			stop(t, text, all, host.State{Location: dir + "/first"}, func() {})
			if n := len(written.Results()); n > 0 {
				t.Errorf("%d rows were written of a part", n)
			}
			st, err := store.Open(t.Context(), dir+"/first")
			if err != nil {
				t.Fatal(err)
			}
			defer st.Close()
			job := store.OpenJob(st, "insert-into-out", store.JobOptions{})
			m, err := job.Load(t.Context(), 0)
			if err == nil {
				err = job.Savepoint(t.Context(), st, "saved", m)
			}
			if err != nil {
				t.Fatal(err)
			}
			resting.Store(false)
			stop(t, text, all, host.State{Location: dir + "/second", From: dir + "/first/saved"}, nil)
			var got []string
			for _, m := range written.Results() {
				got = append(got, string(m.Value))
			}
			want := linesOf(t, files+query, Session{})
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("%d rows, want %d: %s", len(got), len(want), difference(got, want))
			}
		})
	}
}
