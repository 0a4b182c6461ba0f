package eval

import (
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// in compiles IN, which is true if a list value is equal, and otherwise NULL if the argument or a list value is NULL.
func in(e *logical.Call, args operands) Program {
	compare := function.ComparatorOf(e.Args[0].Type())
	var out vector.Buffer
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if err := args.evaluate(c, rows); err != nil {
			return nil, err
		}
		rows = orAll(rows, c.Rows)
		to := out.Reset(table.InBools, c.Rows)
		clear(to.Bools)
		to.Nulls = args.nulls(&out, c.Rows)
		sought := args[0].flat(c, rows)
		for j := 1; j < len(args); j++ {
			v := args[j].flat(c, rows)
			for _, row := range rows {
				i := int(row)
				to.Bools[i] = to.Bools[i] || !sought.Null(i) && !v.Null(i) && compare(sought, i, v, i) == 0
			}
		}
		for i, null := range to.Nulls {
			to.Nulls[i] = null && !to.Bools[i]
		}
		return to, nil
	}
}

// inConstants is like in, for a list of constants. args has only the first argument.
func inConstants(e *logical.Call, args operands) Program {
	list := constantList{of: e.Args[0].Type()}
	for _, item := range e.Args[1:] {
		if c := item.(*logical.Const); !c.Null() {
			list.values = append(list.values, &c.Value)
		}
	}
	hasNull := len(list.values) < len(e.Args)-1
	var out vector.Buffer
	var live []int32
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if err := args.evaluate(c, rows); err != nil {
			return nil, err
		}
		v := args[0].decoded(rows, c.Rows)
		rows = orAll(rows, c.Rows)
		live = Sized(live, len(rows))
		to := out.Reset(table.InBools, c.Rows)
		clear(to.Bools)
		list.find(v, NonNull(v, rows, live), to.Bools)
		to.Nulls = v.Nulls
		if hasNull {
			to.Nulls = out.Nulls(c.Rows)
			for _, i := range rows {
				to.Nulls[i] = !to.Bools[i]
			}
		}
		return to, nil
	}
}

// constantList is the list of IN. It builds the set that suits its argument on first use.
type constantList struct {
	of     table.Type
	values []*table.Vector // each with one value

	integers *integerSet
	scale    int32 // of integers, for decimals
	keys     map[string]bool
	key      []byte
}

// find sets the flags of the rows whose values are in the list. v is flat or narrow.
func (l *constantList) find(v *table.Vector, rows []int32, found []bool) {
	if v.Form.Narrow || l.of.Kind.Store() == table.InIntegers {
		if l.integers == nil || l.scale != v.Form.Scale {
			l.scale = v.Form.Scale
			l.integers = newIntegerSet(l.units())
		}
		l.integers.find(v.Integers, rows, found)
		return
	}
	if l.keys == nil {
		l.keys = make(map[string]bool, len(l.values))
		for _, value := range l.values {
			l.keys[strings.Clone(l.keyOf(value, 0))] = true
		}
	}
	for _, i := range rows {
		found[i] = l.keys[l.keyOf(v, int(i))]
	}
}

// keyOf returns a string that is equal for equal values, and valid until the next call.
func (l *constantList) keyOf(v *table.Vector, i int) string {
	if l.of.Kind == table.Text {
		return v.Texts[i]
	}
	l.key = rowenc.AppendKey(l.key[:0], l.of, v, i)
	return vector.String(l.key)
}

// units returns the integers, or the unscaled values of those decimals that a narrow vector of l.scale can have.
func (l *constantList) units() (all []int64) {
	for _, v := range l.values {
		if l.of.Kind != table.Decimal {
			all = append(all, v.Integers[0])
		} else if x, err := v.Numbers[0].Round(l.scale); err == nil && vector.Number(int64(x.Low), l.scale).Compare(v.Numbers[0]) == 0 {
			all = append(all, int64(x.Low))
		}
	}
	return all
}

// integerSet is a hash table with linear probing. It is so sparse that the first slot nearly always decides.
type integerSet struct {
	slots []int64
	shift uint
	empty int64 // a value that is not in the set
}

func newIntegerSet(values []int64) *integerSet {
	const sparseSlots = 1 << 12
	size := bits.Len(uint(max(2*len(values), min(32*len(values), sparseSlots), 1)))
	s := &integerSet{shift: uint(64 - size), empty: math.MinInt64}
	slices.Sort(values)
	for _, x := range values {
		s.empty += int64(function.Bit(x == s.empty))
	}
	s.slots = slices.Repeat([]int64{s.empty}, 1<<size)
	for _, x := range values {
		s.slots[s.position(x)] = x
	}
	return s
}

// position returns the slot that has x, or the empty one in which it belongs.
func (s *integerSet) position(x int64) int {
	const goldenRatio = 0x9e3779b97f4a7c15
	at := int(uint64(x) * goldenRatio >> (s.shift & 63))
	for min(uint64(s.slots[at]^x), uint64(s.slots[at]^s.empty)) != 0 { // One branch for both tests is predictable.
		at = (at + 1) & (len(s.slots) - 1)
	}
	return at
}

func (s *integerSet) find(values []int64, rows []int32, found []bool) {
	for _, i := range rows {
		found[i] = s.slots[s.position(values[i])] != s.empty
	}
}
