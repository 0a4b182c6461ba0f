package storage

import (
	"context"
	"io"
	"sync"
)

// A replay reads up to aheadEntries entries of up to aheadBytes at once. With one request after another, it would be no faster than the
// writer that it has to catch up with.
const (
	aheadEntries = 32
	aheadBytes   = 512 << 10
)

// readAhead belongs to one replay.
type readAhead struct {
	// last is the last entry that is known to have been written.
	last uint64
	// entries are the next ones. Those that were too large or could not be read have no kind.
	entries []entry
	// small indicates that the previous entry was a whole commit that would have fitted.
	small bool
}

// readNext returns the entry with the number s.next, which must advance by one between two calls.
func (s *Store) readNext(ctx context.Context, a *readAhead) (e entry, err error) {
	if len(a.entries) == 0 && a.small && s.next < a.last {
		a.entries = make([]entry, min(aheadEntries, a.last-s.next+1))
		var reading sync.WaitGroup
		for i := range a.entries {
			reading.Go(func() { a.entries[i] = s.readIfSmall(ctx, s.next+uint64(i)) })
		}
		reading.Wait()
	}
	if len(a.entries) > 0 {
		e = a.entries[0]
		a.entries = a.entries[1:]
	}
	if e.kind == 0 {
		e, err = s.read(ctx, s.next)
	}
	a.small = e.kind == commitEntry && e.parts == 0 && e.size() < aheadBytes
	return e, err
}

// readIfSmall leaves all errors to [Store.read].
func (s *Store) readIfSmall(ctx context.Context, sequence uint64) (e entry) {
	r, err := s.o.Storage.Get(ctx, s.key("log", sequence))
	if err != nil {
		return e
	}
	defer r.Close()
	if data, err := io.ReadAll(io.LimitReader(r, aheadBytes)); err == nil && len(data) < aheadBytes {
		e, _ = decodeEntry(data)
	}
	return e
}
