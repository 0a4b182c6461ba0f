package iceberg

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// spec says how a table is partitioned ("Partition Specs" in the specification's Appendix C).
type spec struct {
	ID     int         `json:"spec-id"`
	Fields []partition `json:"fields"`
}

// partition is made of one column.
type partition struct {
	Source    int32     `json:"source-id"`
	Sources   []int32   `json:"source-ids,omitempty"` // of the third version of the format
	ID        int32     `json:"field-id"`
	Name      string    `json:"name"`
	Transform transform `json:"transform"`
}

// firstPartition is the least id of one.
const firstPartition = 1000

// equal reports whether two partition by the same.
func (s *spec) equal(other []partition) bool {
	return slices.EqualFunc(s.Fields, other, func(a, b partition) bool { return a.Source == b.Source && a.Transform == b.Transform })
}

// transform makes a partition of a value: "identity", "bucket[16]", "day".
type transform string

const (
	identity transform = "identity"
	void     transform = "void"
)

// split takes it apart. One that is not known has no kind.
func (t transform) split() (kind string, n int64) {
	kind, rest, sized := strings.Cut(string(t), "[")
	if sized {
		var err error
		if n, err = strconv.ParseInt(strings.TrimSuffix(rest, "]"), 10, 32); err != nil || n <= 0 || kind != "bucket" && kind != "truncate" {
			return "", 0
		}
		return kind, n
	}
	if slices.Contains([]string{"identity", "void", "year", "month", "day", "hour"}, kind) {
		return kind, 0
	}
	return "", 0
}

// result is the type of the partitions of a column.
func (t transform) result(source string) string {
	switch kind, _ := t.split(); kind {
	case "bucket", "year", "month", "hour":
		return "int"
	case "day":
		return "date" // as others write it, whatever the specification says
	}
	return source
}

// of is the partition of a value.
func (t transform) of(typ, v string) (string, error) {
	n, isNumber := whole(v)
	kind, width := t.split()
	switch kind {
	case "identity":
		return v, nil
	case "bucket":
		if typ == "boolean" || typ == "float" || typ == "double" {
			break
		}
		return littleInt(int32(int64(hash(typ, v)&0x7fffffff) % width)), nil
	case "truncate":
		switch {
		case typ == "string":
			return firstRunes(v, int(width)), nil
		case typ == "binary":
			return v[:min(len(v), int(width))], nil
		case isNumber && len(v) == 4:
			return littleInt(int32(n - (n%width+width)%width)), nil
		case isNumber:
			return littleLong(n - (n%width+width)%width), nil
		}
	case "year", "month", "day", "hour":
		if typ != "date" && typ != "timestamp" && typ != "timestamptz" || !isNumber {
			break
		}
		at := time.UnixMicro(n).UTC()
		if typ == "date" {
			at = time.Unix(86400*n, 0).UTC()
		}
		switch kind {
		case "year":
			return littleInt(int32(at.Year() - 1970)), nil
		case "month":
			return littleInt(int32(12*(at.Year()-1970) + int(at.Month()) - 1)), nil
		case "day":
			return littleInt(int32(floor(at.Unix(), 86400))), nil
		}
		return littleInt(int32(floor(at.Unix(), 3600))), nil
	}
	return "", fmt.Errorf("%w: the partition transform %s on a column of type %s", ErrUnsupported, t, typ)
}

func floor(n, by int64) int64 {
	if n < 0 {
		return -((-n + by - 1) / by)
	}
	return n / by
}

func firstRunes(s string, n int) string {
	at := 0
	for ; n > 0 && at < len(s); n-- {
		_, size := utf8.DecodeRuneInString(s[at:])
		at += size
	}
	return s[:at]
}

var errNoSpan = errors.New("its values have no order")

