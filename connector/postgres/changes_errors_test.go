//go:build integration

package postgres_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// wantRefused runs a source, and wants the job to fail with all of the texts in the message, before there is a record.
func wantRefused[T any](t *testing.T, src operator.Source[T], texts ...string) {
	t.Helper()
	p := sdk.New("refused")
	sdk.Write(sdk.Map(sdk.Read(p, src), func(v T) T { t.Errorf("there was a record: %v", v); return v }), blackhole.New[T]())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	err := run.Run(ctx, p, run.Options{})
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("the error is %v\nand does not say %q", err, text)
		}
	}
}

func TestSourceErrors(t *testing.T) {
	s := servers(t)["direct"]
	type note struct {
		ID   int64
		Text string
	}
	table, conn := newTable(t, s, "(id bigint PRIMARY KEY, text text, made int GENERATED ALWAYS AS (7) STORED)")
	bare, _ := newTable(t, s, "(id bigint, text money)")
	type id struct{ ID int64 }
	wantRefused(t, postgres.Changes[note](s.url, "nothing_there"), "does not exist")
	wantRefused(t, postgres.Changes[note](s.url, table), "ALTER TABLE", "REPLICA IDENTITY FULL", "postgres.Maybe")
	wantRefused(t, postgres.Changes[id](s.url, bare), "has no primary key")
	wantRefused(t, postgres.Table[struct{ Text bool }](s.url, bare), `column "text"`, "which cannot be converted to bool")
	wantRefused(t, postgres.Table[struct{ Other int }](s.url, bare), `has no column "other"`)
	wantRefused(t, postgres.Changes[struct {
		ID   int64
		Made int
	}](s.url, table), "is a generated column")
	limited := strings.Replace(s.url, "weir:weir", "limited:limited", 1)
	wantRefused(t, postgres.Table[id](limited, table), "the user lacks a privilege")
	do(t, conn, "GRANT SELECT ON "+table+" TO limited")
	wantRefused(t, postgres.Changes[id](limited, table), "have their owner run CREATE PUBLICATION")
	do(t, conn, "CREATE PUBLICATION "+table+" FOR TABLE "+table)
	defer do(t, conn, "DROP PUBLICATION "+table)
	wantRefused(t, postgres.Changes[id](limited, table, postgres.Publication(table)), "REPLICATION")
	wantRefused(t, postgres.Changes[id](s.url, bare+"_x", postgres.Publication(table)), "does not exist")
	do(t, conn, "CREATE PUBLICATION narrow_"+table+" FOR TABLE "+table+" (id)")
	defer do(t, conn, "DROP PUBLICATION narrow_"+table)
	wantRefused(t, postgres.Changes[struct {
		ID   int64
		Text postgres.Maybe[string]
	}](s.url, table, postgres.Publication("narrow_"+table)), "omits columns")
	do(t, conn, "ALTER PUBLICATION narrow_"+table+" SET (publish = 'insert, update, delete')")
	wantRefused(t, postgres.Changes[id](s.url, table, postgres.Publication("narrow_"+table)), "omits some changes")
}

