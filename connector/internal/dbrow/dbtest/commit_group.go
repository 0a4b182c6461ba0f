package dbtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
	"github.com/weirflow/weir/operator"
)

// Pair is a row of the tables that [CheckCommitGroup] writes.
type Pair struct{ ID, V string }

// Schema is an empty schema or database.
type Schema struct {
	Name string
	Do   func(sql string)
	// Ask returns the first column of a query's rows. It uses another connection than the sinks.
	Ask func(sql string) []string
	// Sink returns a sink with the key id, which calls step between the steps of its transactions.
	Sink func(table string, step func(string) error) operator.Sink[flow.Change[Pair]]
	// Killed is the error with which step ends a transaction as the death of the process would.
	Killed error
}

// Group drives the sinks of some tables as the scheduler drives a commit group.
type Group struct {
	t *testing.T
	Schema
	tables []string
	jobs   []*sinktest.Job[flow.Change[Pair]]
	step   func(string) error
}

// NewGroup runs some statements, which are separated by semicolons, and starts a sink for each of the tables.
func NewGroup(t *testing.T, s Schema, setup string, tables ...string) *Group {
	t.Helper()
	for sql := range strings.SplitSeq(setup, ";") {
		s.Do(sql)
	}
	g := &Group{t: t, Schema: s, tables: tables}
	for i, table := range tables {
		j := &sinktest.Job[flow.Change[Pair]]{Name: flow.JobID(fmt.Sprint(s.Name, "-", i)), Staging: &sinktest.Staging{}}
		j.BeforeCommit = func() error { return errWithheld }
		t.Cleanup(j.Stop)
		g.jobs = append(g.jobs, j)
		g.must(j.Start(t.Context(), g.sink(table)))
	}
	return g
}

var errWithheld = errors.New("the group commits the checkpoint")

func (g *Group) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *Group) sink(table string) operator.Sink[flow.Change[Pair]] {
	return g.Sink(table, func(name string) error {
		if g.step == nil {
			return nil
		}
		return g.step(name)
	})
}

// prepare completes a checkpoint. Each sink gets changes such as "1=20 -2", which sets key 1 and deletes key 2.
func (g *Group) prepare(changes ...string) {
	g.t.Helper()
	for i, j := range g.jobs {
		for change := range strings.FieldsSeq(changes[i]) {
			id, v, _ := strings.Cut(change, "=")
			c := flow.Change[Pair]{Row: Pair{id, v}, Kind: flow.UpdatedTo}
			if id, ok := strings.CutPrefix(change, "-"); ok {
				c = flow.Change[Pair]{Row: Pair{ID: id}, Kind: flow.Deleted}
			}
			g.must(j.Write(c))
		}
		if _, err := j.End(g.t.Context()); !errors.Is(err, errWithheld) {
			g.must(err)
		}
	}
}

// members returns the committers with the last checkpoint.
func (g *Group) members(committers []operator.Committer) (members []commitgroup.Member) {
	for i, j := range g.jobs {
		members = append(members, commitgroup.Member{Committer: committers[i].(commitgroup.Committer),
			Committables: []operator.Committable{{Epoch: j.Epoch, Prepared: j.Prepared}}})
	}
	return members
}

func (g *Group) commit() error {
	var committers []operator.Committer
	for _, j := range g.jobs {
		committers = append(committers, j.Committer)
	}
	members := g.members(committers)
	return members[0].Committer.CommitTogether(g.t.Context(), members)
}

// Commit completes and commits a checkpoint.
func (g *Group) Commit(changes ...string) error {
	g.t.Helper()
	g.prepare(changes...)
	return g.commit()
}

// detached is a sink whose committer the group has recovered.
type detached struct {
	operator.Sink[flow.Change[Pair]]
	committer operator.Committer
}

func (d detached) Committer(*operator.CommitterContext) (operator.Committer, error) { return d, nil }
func (detached) Commit(context.Context, flow.Epoch, [][]byte) error                 { return nil }
func (d detached) Close() error                                                     { return d.committer.Close() }

