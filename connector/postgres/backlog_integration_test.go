//go:build integration

package postgres_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestSlotLag hangs a job in the initial snapshot or in the replication stream, and compares its backlog with the
// server's view of the slot while the table keeps changing.
func TestSlotLag(t *testing.T) {
	s := servers(t)["direct"]
	for name, hangAt := range map[string]int64{"snapshot": 1, "stream": 2, "stateless": 2} {
		t.Run(name, func(t *testing.T) {
			from, _, conn := followed(t, s, 1)
			state := t.TempDir()
			if name == "stateless" {
				state = ""
			}
			p := sdk.New("lag " + from)
			seen := sdk.NewCounter(p, "seen")
			changes := sdk.Read(p, postgres.Changes[stock](s.url, from, postgres.Publication(publication+from)))
			sdk.Write(sdk.Update(changes, func(c *sdk.Change[stock]) {
				seen.Inc()
				if c.Row.ID == hangAt {
					<-t.Context().Done()
				}
			}), blackhole.New[sdk.Change[stock]]())
			j := scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
				return run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 50 * time.Millisecond, Metrics: address, Log: log,
					Durable: run.Durable{State: state}})
			})
			j.Await(1, "weir_user_counter_total")
			do(t, conn, "INSERT INTO "+from+" (id, name) VALUES (2, '')")
			j.Await(float64(hangAt), "weir_user_counter_total")
			serverLag := func() (bytes float64) {
				must(t, conn.QueryRow(t.Context(), `SELECT (pg_current_wal_lsn() - confirmed_flush_lsn)::float8 FROM pg_replication_slots
					WHERE starts_with(slot_name, $1) AND temporary = $2`, "weir_"+from, name != "stream").Scan(&bytes))
				return bytes
			}
			for round := range 2 {
				do(t, conn, "INSERT INTO "+from+" (id, name) SELECT i, repeat('x', 1000) FROM generate_series($1::int, $1::int + 999) AS i", 1000*(round+1))
				written := float64(round+1) * 1e6
				j.Until(func() error {
					// Other sessions write WAL too, so the lag lies between two of the server's answers.
					before := serverLag()
					got := j.AwaitFunc(func(v float64) bool { return v >= written }, "weir_source_backlog_bytes")
					if after := serverLag(); got < before || got > after {
						return fmt.Errorf("the backlog is %.0f bytes, and the slot's lag %.0f to %.0f", got, before, after)
					}
					return nil
				})
			}
		})
	}
}

// TestProgress follows the metrics of a source through its snapshot, a hang and its recovery.
func TestProgress(t *testing.T) {
	s := servers(t)["direct"]
	const rows = 5000
	from, _, conn := followed(t, s, rows)
	do(t, conn, "ANALYZE "+from)
	// The first row of the snapshot, and the first change, each block the job until they are released.
	snapshot, stream := make(chan struct{}), make(chan struct{})
	p := sdk.New("progress " + from)
	sdk.Write(sdk.Update(sdk.Read(p, postgres.Changes[stock](s.url, from, postgres.Publication(publication+from))), func(c *sdk.Change[stock]) {
		if release, ok := map[int64]chan struct{}{1: snapshot, -1: stream}[c.Row.ID]; ok {
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
	}), blackhole.New[sdk.Change[stock]]())
	state := t.TempDir()
	j := scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
		return run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 50 * time.Millisecond, Metrics: address, Log: log, Durable: run.Durable{State: state}})
	})
	got := j.AwaitCDC(func(c api.CDCStats) bool { return c.SnapshotReadRows == rows && c.RetainedWALBytes != nil })
	if got.Tables != 1 || got.SnapshotTables != 1 || got.SnapshotEstimatedRows != rows || got.Lag != 0 {
		t.Errorf("during the snapshot: %+v", got)
	}
	close(snapshot)
	j.AwaitCDC(func(c api.CDCStats) bool {
		return c.Tables == 1 && c.SnapshotTables == 0 && c.SnapshotReadRows == 0 && c.SnapshotEstimatedRows == 0
	})

	// These changes exceed the reader's buffer, so that it stops reading. They compress well, except in the replication stream.
	do(t, conn, "INSERT INTO "+from+" (id, name) SELECT -i, repeat('x', 1e6::int) FROM generate_series(1, 50) AS i")
	j.AwaitFunc(func(v float64) bool { return v > 2 }, "weir_source_cdc_lag_seconds")
	retained := func() (bytes float64) {
		must(t, conn.QueryRow(t.Context(), "SELECT (pg_current_wal_lsn() - restart_lsn)::float8 FROM pg_replication_slots WHERE slot_name = $1", "weir_"+from).Scan(&bytes))
		return bytes
	}
	j.Until(func() error {
		// Other sessions write WAL too, so the value lies between two of the server's answers.
		before := retained()
		got := j.AwaitFunc(func(v float64) bool { return v > 0 }, "weir_source_cdc_retained_wal_bytes")
		if after := retained(); got < before || got > after {
			return fmt.Errorf("the retained WAL is %.0f bytes, but %.0f to %.0f on the server", got, before, after)
		}
		return nil
	})
	close(stream)
	j.Await(0, "weir_source_cdc_lag_seconds")
}
