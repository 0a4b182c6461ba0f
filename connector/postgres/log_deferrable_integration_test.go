//go:build integration

package postgres_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// Rows move onto each other's keys, also rows that differ in nothing else. A transaction that is too large for that stops
// the job, and a new snapshot brings the target back to the source.
func TestDeferrableKeyIsReplicated(t *testing.T) {
	postgres.HoldFewRows(t)
	s := servers(t)["direct"]
	from, to, conn := followed(t, s, 0)
	change := func(sql string) { do(t, conn, strings.ReplaceAll(sql, "$t", from)) }
	change(`ALTER TABLE $t DROP CONSTRAINT $t_pkey, ADD PRIMARY KEY (id) DEFERRABLE INITIALLY DEFERRED;
		INSERT INTO $t VALUES (1, 'a', 0, 0, now()), (2, 'b', 0, 0, now()), (3, 'b', 0, 0, now())`)
	state := t.TempDir()
	start := func(fresh bool) (ended chan error, stop func()) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		ended = make(chan error, 1)
		p := sdk.New("copy " + from)
		changes := sdk.Read(p, postgres.Changes[stock](s.url, from, postgres.Publication(publication+from)))
		sdk.Write(changes, postgres.ChangeSink[stock](s.url, to, postgres.Key("id")))
		go func() {
			defer close(ended)
			ended <- run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 50 * time.Millisecond, Durable: run.Durable{State: state, Fresh: fresh}})
		}()
		return ended, func() { cancel(); <-ended }
	}
	ended, stop := start(false)
	defer stop()
	same(t, conn, from, to, ended)
	for _, transaction := range []string{
		"UPDATE $t SET id = id + 1",
		"UPDATE $t SET id = 6 - id; UPDATE $t SET count = id; UPDATE $t SET id = id + 1",
		"INSERT INTO $t VALUES (3, 'new', 0, 0, now()); UPDATE $t SET count = 9 WHERE id = 3; DELETE FROM $t WHERE id = 3 AND name <> 'new'",
		"INSERT INTO $t SELECT i, 'many', 0, 0, now() FROM generate_series(100, 300) i; DELETE FROM $t WHERE id = 4",
	} {
		change(transaction)
		same(t, conn, from, to, ended)
	}
	change("UPDATE $t SET id = id + 1")
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "deferrable primary key") || !strings.Contains(err.Error(), "--fresh") {
		t.Fatal(err)
	}
	ended, stop = start(true)
	defer stop()
	same(t, conn, from, to, ended)
}
