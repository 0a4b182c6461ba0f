package connector_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/test/kit/ahead"
	"github.com/weirflow/weir/operator"
)

type row struct {
	ID   int
	Text string
}

func rowOf(n int) row { return row{n, fmt.Sprint("row ", n)} }

// table is a target with transactions, of which one is open at a time.
type table struct {
	open  sync.Mutex
	rows  map[row]int
	marks map[string]string
	// fails may fail a step. The last one, "answer", comes when a commit is done.
	fails func(step string) error
}

func newTable() *table {
	return &table{rows: map[row]int{}, marks: map[string]string{}, fails: func(string) error { return nil }}
}

func (t *table) sink() connector.Sink[row] {
	return connector.Sink[row]{Kind: "table", Rows: 3, Begin: func(context.Context) (connector.Transaction[row], error) {
		t.open.Lock()
		return &change{table: t, rows: maps.Clone(t.rows), marks: maps.Clone(t.marks)}, nil
	}}
}

type change struct {
	table *table
	rows  map[row]int
	marks map[string]string
	ended sync.Once
}

func (c *change) Mark(ctx context.Context, name string) (string, error) {
	return c.marks[name], errors.Join(ctx.Err(), c.table.fails("mark"))
}
func (c *change) SetMark(ctx context.Context, name, mark string) error {
	c.marks[name] = mark
	return errors.Join(ctx.Err(), c.table.fails("set"))
}
func (c *change) Write(ctx context.Context, b *connector.Batch[row]) error {
	for i, r := range b.Values {
		if strings.HasPrefix(r.Text, "bad") {
			b.Refuse(i, errors.New("it is bad"))
			continue
		}
		c.rows[r]++
	}
	return errors.Join(ctx.Err(), c.table.fails("write"))
}
func (c *change) Commit(ctx context.Context) error {
	if err := errors.Join(ctx.Err(), c.table.fails("commit")); err != nil {
		return err
	}
	c.table.rows, c.table.marks = c.rows, c.marks
	_ = c.Rollback()
	return c.table.fails("answer")
}
func (c *change) Rollback() error { c.ended.Do(c.table.open.Unlock); return nil }

// TestTransactions: rows and marks in one transaction are there once, whatever fails.
func TestTransactions(t *testing.T) {
	d := newTable()
	sinktest.Survive(t, d.sink(), 60, rowOf, func(r row) int { return d.rows[r] })
	ahead.Stops(t, d.sink(), true, rowOf)
	if err := sinktest.Backup(t, d.sink(), func(n int) row { return rowOf(1e6 + n) }, func(r row) bool { return d.rows[r] == 1 }); err != nil {
		t.Error(err)
	}
}

// TestLostAnswers: a step that fails, or whose answer is lost, is tried again, and the mark tells what was done.
func TestLostAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newTable()
		steps := 0
		d.fails = func(string) error {
			steps++
			if steps%7 == 0 {
				return errors.New("the connection is lost")
			}
			return nil
		}
		j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
		defer j.Stop()
		if err := j.Start(t.Context(), d.sink()); err != nil {
			t.Fatal(err)
		}
		for n := range 40 {
			if err := j.Write(rowOf(2*n), rowOf(2*n+1)); err != nil {
				t.Fatal(err)
			}
			if _, err := j.End(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for n := range 80 {
			if d.rows[rowOf(n)] != 1 {
				t.Errorf("row %d is there %d times", n, d.rows[rowOf(n)])
			}
		}
	})
}

// TestTakenOver: what a run writes that was replaced is refused, and so is an epoch whose mark is gone.
func TestTakenOver(t *testing.T) {
	d := newTable()
	start := func() *sinktest.Job[row] {
		j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
		if err := j.Start(t.Context(), d.sink()); err != nil {
			t.Fatal(err)
		}
		if err := j.Write(rowOf(1)); err != nil {
			t.Fatal(err)
		}
		return j
	}
	old, now := start(), start()
	defer old.Stop()
	defer now.Stop()
	if _, err := old.End(t.Context()); !errors.Is(err, connector.ErrReplaced) || flow.FailureOf(err).Retryable {
		t.Error(err)
	}
	if _, err := now.End(t.Context()); err != nil || d.rows[rowOf(1)] != 1 {
		t.Error(err, d.rows)
	}
	clear(d.marks)
	if err := now.Start(t.Context(), d.sink()); !errors.Is(err, connector.ErrUnknown) || !strings.Contains(err.Error(), `set the marker to "attempt 1 epoch 1 run -"`) {
		t.Error(err)
	}
	d.marks["j/out"] = "attempt 1 epoch 1 run -"
	if err := now.Start(t.Context(), d.sink()); err != nil || d.rows[rowOf(1)] != 1 {
		t.Error(err, d.rows)
	}
}

