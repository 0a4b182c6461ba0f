//go:build integration

package mysql_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestProgress follows the metrics of a source through its snapshot, which both subtasks read, a hang and its recovery.
func TestProgress(t *testing.T) { over(t, testProgress) }

func testProgress(t *testing.T, d database) {
	mysql.SmallParts(t)
	const rows = 5000
	from, _ := followed(t, d, rows)
	d.do(t, "ALTER TABLE "+from+" MODIFY name longtext NOT NULL", "ANALYZE TABLE "+from)
	// The first row of the snapshot, and the first change, each block the job until they are released.
	snapshot, stream := make(chan struct{}), make(chan struct{})
	p := sdk.New("progress " + from)
	sdk.Write(sdk.Update(sdk.Read(p, mysql.Changes[stock](d.url, from)), func(c *sdk.Change[stock]) {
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
	got := j.AwaitCDC(func(c api.CDCStats) bool { return c.SnapshotReadRows == rows })
	if got.Tables != 1 || got.SnapshotTables != 1 || got.SnapshotEstimatedRows < rows/2 || got.SnapshotEstimatedRows > rows*3/2 ||
		got.Lag != 0 || got.RetainedWALBytes != nil {
		t.Errorf("during the snapshot: %+v", got)
	}
	close(snapshot)
	j.AwaitCDC(func(c api.CDCStats) bool { return c == api.CDCStats{Tables: 1} })

	// These changes exceed the reader's buffer, so that it stops reading.
	d.do(t, "INSERT INTO "+from+" (id, name) SELECT -id, repeat('x', 1000000) FROM "+from+" WHERE id BETWEEN 1 AND 50 ORDER BY id")
	first := j.AwaitFunc(func(v float64) bool { return v > 0 }, "weir_source_cdc_lag_seconds")
	j.AwaitFunc(func(v float64) bool { return v > first+1.5 }, "weir_source_cdc_lag_seconds")
	close(stream)
	j.Await(0, "weir_source_cdc_lag_seconds")
}
