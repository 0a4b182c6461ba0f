package file

import (
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// LendingReader returns a reader for the SQL engine; see [reader.Lend].
func (s *source[T]) LendingReader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	r, err := s.Reader(ctx)
	if lender, ok := r.(*reader[T]); ok {
		lender.Lend()
	}
	return r, err
}

// Lend lets a new reader of a table return lent chunks, which are valid until its next call. Their vectors, and those
// that it passes to row filters, may be encoded.
func (r *reader[T]) Lend() {
	r.env.lends = true
	r.env.vectors = new(rowVectors)
}

// restriction is a dynamic filter on a column, such as the threshold of a Top-N.
type restriction struct {
	column     string
	conditions func() []table.Condition
	filter     table.RowFilter
}

// Restrict lets a new reader of a table omit rows that the caller does not need. It is a hint for columnar files.
// conditions is called for each row group, whose statistics may rule it out, and filter receives the values of the column.
// Both may be nil, and may become stricter over time. filter must not fail, because it may precede the predicates.
func (r *reader[T]) Restrict(column string, conditions func() []table.Condition, filter table.RowFilter) {
	r.env.restrictions = append(r.env.restrictions, restriction{column, conditions, filter})
}

// constant is the value that all rows of a split have in a column, as a flat vector of one row.
type constant struct {
	table.Vector
	dictionary *vector.Dictionary
}

func newConstant(value table.Vector) *constant {
	entry := value
	entry.Form.Stable = entry.Texts != nil
	narrowDecimals(&entry, new([]int64))
	return &constant{value, vector.NewDictionary(entry, 1)}
}

func nullConstant(t table.Type) *constant {
	value := table.NewVector(t.Kind.Store(), 1)
	value.SetNull(0, 1)
	return newConstant(value)
}

// repeat returns a vector of n rows, which is flat unless it is lent.
func (c *constant) repeat(n int, lent bool) table.Vector {
	switch {
	case !lent:
		return c.Pick(firstRow[:n])
	case c.Null(0):
		return vector.Null(vector.StoreOf(&c.Vector), n)
	}
	return vector.Constant(c.dictionary, n)
}

// narrowDecimals makes a flat vector narrow, with the memory of units, if it has decimals of one scale that fit 64 bits.
func narrowDecimals(v *table.Vector, units *[]int64) {
	*units = slices.Grow((*units)[:0], len(v.Numbers))
	to := (*units)[:len(v.Numbers)]
	scale := int32(-1)
	for i, number := range v.Numbers {
		to[i] = int64(number.Low)
		if v.Null(i) {
			continue
		}
		if number.High != to[i]>>63 || number.Scale < 0 || scale >= 0 && number.Scale != scale {
			return
		}
		scale = number.Scale
	}
	if scale >= 0 {
		*v = vector.Narrow(to, scale, v.Nulls)
	}
}
