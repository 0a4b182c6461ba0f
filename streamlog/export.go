package streamlog

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// A stream with the setting iceberg.location is exported to a table, which records the offsets that it covers. Until the
// exporter has reported them, retention deletes no record of the stream, and compaction removes no tombstone.

// exportedOffsets has, for the number of a stream, eight bytes with the offset of each partition. Only a spread log stores
// them, because its exporters do not notice when another shard restarts.
const exportedOffsets Namespace = "exported offsets"

func exportedKey(stream uint32) string { return strconv.FormatUint(uint64(stream), 10) }

func (s *state) exportedOf(p *partition) int64 {
	if stored := s.values[exportedOffsets][exportedKey(p.id.Stream)]; len(stored) > 8*int(p.id.Index) {
		return int64(le.Uint64(stored[8*p.id.Index:]))
	}
	return p.exported
}

func (s *state) forgetExported(stream uint32) {
	if key := exportedKey(stream); s.values[exportedOffsets][key] != nil {
		s.changeValues(&valuesChange{exportedOffsets, map[string][]byte{key: nil}})
	}
}

// exportedEnd returns the offset from which a partition must keep its records for the export.
func (s *state) exportedEnd(p *partition) int64 {
	if s.streams[p.id.Stream].policy.exports {
		return s.exportedOf(p)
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

type exportedReport struct {
	Stream Stream
	Ends   []int64
}

const exportedMethod Method[exportedReport, struct{}] = "exported"

// SetExported records the offsets, by partition, up to which the table at the stream's location has the records.
func (l *Log) SetExported(ctx context.Context, of Stream, ends []int64) error {
	_, err := exportedMethod.Call(ctx, l, Root, exportedReport{of, ends})
	return err
}

func (l *Log) storeExported(ctx context.Context, r exportedReport) (struct{}, error) {
	return struct{}{}, l.execute(ctx, func(s *state) (*command, error) {
		st := s.byName[r.Stream.Name]
		if st == nil || st.ID != r.Stream.ID || st.Config[IcebergLocation] != r.Stream.Config[IcebergLocation] {
			return nil, nil
		}
		var value []byte
		for i := range min(len(r.Ends), len(st.partitions)) {
			st.partitions[i].exported = r.Ends[i]
			value = le.AppendUint64(value, uint64(r.Ends[i]))
		}
		key := exportedKey(st.Number)
		if !s.spread() || bytes.Equal(value, s.values[exportedOffsets][key]) {
			return nil, nil
		}
		return &command{Values: &valuesChange{exportedOffsets, map[string][]byte{key: value}}}, nil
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
