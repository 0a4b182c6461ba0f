package metrics

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/obs"
)

// Metrics of CDC sources. Several executors may report on one source: the rows read are summed, and for all other
// values the maximum applies.
var (
	cdcLag            = operatorDesc("source_cdc_lag_seconds", "Replication lag of a CDC source: the age of the latest transaction that it has read, or 0 if it has caught up.")
	cdcRetained       = operatorDesc("source_cdc_retained_wal_bytes", "WAL that the replication slot of a CDC source retains on the PostgreSQL server.")
	cdcTables         = operatorDesc("source_cdc_tables", "Tables that a CDC source captures.")
	cdcSnapshotTables = operatorDesc("source_cdc_snapshot_tables", "Captured tables whose snapshot has not finished.")
	cdcBlockedTables  = operatorDesc("source_cdc_blocked_tables", "Tables that a CDC source has selected, but cannot capture until they are altered.")
	cdcRows           = operatorDesc("source_cdc_snapshot_read_rows", "Rows that a CDC source has read for its unfinished snapshots.")
	cdcEstimate       = operatorDesc("source_cdc_snapshot_estimated_rows", "The database's estimate of all rows of the unfinished snapshots, or 0 if it has none.")
)

// mergeCaptures combines the reports of two subtasks, either of which may be nil. It changes neither.
func mergeCaptures(a, b *obs.Capture) *obs.Capture {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &obs.Capture{
		Lag:                  max(a.Lag, b.Lag),
		RetainedBytes:        max(a.RetainedBytes, b.RetainedBytes),
		Tables:               max(a.Tables, b.Tables),
		SnapshotTables:       max(a.SnapshotTables, b.SnapshotTables),
		BlockedTables:        max(a.BlockedTables, b.BlockedTables),
		SnapshotRows:         a.SnapshotRows + b.SnapshotRows,
		SnapshotRowsEstimate: max(a.SnapshotRowsEstimate, b.SnapshotRowsEstimate),
	}
}

func collectCapture(c *obs.Capture, gauge func(*prometheus.Desc, float64, ...string)) {
	gauge(cdcLag, c.Lag.Seconds())
	if c.RetainedBytes >= 0 {
		gauge(cdcRetained, float64(c.RetainedBytes))
	}
	gauge(cdcTables, float64(c.Tables))
	gauge(cdcSnapshotTables, float64(c.SnapshotTables))
	gauge(cdcBlockedTables, float64(c.BlockedTables))
	gauge(cdcRows, float64(c.SnapshotRows))
	gauge(cdcEstimate, float64(c.SnapshotRowsEstimate))
}

// Capture returns the metrics of a CDC source that does not run in an executor, with the given values of their labels.
func Capture(c *obs.Capture, job, operator, name string) prometheus.Collector {
	return prometheus.WrapCollectorWith(prometheus.Labels{"job_name": job}, prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		collectCapture(c, func(d *prometheus.Desc, value float64, _ ...string) {
			if m, err := prometheus.NewConstMetric(d, prometheus.GaugeValue, value, operator, name); err == nil { // It fails for a name that is not UTF-8.
				to <- m
			}
		})
	}))
}
