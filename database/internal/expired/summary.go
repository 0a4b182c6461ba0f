// Package expired summarises the rows that a source has deleted after their retention. With a summary, a reader finds those rows
// in the source's topic, and verifies that it has found exactly them. The package is pure.
package expired

import (
	"hash/crc32"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Summary describes the rows that a source has deleted. The last two columns of each row are its partition and its offset.
type Summary struct {
	// Floor is the last checkpoint whose rows are described, and Watermark is the watermark after it.
	Floor     uint64    `json:"floor"`
	Watermark flow.Time `json:"watermark"`
	// Partial indicates that there were further rows, whose positions are unknown.
	Partial bool `json:"partial,omitempty"`
	Digest
	// Offsets is by partition.
	Offsets map[int64]*Range `json:"offsets"`
	// Last has the checksum of the last row of each partition.
	Last    map[int64]uint32 `json:"last"`
	Columns []Column         `json:"columns"`
}

// Range has the least and the greatest of some integers. A nil *Range is empty.
type Range [2]int64

func (r *Range) with(n int64) *Range {
	if r == nil {
		return &Range{n, n}
	}
	*r = Range{min(r[0], n), max(r[1], n)}
	return r
}

func (r *Range) contains(n int64) bool { return r != nil && r[0] <= n && n <= r[1] }

// Column has the statistics of a column. Only the types that are stored as integers have a range.
type Column struct {
	Range *Range `json:"range,omitempty"`
	Nulls int64  `json:"nulls,omitempty"`
}

// Digest identifies a set of rows, whatever their order.
type Digest struct {
	Rows     int64  `json:"rows"`
	Checksum uint64 `json:"checksum"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// add adds some rows of a chunk. It stores in last the checksum of each row that ends the range of its partition. A checksum omits
// the values that an Iceberg table may spell differently, such as JSON and decimals.
func (d *Digest) add(types []table.Type, c *table.Chunk, rows []int32, ranges map[int64]*Range, last map[int64]uint32) {
	partitions, offsets := positions(c)
	var encoded []byte
	for _, row := range rows {
		encoded = encoded[:0]
		for i, t := range types {
			switch v := &c.Columns[i]; {
			case v.Null(int(row)):
				encoded = append(encoded, 0)
			case t.Kind.Store() == table.InIntegers || t.Kind == table.Text || t.Kind == table.Bool:
				encoded = rowenc.AppendValue(append(encoded, 1), t, v, int(row))
			}
		}
		checksum := crc32.Checksum(encoded, castagnoli)
		d.Rows++
		d.Checksum += uint64(checksum)
		partition := partitions.Integers[row]
		if _, seen := last[partition]; !seen || offsets.Integers[row] == ranges[partition][1] {
			last[partition] = checksum
		}
	}
}

// Search collects the rows of a summary from the records of a topic.
type Search struct {
	Summary *Summary
	Types   []table.Type
	Found   Digest
	last    map[int64]uint32
}

// Take returns the rows of a chunk without a selection vector that seem to be among the deleted ones.
func (s *Search) Take(c *table.Chunk) []int32 {
	if s.last == nil {
		s.last = map[int64]uint32{}
	}
	rows := s.Summary.candidates(c)
	s.Found.add(s.Types, c, rows, s.Summary.Offsets, s.last)
	return rows
}

// Complete reports whether exactly the rows of the summary have been taken.
func (s *Search) Complete() bool { return s.Found == s.Summary.Digest }

// IsSubset reports whether the rows that an incomplete search has taken are the remains of the deleted ones. A topic deletes its oldest
// records first, so each partition that has any of them must still end with the same row.
func (s *Search) IsSubset() bool {
	for partition, checksum := range s.last {
		if s.Summary.Last[partition] != checksum {
			return false
		}
	}
	return s.Found.Rows < s.Summary.Rows
}

// Add adds the rows of a chunk without a selection vector.
func (s *Summary) Add(types []table.Type, c *table.Chunk) {
	if s.Offsets == nil {
		s.Offsets = map[int64]*Range{}
		s.Last = map[int64]uint32{}
		s.Columns = make([]Column, len(types)-2)
	}
	partitions, offsets := positions(c)
	placed := make([]int32, 0, c.Rows)
	for row := range c.Rows {
		if offsets.Null(row) {
			s.Partial = true
			continue
		}
		placed = append(placed, int32(row))
		partition := partitions.Integers[row]
		s.Offsets[partition] = s.Offsets[partition].with(offsets.Integers[row])
		for i := range s.Columns {
			if column := &s.Columns[i]; c.Columns[i].Null(row) {
				column.Nulls++
			} else if types[i].Kind.Store() == table.InIntegers {
				column.Range = column.Range.with(c.Columns[i].Integers[row])
			}
		}
	}
	s.add(types, c, placed, s.Offsets, s.Last)
}

func positions(c *table.Chunk) (partitions, offsets *table.Vector) {
	return &c.Columns[len(c.Columns)-2], &c.Columns[len(c.Columns)-1]
}

// candidates returns the rows of a chunk without a selection vector that may be among the deleted ones. The statistics exclude the records
// that the source has skipped for their values, such as a missing event time.
func (s *Summary) candidates(c *table.Chunk) []int32 {
	partitions, offsets := positions(c)
	rows := make([]int32, 0, c.Rows)
	for row := range c.Rows {
		if s.Offsets[partitions.Integers[row]].contains(offsets.Integers[row]) {
			rows = append(rows, int32(row))
		}
	}
	for i, column := range s.Columns {
		v := &c.Columns[i]
		rows = slices.DeleteFunc(rows, func(row int32) bool {
			if v.Null(int(row)) {
				return column.Nulls == 0
			}
			return column.Range != nil && !column.Range.contains(v.Integers[row])
		})
	}
	return rows
}

// MayMatch reports whether a deleted row can satisfy a condition on the column with an index and a type.
func (s *Summary) MayMatch(condition table.Condition, column int, t table.Type) bool {
	if s.Partial || s.Rows == 0 {
		return s.Partial
	}
	statistics := table.ColumnStatistics{Nulls: s.Columns[column].Nulls, NullsKnown: true}
	if r := s.Columns[column].Range; r != nil {
		bounds := table.Vector{Integers: r[:]}
		statistics.Min = bounds.Value(t, 0)
		statistics.Max = bounds.Value(t, 1)
	}
	return condition.MayMatch(statistics, s.Rows)
}
