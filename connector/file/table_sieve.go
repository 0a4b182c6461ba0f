package file

import (
	"slices"

	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/table"
)

// sifting chooses rows of Parquet by sieves, one after the other. Each gets only the rows that those before have left.
type sifting struct {
	sieves []*sieve
	rows   []uint32 // that are left
}

type sieve struct {
	table.Sieve
	chunk table.Chunk
	// Of one that looks at one column: a dictionary, and which of its entries meet the condition. verdicts is empty where that could not be told.
	entries  *parquet.Slices
	verdicts []uint8
}

func siftingBy(sieves []table.Sieve) (s sifting) {
	for _, of := range sieves {
		s.sieves = append(s.sieves, &sieve{Sieve: of, chunk: table.Chunk{Columns: make([]table.Vector, len(of.Columns))}})
	}
	return s
}

// sift leaves the rows that meet all conditions, of those in hand.
func (c *parquetChunks) sift(n int) error {
	for _, s := range c.sieves {
		if len(c.rows) == 0 {
			break
		}
		if len(s.Columns) == 1 && c.byDictionary(s, c.of[s.Columns[0]], n) {
			continue
		}
		s.chunk.Rows = len(c.rows)
		for i, at := range s.Columns {
			if err := c.vector(&s.chunk.Columns[i], c.of[at], n); err != nil {
				return err
			}
		}
		chosen, err := s.Choose(&s.chunk)
		if err != nil {
			return err
		}
		for i, at := range chosen {
			c.rows[i] = c.rows[at]
		}
		c.rows = c.rows[:len(chosen)]
	}
	return nil
}

// byDictionary tries each entry of a column's dictionary once, in place of each row, and reports whether it could.
func (c *parquetChunks) byDictionary(s *sieve, column *vectorColumn, n int) bool {
	v := column.taken
	if v == nil || v.Entries == nil {
		return false
	}
	if s.entries != v.Entries {
		if v.Len() > rowsPerChunk && 4*len(c.rows) < n { // There may be fewer rows to try than entries.
			return false
		}
		s.entries, s.verdicts = v.Entries, s.judge(column, v)
	}
	if len(s.verdicts) == 0 {
		return false
	}
	rows, left, at, verdicts := c.rows, 0, v.At, s.verdicts
	for _, row := range rows {
		rows[left] = row
		left += int(verdicts[at[row]])
	}
	c.rows = rows[:left]
	return true
}

// judge tells of each entry whether it meets the condition. It tells nothing where one fails: no row that is left need have it.
func (s *sieve) judge(column *vectorColumn, of *parquet.Values) []uint8 {
	n := of.Len()
	all := parquet.Values{Slices: of.Slices, Entries: of.Entries, Nulls: make([]bool, n)}
	all.Nulls[n-1] = true
	s.chunk.Rows = n
	if _, reason := column.fill(&s.chunk.Columns[0], &all, n); reason != "" {
		return nil
	}
	chosen, err := s.Choose(&s.chunk)
	if err != nil {
		return nil
	}
	verdicts := slices.Grow(s.verdicts[:0], n)[:n]
	clear(verdicts)
	for _, at := range chosen {
		verdicts[at] = 1
	}
	return verdicts
}
