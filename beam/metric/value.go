package metric

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/beam/urn"
)

// Value is the value of a metric. It is not changed: merging makes a new one.
type Value interface {
	// Type is the URN of the encoding.
	Type() string
	// merge returns both values together. The other is of the same Go type.
	merge(Value) (Value, error)
	// append encodes the value behind dst.
	append(dst []byte) ([]byte, error)
}

// ErrPayload is in the error of a payload that can't be read.
var ErrPayload = errors.New("metric: malformed payload")

// ErrType is in the error of a type that is not known.
var ErrType = errors.New("metric: unknown type")

// number is what simple metrics consist of.
type number interface{ int64 | float64 }

// Sum is a counter.
type Sum[T number] struct{ Sum T }

// Distribution is what a number of values come to. Without values its extremes mean
// nothing.
type Distribution[T number] struct {
	Count         int64
	Sum, Min, Max T
}

// Latest is the value with the largest timestamp, in milliseconds. Of two with the same,
// the larger value is taken, so that order does not matter.
type Latest[T number] struct {
	Millis int64
	Value  T
}

// Decode reads a payload. What is behind the value is an error.
func Decode(typ string, payload []byte) (Value, error) {
	d := decoder{b: payload}
	var v Value
	switch typ {
	case urn.TypeSumInt64:
		v = Sum[int64]{d.int64()}
	case urn.TypeSumDouble:
		v = Sum[float64]{d.float64()}
	case urn.TypeDistributionInt64:
		v = Distribution[int64]{d.int64(), d.int64(), d.int64(), d.int64()}
	case urn.TypeDistributionDouble:
		v = Distribution[float64]{d.int64(), d.float64(), d.float64(), d.float64()}
	case urn.TypeLatestInt64:
		v = Latest[int64]{d.int64(), d.int64()}
	case urn.TypeLatestDouble:
		v = Latest[float64]{d.int64(), d.float64()}
	case urn.TypeTopNInt64, urn.TypeBottomNInt64:
		v = newExtremes(typ == urn.TypeTopNInt64, list(&d, d.int64))
	case urn.TypeTopNDouble, urn.TypeBottomNDouble:
		v = newExtremes(typ == urn.TypeTopNDouble, list(&d, d.float64))
	case urn.TypeProgress:
		v = Progress{list(&d, d.float64)}
	case urn.TypeSetString:
		v = newStrings(list(&d, d.string))
	case urn.TypeBoundedTrie:
		return decodeTrie(payload)
	case urn.TypeHistogram:
		return decodeHistogram(payload)
	default:
		return nil, fmt.Errorf("%w %.100q", ErrType, typ)
	}
	if d.failed || len(d.b) > 0 {
		return nil, fmt.Errorf("%w of %s: %d bytes", ErrPayload, typ, len(payload))
	}
	return v, nil
}

// Encode makes the payload of a value.
func Encode(v Value) ([]byte, error) { return v.append(nil) }

// Merge returns both values together. It fails where they are of different types.
func Merge(a, b Value) (Value, error) {
	if a.Type() != b.Type() {
		return nil, fmt.Errorf("metric: a value of %s cannot be merged with one of %s", b.Type(), a.Type())
	}
	return a.merge(b)
}

// byNumber is one of two URNs.
func byNumber[T number](ints, doubles string) string {
	var zero T
	if _, ok := any(zero).(int64); ok {
		return ints
	}
	return doubles
}

// Type is the URN of the encoding.
func (Sum[T]) Type() string { return byNumber[T](urn.TypeSumInt64, urn.TypeSumDouble) }

func (s Sum[T]) merge(v Value) (Value, error) { return Sum[T]{s.Sum + v.(Sum[T]).Sum}, nil }

func (s Sum[T]) append(b []byte) ([]byte, error) { return appendNumber(b, s.Sum), nil }

// Type is the URN of the encoding.
func (Distribution[T]) Type() string {
	return byNumber[T](urn.TypeDistributionInt64, urn.TypeDistributionDouble)
}

func (d Distribution[T]) merge(v Value) (Value, error) {
	o := v.(Distribution[T])
	switch {
	case o.Count == 0:
		return d, nil
	case d.Count == 0:
		return o, nil
	}
	return Distribution[T]{d.Count + o.Count, d.Sum + o.Sum, min(d.Min, o.Min), max(d.Max, o.Max)}, nil
}

func (d Distribution[T]) append(b []byte) ([]byte, error) {
	b = appendNumber(b, d.Count)
	b = appendNumber(b, d.Sum)
	b = appendNumber(b, d.Min)
	return appendNumber(b, d.Max), nil
}

// Type is the URN of the encoding.
func (Latest[T]) Type() string { return byNumber[T](urn.TypeLatestInt64, urn.TypeLatestDouble) }

func (l Latest[T]) merge(v Value) (Value, error) {
	o := v.(Latest[T])
	if o.Millis > l.Millis || o.Millis == l.Millis && o.Value > l.Value {
		return o, nil
	}
	return l, nil
}

func (l Latest[T]) append(b []byte) ([]byte, error) {
	return appendNumber(appendNumber(b, l.Millis), l.Value), nil
}
