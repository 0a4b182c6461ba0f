package metric

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/beam/urn"
)

// Value is the immutable value of a metric. Merging returns a new value.
type Value interface {
	// Type is the URN of the encoding.
	Type() string
	// merge combines the value with another of the same Go type.
	merge(Value) (Value, error)
	// append appends the encoded value to dst.
	append(dst []byte) ([]byte, error)
}

// ErrPayload is wrapped by errors about malformed payloads.
var ErrPayload = errors.New("metric: malformed payload")

// ErrType is wrapped by errors about unknown metric types.
var ErrType = errors.New("metric: unknown type")

// number is the value type of numeric metrics.
type number interface{ int64 | float64 }

// Sum is a counter.
type Sum[T number] struct{ Sum T }

// Distribution summarises a set of values. Min and Max are undefined if Count is 0.
type Distribution[T number] struct {
	Count         int64
	Sum, Min, Max T
}

// Latest is a gauge: the value with the largest timestamp. On a tie the larger value wins, so that merge order does not
// matter.
type Latest[T number] struct {
	Millis int64
	Value  T
}

// Decode decodes a payload. Trailing bytes are an error.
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

// Encode returns the payload of a value.
func Encode(v Value) ([]byte, error) { return v.append(nil) }

// Merge combines two values. It fails if their types differ.
func Merge(a, b Value) (Value, error) {
	if a.Type() != b.Type() {
		return nil, fmt.Errorf("metric: a value of %s cannot be merged with one of %s", b.Type(), a.Type())
	}
	return a.merge(b)
}

// byNumber selects the URN that matches T.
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
