package lsm

import "time"

// mode decides whether cuts stay in the changelog, or go directly to Pebble. A store that reads from Pebble needs all
// of its cuts there, so it logs only after a whole checkpoint interval in which it has not needed Pebble.
type mode struct {
	direct int // the number of barriers until the store logs again
	stalls int // how often a read had to wait for a merge
}

// mostStalls limits the backoff to 1,024 barriers.
const mostStalls = 9

func (m *mode) logging() bool { return m.direct == 0 }

// needPebble records a lookup, an eviction or a view. Each stall doubles the time until the store logs again, so a
// store that reads at long intervals does not stall at each of them.
func (m *mode) needPebble() { m.direct = 2 << min(m.stalls, mostStalls) }

func (m *mode) barrier() { m.direct = max(m.direct-1, 0) }

const (
	// The CPU time of a replay, as BenchmarkReplay measures it: every entry and byte is read, and the last entry of each
	// key is written.
	readEntryTime, readByteTime   = 50 * time.Nanosecond, time.Nanosecond
	writeEntryTime, writeByteTime = 200 * time.Nanosecond, 2 * time.Nanosecond

	// mostLogFiles bounds the files that a checkpoint refers to, and that a restore has to fetch.
	mostLogFiles = 32
	// mostVersions bounds the entries of the changelog for each entry of the state, and so its share of the storage.
	mostVersions = 8
	// smallState is the number of entries that any smaller state counts as for that bound.
	smallState = 1024
	// mergeFrom is the fullness at which a merge starts in the background. Above 1, a checkpoint waits for it.
	mergeFrom = 0.75
)

// logSize is the size of a changelog.
type logSize struct{ files, entries, deletions, bytes int64 }

// replayTime estimates the CPU time of a merge, for a state with the given number of entries.
func (z logSize) replayTime(live int64) time.Duration {
	keys := min(z.entries, live+z.deletions)
	written := keys * (z.bytes / max(z.entries, 1))
	return time.Duration(z.entries)*readEntryTime + time.Duration(z.bytes)*readByteTime +
		time.Duration(keys)*writeEntryTime + time.Duration(written)*writeByteTime
}

// fullness returns the size relative to the nearest of its bounds.
func (z logSize) fullness(live int64, budget time.Duration) float64 {
	return max(
		float64(z.files)/mostLogFiles,
		float64(z.entries)/float64(mostVersions*max(live, smallState)),
		float64(z.replayTime(live))/float64(max(budget, 1)),
	)
}

// replayableBytes returns how many bytes of entries of a size can be replayed within the budget, if no key repeats.
func replayableBytes(entrySize int64, budget time.Duration) int64 {
	return int64(budget/logSize{entries: 1, bytes: entrySize}.replayTime(1)) * entrySize
}
