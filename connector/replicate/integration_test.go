//go:build integration

package replicate_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestIntoCatalog replicates a schema from a Go program into a namespace that Iceberg's REST catalog lacks.
func TestIntoCatalog(t *testing.T) {
	url, catalog := os.Getenv("WEIR_POSTGRES"), os.Getenv("WEIR_CATALOG")
	if url == "" || catalog == "" {
		t.Fatal("WEIR_POSTGRES and WEIR_CATALOG must be set; make integration sets them")
	}
	ctx, name, state := context.WithoutCancel(t.Context()), fmt.Sprint("replicate_", time.Now().UnixNano()), t.TempDir()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	do := func(sql string) {
		if _, err := conn.Exec(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	t.Cleanup(func() {
		do("SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE active AND slot_name = '" + name + "'")
		do("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '" + name + "'")
		do("DROP PUBLICATION IF EXISTS " + name + "; DROP SCHEMA " + name + " CASCADE")
		_ = conn.Close(ctx)
	})
	do("CREATE SCHEMA " + name + "; SET search_path = " + name + "; CREATE TABLE t (id int PRIMARY KEY, old text); INSERT INTO t VALUES (1, 'a')")

	read := func() (values []string, _ error) {
		type row struct {
			V string `parquet:"v"`
		}
		p, rows := sdk.New("read"), collect.New[row]()
		sdk.Write(sdk.Read(p, iceberg.Source[row](name+".t", iceberg.REST(catalog))), rows)
		err := run.Run(ctx, p, run.Options{Parallelism: 1})
		for _, r := range rows.Results() {
			values = append(values, r.V)
		}
		slices.Sort(values)
		return values, err
	}
	// replicateUntil runs the job. It calls change at the first checkpoint, and stops the job when the copy has some values.
	replicateUntil := func(change string, want ...string) {
		p, stop, checkpoints, ended := sdk.New("copy"), make(chan struct{}), make(chan struct{}, 1), make(chan error, 1)
		sdk.Replicate(p, replicate.Tables(postgres.Database(url, postgres.Slot(name)), iceberg.Replica(map[string]string{"uri": catalog}),
			replicate.Only(name+".*")))
		go func() {
			ended <- run.Run(t.Context(), p, run.Options{Epoch: 200 * time.Millisecond, Stop: stop, Durable: run.Durable{State: state},
				OnEpoch: func(run.EpochStats) {
					select {
					case checkpoints <- struct{}{}:
					default:
					}
				}})
		}()
		var got []string
		for deadline := time.After(2 * time.Minute); !slices.Equal(got, want); got, err = read() {
			select {
			case <-checkpoints:
				do(change)
				change = "SELECT"
			case err := <-ended:
				t.Fatalf("the job has ended: %v", err)
			case <-deadline:
				t.Fatalf("the copy has %q (%v), want %q", got, err, want)
			}
		}
		close(stop)
		if err := <-ended; !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
	}
	replicateUntil("ALTER TABLE t RENAME old TO v; INSERT INTO t VALUES (2, 'b')", "a", "b")
	replicateUntil("ALTER TABLE t ALTER id TYPE bigint; DELETE FROM t WHERE id = 1; UPDATE t SET v = 'c'", "c")
	replicateUntil("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v); INSERT INTO t VALUES (2, 'd')", "c", "d")
	replicateUntil("DELETE FROM t WHERE v = 'c'; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)", "d")
}
