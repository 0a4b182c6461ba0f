package queryable

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
)

type place struct {
	Country string `msgpack:"country"`
	Zip     int32
	Hours   [2]uint8
	At      struct{ X, Y float64 }
}

// TestKeys compares what is known of keys by their schema with what the program's own types give: hashes, and the way
// through JSON and back.
func TestKeys(t *testing.T) {
	words := rapid.SampledFrom([]string{"", "a", `"`, "7", "é\n"})
	t.Run("text", func(t *testing.T) { testKeys(t, words) })
	t.Run("int", func(t *testing.T) { testKeys(t, rapid.Int()) })
	t.Run("uint64", func(t *testing.T) { testKeys(t, rapid.Uint64()) })
	t.Run("int8", func(t *testing.T) { testKeys(t, rapid.Int8()) })
	t.Run("bool", func(t *testing.T) { testKeys(t, rapid.Bool()) })
	t.Run("float", func(t *testing.T) {
		testKeys(t, rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, math.Inf(1), math.Inf(-1), math.NaN()})))
	})
	t.Run("duration", func(t *testing.T) {
		testKeys(t, rapid.Map(rapid.Int64(), func(n int64) time.Duration { return time.Duration(n) }))
	})
	t.Run("bytes", func(t *testing.T) {
		testKeys(t, rapid.Map(rapid.Byte(), func(b byte) [5]byte { return [5]byte{b, 1, b} }))
	})
	t.Run("array", func(t *testing.T) {
		testKeys(t, rapid.Map(words, func(w string) [20]string { return [20]string{3: w} }))
	})
	t.Run("struct", func(t *testing.T) {
		testKeys(t, rapid.Custom(func(t *rapid.T) (p place) {
			p.Country, p.Zip, p.Hours[1] = words.Draw(t, "country"), rapid.Int32().Draw(t, "zip"), rapid.Uint8().Draw(t, "hour")
			p.At.Y = rapid.Float64().Draw(t, "y")
			return p
		}))
	})
}

func testKeys[K comparable](t *testing.T, keys *rapid.Generator[K]) {
	own, err := codec.For[K]()
	if err != nil {
		t.Fatal(err)
	}
	hash, err := keyhash.For[K]()
	if err != nil {
		t.Fatal(err)
	}
	show, err := codec.NewJSON(own.Schema(), codec.JSONPlain)
	if err != nil {
		t.Fatal(err)
	}
	k := newKeyType(own.Schema())
	rapid.Check(t, func(t *rapid.T) {
		a, b := keys.Draw(t, "a"), keys.Draw(t, "b")
		s, err := newSpan(k, own.Append(nil, &a), own.Append(nil, &b))
		if err != nil {
			t.Fatal(err)
		}
		one := keys.Draw(t, "one")
		if in, err := s.has(own.Append(nil, &one)); err != nil || in != (natural(one, a) >= 0 && natural(one, b) < 0) {
			t.Fatalf("%v is in the range from %v to %v: %t, %v", one, a, b, in, err)
		}
		v := keys.Draw(t, "key")
		stored := own.Append(nil, &v)
		if got, ok := k.hashOf(stored); !ok || got != hash(v) {
			t.Fatalf("%v has the hash %x, %t; want %x", v, got, ok, hash(v))
		}
		text, _, err := show.Append(nil, stored)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := k.encode(text); err != nil || !bytes.Equal(got, stored) {
			t.Fatalf("%s is %x, %v; want %x", text, got, err, stored)
		}
		if got, err := k.encodeWord(string(text)); err != nil || !bytes.Equal(got, stored) {
			t.Fatalf("typed, %s is %x, %v; want %x", text, got, err, stored)
		}
	})
}

// natural compares two keys as people would.
func natural(a, b any) int {
	v, w := reflect.ValueOf(a), reflect.ValueOf(b)
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if c := natural(v.Field(i).Interface(), w.Field(i).Interface()); c != 0 {
				return c
			}
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			if c := natural(v.Index(i).Interface(), w.Index(i).Interface()); c != 0 {
				return c
			}
		}
	case v.Kind() == reflect.String:
		return strings.Compare(v.String(), w.String())
	case v.Kind() == reflect.Bool:
		return strings.Compare(fmt.Sprint(a), fmt.Sprint(b))
	case v.CanInt():
		return cmp.Compare(v.Int(), w.Int())
	case v.CanUint():
		return cmp.Compare(v.Uint(), w.Uint())
	case v.CanFloat():
		return cmp.Compare(v.Float(), w.Float())
	}
	return 0
}

// TestOtherKeys: keys of another type are refused, with what is wanted.
func TestOtherKeys(t *testing.T) {
	number, shop := newKeyType(codec.Schema{Kind: codec.KindInt8}), newKeyType(codec.Schema{Kind: codec.KindStruct, Fields: []codec.SchemaField{
		{Name: "id", Type: codec.Schema{Kind: codec.KindUint16}}, {Name: "day", Type: codec.Schema{Kind: codec.KindString}}}})
	for _, c := range []struct {
		k          *keyType
		text, want string
	}{
		{number, `"7"`, "not a int8"}, {number, `300`, "not a int8"}, {number, `1.5`, "not a int8"}, {number, `1 2`, "more than one value"}, {number, `x`, "not valid JSON"},
		{shop, `7`, "an object with fields {id uint16, day string}"}, {shop, `{"id":1}`, `no field "day"`}, {shop, `{"id":-1,"day":""}`, `field "id"`},
		{shop, `{"id":1,"day":"","more":1}`, "3 fields"},
		{newKeyType(codec.Schema{Kind: codec.KindCustom, Name: "uuid.UUID"}), `""`, "custom encoding"},
	} {
		if got, err := c.k.encode([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s as %s: %x, %v; want %q", c.text, c.k.schema, got, err, c.want)
		}
	}
}

// TestChoose finds states by all that they go by.
func TestChoose(t *testing.T) {
	all := []Name{{"a1", "sums", "sum", ""}, {"a1", "sums", "last", ""}, {"a2", "visits", "value", ""}, {"a3", "other", "last", ""},
		{"a4", "GroupAggregate", "extremes", "group"}, {"a4", "GroupAggregate", "running", "group"}}
	for name, want := range map[string]int{"a1/sum": 0, "sums/last": 1, "a2": 2, "visits": 2, "value": 2, "sum": 0, "sums": -1, "last": -1, "none": -1,
		"group": 5, "GroupAggregate": 5, "group/extremes": 4, "": -1} {
		if i, err := Choose(all, name); (err != nil) != (want < 0) || err == nil && i != want {
			t.Errorf("%s is state %d, %v; want %d", name, i, err, want)
		}
	}
}
