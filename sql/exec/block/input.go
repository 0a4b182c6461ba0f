package block

import (
	"slices"
	"sync"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

// input presents some rows of a vector in the same way for all encodings.
type input struct {
	values     *table.Vector // flat or narrow
	indexes    []int32       // into values, for each row
	nulls      []bool        // for each row; nil if none is NULL
	dictionary *vector.Dictionary

	codeMemory    [eval.RowsPerChunk]int32
	nullMemory    [eval.RowsPerChunk]bool
	integerMemory [eval.RowsPerChunk]int64
}

var inputs = sync.Pool{New: func() any { return new(input) }}

// openInput returns an input of at least one row and at most a chunk. The caller must close it.
func openInput(v *table.Vector, rows []int32) *input {
	in := inputs.Get().(*input)
	in.values = v
	in.indexes = rows
	in.dictionary = v.Form.Dictionary
	in.nulls = nil
	if in.dictionary != nil {
		in.values = &in.dictionary.Values
		in.indexes = pick(in.codeMemory[:], v.Form.Codes, rows)
	}
	if v.Nulls != nil {
		if nulls := pick(in.nullMemory[:], v.Nulls, rows); slices.Contains(nulls, true) {
			in.nulls = nulls
		}
	}
	return in
}

func (in *input) close() {
	in.values = nil
	in.indexes = nil
	in.dictionary = nil
	inputs.Put(in)
}

func pick[T any](to, values []T, rows []int32) []T {
	to = to[:len(rows)]
	for i, row := range rows {
		to[i] = values[row]
	}
	return to
}

func (in *input) null(i int) bool { return in.nulls != nil && in.nulls[i] }

// firstValue returns the first row that is not NULL, or -1.
func (in *input) firstValue() int {
	if in.nulls == nil {
		return 0
	}
	return slices.Index(in.nulls, false)
}

// integers returns the integers or the narrow decimals.
func (in *input) integers() []int64 {
	to := in.integerMemory[:len(in.indexes)]
	kernel.Gather(to, in.values.Integers, in.indexes)
	return in.fillNulls(to)
}

// mapped returns a function of the index of each row.
func (in *input) mapped(f func(index int32) int64) []int64 {
	to := in.integerMemory[:len(in.indexes)]
	for i, index := range in.indexes {
		to[i] = f(index)
	}
	return in.fillNulls(to)
}

// fillNulls gives the NULL rows the value of another row, so that they do not widen the range of the values.
func (in *input) fillNulls(values []int64) []int64 {
	filler := int64(0)
	if first := in.firstValue(); first >= 0 {
		filler = values[first]
	}
	for i, null := range in.nulls {
		if null {
			values[i] = filler
		}
	}
	return values
}

// units returns decimals as unscaled values, or nil unless they have one scale and fit in 64 bits.
func (in *input) units() (units []int64, scale int32) {
	if in.values.Form.Narrow {
		return in.integers(), in.values.Form.Scale
	}
	numbers := in.values.Numbers
	if first := in.firstValue(); first >= 0 {
		scale = numbers[in.indexes[first]].Scale
	}
	units = in.integerMemory[:len(in.indexes)]
	for i, index := range in.indexes {
		units[i] = int64(numbers[index].Low)
		if (scale < 0 || numbers[index] != vector.Number(units[i], scale)) && !in.null(i) {
			return nil, 0
		}
	}
	return in.fillNulls(units), scale
}

// lengths returns the lengths of the strings, which are 0 for NULL, and their sum.
func (in *input) lengths() (lengths []int64, total int64) {
	all := in.values.Texts
	lengths = in.integerMemory[:len(in.indexes)]
	for i, index := range in.indexes {
		lengths[i] = int64(len(all[index]) * function.Bit(!in.null(i)))
		total += lengths[i]
	}
	return lengths, total
}

// deduplicate gives flat strings a dictionary, in which those that share their bytes have one entry.
func (in *input) deduplicate() {
	all := pick(make([]string, len(in.indexes)), in.values.Texts, in.indexes)
	for i, null := range in.nulls {
		if null {
			all[i] = ""
		}
	}
	distinct, codes := vector.Deduplicate(all)
	in.dictionary = vector.NewDictionary(table.Vector{Texts: distinct}, len(distinct))
	in.values = &in.dictionary.Values
	in.indexes = codes
}
