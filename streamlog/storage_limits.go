package streamlog

import "github.com/weirflow/weir/streamlog/journal"

// StorageLimits returns the share of each limit of the storage that is in use, by a name for metrics.
func (l *Log) StorageLimits() map[string]float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	unfinished := 0
	for _, st := range s.streams {
		for _, m := range st.markers {
			if !m.Marker.Expendable {
				unfinished++
			}
		}
	}
	usage := map[string]float64{
		"partitions":           float64(s.partitions) / MaxPartitions,
		"spans":                float64(s.spans) / float64(l.o.testing.maxSpans),
		"aborted_transactions": float64(s.aborted) / float64(l.o.testing.maxAborted),
		"commit_markers":       float64(unfinished) / maxMarkers,
	}
	for owner, held := range s.blobs.usage.ByToken {
		allowance := s.blobs.usage.Allowance(l.blobLimit(), owner)
		usage["objects"] = max(usage["objects"], float64(held)/float64(max(allowance, held)))
	}
	used := float64(s.sealedBytes + s.active.Size)
	if l.mu.free > journal.NoMoreFiles {
		usage["disk"] = used / (used + float64(max(l.mu.free-l.o.MinFree, 0)))
	}
	if l.o.Quota > 0 {
		usage["quota"] = float64(l.quotaUsedLocked()) / float64(l.o.Quota)
	}
	return usage
}
