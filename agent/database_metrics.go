package agent

import (
	"context"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/obs/metrics"
)

var (
	databaseServing    = agentDesc("database_serving", "1 while this server's SQL server is the primary and answers queries; otherwise 0. Only that server reports the metrics of the databases and their objects.")
	databaseRestarts   = agentDesc("database_restarts_total", "Times that this server's SQL server has exited or failed to start.")
	databaseCheckpoint = agentDesc("database_checkpoint", "Number of the database's latest checkpoint.", "database")
	databaseFailing    = agentDesc("database_failing", "1 while the database cannot commit checkpoints; otherwise 0.", "database")
	standbyReady       = agentDesc("database_standby_ready", "1 while this server's standby follows the primary and has caught up; otherwise 0. It is absent on the leader.")
	standbyLag         = agentDesc("database_standby_lag_seconds", "Time by which this server's standby is behind the primary. It is absent on the leader.")
	objectState        = agentDesc("database_object_state", "1, with the current state of the table, source, materialized view, index or sink as a label.", "database", "schema", "name", "kind", "state")
)

// objectMetric is a metric of the stored objects. Its value is NaN for an object that lacks it.
type objectMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*api.DatabaseObject) float64
}

func objectDesc(name, help string) *prometheus.Desc {
	return agentDesc("database_object_"+name, help, "database", "schema", "name", "kind")
}

var objectMetrics = []objectMetric{
	{objectDesc("rows", "Stored rows of the object."), prometheus.GaugeValue, func(o *api.DatabaseObject) float64 { return float64(o.Rows) }},
	{objectDesc("bytes", "Size of the object's stored rows."), prometheus.GaugeValue, func(o *api.DatabaseObject) float64 { return float64(o.Bytes) }},
	{objectDesc("state_bytes", "Size of the keyed state of the object's job."), prometheus.GaugeValue, func(o *api.DatabaseObject) float64 { return float64(o.StateBytes) }},
	{objectDesc("changed_timestamp_seconds", "Unix time of the latest change to the object's rows, or 0."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return float64(o.Changed) / 1e6 }},
	{objectDesc("busy_seconds_total", "Time that the object's job has worked."), prometheus.CounterValue, func(o *api.DatabaseObject) float64 { return o.BusySeconds }},
	{objectDesc("rows_in_total", "Changes that the object's job has read."), prometheus.CounterValue, func(o *api.DatabaseObject) float64 { return float64(o.RowsIn) }},
	{objectDesc("rows_out_total", "Changes that the object's job has emitted."), prometheus.CounterValue, func(o *api.DatabaseObject) float64 { return float64(o.RowsOut) }},
	{objectDesc("backfill_read_rows", "Rows that the object's backfill has read."), prometheus.GaugeValue, func(o *api.DatabaseObject) float64 { return float64(o.BackfillRows) }},
	{objectDesc("backfill_expected_rows", "Rows that the object's backfill has to read in all."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return float64(o.BackfillTotal) }},
	{objectDesc("lag_seconds", "Time by which the object is behind its inputs. It is absent during a backfill and after a failure."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return orNaN(o.LagSeconds) }},
	{objectDesc("bad_records", "Records that a source or sink has skipped since its job started, or the current failing rows of a view."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return float64(o.BadRecords) }},
	{objectDesc("late_records_total", "Late rows that the object's job has dropped."), prometheus.CounterValue,
		func(o *api.DatabaseObject) float64 { return float64(o.LateRecords) }},
	{objectDesc("watermark_timestamp_seconds", "Watermark of the object or of its slowest input, as a Unix time."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return orNaN(o.Watermark) / 1e6 }},
	{objectDesc("watermark_held", "1 while a partition holds back that watermark; otherwise 0."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return float64(min(len(o.WatermarkHeldBy), 1)) }},
	{objectDesc("backlog_records", "Records that the source has not read yet, if it measures them."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return orNaN(o.BacklogRecords) }},
	{objectDesc("backlog_bytes", "Bytes that the source has not read yet, if it measures them."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return orNaN(o.BacklogBytes) }},
	{objectDesc("blocking_seconds", "Time for which the database's next checkpoint has been waiting for the object."), prometheus.GaugeValue,
		func(o *api.DatabaseObject) float64 { return o.BlockingSeconds }},
}

func orNaN[T int64 | float64](value *T) float64 {
	if value == nil {
		return math.NaN()
	}
	return float64(*value)
}

// databaseCollector reads the metrics of the SQL server from its catalog.
type databaseCollector struct{ *sqlServer }

// Describe lists the families.
func (databaseCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{databaseServing, databaseRestarts, databaseCheckpoint, databaseFailing, standbyReady, standbyLag, objectState} {
		to <- d
	}
	for _, m := range objectMetrics {
		to <- m.desc
	}
}

// Collect reads the metrics.
func (c databaseCollector) Collect(to chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		if m, err := prometheus.NewConstMetric(d, kind, v, labels...); err == nil { // It fails for a name that is not UTF-8.
			to <- m
		}
	}
	truth := func(d *prometheus.Desc, yes bool, labels ...string) {
		if yes {
			send(d, prometheus.GaugeValue, 1, labels...)
		} else {
			send(d, prometheus.GaugeValue, 0, labels...)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	catalog, err := c.describeAll(ctx)
	truth(databaseServing, err == nil)
	send(databaseRestarts, prometheus.CounterValue, float64(c.restarts.Load()))
	if !c.agent.Leads() {
		standby := c.ownStandby(ctx)
		truth(standbyReady, standby.Ready)
		send(standbyLag, prometheus.GaugeValue, standby.LagSeconds)
	}
	for _, d := range catalog.Databases {
		send(databaseCheckpoint, prometheus.GaugeValue, float64(d.Checkpoint), d.Name)
		truth(databaseFailing, d.Error != "", d.Name)
		if err := c.collectCaptures(ctx, d.Name, to); err != nil {
			c.agent.log.Debug("cannot collect a database's CDC metrics", "database", d.Name, "err", err)
		}
		for _, o := range d.Objects {
			if o.State == "" {
				continue
			}
			truth(objectState, true, d.Name, o.Schema, o.Name, o.Kind, o.State)
			for _, m := range objectMetrics {
				if value := m.value(&o); !math.IsNaN(value) {
					send(m.desc, m.kind, value, d.Name, o.Schema, o.Name, o.Kind)
				}
			}
		}
	}
}

// collectCaptures reports the replications and CDC sources of a database in the families of jobs, so that the same alerts apply.
func (c databaseCollector) collectCaptures(ctx context.Context, database string, to chan<- prometheus.Metric) error {
	rows, err := c.readCatalog(ctx, database, `SELECT id, name, lag_seconds, retained_wal_bytes, "tables", snapshot_tables, blocked_tables,
		snapshot_read_rows, snapshot_estimated_rows FROM weir_catalog.cdc LIMIT 10000`)
	for _, row := range rows {
		var lag float64
		s := obs.Capture{RetainedBytes: -1}
		if err := parseRow(row[2:], &lag, &s.RetainedBytes, &s.Tables, &s.SnapshotTables, &s.BlockedTables, &s.SnapshotRows, &s.SnapshotRowsEstimate); err != nil {
			return err
		}
		s.Lag = time.Duration(lag * float64(time.Second))
		metrics.Capture(&s, "database:"+database, row[0], row[1]).Collect(to)
	}
	return err
}