// store keeps the newest row of each id.
type store struct {
	sync.Mutex
	rows   map[int]row
	writes int
	ids    map[string]bool
}

func (s *store) sink() connector.Sink[row] {
	return connector.Sink[row]{Kind: "store", Rows: 3, Idempotent: true, Key: func(r row) string { return fmt.Sprint(r.ID) },
		Write: func(ctx context.Context, b *connector.Batch[row]) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			s.Lock()
			defer s.Unlock()
			s.writes++
			s.ids[b.ID] = true
			for i, r := range b.Values {
				switch {
				case slices.ContainsFunc(b.Values[:i], func(o row) bool { return o.ID == r.ID }):
					return &flow.Failure{Message: "a key is twice in a batch"}
				case strings.HasPrefix(r.Text, "bad"):
					b.Refuse(i, errors.New("it is bad"))
				case s.writes%5 == 0 && i%2 == 0:
					b.Again(i, errors.New("too many"))
				default:
					s.rows[r.ID] = r
				}
			}
			return nil
		}}
}

// TestIdempotent: the newest row of each key stays, also where batches are written side by side, in parts, and again.
func TestIdempotent(t *testing.T) {
	for _, early := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := &store{rows: map[int]row{}, ids: map[string]bool{}}
			sink := s.sink()
			sink.AtLeastOnce = early
			if want := map[bool]string{false: graph.ExactlyOnce, true: graph.AtLeastOnce}[early]; sink.Info().Guarantee != want {
				t.Error(sink.Info().Guarantee)
			}
			sinktest.Survive(t, sink, 20, rowOf, func(r row) int {
				if s.rows[r.ID] == r {
					return 1
				}
				return 0
			})
			j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
			defer j.Stop()
			if err := j.Start(t.Context(), sink); err != nil {
				t.Fatal(err)
			}
			for n := range 300 {
				if err := j.Write(row{n % 7, fmt.Sprint(n)}); err != nil {
					t.Fatal(err)
				}
				if n%50 == 49 {
					if _, err := j.End(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
			}
			for id := range 7 {
				newest := 299 - (299-id)%7
				if s.rows[id].Text != fmt.Sprint(newest) {
					t.Errorf("id %d has row %s and not %d", id, s.rows[id].Text, newest)
				}
			}
			if early && len(s.ids) != 1 || !early && len(s.ids) < 20 {
				t.Errorf("%d ids of batches", len(s.ids))
			}
		})
	}
}

// TestRefused: what becomes of rows that a target does not take is for the user to say.
func TestRefused(t *testing.T) {
	d, s := newTable(), &store{rows: map[int]row{}, ids: map[string]bool{}}
	early := s.sink()
	early.AtLeastOnce = true
	sinks := map[string]connector.Sink[row]{"transactions": d.sink(), "idempotent": s.sink(), "as they arrive": early}
	for name, sink := range sinks {
		for _, mode := range []operator.BadMode{operator.BadFail, operator.BadSkip, operator.BadDeadLetter} {
			j := &sinktest.Job[row]{Name: flow.JobID(fmt.Sprint(name, mode)), Staging: &sinktest.Staging{}, Policy: operator.BadPolicy{Mode: mode}}
			err := j.Start(t.Context(), sink)
			if name == "idempotent" && mode == operator.BadDeadLetter {
				if err == nil || !strings.Contains(err.Error(), "AtLeastOnce") {
					t.Errorf("%s, dead letters: %v", name, err)
				}
				continue
			}
			if err == nil {
				err = j.Write(rowOf(1), row{2, "bad"}, rowOf(3))
			}
			if err == nil {
				_, err = j.End(t.Context())
			}
			taken := mode == operator.BadSkip || mode == operator.BadDeadLetter && name == "as they arrive"
			if errors.Is(err, operator.ErrBadRecord) == taken || taken && err != nil {
				t.Errorf("%s, mode %d: %v", name, mode, err)
			}
			if told := len(j.Said) + len(j.Bad); taken && told != 1 {
				t.Errorf("%s, mode %d: told of %d", name, mode, told)
			}
			j.Stop()
		}
	}
	if d.rows[rowOf(1)] == 0 || s.rows[3] != rowOf(3) {
		t.Error("good rows are missing")
	}
}

