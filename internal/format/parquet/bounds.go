package parquet

import (
	"math"
	"strings"
)

// Bounds are what a file says of the values of a row group or a page.
type Bounds struct {
	// Slices has the least and the greatest value, or nothing where they are not known. No value is NaN;
	// there may be some besides.
	Slices
	Nulls int64 // rows without a value, -1 where that is not known
	// Distinct is the number of distinct values, or 0 if the writer has not counted them.
	Distinct int64
	// Entries is the dictionary that all values are in, if there is one.
	Entries *Slices
}

// Bounds are those of a column in a row group.
func (f *Footer) Bounds(group, column int) Bounds {
	b := f.StatedBounds(group, column)
	if len(b.Int64s) == 2 && f.OmitsGreatest(column) {
		b.Int64s[1] = math.MaxInt64
		if f.Columns[column].Meaning == Unsigned {
			b.Int64s[1] = -1
		}
	}
	return b
}

// OmitsGreatest reports whether a column may have the greatest 64-bit integer although its statistics state a lower
// maximum, as in the files of Weir up to 0.3.0. Those have no statistics of pages.
func (f *Footer) OmitsGreatest(column int) bool {
	s := &f.Columns[column]
	outOfRange := s.Meaning == Decimal || s.Meaning == TimeOfDay || s.Meaning == Timestamp && s.Unit != Nanos
	return s.Physical == Int64 && !outOfRange && strings.HasPrefix(f.writer, "weir version ") && !strings.HasSuffix(f.writer, completeBounds+")")
}

// StatedBounds is [Footer.Bounds] without the correction for [Footer.OmitsGreatest], for estimates.
func (f *Footer) StatedBounds(group, column int) Bounds {
	s := &f.Columns[column]
	if !s.Flat {
		return Bounds{Nulls: -1}
	}
	return f.bounds(s, &f.Groups[group].chunks[s.leaf].statistics)
}

// statistics are as a file has them. The older least and greatest are compared as if they had a sign.
type statistics struct {
	least, greatest       []byte
	oldLeast, oldGreatest []byte
	nulls                 int64 // and 1
	distinct              int64
	none                  bool // no row has a value
}

func parseStatistics(r *thriftReader, typ byte) (s statistics) {
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			s.oldGreatest = r.binary(typ)
		case 2:
			s.oldLeast = r.binary(typ)
		case 3:
			s.nulls = r.int(typ) + 1
		case 4:
			s.distinct = r.int(typ)
		case 5:
			s.greatest = r.binary(typ)
		case 6:
			s.least = r.binary(typ)
		default:
			r.skip(typ)
		}
	})
	return s
}

// ofPage are the bounds of the page that comes next: they stand in its header, or in an index of all pages.
func (c *Column) ofPage() (Bounds, error) {
	st := &c.head.statistics
	if k := c.chunk; st.least == nil && st.oldLeast == nil && k.index > 0 && 0 < k.indexSize && k.indexSize <= maxHeader {
		if c.pages == nil {
			b := make([]byte, k.indexSize)
			if err := readAt(c.r, b, k.index); err != nil {
				return Bounds{}, err
			}
			r := &thriftReader{b: b}
			c.pages = parseIndex(r)
			if r.err != nil {
				return Bounds{}, r.err
			}
		}
		if c.count < len(c.pages) {
			st = &c.pages[c.count]
		}
	}
	b := c.footer.bounds(c.schema, st)
	if st.none {
		b = Bounds{Nulls: int64(c.head.values)}
	}
	return b, nil
}

// parseIndex reads a ColumnIndex. It is not nil.
func parseIndex(r *thriftReader) []statistics {
	pages := []statistics{}
	each := func(typ byte, set func(page *statistics, elem byte)) {
		n, elem := r.list(typ)
		for i := 0; i < n && r.err == nil; i++ {
			if i == len(pages) {
				pages = append(pages, statistics{})
			}
			set(&pages[i], elem)
		}
	}
	r.fields(thriftStruct, func(id int16, typ byte) {
		switch id {
		case 1:
			each(typ, func(page *statistics, _ byte) { page.none = r.byte() == thriftTrue })
		case 2:
			each(typ, func(page *statistics, elem byte) { page.least = r.binary(elem) })
		case 3:
			each(typ, func(page *statistics, elem byte) { page.greatest = r.binary(elem) })
		case 5:
			each(typ, func(page *statistics, elem byte) { page.nulls = r.int(elem) + 1 })
		default:
			r.skip(typ)
		}
	})
	return pages
}

// parseOrder reads a ColumnOrder, which is a union: its first field is the order of the type.
func parseOrder(r *thriftReader, typ byte) (byType bool) {
	r.fields(typ, func(id int16, typ byte) {
		byType = byType || id == 1
		r.skip(typ)
	})
	return byType
}

// bounds are empty where the values are not sure to be between them.
func (f *Footer) bounds(s *Schema, st *statistics) Bounds {
	b := Bounds{Nulls: max(st.nulls, 0) - 1, Distinct: max(st.distinct, 0)}
	switch {
	case !s.Optional:
		b.Nulls = 0
	case b.Nulls == 0 && strings.HasPrefix(f.writer, "weir "):
		b.Nulls = -1 // some versions have not counted them
	}
	least, greatest := st.least, st.greatest
	signed := (s.Physical == Int32 || s.Physical == Int64) && s.Meaning != Unsigned
	switch {
	case least != nil && greatest != nil && s.leaf < len(f.ordered) && f.ordered[s.leaf]:
	case st.oldLeast != nil && st.oldGreatest != nil && signed:
		least, greatest = st.oldLeast, st.oldGreatest
	default:
		return b
	}
	switch s.Physical {
	case Int96:
	case Bytes:
		b.Texts = []string{string(least), string(greatest)}
	case Fixed:
		if len(least) == s.Length && len(greatest) == s.Length {
			b.Texts = []string{string(least), string(greatest)}
		}
	default:
		both := append(append([]byte(nil), least...), greatest...)
		p := plain{b: both, schema: s}
		var v Slices
		v.size(s.Physical, 2)
		if s.Physical == Bool {
			if len(both) == 2 {
				b.Bools = []bool{both[0]&1 == 1, both[1]&1 == 1}
			}
			return b
		}
		if len(least) != len(greatest) || p.decode(&v, 2) != nil || len(p.b) > 0 {
			return b
		}
		if numbers(v.Floats) && numbers(v.Doubles) {
			b.Slices = v
		}
	}
	return b
}

// numbers reports whether no value is NaN, as some writers have had it.
func numbers[F float32 | float64](v []F) bool {
	for _, x := range v {
		if math.IsNaN(float64(x)) {
			return false
		}
	}
	return true
}
