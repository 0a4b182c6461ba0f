package parquet

import (
	"encoding/binary"
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
)

// Numbers adds rows to a flat column of numbers. Integers are given by their value, and floats by their bits.
//
// As for [ColumnWriter.Texts] and [ColumnWriter.Coded], the values are those of the rows that are not NULL, and nulls
// has a flag for each row, or is nil. No argument is retained.
func (c *ColumnWriter) Numbers(values []int64, nulls []bool) error {
	return c.addRows(len(values), nulls, func(from, to int) int {
		if c.direct {
			c.plainNumbers(values[from:to])
			return to
		}
		d := &c.entries
		mask := c.numberMask()
		indexes := c.moreIndexes(to - from)
		for i, value := range values[from:to] {
			v := uint64(value) & mask
			if s := d.slots[d.home(v)]; s != 0 && d.numberAt(s-1) == v {
				indexes[i] = s - 1
			} else {
				indexes[i] = c.indexOfNumber(v)
			}
		}
		return to
	})
}

// numberMask has the bits of a number that are stored.
func (c *ColumnWriter) numberMask() uint64 { return 1<<(8*c.width) - 1 }

// moreIndexes adds n indexes to the page, for the caller to set.
func (c *ColumnWriter) moreIndexes(n int) []uint32 {
	at := len(c.indexes)
	c.indexes = slices.Grow(c.indexes, n)[:at+n]
	return c.indexes[at:]
}

func (c *ColumnWriter) plainNumbers(values []int64) {
	if p := c.schema.Physical; p == Int32 || p == Int64 && c.schema.Meaning != Unsigned {
		least, greatest := kernel.MinMax(values)
		c.bound(uint64(least) & c.numberMask())
		c.bound(uint64(greatest) & c.numberMask())
	} else {
		for _, v := range values {
			c.bound(uint64(v))
		}
	}
	at := len(c.values)
	c.values = grow(c.values, len(values)*c.width)
	out := c.values[at:]
	if c.width == 4 {
		for i, v := range values {
			binary.LittleEndian.PutUint32(out[4*i:], uint32(v))
		}
		return
	}
	for i, v := range values {
		binary.LittleEndian.PutUint64(out[8*i:], uint64(v))
	}
}

// Texts adds rows to a flat column of strings or bytes.
func (c *ColumnWriter) Texts(values []string, nulls []bool) error {
	return c.addRows(len(values), nulls, func(i, to int) int {
		for ; c.direct && i < to && len(c.values) < pageBytes; i++ {
			c.plainText(values[i])
		}
		for ; !c.direct && i < to && len(c.entries.bytes) < maxDictionary; i++ {
			c.indexes = append(c.indexes, c.indexOfText(values[i]))
		}
		return i
	})
}

// Coded is like Texts for the values entries[codes[i]], but hashes each entry only once in a row group. Under one id,
// entries may be added between calls, but must not change.
func (c *ColumnWriter) Coded(id uint64, entries []string, codes []int32, nulls []bool) error {
	if id != c.source {
		c.source = id
		c.translated = c.translated[:0]
	}
	c.translated = append(c.translated, make([]uint32, max(len(entries)-len(c.translated), 0))...)
	return c.addRows(len(codes), nulls, func(from, to int) int {
		if c.direct {
			for ; from < to && len(c.values) < pageBytes; from++ {
				c.plainText(entries[codes[from]])
			}
			return from
		}
		translated := c.translated
		indexes := c.moreIndexes(to - from)
		for i, code := range codes[from:to] {
			if translated[code] == 0 {
				if len(c.entries.bytes) >= maxDictionary {
					c.indexes = c.indexes[:len(c.indexes)-len(indexes)+i]
					return from + i
				}
				translated[code] = c.indexOfText(entries[code]) + 1
			}
			indexes[i] = translated[code] - 1
		}
		return to
	})
}

// addRows divides rows with n values among pages. put adds a range of the values, and returns where it has stopped,
// which is earlier if the page or the dictionary is full.
func (c *ColumnWriter) addRows(n int, nulls []bool, put func(from, to int) int) error {
	for done := 0; done < n || len(nulls) > 0; {
		values := 0
		if done < n {
			values = put(done, min(n, done+pageRows-c.pending)) - done
			done += values
		}
		rows := values
		if nulls != nil {
			rows = c.addFlatLevels(nulls, values)
			nulls = nulls[rows:]
		}
		if err := c.endRows(rows); err != nil {
			return err
		}
	}
	return nil
}

// addFlatLevels adds the levels of the longest prefix of the rows that has a number of values, and returns its length.
func (c *ColumnWriter) addFlatLevels(nulls []bool, values int) (rows int) {
	c.completeLevels()
	levels := c.levels
	left := values
	for _, null := range nulls {
		var level uint32
		if !null {
			level = 1
		}
		left -= int(level)
		if left < 0 {
			break
		}
		levels = append(levels, level)
	}
	c.levels = levels
	rows = len(levels) - c.pending
	c.chunk.nulls += int64(rows - values)
	return rows
}
