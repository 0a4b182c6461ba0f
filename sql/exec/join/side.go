package join

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

var sideNames = [2]string{"left", "right"}

// inputState returns the name of the table with the rows of a side.
func inputState(side int) string { return sideNames[side] + " input" }

// The counts of a stored row.
const (
	copiesCount  = iota // negative if retractions have overtaken their rows
	pairsCount          // see stream_matches.go
	orphansCount        // see stream_ttl.go
)

// joinInput is what the plan knows about an input of a [streamJoin]. The zero value promises nothing.
type joinInput struct {
	appendOnly bool
	// distinct indicates that equal rows cannot accumulate: the input has a unique key, is bounded, or is in windows.
	distinct bool
	// uniqueKey indicates that the join key is a unique key.
	uniqueKey bool
	// listed indicates that release 0.3.0 stores the rows in lists when it runs the plan.
	listed bool
}

// joinSide stores the rows of one input of a [streamJoin] by key. A key has two kinds of entries:
//
//   - The order of a plain entry is a sequence number. Finding a row among these entries means reading all of them.
//   - The order of a hashed entry is 0xff, a hash of the row, and a sequence number. A retraction or a duplicate reads
//     only its own row.
//
// A hash makes an entry half as large again, so a side uses plain entries where its input allows. That choice affects only
// the cost: any side finds a row in both kinds.
type joinSide struct {
	*rows.Table
	input joinInput
	// own is at the entry that was last found or changed, and probe visits the entries for a row of the other side.
	own, probe *rows.Cursor
	prefix     []byte
	sampler    duplicateSampler
}

// maxPlain is the number of rows that a key of an append-only input gets before the side looks for duplicates.
const maxPlain = 4

func openSide(ctx *operator.Context, side int, input joinInput) (*joinSide, error) {
	table, err := rows.Open(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: inputState(side)})
	if err != nil {
		return nil, err
	}
	return &joinSide{Table: table, input: input, own: table.Cursor(), probe: table.Cursor(), sampler: newDuplicateSampler()}, nil
}

// add inserts n copies of a row, or deletes -n copies, and returns the new counts of its entry.
func (s *joinSide) add(k rows.Key, row string, n int64) rows.Counts {
	appends := s.input.appendOnly && n > 0
	switch {
	case appends && (s.input.distinct || s.hasFewRows(k)):
		s.own.Append(k, "", row, rows.Counts{copiesCount: n})
	case s.input.uniqueKey && !s.own.Seek(k, ""): // Even a unique key has two rows if an update overtakes its retraction.
		s.own.Put(k, "", row, rows.Counts{copiesCount: n})
	case appends && s.findHashed(k, row), !appends && s.find(k, row):
		return s.adjust(n)
	default:
		s.insertHashed(k, row, n)
	}
	return rows.Counts{copiesCount: n}
}

// addAll inserts one copy of each row of an append-only input.
func (s *joinSide) addAll(k rows.Key, all []string) {
	for len(all) > 0 {
		n := len(all)
		if !s.input.distinct {
			n = s.sampler.skip(n)
		}
		if n > 0 {
			s.own.AppendAll(k, all[:n])
			all = all[n:]
			continue
		}
		counts := s.add(k, all[0], 1)
		s.sampler.record(counts[copiesCount] > 1)
		all = all[1:]
	}
}

func (s *joinSide) hasFewRows(k rows.Key) bool {
	ok := s.own.Seek(k, "")
	for n := 1; ok && n < maxPlain; n++ {
		ok = s.own.Next()
	}
	return !ok
}

// insertHashed adds an entry for the row that the last search has not found.
func (s *joinSide) insertHashed(k rows.Key, row string, n int64) {
	s.own.Append(k, rowenc.Lent(s.prefix), row, rows.Counts{copiesCount: n})
}

// find moves to an entry of a row, and reports whether there is one.
func (s *joinSide) find(k rows.Key, row string) bool {
	c := s.own
	for ok := c.Seek(k, ""); ok && c.Order() < rows.AfterAppended; ok = c.Next() {
		if c.HasRow(row) {
			return true
		}
	}
	return s.findHashed(k, row)
}

func (s *joinSide) findHashed(k rows.Key, row string) bool {
	s.prefix = binary.BigEndian.AppendUint32(append(s.prefix[:0], rows.AfterAppended...), uint32(base.HashKey(row)))
	prefix := rowenc.Lent(s.prefix)
	for ok := s.own.Seek(k, prefix); ok && strings.HasPrefix(s.own.Order(), prefix); ok = s.own.Next() {
		if s.own.HasRow(row) {
			return true
		}
	}
	return false
}

// adjust adds n to the copies of the current entry, deletes it if none remain, and returns its counts.
func (s *joinSide) adjust(n int64) rows.Counts {
	counts := s.own.Counts()
	counts[copiesCount] += n
	if counts[copiesCount] == 0 {
		s.own.Delete()
	} else {
		s.own.SetCounts(counts)
	}
	return counts
}