// restart begins an attempt: it commits the last checkpoint again, and claims the sinks.
func (g *Group) restart() error {
	g.t.Helper()
	var committers []operator.Committer
	for i, j := range g.jobs {
		sink := g.sink(g.tables[i])
		c, err := sink.Committer(&operator.CommitterContext{Job: j.Name, Attempt: j.Attempt + 1, Operator: "out", Name: g.tables[i],
			Staging: j.Staging, Log: slog.New(slog.DiscardHandler), Snapshot: true})
		g.must(err)
		g.must(j.Start(g.t.Context(), detached{sink, c}))
		j.Committer, committers = c, append(committers, c)
	}
	if err := g.commit(); err != nil {
		return err
	}
	members := g.members(committers)
	return members[0].Committer.(commitgroup.Recoverer).RecoverTogether(g.t.Context(), members, g.jobs[0].Epoch)
}

// Rows returns the rows of some tables, which are separated by semicolons.
func (g *Group) Rows(tables ...string) string {
	var all []string
	for _, table := range tables {
		all = append(all, strings.Join(g.Ask("SELECT CONCAT(id, '=', v) FROM "+table+" ORDER BY id"), " "))
	}
	return strings.Join(all, "; ")
}

// Expect checks the rows of some tables.
func (g *Group) Expect(want string, tables ...string) {
	g.t.Helper()
	if got := g.Rows(tables...); got != want {
		g.t.Fatalf("the tables %s have the rows %q, want %q", tables, got, want)
	}
}

const threeTables = "CREATE TABLE a (id int PRIMARY KEY, v int UNIQUE); CREATE TABLE b (id int PRIMARY KEY, v int UNIQUE);" +
	"CREATE TABLE c (id int PRIMARY KEY, v int CHECK (v < 1000))"

// CheckCommitGroup checks that the sinks of a connector commit together.
func CheckCommitGroup(t *testing.T, open func(*testing.T) Schema) {
	t.Run("kills", func(t *testing.T) { checkKills(t, open(t)) })
	t.Run("partly committed", func(t *testing.T) {
		g := NewGroup(t, open(t), threeTables, "a", "b", "c")
		g.prepare("1=1", "1=1", "1=1")
		g.must(g.jobs[1].Committer.Commit(t.Context(), 1, g.jobs[1].Prepared)) // as an earlier release did
		g.Do("UPDATE b SET v = 7")                                             // A repeated commit would undo this.
		g.must(g.restart())
		g.Expect("1=1; 1=7; 1=1", "a", "b", "c")
	})
	t.Run("rejected", func(t *testing.T) {
		g := NewGroup(t, open(t), threeTables, "c", "a", "b")
		g.must(g.Commit("1=1", "1=1", "1=1"))
		err := g.Commit("2=2", "2=2", "2=1")
		if commitgroup.IndexOf(err, -1) != 2 || !strings.Contains(err.Error(), g.Name+"-2") || flow.FailureOf(err).Retryable {
			t.Errorf("the error must name the marker of the last sink: %v", err)
		}
		g.Expect("1=1; 1=1; 1=1", "a", "b", "c")
	})
	t.Run("fenced", func(t *testing.T) {
		g := NewGroup(t, open(t), threeTables, "a", "b", "c")
		g.must(g.Commit("1=1", "1=1", "1=1"))
		next := &Group{t: t, Schema: g.Schema, tables: g.tables}
		for _, j := range g.jobs {
			k := &sinktest.Job[flow.Change[Pair]]{Name: j.Name, Staging: j.Staging, Attempt: j.Attempt, Epoch: j.Epoch, Prepared: j.Prepared}
			next.jobs = append(next.jobs, k)
			defer k.Stop()
		}
		g.must(next.restart())
		if err := g.Commit("", "2=2", "2=2"); !errors.Is(err, claim.ErrReplaced) {
			t.Errorf("got %v, want ErrReplaced", err)
		}
		g.Expect("1=1; 1=1; 1=1", "a", "b", "c")
	})
	t.Run("unique values", func(t *testing.T) {
		g := NewGroup(t, open(t), threeTables, "a", "a", "b")
		g.must(g.Commit("1=1 2=2", "3=3 4=4", "1=1 2=2 3=3"))
		g.must(g.Commit("1=2 2=1", "3=4 4=3", "1=2 2=1 -3"))
		g.Expect("1=2 2=1 3=4 4=3; 1=2 2=1", "a", "b")
	})
	for _, action := range []string{"", "ON DELETE CASCADE"} {
		t.Run("foreign keys "+action, func(t *testing.T) { checkForeignKeys(t, open(t), action) })
	}
}

