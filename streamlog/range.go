package streamlog

import "errors"

// Range holds the offsets of a partition's records: from Start to End, excluding End.
type Range struct{ Start, End int64 }

// Lag returns the number of records from a committed offset on. A negative offset means that none is committed.
func (r Range) Lag(committed int64) int64 {
	if committed < 0 {
		return 0
	}
	return max(r.End-max(committed, r.Start), 0)
}

// Range returns the offsets of a partition. That takes a request if another shard leads it; [Log.Describe] combines those.
func (l *Log) Range(of Partition) (Range, error) {
	status := l.offsetsOf(of)
	return status.Range, status.Err
}

// StableRange is like [Log.Range], but ends at the first record of an open transaction.
func (l *Log) StableRange(of Partition) (Range, error) {
	status := l.offsetsOf(of)
	return Range{status.Start, status.Stable}, status.Err
}

// offsetsOf may omit the sizes, which take longer to compute.
func (l *Log) offsetsOf(name Partition) (status PartitionStatus) {
	l.inspect(func(s *state) {
		_, p, err := s.lookupReadable(name)
		status.Err = err
		if err == nil {
			status = PartitionStatus{Range: Range{p.Start, p.End}, Stable: p.stable()}
		}
	})
	if errors.Is(status.Err, ErrNotLeader) {
		return l.Describe(l.ctx, []Partition{name})[0]
	}
	return status
}

// Size estimates the stored size of a partition's records in bytes. It is 0 if the partition is unknown, or has no leader.
func (l *Log) Size(of Partition) int64 { return l.Describe(l.ctx, []Partition{of})[0].Bytes }

// ExportLag returns the number of stable offsets that are not known to be exported, in the partitions that have a leader.
func (l *Log) ExportLag(of Stream) (lag int64) {
	all := l.Sample(partitionNames(of.Name, l.Catalog().ByID[of.ID].Partitions)) // The stream may have more partitions by now.
	l.inspect(func(s *state) {
		st, err := s.matching(of)
		for i := 0; err == nil && i < min(len(all), len(st.partitions)); i++ {
			lag += Range{all[i].Start, all[i].Stable}.Lag(s.exportedOf(st.partitions[i]))
		}
	})
	return lag
}

// size estimates the stored size of the records of a partition that this log leads.
func (p *partition) size() (size int64) {
	for i := range p.spans {
		size += p.spans[i].bytesFrom(p.Start)
	}
	return size
}
