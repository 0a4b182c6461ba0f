package delta

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// property returns a table property, or "" if it is not set.
func (m *metaData) property(key string) string {
	if v := m.Configuration[key]; v != nil {
		return *v
	}
	return ""
}

func (m *metaData) enabled(key string) bool { return strings.EqualFold(m.property(key), "true") }

// checkpointInterval returns the number of versions from one Delta checkpoint to the next.
func (m *metaData) checkpointInterval() version {
	if n, err := strconv.ParseInt(m.property("delta.checkpointInterval"), 10, 64); err == nil && n > 0 {
		return n
	}
	return 10
}

// forever is a retention period that does not end.
const forever = time.Duration(math.MaxInt64)

// tombstoneRetention returns how long checkpoints list a removed file, which protects the file from VACUUM.
func (m *metaData) tombstoneRetention() time.Duration {
	if text := m.property("delta.deletedFileRetentionDuration"); text != "" {
		return parseRetention(text)
	}
	return 7 * 24 * time.Hour
}

// txnRetention returns how long the checkpoints of other engines retain a transaction identifier.
func (m *metaData) txnRetention() time.Duration {
	return parseRetention(m.property("delta.setTransactionRetentionDuration"))
}

var intervalUnits = map[string]time.Duration{"nanosecond": time.Nanosecond, "microsecond": time.Microsecond,
	"millisecond": time.Millisecond, "second": time.Second, "minute": time.Minute, "hour": time.Hour, "day": 24 * time.Hour,
	"week": 7 * 24 * time.Hour}

// parseRetention parses an interval such as "interval 1 week" or "2 days 12 hours". Anything else is forever, so that
// nothing expires early.
func parseRetention(text string) time.Duration {
	words := strings.Fields(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "interval"))
	if len(words) == 0 || len(words)%2 != 0 {
		return forever
	}
	var total time.Duration
	for ; len(words) > 0; words = words[2:] {
		n, err := strconv.ParseInt(words[0], 10, 64)
		unit := intervalUnits[strings.TrimSuffix(words[1], "s")]
		if err != nil || n < 0 || unit == 0 || time.Duration(n) > (forever-total)/unit {
			return forever
		}
		total += time.Duration(n) * unit
	}
	return total
}
