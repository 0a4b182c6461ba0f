// Package opstats sums the counters of subtasks into the statistics of the API, for the jobs of a cluster and those of a database.
package opstats

import (
	"math"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs"
)

// Add adds a subtask's late records, bad records, backlog and partition watermarks to some statistics.
func Add(s *api.OperatorStats, o *obs.Operator) {
	s.LateRecords += o.Late.Load()
	s.BadRecords += o.Bad.Load()
	s.Partitions = api.MergePartitionWatermarks(s.Partitions, partitions(o))
	b := o.Backlog()
	s.CDC = api.MergeCDCStats(s.CDC, cdcStats(b.Capture))
	sum := &s.BacklogRecords
	switch b.Unit {
	case obs.BacklogUnknown:
		return
	case obs.BacklogBytes:
		sum = &s.BacklogBytes
	}
	if *sum == nil {
		*sum = new(int64)
	}
	**sum += b.Amount
}

// cdcStats converts a subtask's report, which may be nil, for the API.
func cdcStats(c *obs.Capture) *api.CDCStats {
	if c == nil {
		return nil
	}
	s := &api.CDCStats{Lag: c.Lag.Microseconds(), Tables: c.Tables, SnapshotTables: c.SnapshotTables, BlockedTables: c.BlockedTables,
		SnapshotReadRows: c.SnapshotRows, SnapshotEstimatedRows: c.SnapshotRowsEstimate}
	if c.RetainedBytes >= 0 {
		s.RetainedWALBytes = new(c.RetainedBytes)
	}
	return s
}

// partitions returns nil for a subtask that is reading bounded splits, which hold back the watermark only until their end.
func partitions(o *obs.Operator) *api.PartitionWatermarks {
	slowest := o.SlowestSplit.Load()
	if slowest == nil || o.Done.Load() < o.Total.Load() {
		return nil
	}
	known := func(watermark int64) *int64 {
		if watermark == math.MinInt64 {
			return nil
		}
		return &watermark
	}
	return &api.PartitionWatermarks{Slowest: *slowest, Lowest: known(o.SlowestWatermark.Load()), Highest: known(o.FastestWatermark.Load())}
}
