package streamlog

// Range holds the offsets of a partition's records: from Start to End, excluding End.
type Range struct{ Start, End int64 }

// Lag returns the number of records from a committed offset on. A negative offset means that none is committed.
func (r Range) Lag(committed int64) int64 {
	if committed < 0 {
		return 0
	}
	return max(r.End-max(committed, r.Start), 0)
}

// Range returns the offsets of a partition.
func (l *Log) Range(of Partition) (Range, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookup(of)
	if err != nil {
		return Range{}, err
	}
	return Range{p.Start, p.End}, nil
}

// Size estimates the stored size of a partition's records in bytes. It is 0 for an unknown partition.
func (l *Log) Size(of Partition) (size int64) {
	l.inspect(func(s *state) {
		if _, p, err := s.lookup(of); err == nil {
			size = p.size()
		}
	})
	return size
}

// size estimates the stored size of the records of a partition that this log leads.
func (p *partition) size() (size int64) {
	for i := range p.spans {
		size += p.spans[i].bytesFrom(p.Start)
	}
	return size
}
