package metric

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/beam/urn"
)

// decoder reads a payload. After the first failure, every read returns zero.
type decoder struct {
	b      []byte
	failed bool
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.failed = true
		d.b = nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) int64() int64 { return int64(d.uvarint()) }

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.failed = true
		d.b = nil
		return nil
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}

func (d *decoder) float64() float64 {
	b := d.take(8)
	if d.failed {
		return 0
	}
	return math.Float64frombits(binary.BigEndian.Uint64(b))
}

func (d *decoder) string() string { return string(d.take(d.uvarint())) }

// list reads an iterable: either a count and its elements, or -1 and counted chunks up to an empty chunk.
func list[T any](d *decoder, element func() T) (all []T) {
	head := d.take(4)
	if d.failed {
		return nil
	}
	if n := int32(binary.BigEndian.Uint32(head)); n >= 0 {
		return elements(d, all, uint64(n), element)
	} else if n != -1 {
		d.failed = true
		return nil
	}
	for !d.failed {
		n := d.uvarint()
		if n == 0 {
			break
		}
		all = elements(d, all, n, element)
	}
	return all
}

// elements reads n elements. Each takes at least one byte, so a count larger than the input fails at once.
func elements[T any](d *decoder, all []T, n uint64, element func() T) []T {
	if n > uint64(len(d.b)) {
		d.failed = true
		return nil
	}
	for range n {
		if v := element(); !d.failed {
			all = append(all, v)
		}
	}
	return all
}

func appendNumber[T number](b []byte, v T) []byte {
	switch v := any(v).(type) {
	case int64:
		return binary.AppendUvarint(b, uint64(v))
	case float64:
		return binary.BigEndian.AppendUint64(b, math.Float64bits(v))
	}
	panic("metric: invalid number")
}

func appendNumbers[T number](b []byte, all []T) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(all)))
	for _, v := range all {
		b = appendNumber(b, v)
	}
	return b
}

// Extremes is a top-N or bottom-N metric.
type Extremes[T number] struct {
	Largest bool
	Values  []T // the most extreme first
}

// maxExtremes limits the length of an Extremes list.
const maxExtremes = 1000

func newExtremes[T number](largest bool, values []T) Extremes[T] {
	slices.SortStableFunc(values, func(a, b T) int {
		if largest {
			return cmp.Compare(b, a)
		}
		return cmp.Compare(a, b)
	})
	return Extremes[T]{largest, values[:min(len(values), maxExtremes)]}
}

// Type is the URN of the encoding.
func (e Extremes[T]) Type() string {
	if e.Largest {
		return byNumber[T](urn.TypeTopNInt64, urn.TypeTopNDouble)
	}
	return byNumber[T](urn.TypeBottomNInt64, urn.TypeBottomNDouble)
}

func (e Extremes[T]) merge(v Value) (Value, error) {
	o := v.(Extremes[T])
	r := newExtremes(e.Largest, slices.Concat(e.Values, o.Values))
	r.Values = r.Values[:max(len(e.Values), len(o.Values))]
	return r, nil
}

func (e Extremes[T]) append(b []byte) ([]byte, error) { return appendNumbers(b, e.Values), nil }

// Progress is the completed or remaining work of one bundle. When two merge, the later report wins.
type Progress struct{ Parts []float64 }

// Type is the URN of the encoding.
func (Progress) Type() string { return urn.TypeProgress }

func (p Progress) merge(v Value) (Value, error) { return v, nil }

func (p Progress) append(b []byte) ([]byte, error) { return appendNumbers(b, p.Parts), nil }

// Strings is a sorted set of strings.
type Strings struct{ Values []string }

// maxStrings limits the bytes in a set, as in Beam's SDKs. The strings that sort last are dropped.
const maxStrings = 1_000_000

func newStrings(values []string) Strings {
	slices.Sort(values)
	values = slices.Compact(values)
	size := 0
	for i, s := range values {
		size += len(s)
		if size > maxStrings {
			values = values[:i]
			break
		}
	}
	return Strings{values}
}

// Type is the URN of the encoding.
func (Strings) Type() string { return urn.TypeSetString }

func (s Strings) merge(v Value) (Value, error) {
	return newStrings(slices.Concat(s.Values, v.(Strings).Values)), nil
}

func (s Strings) append(b []byte) ([]byte, error) {
	b = binary.BigEndian.AppendUint32(b, uint32(len(s.Values)))
	for _, v := range s.Values {
		b = append(binary.AppendUvarint(b, uint64(len(v))), v...)
	}
	return b, nil
}
