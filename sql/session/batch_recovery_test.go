package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sql/session/host"
)

// rationed is a source whose readers share a budget of records, and wait when it is used up.
type rationed struct {
	operator.Source[connector.Message]
	budget *atomic.Int64
}

func (s rationed) Reader(ctx *operator.ReaderContext) (operator.Reader[connector.Message], error) {
	r, err := s.Source.Reader(ctx)
	return rationedReader{r, s.budget}, err
}

type rationedReader struct {
	operator.Reader[connector.Message]
	budget *atomic.Int64
}

func (r rationedReader) Read(into *operator.Records[connector.Message], limit int) (operator.Status, error) {
	if r.budget.Load() <= 0 {
		return operator.WaitForWake, nil
	}
	status, err := r.Reader.Read(into, limit)
	r.budget.Add(-int64(len(into.Values)))
	return status, err
}

// interruptedJob is a bounded INSERT that reads a part of its input in each run.
type interruptedJob struct {
	script    string
	drivers   []connector.Driver
	budget    atomic.Int64
	broadcast int64
	state     host.State
}

// run runs the job until it has read some records and taken a checkpoint. It then crashes, or is stopped and moved to a
// savepoint. run reports whether the job has finished instead.
func (j *interruptedJob) run(t *testing.T, parallelism int, memory int64, stop bool) (finished bool) {
	t.Helper()
	ctx, crash := context.WithCancel(mempool.With(t.Context(), mempool.New(memory).Open(0)))
	defer crash()
	s := &Session{Options: Options{Parallelism: parallelism, Drivers: j.drivers}}
	s.testing.broadcast = j.broadcast
	o := host.Options{Interval: time.Millisecond, BatchSize: 16, State: j.state}
	var e *node.Embedded
	exhausted := 0
	o.Listener.Committed = func(flow.Barrier) {
		if j.budget.Load() > 0 {
			return
		}
		exhausted++
		if exhausted == 2 && stop {
			e.Stop()
		} else if exhausted == 2 {
			crash()
		}
	}
	j.budget.Store(170)
	job, err := s.PrepareJob(ctx, j.script, o)
	if err == nil {
		e, err = node.NewEmbedded(job.Plan, local.NodeOptions(job.Options))
	}
	if err != nil {
		t.Fatal(err)
	}
	switch err = e.Run(ctx); {
	case errors.Is(err, scheduler.ErrStopped):
		j.moveToSavepoint(t)
	case err != nil && !errors.Is(err, context.Canceled):
		t.Fatal(err)
	}
	return err == nil
}

func (j *interruptedJob) moveToSavepoint(t *testing.T) {
	t.Helper()
	storage, err := store.Open(t.Context(), j.state.Location)
	if err != nil {
		t.Fatal(err)
	}
	job := store.OpenJob(storage, "insert-into-out", store.JobOptions{})
	m, err := job.Load(t.Context(), 0)
	if err == nil {
		err = job.Savepoint(t.Context(), storage, "saved", m)
	}
	if err = errors.Join(err, storage.Close()); err != nil {
		t.Fatal(err)
	}
	j.state = host.State{Location: t.TempDir(), From: j.state.Location + "/saved"}
}

// TestBatchRecovery interrupts bounded jobs in each of their stages, and resumes them with another parallelism and with
// or without memory for their hash tables. Each row must be written exactly once.
func TestBatchRecovery(t *testing.T) {
	vectortest.Poison(t)
	tables := map[string]string{
		"facts": "SELECT n AS id, nullif(n % 130, 7) AS dim, n % 11 AS v FROM generate_series(1, 400) g (n)",
		"dims":  "SELECT n AS id, n % 9 AS kind, 'name ' || n % 40 AS name FROM generate_series(10, 150) g (n)",
	}
	const totals = "WITH totals AS (SELECT dim, sum(v) AS total FROM facts GROUP BY dim) "
	for name, c := range map[string]struct {
		query, operators string
		broadcast        int64
	}{
		"broadcast join": {query: "SELECT f.id, d.name FROM facts f JOIN dims d ON f.dim = d.id WHERE d.kind < 5",
			operators: "BroadcastHashJoin runtime_filter"},
		"partitioned join": {query: "SELECT f.id, d.name FROM facts f LEFT JOIN dims d ON f.dim = d.id AND f.v > d.kind",
			operators: "HashJoin", broadcast: 1},
		"full join":    {query: "SELECT f.id, d.name FROM facts f FULL JOIN dims d ON f.dim = d.id", operators: "HashJoin"},
		"computed key": {query: "SELECT f.id, d.name FROM facts f FULL JOIN dims d ON f.dim + 1 = nullif(d.id, 20)", operators: "HashJoin"},
		"scalar subquery": {query: "SELECT id, (SELECT max(name) FROM dims) FROM facts WHERE v > (SELECT avg(kind) FROM dims)",
			operators: "subquery_value"},
		"correlated subquery": {query: "SELECT id, (SELECT sum(v) FROM facts WHERE dim = d.id) FROM dims d WHERE kind = 2",
			operators: "Buffer"},
		"shared CTE": {query: totals + "SELECT a.dim, b.total FROM totals a JOIN totals b ON a.dim = b.dim + 1 " +
			"WHERE a.total + b.total > (SELECT avg(total) FROM totals)", operators: "Buffer Reused"},
		"aggregates": {query: "SELECT v, concat(count(DISTINCT dim), ' ', sum(id), ' ', array_agg(id ORDER BY id)) FROM facts GROUP BY v " +
			"UNION ALL SELECT count(DISTINCT name), max(name) FROM dims", operators: "HashAggregate"},
	} {
		t.Run(name, func(t *testing.T) {
			written := collect.New[connector.Message]()
			j := &interruptedJob{broadcast: c.broadcast, state: host.State{Location: t.TempDir()}}
			j.drivers = []connector.Driver{{Name: "collect",
				Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}}
			views := ""
			for name, rows := range tables {
				definition, d := streamed(t, name, rows, "", 4)
				read := d.Read
				d.Read = func(d *connector.Definition) (operator.Source[connector.Message], error) {
					s, err := read(d)
					return rationed{s, &j.budget}, err
				}
				j.script, j.drivers, views = j.script+definition, append(j.drivers, d), views+"CREATE VIEW "+name+" AS "+rows+";"
			}
			explaining := &Session{Options: Options{Drivers: j.drivers}}
			explaining.testing.broadcast = c.broadcast
			plan, err := explaining.ask(t, j.script+"EXPLAIN "+c.query)
			for want := range strings.FieldsSeq(c.operators) {
				if text := strings.Join(plan, "\n"); err != nil || !strings.Contains(text, want) {
					t.Fatalf("the plan has no %s: %v\n%s", want, err, text)
				}
			}
			j.script += "CREATE TABLE out (a bigint, b text) WITH (connector = 'collect'); INSERT INTO out " + c.query
			runs := 1
			for ; !j.run(t, 1+runs%3, []int64{1 << 30, 1}[runs/2%2], runs%3 == 2); runs++ {
				if runs > 30 {
					t.Fatal("the job makes no progress")
				}
			}
			var got []string
			for _, m := range written.Results() {
				got = append(got, string(m.Value))
			}
			reference := Session{}
			reference.testing.plain = true
			want := linesOf(t, views+fmt.Sprintf("SELECT a::bigint AS a, b::text AS b FROM (%s) q (a, b)", c.query), reference)
			slices.Sort(got)
			slices.Sort(want)
			if runs < 3 || len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("after %d runs there are %d rows, want %d: %s", runs, len(got), len(want), difference(got, want))
			}
		})
	}
}
