package database

import (
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// scanner reads some ranges of a relation, as a transaction sees them.
type scanner struct {
	snapshot *snapshot
	layout   *zset.Layout
	ranges   []keyRange
	reverse  bool
	rows     *zset.Decoder
	// changed has the transaction's changes, and inserted those of its insertions that are still to be returned.
	changed  map[string][]zset.Entry
	inserted []zset.Entry

	it    *pebble.Iterator
	arena rowenc.Arena
	// records replaces it for a relation that is stored as blocks.
	records *logCursor
	stream  streamRows
	// block is the rest of such a block, and repeated a row that has further copies.
	block    string
	repeated zset.Entry
}

// newScanner returns a scanner of some columns. With pending, it also returns the rows that the transaction has inserted.
func (t *storedTable) newScanner(a *access, ranges []keyRange, columns []int, pending bool) *scanner {
	s := &scanner{snapshot: t.snapshot, layout: a.layout, ranges: ranges, reverse: a.reverse, rows: zset.NewDecoder(a.layout.Types, columns)}
	if a.layout.Append {
		s.stream.columns = append([]int{}, columns...)
	}
	if a.reverse {
		s.ranges = slices.Clone(ranges)
		slices.Reverse(s.ranges)
	}
	switch {
	case t.pending == nil:
		return s
	case a.isLookup():
		s.changed = map[string][]zset.Entry{}
		for _, r := range a.ranges {
			key := string(r.from[prefixLength:])
			s.changed[key] = t.pending.rows[key]
		}
	default:
		s.changed = t.pending.freeze()
	}
	if pending {
		for _, entries := range s.changed {
			for _, e := range entries {
				if e.Weight > 0 {
					s.inserted = append(s.inserted, e)
				}
			}
		}
	}
	return s
}

// prefixLength is that of the kind and the id in a key.
const prefixLength = 5

// next returns up to limit rows, or nil at the end.
func (s *scanner) next(ctx context.Context, limit int) (*table.Chunk, error) {
	for s.rows.Len() < limit {
		switch {
		case s.repeated.Weight > 0:
			s.repeated.Weight--
			s.rows.Add(s.repeated.Row, false)
		case s.block != "":
			s.repeated, s.block = zset.Cut(s.block)
		case s.records != nil:
			if err := s.nextBlock(ctx); err != nil {
				return nil, err
			}
		case s.it != nil && s.it.Valid():
			value, err := s.it.ValueAndErr()
			if err != nil {
				return nil, err
			}
			s.stored(s.it.Key(), value)
			if s.reverse {
				s.it.Prev()
			} else {
				s.it.Next()
			}
		case s.it != nil && s.it.Error() != nil:
			return nil, s.it.Error()
		case len(s.ranges) > 0:
			if err := s.open(s.ranges[0]); err != nil {
				return nil, err
			}
			s.ranges = s.ranges[1:]
		case len(s.inserted) > 0:
			s.repeated = s.inserted[0]
			s.inserted = s.inserted[1:]
		case s.rows.Len() == 0:
			return nil, nil
		default:
			limit = 0
		}
	}
	return s.rows.Take(), nil
}

// nextKey returns a copy of the key with which the next chunk begins. It is nil within the copies of a row, and at the end of a range.
func (s *scanner) nextKey() []byte {
	if s.repeated.Weight > 0 || s.it == nil || !s.it.Valid() {
		return nil
	}
	return slices.Clone(s.it.Key())
}

// stored makes a key and its value, which are valid during the call, the current row.
func (s *scanner) stored(key, value []byte) {
	row, count := s.layout.Stored(key, value)
	if s.changed != nil {
		for _, e := range s.changed[string(key[prefixLength:])] {
			if e.Weight < 0 {
				count += e.Weight
			}
		}
	}
	if s.rows.HasText || count > 1 {
		s.repeated = zset.Entry{Weight: count, Row: s.arena.Clone(row)}
	} else if count == 1 {
		s.rows.Add(row, false)
	}
}

func (s *scanner) nextBlock(ctx context.Context) (err error) {
	if s.records.Valid() {
		s.block, _, err = s.records.take(ctx)
		return err
	}
	err = s.records.Close()
	s.records = nil
	return err
}

func (s *scanner) open(r keyRange) (err error) {
	if s.layout.Append {
		s.records, err = s.snapshot.openRecords(r)
		if err == nil {
			s.records.stream = &s.stream
		}
		return err
	}
	if r.to == nil {
		value, closer, err := s.snapshot.data.Get(r.from)
		if errors.Is(err, pebble.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		s.stored(r.from, value)
		return closer.Close()
	}
	if s.it != nil {
		s.it.SetBounds(r.from, r.to)
	} else if s.it, err = s.snapshot.data.NewIter(&pebble.IterOptions{LowerBound: r.from, UpperBound: r.to}); err != nil {
		return err
	}
	if s.reverse {
		s.it.Last()
	} else {
		s.it.First()
	}
	return nil
}

func (s *scanner) close() {
	if s.records != nil {
		_ = s.records.Close() // The scan has ended early.
		s.records = nil
	}
	if s.it != nil {
		_ = s.it.Close() // next has reported its error.
		s.it = nil
	}
}