// checkKills ends a commit at each of its steps, and then the recovery at the same step.
func checkKills(t *testing.T, s Schema) {
	g := NewGroup(t, s, threeTables, "a", "b", "c")
	seen := map[string]bool{}
	for n, killed := 1, true; killed; n++ {
		left := 0
		g.step = func(name string) error {
			if a, b, c := g.Rows("a"), g.Rows("b"), g.Rows("c"); a != b || b != c {
				t.Errorf("at the step %q, a reader sees %q, %q and %q", name, a, b, c)
			}
			left--
			if left != 0 {
				return nil
			}
			seen[name] = true
			return s.Killed
		}
		changes := fmt.Sprintf("%d=%[1]d -%d", n, n-1)
		left = n
		err := g.Commit(changes, changes, changes)
		killed = err != nil
		for left = n; errors.Is(err, s.Killed); {
			err = g.restart()
		}
		g.must(err)
		g.Expect(fmt.Sprintf("%d=%[1]d; %[1]d=%[1]d; %[1]d=%[1]d", n), "a", "b", "c")
	}
	for _, name := range []string{"connected", "begun", "locked", "applied", "written", "ended"} {
		if !seen[name] {
			t.Errorf("nothing was killed at the step %q", name)
		}
	}
}

// checkForeignKeys writes a chain of tables whose names are in the opposite order. No sink writes the table notes.
func checkForeignKeys(t *testing.T, s Schema, action string) {
	g := NewGroup(t, s, fmt.Sprintf(`CREATE TABLE c (id int PRIMARY KEY, v int UNIQUE);
		CREATE TABLE b (id int PRIMARY KEY, v int, FOREIGN KEY (v) REFERENCES c (id) %s);
		CREATE TABLE a (id int PRIMARY KEY, v int, FOREIGN KEY (v) REFERENCES b (id) %[1]s);
		CREATE TABLE notes (id int PRIMARY KEY, v int, FOREIGN KEY (v) REFERENCES a (id) ON DELETE CASCADE)`, action), "a", "b", "c")
	g.must(g.Commit("1=1 2=2", "1=1 2=2", "1=10 2=20"))
	g.Do("INSERT INTO notes VALUES (1, 1)")
	g.must(g.restart())
	// A row moves from a deleted parent to a new one.
	g.must(g.Commit("1=3", "-1 3=3", "-1 3=30"))
	g.Expect("1=3 2=2; 2=2 3=3; 2=20 3=30; 1=1", "a", "b", "c", "notes")
	// A new parent, which has children, takes the unique value of a deleted one.
	g.must(g.Commit("-2 4=4", "-2 4=4", "-2 4=20"))
	g.Expect("1=3 4=4; 3=3 4=4; 3=30 4=20; 1=1", "a", "b", "c", "notes")
	// Both at once. A connector that cannot apply this must not let the deletion cascade.
	if err := g.Commit("", "3=5", "-3 5=30"); err != nil {
		t.Logf("the checkpoint is rejected: %v", err)
		g.Expect("1=3 4=4; 3=3 4=4; 3=30 4=20; 1=1", "a", "b", "c", "notes")
		g.Do("UPDATE c SET v = NULL WHERE id = 3")
		g.must(g.restart())
	}
	g.Expect("1=3 4=4; 3=5 4=4; 4=20 5=30; 1=1", "a", "b", "c", "notes")
	// The sinks count their own deletions, and do not take the empty tables for truncated ones.
	g.must(g.Commit("-1 -4", "-3 -4", "-4 -5"))
	g.must(g.Commit("6=6", "6=6", "6=6"))
	g.Expect("6=6; 6=6; 6=6", "a", "b", "c")
}
