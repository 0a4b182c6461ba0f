package extsort

import "context"

// Sorter sorts in one goroutine. It buffers entries, and spills them as a run whenever it is refused more memory.
type Sorter struct {
	Runs
	// Reserve is asked whether the sorter may hold a total of so many bytes. It is required.
	Reserve func(bytes int64) bool
	// MaxFanIn, if it is not 0, limits the number of runs that are merged at once.
	MaxFanIn int

	buffer Buffer
}

// Add copies an entry into the sorter.
func (s *Sorter) Add(ctx context.Context, key, value []byte) error {
	if growth := s.buffer.Growth(len(key) + len(value)); growth > 0 && !s.Reserve(s.buffer.Size()+growth) {
		if err := s.spill(ctx); err != nil {
			return err
		}
		if !s.Reserve(s.buffer.Size() + s.buffer.Growth(len(key)+len(value))) {
			s.buffer = Buffer{}
			s.Reserve(0)
		}
	}
	s.buffer.Add(key, value)
	return nil
}

func (s *Sorter) spill(ctx context.Context) error {
	if s.buffer.Len() == 0 {
		return nil
	}
	defer s.buffer.Reset()
	return s.writeRun(ctx, s.Begin(), s.buffer.Sort())
}

// Sort ends the input and returns the entries in order. They must be read before Close is called.
func (s *Sorter) Sort(ctx context.Context) (*Iterator, error) {
	fanIn := s.FanIn(func(bytes int64) bool { return s.Reserve(s.buffer.Size() + bytes) })
	if fanIn < len(s.runs) { // One more run is cheaper than an intermediate merge.
		if err := s.spill(ctx); err != nil {
			return nil, err
		}
		s.buffer = Buffer{}
		fanIn = s.FanIn(s.Reserve)
	}
	if s.MaxFanIn > 0 {
		fanIn = max(2, min(fanIn, s.MaxFanIn))
	}
	if err := s.reduce(ctx, fanIn); err != nil {
		return nil, err
	}
	return newIterator(append(s.sources(s.runs), s.buffer.sorted())), nil
}

// Reset is like Close, but retains the memory of the buffer.
func (s *Sorter) Reset() error {
	s.buffer.Reset()
	return s.Runs.Close()
}

// Close discards the entries and the files. The sorter can then be used again.
func (s *Sorter) Close() error {
	s.buffer = Buffer{}
	return s.Runs.Close()
}
