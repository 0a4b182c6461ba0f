package hybrid_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestBackfillHoldsWatermark reads splits whose records are in no order.
func TestBackfillHoldsWatermark(t *testing.T) {
	op, clock := open(t, operator.WatermarkStrategy[int]{HoldBackfill: true}, []flow.Time{100, 200, 50}, []flow.Time{300, 0, 150})
	for i := range 6 {
		clock.now = clock.now.Add(time.Second)
		if p, err := op.Pull(); err != nil || p.Watermark != flow.MinTime || !p.Worked {
			t.Errorf("read %d: %+v %v", i, p, err)
		}
	}
}

// TestBackfillBeforeQuietStream has unsorted files and a stream without records. No record is late, and the windows
// before the end of the backfill fire nevertheless.
func TestBackfillBeforeQuietStream(t *testing.T) {
	const n = 60_000
	var lines strings.Builder
	for i := range n {
		fmt.Fprintf(&lines, "{\"Time\":%d}\n", i*7919%n)
	}
	lines.WriteString("{\"Time\":1000000}\n")
	dir := t.TempDir()
	archive, live := filepath.Join(dir, "archive.jsonl"), filepath.Join(dir, "live.jsonl")
	for path, text := range map[string]string{archive: lines.String(), live: ""} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	type second struct{ Time int64 }
	src := hybrid.New(file.JSONLines[second](archive), hybrid.Then(file.JSONLines[second](live, file.Follow(10*time.Millisecond))))
	p := sdk.New("backfill")
	seconds := sdk.ReadTimed(p, src, sdk.OutOfOrder(time.Second, func(s second) sdk.Time { return sdk.Time(s.Time * 1e6) }))
	counts := collect.New[sdk.WindowResult[bool, int64]]()
	windows := sdk.Window(sdk.KeyBy(seconds, func(second) bool { return true }), sdk.Tumbling(n*time.Second))
	counted, _ := sdk.AggregateWindow(windows, sdk.Count[second]())
	sdk.Write(counted, counts)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan error, 1)
	go func() { done <- run.Run(ctx, p, run.Options{Parallelism: 2, Epoch: 20 * time.Millisecond}) }()
	got, err := counts.Wait(ctx, 1)
	cancel()
	<-done
	if err != nil || got[0].Value != n {
		t.Errorf("the first window has %+v, want %d records: %v", got, n, err)
	}
}
