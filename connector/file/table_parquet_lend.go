package file

import (
	"bytes"
	"encoding/binary"
	"unsafe"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// columnLender makes lent vectors of a Parquet column whose values need no conversion besides widening. They share the
// memory of the column's page and dictionary where they can.
type columnLender struct {
	memory *parquet.Memory
	form   vector.Form // of the values: narrow for decimals
	// minRepeats is the number of rows for each entry of a dictionary from which on vectors refer to it. Below that, work
	// for each entry would cost the receiver more than work for each row.
	minRepeats int64

	entries    *parquet.Slices // the current dictionary of the file
	dictionary vector.Dictionary
	fits       bool // all entries are in dictionary
	coded      bool // vectors refer to dictionary

	// These are the buffers of the selected rows, of their widened values, and of the widened entries.
	selected      parquet.Values
	wide, widened []int64
}

// newColumnLender returns nil if the column's values must be converted.
func newColumnLender(c *vectorColumn, memory *parquet.Memory) *columnLender {
	l := &columnLender{memory: memory, minRepeats: 16}
	s := c.schema
	direct := false
	switch c.is.Type.Kind {
	case table.Int16, table.Int32, table.Int64, table.Date:
		direct = s.Physical == parquet.Int64 || s.Physical == parquet.Int32 && s.Meaning != parquet.Unsigned
	case table.Timestamp, table.Instant, table.TimeOfDay:
		direct = s.Physical == parquet.Int64 && s.Unit == parquet.Micros
	case table.Float64:
		direct = s.Physical == parquet.Double
	case table.Decimal:
		direct = s.Meaning == parquet.Decimal
		l.form = vector.Form{Narrow: true, Scale: int32(s.Scale)}
	case table.Text, table.Bytes, table.UUID:
		direct = s.Meaning != parquet.Decimal
		l.minRepeats = 1
	}
	if !direct || c.wider != nil {
		return nil
	}
	return l
}

// lend sets to to some of n rows. It returns false if a decimal does not fit 64 bits. expected is the likely number of
// rows that will be requested of the row group.
func (l *columnLender) lend(to *table.Vector, v *parquet.Values, rows []uint32, n int, expected int64) bool {
	nulls := v.Nulls
	codes := v.At
	values := &v.Slices
	if len(rows) < n {
		nulls = l.gatherNulls(nulls, rows)
		codes = rows
		if v.At != nil {
			codes = parquet.Resize(l.memory, &l.selected.At, len(rows))
			kernel.Gather32(codes, v.At, rows)
		}
	}
	if v.Entries != nil && l.refersTo(v.Entries, expected) {
		if nulls != nil {
			l.dictionary.Len = v.Len()
		}
		*to = vector.Coded(&l.dictionary, signedIndexes(codes), nulls)
		return true
	}
	if v.Entries != nil && v.Entries == l.entries && l.fits && l.dictionary.Values.Integers != nil {
		values = &parquet.Slices{Int64s: l.dictionary.Values.Integers}
	}
	if codes != nil {
		values = new(l.gather(values, codes))
	}
	fits := l.widen(to, values, &l.wide)
	to.Nulls = nulls
	return fits
}

// refersTo reports whether vectors are to refer to a dictionary. It converts the entries unless there are fewer rows.
func (l *columnLender) refersTo(entries *parquet.Slices, expected int64) bool {
	n := int64(entries.Len() - 1)
	if n == 0 || l.entries != entries && n > expected || !l.load(entries) {
		return false
	}
	l.coded = l.coded || n*l.minRepeats <= expected
	return l.coded
}

// load makes a dictionary the current one, and reports whether its entries fit.
func (l *columnLender) load(entries *parquet.Slices) bool {
	if l.entries == entries {
		return l.fits
	}
	var values table.Vector
	l.entries = entries
	l.coded = false
	l.fits = l.widen(&values, entries, &l.widened)
	// The last entry is for NULL rows, and joins the dictionary with the first of them. It repeats a value, because
	// functions may fail on a zero.
	repeatFirst(values.Integers)
	repeatFirst(values.Floats)
	repeatFirst(values.Texts)
	l.dictionary.Reset(values, max(entries.Len()-1, 1))
	return l.fits
}

func repeatFirst[T any](s []T) {
	if len(s) > 0 {
		s[len(s)-1] = s[0]
	}
}

// lendEntries sets to to n entries of a dictionary, and reports whether they fit.
func (l *columnLender) lendEntries(to *table.Vector, entries *parquet.Slices, from, n int) bool {
	if !l.load(entries) {
		return false
	}
	*to = l.dictionary.Values
	switch {
	case to.Integers != nil:
		to.Integers = to.Integers[from : from+n]
	case to.Floats != nil:
		to.Floats = to.Floats[from : from+n]
	default:
		to.Texts = to.Texts[from : from+n]
	}
	return true
}

// gatherNulls returns the flags of some rows, or nil if none of them is NULL.
func (l *columnLender) gatherNulls(nulls []bool, rows []uint32) []bool {
	if nulls == nil {
		return nil
	}
	to := parquet.Resize(l.memory, &l.selected.Nulls, len(rows))
	for i, row := range rows {
		to[i] = nulls[row]
	}
	if !anyFlag(to) {
		return nil
	}
	return to
}

// gather returns the values at some indexes.
func (l *columnLender) gather(from *parquet.Slices, at []uint32) (to parquet.Slices) {
	switch {
	case from.Int32s != nil:
		to.Int32s = parquet.Resize(l.memory, &l.selected.Int32s, len(at))
		kernel.Gather32(to.Int32s, from.Int32s, at)
	case from.Int64s != nil:
		to.Int64s = parquet.Resize(l.memory, &l.wide, len(at))
		kernel.Gather(to.Int64s, from.Int64s, at)
	case from.Doubles != nil:
		to.Doubles = parquet.Resize(l.memory, &l.selected.Doubles, len(at))
		kernel.Gather(to.Doubles, from.Doubles, at)
	default:
		texts := parquet.ResizeTexts(l.memory, &l.selected.Texts, len(at))
		all := from.Texts
		for i, index := range at {
			texts[i] = all[index]
		}
		to.Texts = texts
	}
	return to
}

// widen sets to to stored values, and reports whether they fit. It copies those that become 64-bit integers to buffer.
func (l *columnLender) widen(to *table.Vector, from *parquet.Slices, buffer *[]int64) bool {
	*to = table.Vector{Integers: from.Int64s, Floats: from.Doubles, Form: l.form}
	switch {
	case from.Int32s != nil:
		to.Integers = parquet.Resize(l.memory, buffer, len(from.Int32s))
		kernel.Widen(to.Integers, from.Int32s)
	case from.Texts != nil && l.form.Narrow:
		to.Integers = parquet.Resize(l.memory, buffer, len(from.Texts))
		return unscaledUnits(to.Integers, from.Texts)
	default:
		to.Texts = from.Texts
	}
	return true
}

// unscaledUnits decodes big-endian decimals, and reports whether all fit 64 bits.
func unscaledUnits(to []int64, from []string) bool {
	order := binary.BigEndian
	for i, s := range from {
		// The two loads of a value overlap unless it has 8 or 16 bytes.
		switch b, n := unsafe.Slice(unsafe.StringData(s), len(s)), len(s); {
		case n >= 4 && n <= 8:
			to[i] = int64(int32(order.Uint32(b)))<<(8*(n-4)&63) | int64(order.Uint32(b[n-4:]))
		case n > 8 && n <= 16:
			to[i] = int64(order.Uint64(b[n-8:]))
			if int64(order.Uint64(b))>>(8*(16-n)&63) != to[i]>>63 {
				return false
			}
		default:
			small, large := unscaledBytes(s)
			if large != nil {
				return false
			}
			to[i] = small
		}
	}
	return true
}

// signedIndexes returns indexes below 2³¹ in the type that vectors have them, without copying them.
func signedIndexes(s []uint32) []int32 {
	return unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(s))), len(s))
}

// anyFlag reports whether a flag is set.
func anyFlag(flags []bool) bool {
	return bytes.IndexByte(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(flags))), len(flags)), 1) >= 0
}
