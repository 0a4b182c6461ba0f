package streamlog

import (
	"fmt"
	"math"
	"strings"
)

// A stream with the setting iceberg.location is exported to a table, which records the offsets that it covers. Until the
// exporter has reported them, retention deletes no record of the stream, and compaction removes no tombstone.

// exportedEnd returns the offset from which a partition must keep its records for the export.
func (s *state) exportedEnd(p *partition) int64 {
	if s.streams[p.id.Stream].policy.exports {
		return p.exported
	}
	return math.MaxInt64
}

// checkExport validates a change of the location.
func (l *Log) checkExport(s *state, old definition, next Config) error {
	location := next[IcebergLocation]
	switch same := location == old.Config[IcebergLocation]; {
	case location != "" && same && next.HasPolicy("compact") != old.Config.HasPolicy("compact"):
		return fmt.Errorf("%w: the table of a compacted stream has one row for each key; change %s together with cleanup.policy",
			ErrInvalidConfig, IcebergLocation)
	case location == "" || same:
		return nil
	}
	for _, other := range s.streams {
		a, b := strings.TrimRight(other.Config[IcebergLocation], "/")+"/", strings.TrimRight(location, "/")+"/"
		if other.Number != old.Number && other.policy.exports && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) {
			return fmt.Errorf("%w: the table of stream %q overlaps this %s; give each stream its own directory", ErrInvalidConfig, other.Name, IcebergLocation)
		}
	}
	if l.o.CheckLocation != nil {
		if err := l.o.CheckLocation(location); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrInvalidConfig, IcebergLocation, err)
		}
	}
	return nil
}

// SetExported records the offsets, by partition, up to which the table at the stream's location has the records.
func (l *Log) SetExported(of Stream, ends []int64) {
	l.inspect(func(s *state) {
		st, err := s.matching(of)
		for i := 0; err == nil && st.Config[IcebergLocation] == of.Config[IcebergLocation] && i < min(len(ends), len(st.partitions)); i++ {
			st.partitions[i].exported = ends[i]
		}
	})
}

// Redefined returns a channel that is closed when a stream is next created, altered or deleted.
func (l *Log) Redefined() (changed <-chan struct{}) {
	l.inspect(func(s *state) {
		if s.redefined == nil {
			s.redefined = make(chan struct{})
		}
		changed = s.redefined
	})
	return changed
}

func (s *state) countDefinition() {
	s.definitions++
	if s.redefined != nil {
		close(s.redefined)
		s.redefined = nil
	}
}
