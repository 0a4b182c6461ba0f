//go:build integration

package postgres_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// textPair is a row whose columns have any type that parses its strings.
type textPair struct{ ID, V string }

// changesOf parses changes such as "1=20 -2", which sets key 1 and deletes key 2. An underscore is a space.
func changesOf(text string) (all []flow.Change[textPair]) {
	for _, change := range strings.Fields(text) {
		change = strings.ReplaceAll(change, "_", " ")
		if id, ok := strings.CutPrefix(change, "-"); ok {
			all = append(all, flow.Change[textPair]{Row: textPair{ID: id}, Kind: flow.Deleted})
		} else {
			id, v, _ := strings.Cut(change, "=")
			all = append(all, flow.Change[textPair]{Row: textPair{id, v}, Kind: flow.UpdatedTo})
		}
	}
	return all
}

// scratchSchema connects to a new schema, and returns its name.
func scratchSchema(t *testing.T, s server) (string, *pgx.Conn) {
	t.Helper()
	table, conn := newTable(t, s, "()")
	schema := "s" + table[max(0, len(table)-19):]
	do(t, conn, "CREATE SCHEMA "+schema+"; SET search_path = "+schema+", public")
	t.Cleanup(func() { _, _ = conn.Exec(context.WithoutCancel(t.Context()), "DROP SCHEMA "+schema+" CASCADE") })
	return schema, conn
}

func rowsOf(t *testing.T, conn *pgx.Conn, table string) (text string) {
	t.Helper()
	must(t, conn.QueryRow(t.Context(), "SELECT coalesce(string_agg(r::text, ' ' ORDER BY r::text), '') FROM "+table+" AS r").Scan(&text))
	return text
}