// TestRefusedAgain: an epoch with a row that fails the job is not written without that row, however often the job starts. Where the
// user lets it go, he is told once, also if the answer to the commit is lost.
func TestRefusedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newTable()
		j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
		defer func() { j.Stop() }()
		err := j.Start(t.Context(), d.sink())
		if err == nil {
			err = j.Write(rowOf(1), row{2, "bad"})
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := j.End(t.Context()); !errors.Is(err, operator.ErrBadRecord) {
			t.Error(err)
		}
		if err := j.Start(t.Context(), d.sink()); !errors.Is(err, operator.ErrBadRecord) || len(d.rows) > 0 {
			t.Errorf("started again: %v; the table has %v", err, d.rows)
		}
		j.Policy.Mode = operator.BadSkip
		lost := false
		d.fails = func(step string) error {
			if step != "answer" || lost {
				return nil
			}
			lost = true
			return errors.New("the connection is lost")
		}
		if err := j.Start(t.Context(), d.sink()); err != nil || !lost || d.rows[rowOf(1)] != 1 || len(j.Said) != 1 {
			t.Errorf("skipping: %v; the table has %v, the user was told %q", err, d.rows, j.Said)
		}
	})
}

// connection is a target that may have failed to open.
type connection struct {
	t      *testing.T
	broken bool
	rows   *[]row
}

func (c *connection) Write(_ context.Context, b *connector.Batch[row]) error {
	if c.broken {
		c.t.Error("written to a connection that is not there")
	}
	*c.rows = append(*c.rows, b.Values...)
	return nil
}
func (*connection) Close() error { return nil }

// TestOpen: nothing is written to a connection that has failed, and an Open that panics ends the task, whose other calls do not wait
// for it.
func TestOpen(t *testing.T) {
	for _, panics := range []bool{false, true} {
		var (
			rows   []row
			opened atomic.Int32
		)
		sink := connector.Sink[row]{Kind: "lines", Rows: 1, Open: func(context.Context) (connector.Target[row], error) {
			first := opened.Add(1) == 1
			if panics {
				panic("oops")
			}
			if first {
				return &connection{t, true, &rows}, errors.New("no answer")
			}
			return &connection{t, false, &rows}, nil
		}}
		if panics {
			sink.Key = func(r row) string { return r.Text } // so there are several calls at a time
		}
		j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
		err := j.Start(t.Context(), sink)
		for n := 0; n < 20 && err == nil; n++ {
			err = j.Write(rowOf(n))
		}
		if err == nil {
			_, err = j.End(t.Context())
		}
		j.Stop()
		if panics && (err == nil || !strings.Contains(err.Error(), "panicked: oops")) || !panics && (err != nil || len(rows) != 20) {
			t.Errorf("%v; %d rows", err, len(rows))
		}
	}
}

// TestParts: writers that stage by themselves hand over names.
func TestParts(t *testing.T) {
	d := newTable()
	sinktest.Survive(t, own{d.sink()}, 30, rowOf, func(r row) int { return d.rows[r] })
}

// own is a sink with a writer of its own, whose parts are rows.
type own struct{ connector.Sink[row] }

func (o own) Writer(ctx *operator.WriterContext) (operator.Writer[row], error) {
	return &ownWriter{ctx: ctx}, nil
}
func (o own) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	return connector.Committer(ctx, o.Sink)
}

type ownWriter struct {
	ctx  *operator.WriterContext
	rows []row
}

func (w *ownWriter) Write(b *flow.Batch[row]) error { w.rows = append(w.rows, b.Values...); return nil }
func (w *ownWriter) Prepare(flow.Barrier) ([]byte, error) {
	defer func() { w.rows = nil }()
	return connector.Parts(w.ctx, w.rows, int64(len(w.rows)))
}
func (*ownWriter) Idle() error          { return nil }
func (*ownWriter) Tick(flow.Time) error { return nil }
func (*ownWriter) Close() error         { return nil }

// TestWriteFails: a target that stays away fails the job, after as long as the sink was told to try.
func TestWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink := connector.Sink[row]{Kind: "gone", Patience: time.Minute, Write: func(context.Context, *connector.Batch[row]) error { return errors.New("no answer") }}
		j := &sinktest.Job[row]{Name: "j", Staging: &sinktest.Staging{}}
		defer j.Stop()
		if err := j.Start(t.Context(), sink); err != nil {
			t.Fatal(err)
		}
		if err := j.Write(rowOf(1)); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, err := j.End(t.Context())
		if f := flow.FailureOf(err); err == nil || !f.Retryable || f.Domain != flow.DomainExternal || !strings.Contains(err.Error(), "gone: writing 1 rows: still failing after 1m") {
			t.Error(err)
		}
		if took := time.Since(began); took < time.Minute || took > 75*time.Second {
			t.Errorf("after %v", took)
		}
	})
}