// TestLostSlot: changes that the server does not have any more are an error, and never skipped.
func TestLostSlot(t *testing.T) {
	s := servers(t)["direct"]
	from, to, conn := followed(t, s, 100)
	job := copyJob{s.url, from, to, t.TempDir()}
	until := func(seen func(<-chan error)) error {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		ended := make(chan error, 1)
		go func() { ended <- job.run(ctx) }()
		if seen != nil {
			seen(ended)
			cancel()
		}
		return <-ended
	}
	if err := until(func(ended <-chan error) {
		same(t, conn, from, to, ended)
		disturb(t, conn, newRand(5), from, 5)
		same(t, conn, from, to, ended)
	}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	dropSlot(t, conn, "weir_"+from)
	if err := until(nil); !errors.Is(err, postgres.ErrGap) && (err == nil || !strings.Contains(err.Error(), "was dropped")) {
		t.Errorf("a slot that is gone: %v", err)
	}
	do(t, conn, "DELETE FROM "+from+" WHERE id = 7")
	do(t, conn, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", "weir_"+from)
	if err := until(nil); err == nil || !strings.Contains(err.Error(), "dropped and recreated") {
		t.Errorf("a slot that was made anew: %v", err)
	}
}

// dropSlot drops a slot as soon as the server knows that nobody reads it.
func dropSlot(t *testing.T, conn *pgx.Conn, name string) {
	t.Helper()
	var err error
	for range 100 {
		if _, err = conn.Exec(context.WithoutCancel(t.Context()), "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1", name); err == nil {
			return
		}
		<-time.After(100 * time.Millisecond)
	}
	t.Error(err)
}

// TestLowLevel restarts the server with a log that can't be read.
func TestLowLevel(t *testing.T) {
	s := servers(t)["direct"]
	restart := os.Getenv("WEIR_POSTGRES_RESTART")
	if restart == "" {
		t.Skip("WEIR_POSTGRES_RESTART is not set")
	}
	table, conn := newTable(t, s, "(id bigint PRIMARY KEY)")
	var slots int
	must(t, conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_replication_slots").Scan(&slots))
	if slots > 0 {
		t.Skip("there are slots, with which the server would not start")
	}
	set := func(sql string) {
		conn := dial(t, s.direct)
		do(t, conn, sql)
		must(t, conn.Close(t.Context()))
		if out, err := exec.Command("sh", "-c", restart).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	set("ALTER SYSTEM SET wal_level = replica")
	defer set("ALTER SYSTEM RESET wal_level")
	wantRefused(t, postgres.Changes[struct{ ID int64 }](s.url, table), "wal_level is replica", "ALTER SYSTEM SET wal_level = logical")
}

// TestSkipped: records that the table does not take are left out, also those that only the server can tell, and no others.
func TestSkipped(t *testing.T) {
	s := servers(t)["direct"]
	table, conn := newTable(t, s, "(id bigint PRIMARY KEY, name varchar(6), n int)")
	do(t, conn, "CREATE DOMAIN even_"+table+" AS int CHECK (VALUE % 2 = 0)")
	do(t, conn, "ALTER TABLE "+table+" ALTER n TYPE even_"+table)
	t.Cleanup(func() { _, _ = conn.Exec(context.WithoutCancel(t.Context()), "DROP DOMAIN even_"+table+" CASCADE") })
	type row struct {
		ID   int64
		Name string
		N    int64
	}
	p := sdk.New("skipped " + table)
	const all = 600
	changes := sdk.Read(p, datagen.New(func(i int64) sdk.Change[row] {
		r := row{ID: i % 200, Name: "fits", N: i}
		if i%7 == 0 {
			r.Name = "too long"
		}
		kind := sdk.Inserted
		if i%10 == 4 {
			kind = sdk.Deleted
		}
		return sdk.Change[row]{Row: r, Kind: kind}
	}, datagen.Count(all)))
	letters := sdk.TryWrite(changes, postgres.ChangeSink[row](s.url, table, postgres.Key("id")), sdk.DeadLetterBad(0, 0), sdk.Parallelism(1))
	bad := collect.New[sdk.BadRecord]()
	sdk.Write(letters, bad)
	must(t, run.Run(t.Context(), p, run.Options{Parallelism: 1}))
	want, refused := map[int64]int64{}, 0
	for i := range int64(all) {
		switch {
		case i%10 == 4:
			delete(want, i%200)
		case i%7 == 0 || i%2 == 1:
			refused++
		default:
			want[i%200] = i
		}
	}
	rows, err := conn.Query(t.Context(), "SELECT id, n::bigint FROM "+table)
	must(t, err)
	got := map[int64]int64{}
	var id, n int64
	_, err = pgx.ForEachRow(rows, []any{&id, &n}, func() error { got[id] = n; return nil })
	must(t, err)
	if !maps.Equal(got, want) || len(bad.Results()) != refused {
		t.Errorf("%d rows, want %d; %d refused, want %d", len(got), len(want), len(bad.Results()), refused)
	}
}

// TestViewBreaks: the rows of a view may come in another order when it is read again, so all are read again.
func TestViewBreaks(t *testing.T) {
	s := servers(t)["direct"]
	table, conn := newTable(t, s, "(id bigint)")
	do(t, conn, "CREATE VIEW "+table+"_view AS SELECT i AS id, repeat('x', 300) AS text FROM generate_series(1, 300000) AS i ORDER BY random()")
	defer do(t, conn, "DROP VIEW "+table+"_view")
	type row struct {
		ID   int64
		Text string
	}
	p := sdk.New("view " + table)
	got, seen := collect.New[int64](), 0
	sdk.Write(sdk.Map(sdk.Read(p, postgres.Table[row](s.url, table+"_view")), func(r row) int64 {
		seen++
		if seen == 1000 {
			do(t, conn, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'weir source' AND state = 'active'")
		}
		return r.ID
	}, sdk.Parallelism(1)), got)
	must(t, run.Run(t.Context(), p, run.Options{Parallelism: 1, Durable: run.Durable{State: t.TempDir()}}))
	there := map[int64]bool{}
	for _, id := range got.Results() {
		there[id] = true
	}
	if len(there) != 300_000 || len(got.Results()) != 300_000 || seen <= 300_000 {
		t.Errorf("%d rows, %d of them different, after %d were read", len(got.Results()), len(there), seen)
	}
}