// span are the least and the greatest value of a column whose partition is v.
func (t transform) span(typ, v string) (least, greatest string, err error) {
	n, isNumber := whole(v)
	kind, width := t.split()
	switch kind {
	case "identity":
		return v, v, nil
	case "truncate":
		switch {
		case typ == "string":
			return v, v + "\xff", nil // which no text in UTF-8 has
		case isNumber && len(v) == 4:
			return v, littleInt(int32(min(n+width-1, math.MaxInt32))), nil
		case isNumber:
			return v, littleLong(n + min(width-1, math.MaxInt64-max(n, 0))), nil
		}
	case "year", "month", "day", "hour":
		from, to := time.Unix(3600*n, 0), time.Unix(3600*(n+1), 0)
		switch kind {
		case "year":
			from = time.Date(1970+int(n), 1, 1, 0, 0, 0, 0, time.UTC)
			to = time.Date(1971+int(n), 1, 1, 0, 0, 0, 0, time.UTC)
		case "month":
			from = time.Date(1970, time.Month(1+n), 1, 0, 0, 0, 0, time.UTC)
			to = time.Date(1970, time.Month(2+n), 1, 0, 0, 0, 0, time.UTC)
		case "day":
			from, to = time.Unix(86400*n, 0), time.Unix(86400*(n+1), 0)
		}
		if typ == "date" {
			return littleInt(int32(floor(from.Unix(), 86400))), littleInt(int32(floor(to.Unix()-1, 86400))), nil
		}
		return littleLong(from.UnixMicro()), littleLong(to.UnixMicro() - 1), nil
	}
	return "", "", errNoSpan
}

// hash is that of a bucket: murmur3 with 32 bits ("32-bit Hash Requirements" in Appendix B).
func hash(typ, v string) uint32 {
	if typ == "int" || typ == "date" {
		n, _ := whole(v)
		v = littleLong(n)
	}
	mix := func(k uint32) uint32 { return bits.RotateLeft32(k*0xcc9e2d51, 15) * 0x1b873593 }
	h, size := uint32(0), uint32(len(v))
	for ; len(v) >= 4; v = v[4:] {
		h = bits.RotateLeft32(h^mix(uint32(v[0])|uint32(v[1])<<8|uint32(v[2])<<16|uint32(v[3])<<24), 13)*5 + 0xe6546b64
	}
	rest := uint32(0)
	for i := len(v) - 1; i >= 0; i-- {
		rest = rest<<8 | uint32(v[i])
	}
	h ^= mix(rest) ^ size
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}

// tuple has a file's partitions, in the order of its spec.
type tuple []*string

// key identifies a partition among those of all specs. Equal values give equal keys, also across a type promotion.
func (t tuple) key(spec int, types []string) string {
	b := strconv.AppendInt(nil, int64(spec), 10)
	for i, v := range t {
		if v == nil {
			b = append(b, '/', '-')
			continue
		}
		value := *v
		switch typ := types[i]; {
		case typ == "int":
			value = promote("long", value)
		case typ == "float":
			value = promote("double", value)
		case isDecimal(typ):
			value = decimalNumber(typ, value).RatString()
		}
		b = strconv.AppendInt(append(b, '/'), int64(len(value)), 10)
		b = append(append(b, ':'), value...)
	}
	return string(b)
}

// parseKey decodes the key of a partition, which a split may have stored before a type promotion.
func (t *lakeTable) parseKey(key string) (sp *spec, types []string, values tuple, err error) {
	malformed := fmt.Errorf("iceberg: the saved partition %q does not match the metadata of %s", key, t.name)
	number, _, _ := strings.Cut(key, "/")
	id, err := strconv.Atoi(number)
	if err != nil {
		return nil, nil, nil, malformed
	}
	if sp, types, err = t.specOf(id); err != nil {
		return nil, nil, nil, err
	}
	rest := key[len(number):]
	for _, typ := range types {
		if after, null := strings.CutPrefix(rest, "/-"); null {
			rest = after
			values = append(values, nil)
			continue
		}
		number, rest, _ = strings.Cut(strings.TrimPrefix(rest, "/"), ":")
		size, err := strconv.Atoi(number)
		if err != nil || size < 0 || size > len(rest) {
			return nil, nil, nil, malformed
		}
		value := promote(typ, rest[:size])
		if isDecimal(typ) {
			n, ok := new(big.Rat).SetString(value)
			if !ok {
				return nil, nil, nil, malformed
			}
			value = decimalValue(typ, n)
		}
		rest = rest[size:]
		values = append(values, &value)
	}
	return sp, types, values, nil
}

// identityValues returns the non-null values of a partition's identity fields, by the field id of their column. A data
// file may lack these columns ("Column Projection" in the specification).
func (t tuple) identityValues(sp *spec) map[int32]string {
	values := map[int32]string{}
	for i, f := range sp.Fields {
		if f.Transform == identity && t[i] != nil {
			values[f.Source] = *t[i]
		}
	}
	return values
}
