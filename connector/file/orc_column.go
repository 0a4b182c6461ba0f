package file

import (
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/orc"
	"github.com/weirflow/weir/table"
)

// orcColumn is a column that a cursor reads.
type orcColumn struct {
	*orc.Column // nil if the file lacks it
	is          table.Column
	index       int        // in the file
	convert     conversion // nil if the values are used as they are decoded
	fixed       *constant  // the value of a column that the file lacks, or nil
	values      table.Vector
	decoded     bool          // values has the current batch
	selected    vector.Buffer // the memory of lent vectors
	units       []int64
}

// conversion replaces a vector of n values with one of another type, and leaves the memory of the old one unchanged. It
// returns the first row that cannot be converted, and the reason.
type conversion func(v *table.Vector, n int) (row int, reason string)

// add reads column i of the file as want, whose type the caller has checked. If i is -1, all values are NULL.
func (c *orcChunks) add(want table.Column, i int) (err error) {
	v := &orcColumn{is: want, index: i}
	c.of = append(c.of, v)
	if i < 0 {
		v.fixed = nullConstant(want.Type)
		return nil
	}
	if v.Column, err = c.reader.Column(i); err != nil {
		return orcError(c.d.Path, err)
	}
	if stored := c.file.Columns[i].Type; !stored.Equal(want.Type) || !v.ReadArrays() {
		v.convert = orcConversion(stored, want.Type)
	}
	return nil
}

func orcConversion(from, to table.Type) conversion {
	nested := from.Kind == table.Array || from.Kind == table.JSON
	switch {
	case nested && to.Kind == table.Array:
		return arraysOfJSON(to)
	case from.Kind == table.Date && to.Kind != table.Date:
		return timestampsOfDates
	case nested, from.Kind.Store() == to.Kind.Store() && to.Kind < table.Array:
		return nil
	}
	return func(v *table.Vector, n int) (int, string) { return widen(v, n, from, to) }
}

func arraysOfJSON(t table.Type) conversion {
	set := jsonrow.CastTo(t)
	return func(v *table.Vector, n int) (int, string) {
		arrays := table.Vector{Nulls: v.Nulls, Texts: make([]string, n)}
		for i, text := range v.Texts {
			if v.Null(i) {
				continue
			}
			if err := set(&arrays, i, unsafe.Slice(unsafe.StringData(text), len(text))); err != nil {
				return i, err.Error()
			}
		}
		*v = arrays
		return 0, ""
	}
}

func timestampsOfDates(v *table.Vector, n int) (int, string) {
	const microsPerDay = 24 * 60 * 60 * 1_000_000
	micros := make([]int64, n)
	for i, day := range v.Integers {
		if micros[i] = day * microsPerDay; micros[i]/microsPerDay != day {
			return i, "the date is out of range for a timestamp"
		}
	}
	v.Integers = micros
	return 0, ""
}
