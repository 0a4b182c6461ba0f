package metrics_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/obs/metrics"
)

func TestCDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &obs.Registry{}
		for name, subtasks := range map[string][]*obs.Capture{
			"postgres": {
				{RetainedBytes: 4096, Tables: 5, SnapshotTables: 2, SnapshotRows: 30, SnapshotRowsEstimate: 100},
				nil,
				{Lag: 1500 * time.Millisecond, RetainedBytes: -1, Tables: 5, SnapshotTables: 2, BlockedTables: 1, SnapshotRows: 12, SnapshotRowsEstimate: 100},
			},
			"mysql": {{RetainedBytes: -1, Tables: 1}},
			"kafka": {nil},
		} {
			for i, c := range subtasks {
				o := r.Operator(&obs.Task{Attempt: 1}, name, name, "source", i)
				t.Cleanup(o.WatchBacklog(t.Context(), func(context.Context) (obs.Backlog, error) { return obs.Backlog{Capture: c}, nil }))
			}
		}
		job := metrics.NewJob(r, states)
		want := `weir_source_cdc_blocked_tables{name="mysql",operator="mysql"} 0
weir_source_cdc_blocked_tables{name="postgres",operator="postgres"} 1
weir_source_cdc_lag_seconds{name="mysql",operator="mysql"} 0
weir_source_cdc_lag_seconds{name="postgres",operator="postgres"} 1.5
weir_source_cdc_retained_wal_bytes{name="postgres",operator="postgres"} 4096
weir_source_cdc_snapshot_estimated_rows{name="mysql",operator="mysql"} 0
weir_source_cdc_snapshot_estimated_rows{name="postgres",operator="postgres"} 100
weir_source_cdc_snapshot_read_rows{name="mysql",operator="mysql"} 0
weir_source_cdc_snapshot_read_rows{name="postgres",operator="postgres"} 42
weir_source_cdc_snapshot_tables{name="mysql",operator="mysql"} 0
weir_source_cdc_snapshot_tables{name="postgres",operator="postgres"} 2
weir_source_cdc_tables{name="mysql",operator="mysql"} 1
weir_source_cdc_tables{name="postgres",operator="postgres"} 5
`
		for range 2 { // The second scrape reuses the measurements, which the first must not have changed.
			var got strings.Builder
			for line := range strings.Lines(text(t, metrics.Of(job))) {
				if strings.HasPrefix(line, "weir_source_") {
					got.WriteString(line)
				}
			}
			if got.String() != want {
				t.Errorf("the metrics of the sources are\n%s", got.String())
			}
		}
		if problems, err := testutil.CollectAndLint(job); err != nil || len(problems) > 0 {
			t.Errorf("lint: %v, %v", problems, err)
		}
	})
}