// A checkpoint whose result satisfies the table's constraints is applied, and rows that refer to the table remain.
func TestChangesRespectConstraints(t *testing.T) {
	const (
		rows    = "; INSERT INTO c VALUES ('1', '10', 'a'), ('2', '20', 'b'), ('3', '30', 'c')"
		plain   = "; CREATE TABLE child (id int REFERENCES c); INSERT INTO child VALUES (1), (2)"
		cascade = "; CREATE TABLE child (id int REFERENCES c ON DELETE CASCADE); INSERT INTO child VALUES (1), (2)"
		swap    = "1=20 2=10"
		swapped = "(1,20,a) (2,10,b) (3,30,c)"
		named   = "; INSERT INTO c VALUES ('Ann', 1), ('Bob', 2), ('Cy', 3)"
	)
	table := func(v string) string { return "CREATE TABLE c (id int PRIMARY KEY, v " + v + ", note text)" + rows }
	s := servers(t)["direct"]
	for name, c := range map[string]struct{ schema, changes, want, err string }{
		"handover":  {schema: table("int UNIQUE") + plain, changes: "2=99 1=20 -3 4=30", want: "(1,20,a) (2,99,b) (4,30,)"},
		"swap":      {schema: table("int NOT NULL UNIQUE CHECK (v <= 30)") + plain, changes: swap, want: swapped},
		"exclusion": {schema: table("int, EXCLUDE (v WITH =)") + plain, changes: swap, want: swapped},
		"null":      {schema: table("int UNIQUE") + cascade, changes: swap, want: swapped},
		"number":    {schema: table("int NOT NULL UNIQUE") + cascade, changes: swap, want: swapped},
		"two indexes": {schema: table("varchar(9) NOT NULL UNIQUE") + cascade + "; CREATE UNIQUE INDEX ON c (lower(v))",
			changes: swap, want: swapped},
		"duplicate":  {schema: table("int UNIQUE") + plain, changes: "1=30", err: "duplicate key"},
		"referenced": {schema: table("int") + plain, changes: "-1", err: "drop the foreign key"},
		"no way":     {schema: table("int NOT NULL UNIQUE CHECK (v <= 30)") + cascade, changes: swap, err: `"c_v_key" as DEFERRABLE`},
		"deferrable": {schema: table("int NOT NULL UNIQUE DEFERRABLE CHECK (v <= 30)") + cascade, changes: swap, want: swapped},
		"partitioned": {
			schema: "CREATE TABLE c (id int PRIMARY KEY, v int, note text) PARTITION BY RANGE (id); CREATE TABLE p PARTITION OF c DEFAULT; " +
				"CREATE UNIQUE INDEX ON p (v)" + rows + cascade, changes: swap, want: swapped},
		"new parent": {
			schema: "CREATE TABLE c (id int PRIMARY KEY, v int REFERENCES c ON DELETE CASCADE); " +
				"INSERT INTO c VALUES (3, 3), (1, 3), (2, 1)" + cascade,
			changes: "-3 4=4 1=4", want: "(1,4) (2,1) (4,4)"},
		"citext": {
			schema: "CREATE EXTENSION IF NOT EXISTS citext SCHEMA public; CREATE TABLE c (id citext PRIMARY KEY, v int)" + named +
				"; CREATE TABLE child (id citext REFERENCES c ON DELETE CASCADE); INSERT INTO child VALUES ('Ann'), ('Bob')",
			changes: "ann=4 -Ann -Bob bob=5 -CY", want: "(ann,4) (bob,5)"},
		"padded": {
			schema:  "CREATE TABLE c (id char(4) PRIMARY KEY, v int)" + named + "; CREATE TABLE child AS VALUES (1), (2)",
			changes: "Ann_=4 -Ann -Cy_", want: `("Ann ",4) ("Bob ",2)`},
	} {
		t.Run(name, func(t *testing.T) {
			schema, conn := scratchSchema(t, s)
			do(t, conn, c.schema)
			before, children := rowsOf(t, conn, "c"), rowsOf(t, conn, "child")
			j := &sinktest.Job[flow.Change[textPair]]{Name: flow.JobID(schema), Staging: &sinktest.Staging{}, Subtasks: 2}
			must(t, j.Start(t.Context(), postgres.ChangeSink[textPair](s.url, schema+".c", postgres.Key("id"))))
			defer j.Stop()
			must(t, j.Write(changesOf(c.changes)...))
			if _, err := j.End(t.Context()); c.err == "" {
				must(t, err)
			} else {
				c.want = before
				if err == nil || !strings.Contains(err.Error(), c.err) {
					t.Errorf("got %v, want %q", err, c.err)
				}
			}
			if got, left := rowsOf(t, conn, "c"), rowsOf(t, conn, "child"); got != c.want || left != children {
				t.Errorf("got %s and the children %s, want %s and %s", got, left, c.want, children)
			}
		})
	}
}

// recorded is a committer that collects checkpoints instead of committing them.
type recorded struct {
	operator.Committer
	all *[]operator.Committable
}

func (r recorded) Commit(_ context.Context, epoch flow.Epoch, data [][]byte) error {
	*r.all = append(*r.all, operator.Committable{Epoch: epoch, Prepared: data})
	return nil
}

// An aborted checkpoint is written in the transaction of the next one.
func TestAbortedCheckpointIsNotVisibleAlone(t *testing.T) {
	s := servers(t)["direct"]
	table, conn := newTable(t, s, "(id int PRIMARY KEY, v int CONSTRAINT small CHECK (v < 100))")
	j := &sinktest.Job[flow.Change[textPair]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
	must(t, j.Start(t.Context(), postgres.ChangeSink[textPair](s.url, table, postgres.Key("id"))))
	defer j.Stop()
	var all []operator.Committable
	committer := j.Committer.(operator.AtomicCommitter)
	j.Committer = recorded{j.Committer, &all}
	for _, changes := range []string{"1=1 2=2", "-1 3=300"} {
		must(t, j.Write(changesOf(changes)...))
		_, err := j.End(t.Context())
		must(t, err)
	}
	if err := committer.CommitAll(t.Context(), all); err == nil || rowsOf(t, conn, table) != "" {
		t.Fatalf("got %v and the rows %s", err, rowsOf(t, conn, table))
	}
	do(t, conn, "ALTER TABLE "+table+" DROP CONSTRAINT small")
	must(t, committer.CommitAll(t.Context(), all))
	if got := rowsOf(t, conn, table); got != "(2,2) (3,300)" {
		t.Errorf("got %s", got)
	}
}
