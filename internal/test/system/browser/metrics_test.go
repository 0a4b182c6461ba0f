//go:build integration

package browser_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// hungJob runs a job for metrics.test.js until the test ends. The job parses 7 records, of which 3 are late and 2 are
// bad, and hangs at the last one with a backlog of 1,500 records. Three idle sources report the progress of CDC.
func hungJob(t *testing.T) *client.Client {
	t.Helper()
	const bad, hang = 101, 102
	seconds := []int64{100, 1, 2, 3, bad, bad, hang}
	var available atomic.Int64
	available.Store(1)
	queue := connector.Source[int64, int64]{Kind: "queue", Endless: true, Poll: 50 * time.Millisecond,
		Fetch: func(_ context.Context, from connector.Split[int64], page *connector.Page[int64, int64]) error {
			page.Next = available.Load()
			page.Values = append(page.Values, seconds[from.At:page.Next]...)
			return nil
		},
		Backlog: func(_ context.Context, splits []connector.Split[int64]) (operator.Backlog, error) {
			return operator.BacklogRecords(1507 - splits[0].At), nil
		}}
	p := sdk.New("hung")
	parsed := sdk.NewCounter(p, "parsed")
	in := sdk.ReadTimed(p, queue, sdk.Ascending(func(s int64) sdk.Time { return sdk.Time(s * 1e6) }), sdk.Name("queue"))
	good := sdk.TryMap(in, func(s int64) (int64, error) {
		parsed.Inc()
		switch s {
		case bad:
			return 0, errors.New("unreadable")
		case hang:
			<-t.Context().Done()
		}
		return s, nil
	}, sdk.SkipBad(0, 0), sdk.Name("parse"))
	windows := sdk.Window(sdk.KeyBy(good, func(int64) int { return 0 }), sdk.Tumbling(time.Second))
	counts, _ := sdk.AggregateWindow(windows, sdk.Count[int64](), sdk.Name("count"))
	sdk.Write(counts, blackhole.New[sdk.WindowResult[int, int64]]())
	for name, c := range map[string]*obs.Capture{
		"shop": {Lag: 42 * time.Second, RetainedBytes: 3e9, Tables: 20, SnapshotTables: 3, BlockedTables: 2, SnapshotRows: 2500, SnapshotRowsEstimate: 10000},
		"crm":  {RetainedBytes: -1, Tables: 1},
		"erp":  {RetainedBytes: -1, Tables: 1, SnapshotTables: 1, SnapshotRows: 700},
	} {
		idle := connector.Source[int64, int64]{Kind: "cdc", Endless: true,
			Fetch: func(context.Context, connector.Split[int64], *connector.Page[int64, int64]) error { return nil },
			Backlog: func(context.Context, []connector.Split[int64]) (operator.Backlog, error) {
				return operator.Backlog{Capture: c}, nil
			}}
		sdk.Write(sdk.Read(p, idle, sdk.Name(name), sdk.ID(name)), blackhole.New[int64]())
	}
	j := scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
		return run.Run(ctx, p, run.Options{Parallelism: 1, Metrics: address, Log: log})
	})
	j.AwaitFunc(func(v float64) bool { return v > 99 }, "weir_operator_watermark_seconds", `name="count"`)
	available.Store(6)
	j.Await(3, "weir_operator_late_records_total")
	available.Store(7)
	j.Await(1500, "weir_source_backlog_records")
	c, err := client.New(client.Config{Addresses: []string{j.URL()}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
