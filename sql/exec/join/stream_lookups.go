package join

import (
	"strings"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/rows"
)

// matchesState is a table of a lookup join whose probe side has retractions. The build side may have changed since a row
// was joined, so the join stores the probe rows and the matches of each copy, and retracts those. A retraction removes the
// last copy.
const matchesState = "right matches"

// appendMatchPrefix appends the prefix of the matches of a probe row's copy. order is that of the probe row's entry.
func appendMatchPrefix(dst []byte, order string, number int64) []byte {
	return rows.AppendInteger(rowenc.AppendText(dst, order), number)
}

// lookUp inserts a probe row if sign is 1, and retracts it if sign is -1.
func (s *streamJoin) lookUp(k rows.Key, row string, sign int64) error {
	probes := s.sides[0]
	var number int64
	switch {
	case sign > 0:
		number = probes.add(k, row, 1)[copiesCount]
	case probes.find(k, row):
		number = probes.adjust(-1)[copiesCount] + 1
	default:
		return s.unmatched(0)
	}
	s.prefix = appendMatchPrefix(s.prefix[:0], probes.own.Order(), number)
	change := s.storeMatches
	if sign < 0 {
		change = s.retractMatches
	}
	matched, err := change(k, row, rowenc.Lent(s.prefix))
	if err != nil || matched || !s.preserved(0) {
		return err
	}
	return s.emit(0, row, noRow, sign)
}

func (s *streamJoin) storeMatches(k rows.Key, row, prefix string) (matched bool, err error) {
	c := s.sides[1].probe
	for ok := c.Seek(k, ""); ok && err == nil; ok = c.Next() {
		other := c.Row()
		var match bool
		match, err = s.matches(0, row, other, 0) // A retraction does not evaluate the condition.
		if match {
			matched = true
			s.lookups.Append(k, prefix, other, c.Counts())
			err = s.emit(0, row, other, c.Counts()[copiesCount])
		}
	}
	return matched, err
}

func (s *streamJoin) retractMatches(k rows.Key, row, prefix string) (matched bool, err error) {
	c := s.lookups
	for ok := c.Seek(k, prefix); ok && err == nil && strings.HasPrefix(c.Order(), prefix); ok = c.Next() {
		matched = true
		err = s.emit(0, row, c.Row(), -c.Counts()[copiesCount])
		c.Delete()
	}
	return matched, err
}
