package api

import "cmp"

// CDCStats holds the progress of a source of change data capture (CDC).
type CDCStats struct {
	// Lag is the replication lag in microseconds: the age of the latest transaction that the source has read, or 0 if it
	// has caught up.
	Lag int64 `json:"lag"`
	// RetainedWALBytes is the size of the WAL that the source's replication slot retains. It is absent without a slot.
	RetainedWALBytes *int64 `json:"retained_wal_bytes,omitempty"`
	// Tables is the number of captured tables.
	Tables int64 `json:"tables"`
	// SnapshotTables is the number of captured tables whose snapshot has not finished.
	SnapshotTables int64 `json:"snapshot_tables"`
	// BlockedTables is the number of tables that are selected, but cannot be captured until they are altered.
	BlockedTables int64 `json:"blocked_tables"`
	// SnapshotReadRows is the number of rows that have been read for the unfinished snapshots.
	SnapshotReadRows int64 `json:"snapshot_read_rows"`
	// SnapshotEstimatedRows is the database's estimate of all rows of those snapshots, or 0 if it has none. It may be
	// less than SnapshotReadRows.
	SnapshotEstimatedRows int64 `json:"snapshot_estimated_rows"`
}

// MergeCDCStats combines the reports of different subtasks of one source, either of which may be nil. The rows read are
// summed, and all other values take the maximum. It changes neither argument, but may return one.
func MergeCDCStats(a, b *CDCStats) *CDCStats {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &CDCStats{
		Lag:                   max(a.Lag, b.Lag),
		RetainedWALBytes:      maxKnown(a.RetainedWALBytes, b.RetainedWALBytes),
		Tables:                max(a.Tables, b.Tables),
		SnapshotTables:        max(a.SnapshotTables, b.SnapshotTables),
		BlockedTables:         max(a.BlockedTables, b.BlockedTables),
		SnapshotReadRows:      a.SnapshotReadRows + b.SnapshotReadRows,
		SnapshotEstimatedRows: max(a.SnapshotEstimatedRows, b.SnapshotEstimatedRows),
	}
}

// maxKnown returns the maximum of those values that are not nil, or nil if both are nil. It changes neither.
func maxKnown(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(max(*a, *b))
}
