package vector

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/table"
)

// The values that overwrite lent memory. The byte is not valid UTF-8, and the number is not a valid index.
const (
	poisonByte   = 0xdd
	poisonNumber = -0x22222223
)

// maxPoisonedEntries is the size of the largest dictionary that [Lend] copies for each chunk.
const maxPoisonedEntries = 1 << 13

var poisoning atomic.Bool

// Poisoning reports whether lent memory is overwritten after use, as it always is in builds with invariants.
func Poisoning() bool { return invariants.Enabled || poisoning.Load() }

// SetPoisoning lets a test enable poisoning in any build. It returns the previous setting.
func SetPoisoning(on bool) (was bool) { return poisoning.Swap(on) }

// Lend passes a lent copy of a chunk to use, and then overwrites the copy, so that whatever use has retained is wrong.
// The chunk itself cannot be overwritten, because its producer may share parts of it or use them again.
func Lend(c table.Chunk, use func(table.Chunk) error) error {
	var l loan
	defer l.end()
	c.Lent = true
	c.Chosen = lendSlice(&l, c.Chosen, len(c.Chosen), poisonNumber)
	c.Gone = l.flags(c.Gone, c.Rows)
	c.Columns = lendSlice(&l, c.Columns, len(c.Columns), table.Vector{})
	for i := range c.Columns {
		l.replace(&c.Columns[i], c.Chosen, c.Rows)
	}
	return use(c)
}

// loan has the functions that overwrite the parts of a copy.
type loan []func()

func (l *loan) end() {
	for _, overwrite := range *l {
		overwrite()
	}
}

// replace replaces the memory of a vector with a copy.
func (l *loan) replace(v *table.Vector, rows []int32, n int) {
	v.Nulls = l.flags(v.Nulls, n)
	v.Bools = l.flags(v.Bools, n)
	v.Integers = lendSlice(l, v.Integers, n, poisonNumber)
	v.Floats = lendSlice(l, v.Floats, n, math.NaN())
	v.Numbers = lendSlice(l, v.Numbers, n, Number(poisonNumber, 0))
	v.Intervals = lendSlice(l, v.Intervals, n, table.Span{Micros: poisonNumber})
	v.Texts = lendSlice(l, v.Texts, n, "\xdd")
	v.Form.Codes = lendSlice(l, v.Form.Codes, n, poisonNumber)
	if v.Texts != nil && !v.Form.Stable {
		l.replaceBytes(v, rows)
	}
	if d := v.Form.Dictionary; d != nil && d.Len <= maxPoisonedEntries {
		v.Form.Dictionary = &lendSlice(l, []Dictionary{*d}, 1, Dictionary{})[0]
		l.replace(&v.Form.Dictionary.Values, nil, d.Len)
	}
}

func (l *loan) replaceBytes(v *table.Vector, rows []int32) {
	if rows == nil {
		rows = firstRows(len(v.Texts))
	}
	size := 0
	for _, i := range rows {
		if v.Null(int(i)) {
			v.Texts[i] = ""
		}
		size += len(v.Texts[i])
	}
	bytes := make([]byte, 0, size)
	for _, i := range rows {
		start := len(bytes)
		bytes = append(bytes, v.Texts[i]...)
		v.Texts[i] = String(bytes[start:])
	}
	*l = append(*l, func() { fill(bytes, poisonByte) })
}

func (l *loan) flags(s []bool, n int) []bool {
	s = slices.Clone(s[:min(n, len(s))])
	*l = append(*l, func() {
		for i := range s {
			s[i] = !s[i]
		}
	})
	return s
}

func lendSlice[T any](l *loan, s []T, n int, poison T) []T {
	if s == nil {
		return nil
	}
	lent := slices.Clone(s[:min(n, len(s))])
	*l = append(*l, func() { fill(lent, poison) })
	return lent
}

func fill[T any](s []T, value T) {
	if len(s) == 0 {
		return
	}
	s[0] = value
	for done := 1; done < len(s); done *= 2 {
		copy(s[done:], s[:done])
	}
}
