package join

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
)

// lookupsState is the state of a lookup join whose probe side has retractions. The build side may have changed since a row was
// joined, so the join stores the matches of each row, and retracts those. The multiset of a key has these values:
//
//	probe row                              counts the copies of the row
//	probe row, copy number, build row      counts the matches of that copy
//
// The probe row is preceded by its length, and the number has 8 bytes. A retraction removes the last copy.
const lookupsState = "lookups"

// lookupMatch is a row of the build side, and its number of copies.
type lookupMatch struct {
	row   string
	count int64
}

// lookUp inserts a probe row if sign is 1, and retracts it if sign is -1.
func (s *streamJoin) lookUp(h flow.Hash, key, row string, sign int64) (err error) {
	stored := s.lookups.Of(h, key)
	s.entry = rowenc.AppendText(s.entry[:0], row)
	copies := stored.Count(rowenc.Lent(s.entry))
	if copies+sign < 0 {
		return s.Unmatched(0)
	}
	stored.Add(rowenc.Lent(s.entry), sign)
	s.entry = binary.BigEndian.AppendUint64(s.entry, uint64(max(copies, copies+sign)))
	prefix := len(s.entry)
	s.found = s.found[:0]
	if sign > 0 {
		s.sides[1].each(h, key, func(other string, count int64) bool {
			var match bool
			if match, err = s.matches(0, row, other, 0); match { // A retraction does not evaluate the condition.
				s.found = append(s.found, lookupMatch{strings.Clone(other), count})
			}
			return err == nil
		})
	} else {
		for c := stored.Seek(rowenc.Lent(s.entry)); c.Valid() && strings.HasPrefix(c.Value(), rowenc.Lent(s.entry)); c.Next() {
			s.found = append(s.found, lookupMatch{strings.Clone(c.Value()[prefix:]), c.Count()})
		}
	}
	for _, m := range s.found {
		s.entry = append(s.entry[:prefix], m.row...)
		stored.Add(rowenc.Lent(s.entry), sign*m.count)
	}
	if len(s.found) == 0 && s.preserved(0) {
		s.found = append(s.found, lookupMatch{noRow, 1})
	}
	for i := 0; i < len(s.found) && err == nil; i++ {
		err = s.emit(0, row, s.found[i].row, sign*s.found[i].count)
	}
	return err
}
