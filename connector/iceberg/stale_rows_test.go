package iceberg

import (
	"context"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// started is a sink in a job that reads a CDC snapshot, or that starts from a savepoint.
type started struct {
	operator.Sink[flow.Change[connector.Row]]
	fresh     bool
	savepoint *operator.Savepoint
}

func (s started) Writer(ctx *operator.WriterContext) (operator.Writer[flow.Change[connector.Row]], error) {
	ctx.Complete = s.fresh || s.savepoint != nil
	return s.Sink.Writer(ctx)
}

func (s started) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	ctx.Anew, ctx.Snapshot, ctx.Savepoint, ctx.CanResync = s.fresh, s.savepoint == nil, s.savepoint, true
	return s.Sink.Committer(ctx)
}

func (j *sqlJob) startAs(d *connector.Definition, s started) {
	j.t.Helper()
	var err error
	s.Sink, err = Driver().Into(d)
	no(j.t, err)
	j.d = d
	no(j.t, j.upserts.Start(j.t.Context(), s))
}

func TestNewSnapshotReplacesRows(t *testing.T) {
	base := map[string]string{"path": t.TempDir()}
	d := func(options ...string) *connector.Definition {
		return define(base, "id long key, v string", options...)
	}
	want := func(rows string) {
		t.Helper()
		if got, err := selectAll(t, d()); err != nil || got != rows {
			t.Fatalf("got %q, %v, want %q", got, err, rows)
		}
	}
	j := newJob(t)
	// fresh discards the job's state. Attempts and checkpoints continue to be numbered.
	fresh := func(options ...string) *sqlJob {
		last := j
		j = newJob(t)
		j.upserts.Attempt, j.upserts.Epoch = last.upserts.Attempt, last.upserts.Epoch
		j.startAs(d(options...), started{fresh: true})
		return j
	}
	fresh("merge-files", "2")
	for _, rows := range [][]string{{"1|a", "2|b"}, {"3|c"}, {"-1|a", "4|d"}} {
		j.commit(rows...)
	}
	fresh()
	want("2|b 3|c 4|d")
	j.commit("3|C", "5|e")
	want("3|C 5|e")
	j.commit("6|f")
	want("3|C 5|e 6|f")

	j.startAs(d(), started{savepoint: &operator.Savepoint{Job: "job", Epoch: 4, Created: flow.MaxTime}})
	if !j.upserts.Committer.(operator.Resyncer).NeedsResync() {
		t.Fatal("the sink has not noticed that the table is ahead of the savepoint")
	}
	j.commit("3|C", "5|e")
	want("3|C 5|e")
	fresh().commit()
	want("")

	fresh().commit("1|a")
	other := newJob(t)
	other.upserts.Name = "other"
	other.startAs(d(), started{fresh: true})
	other.commit("100|x")
	fresh()
	wantStop(t, j.try("2|b"), "'stale-rows' = 'delete'", "'stale-rows' = 'keep'")
	want("100|x 1|a")
	j.startAs(d("stale-rows", "keep"), started{})
	want("100|x 1|a 2|b")
	fresh("stale-rows", "delete").commit("7|g")
	want("7|g")
}

// collecting is a committer that collects checkpoints instead of committing them.
type collecting struct {
	operator.Committer
	all *[]operator.Committable
}

func (c collecting) Commit(_ context.Context, epoch flow.Epoch, data [][]byte) error {
	*c.all = append(*c.all, operator.Committable{Epoch: epoch, Prepared: data})
	return nil
}

func TestAbortedCheckpointJoinsTheNextSnapshot(t *testing.T) {
	d := define(map[string]string{"path": t.TempDir()}, "id long key, v string")
	j := startJob(t, d)
	c := j.upserts.Committer.(*committer)
	var all []operator.Committable
	j.upserts.Committer = collecting{c, &all}
	j.commit("1|a", "2|b", "3|c")
	j.commit("-1|a", "2|B")
	no(t, c.CommitAll(t.Context(), all))
	if got, err := selectAll(t, d); err != nil || got != "2|B 3|c" || len(c.t.Snapshots) != 1 {
		t.Errorf("got %q in %d snapshots, %v", got, len(c.t.Snapshots), err)
	}
}
