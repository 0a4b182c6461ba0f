package parquet

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/unscaled"
)

// View says which columns and rows of a file belong to a table whose log names the file.
type View struct {
	// Columns has the table's names for the ids of the file's columns. The table lacks the others. Names is for files without
	// ids: it has the table's names for those in the file. If Columns is nil, Names applies to all files and has its keys in lower
	// case. If both are nil, the file's names are the table's.
	Columns map[int32]string
	Names   map[string]string
	// Overrides has the table's names for some of the file's names, regardless of Columns and Names; "" hides a column.
	Overrides map[string]string
	// Nested has the mappings of nested columns, by the table's names. It is nil if files have the table's names for fields.
	Nested map[string]*Mapping
	// NullPartitions indicates that a null partition value overrides the file's column, as it does without a view.
	NullPartitions bool
	// IntegersAsText indicates that an integer column may have been promoted to a string.
	IntegersAsText bool
	// Gone are rows that were deleted by their numbers in the file, from 0 on, in order.
	Gone []int64
	// Without has rows that were deleted by their values.
	Without []Without
	// Except, unless nil, leaves out the rows that its Gone and Without do not delete. The result is the difference of two
	// versions of the file.
	Except *View
}

// Without are rows that are told by the values of some columns.
type Without struct {
	IDs []int32
	// Deleted is given the key of a row: what AppendKey makes of its columns, in the order of IDs. It may not keep it.
	Deleted func(key []byte) bool
}

// Named are the table's names of a file's columns, "" of those that it lacks.
func (v *View) Named(f *Footer) ([]string, error) {
	names := make([]string, len(f.Columns))
	ids := slices.ContainsFunc(f.Columns, func(s Schema) bool { return s.ID != 0 })
	for i := range f.Columns {
		s := &f.Columns[i]
		if v != nil {
			if name, ok := v.Overrides[s.Name]; ok {
				names[i] = name
				continue
			}
		}
		switch {
		case v == nil || v.Columns == nil && v.Names == nil:
			names[i] = s.Name
		case v.Columns == nil:
			names[i] = v.Names[strings.ToLower(s.Name)]
		case ids:
			names[i] = v.Columns[s.ID]
		case len(v.Without) > 0 || v.Except != nil && len(v.Except.Without) > 0:
			return nil, fmt.Errorf("%w: the file lacks the field ids of the equality delete columns", ErrUnsupported)
		case v.Names != nil:
			names[i] = v.Names[s.Name]
		default:
			return nil, fmt.Errorf("%w: its columns have no field ids, by which the table identifies them", ErrUnsupported)
		}
	}
	return names, nil
}

// AppendKey appends a row's value of a column, so that equal values give equal bytes whatever the width of the numbers
// that hold them. A column that a file lacks is nil, and has no value.
func AppendKey(b []byte, s *Schema, v *Values, row int) []byte {
	if s == nil || v.Nulls != nil && v.Nulls[row] {
		return append(b, 0)
	}
	if v.At != nil {
		row = int(v.At[row])
	}
	b = append(b, 1)
	if s.Meaning == Decimal {
		return appendSized(b, decimalKey(s, v, row))
	}
	number := func(n int64) []byte {
		if (s.Meaning == Timestamp || s.Meaning == TimeOfDay) && s.Unit == Millis {
			n *= 1000
		}
		return binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	switch s.Physical {
	case Bool:
		if v.Bools[row] {
			return append(b, 1)
		}
		return append(b, 0)
	case Int32:
		if s.Meaning == Unsigned {
			return number(int64(uint32(v.Int32s[row])))
		}
		return number(int64(v.Int32s[row]))
	case Int64:
		return number(v.Int64s[row])
	case Int96:
		m := v.Moments[row]
		return number(int64(m.Day)*86_400e6 + m.Nanos/1000)
	case Float:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(v.Floats[row])))
	case Double:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Doubles[row]))
	}
	return appendSized(b, v.Texts[row])
}

func appendSized[S string | []byte](b []byte, text S) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// decimalKey is a decimal without its point: its sign, and the bytes of its size.
func decimalKey(s *Schema, v *Values, row int) []byte {
	n := new(big.Int)
	switch s.Physical {
	case Int32:
		n.SetInt64(int64(v.Int32s[row]))
	case Int64:
		n.SetInt64(v.Int64s[row])
	default:
		n = unscaled.Int([]byte(v.Texts[row]))
	}
	return append([]byte{byte(n.Sign() + 1)}, n.Bytes()...)
}
