package run_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func startScraped(t *testing.T, p *sdk.Pipeline) *scrape.Job {
	t.Helper()
	return scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
		return run.Run(ctx, p, run.Options{Parallelism: 1, Metrics: address, Log: log})
	})
}

func operatorStats(t *testing.T, s api.JobStats, name string) api.OperatorStats {
	t.Helper()
	for _, o := range s.Operators {
		if o.Name == name {
			return o
		}
	}
	t.Fatalf("there is no operator %q in %+v", name, s)
	return api.OperatorStats{}
}

// TestBacklogOfOwnConnector gives a connector a Backlog function, and reads it as the second phase of a hybrid source.
func TestBacklogOfOwnConnector(t *testing.T) {
	t.Parallel()
	var end atomic.Int64
	var broken atomic.Bool
	end.Store(3)
	queue := connector.Source[int64, int64]{Kind: "queue", Endless: true, Poll: 10 * time.Millisecond,
		Fetch: func(_ context.Context, from connector.Split[int64], page *connector.Page[int64, int64]) error {
			page.Next = from.At
			if from.At < min(end.Load(), 4) {
				page.Values, page.Next = append(page.Values, from.At), from.At+1
			}
			return nil
		},
		Backlog: func(_ context.Context, splits []connector.Split[int64]) (operator.Backlog, error) {
			if broken.Load() {
				panic("a bug in the connector")
			}
			return operator.BacklogRecords(end.Load() - splits[0].At), nil
		}}
	p := sdk.New("queue")
	seen := sdk.NewCounter(p, "seen")
	in := sdk.Read(p, hybrid.New[int64](slice.Of[int64](-1), hybrid.Then[int64](queue)), sdk.Name("in"))
	sdk.Write(sdk.Update(in, func(n *int64) {
		seen.Inc()
		if *n == 3 {
			<-t.Context().Done()
		}
	}), blackhole.New[int64]())
	j := startScraped(t, p)
	j.Await(4, "weir_user_counter_total", `counter="seen"`)
	j.Await(0, "weir_source_backlog_records", `name="in"`)
	end.Store(104) // The job hangs at the first of these records.
	j.Await(100, "weir_source_backlog_records", `name="in"`)
	broken.Store(true)
	j.Until(func() error {
		if o := operatorStats(t, j.Stats(), "in"); o.BacklogRecords == nil || *o.BacklogRecords != 100 || o.BacklogBytes != nil {
			t.Fatalf("the statistics are %+v", o)
		}
		if !strings.Contains(j.Log(), "panic: a bug in the connector") {
			return errors.New("the panic is not logged")
		}
		return nil
	})
}

// TestRecordCountsAndFileBacklog follows a file with late and bad records, and then hangs while the file grows.
func TestRecordCountsAndFileBacklog(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "seconds.log")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write := func(text string) {
		t.Helper()
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
	}
	write("100\n")
	second := func(line string) (n int64) {
		_, _ = fmt.Sscan(line, &n)
		return n
	}
	p := sdk.New("tail")
	hung := sdk.NewCounter(p, "hung")
	lines := sdk.ReadTimed(p, file.Text(path, file.Follow(10*time.Millisecond)),
		sdk.Ascending(func(line string) sdk.Time { return sdk.Time(second(line) * 1e6) }), sdk.Name("in"))
	parsed := sdk.TryMap(lines, func(line string) (int64, error) {
		if strings.HasSuffix(line, "bad") {
			return 0, errors.New("not a number")
		}
		if strings.HasSuffix(line, "hang") {
			hung.Inc()
			<-t.Context().Done()
		}
		return second(line), nil
	}, sdk.SkipBad(0, 0), sdk.Name("parse"))
	windows := sdk.Window(sdk.KeyBy(parsed, func(int64) int { return 0 }), sdk.Tumbling(time.Second))
	counts, _ := sdk.AggregateWindow(windows, sdk.Count[int64](), sdk.Name("count"))
	sdk.Write(counts, blackhole.New[sdk.WindowResult[int, int64]]())
	j := startScraped(t, p)
	j.AwaitFunc(func(v float64) bool { return v > 99 }, "weir_operator_watermark_seconds", `name="count"`)
	write("1\n2\n3\n100 bad\n100 bad\n")
	j.Await(3, "weir_operator_late_records_total", `name="count"`)
	j.Await(2, "weir_operator_bad_records_total", `name="parse"`)
	write("101 hang\n")
	j.Await(1, "weir_user_counter_total", `counter="hung"`)
	write(strings.Repeat("102\n", 250))
	j.Await(1000, "weir_source_backlog_bytes", `name="in"`)

	s := j.Stats()
	if in := operatorStats(t, s, "in"); in.BacklogBytes == nil || *in.BacklogBytes != 1000 || operatorStats(t, s, "count").LateRecords != 3 ||
		operatorStats(t, s, "parse").BadRecords != 2 || s.Counters["hung"] != 1 {
		t.Errorf("the statistics are %+v", s)
	}
}
