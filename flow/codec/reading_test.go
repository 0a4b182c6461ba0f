package codec_test

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/flow/codec"
)

type (
	oldItem struct {
		Gone string
		SKU  string
		N    int8
	}
	newItem struct {
		N     int32
		Fresh []string
		SKU   string
	}
	oldDoc struct {
		ID    uint32
		Title string
		Items []oldItem
		Old   map[string]oldItem
		Next  *oldDoc
		Ratio float32
		Since time.Time
	}
	newDoc struct {
		Ratio   float64
		Next    *newDoc
		Items   []newItem
		Heading *string `msgpack:",alias:Title"`
		ID      int64
		Since   time.Time
		Old     map[string]newItem
	}
)

func TestReadingFindsFieldsByName(t *testing.T) {
	oldC, newC := must[oldDoc](t), must[newDoc](t)
	at := time.Date(2026, 3, 1, 2, 3, 4, 5, time.UTC)
	v := oldDoc{ID: 1 << 31, Title: "a", Items: []oldItem{{"x", "s1", -3}}, Old: map[string]oldItem{"k": {"y", "s2", 4}},
		Next: &oldDoc{ID: 7, Title: "b", Since: at}, Ratio: 0.5, Since: at}
	a, b := "a", "b"
	want := newDoc{Ratio: 0.5, Items: []newItem{{N: -3, SKU: "s1"}}, Heading: &a, ID: 1 << 31, Since: at,
		Old: map[string]newItem{"k": {N: 4, SKU: "s2"}}, Next: &newDoc{ID: 7, Heading: &b, Since: at}}

	// The schema makes its way through both of the forms in which it is stored.
	schema := oldC.Schema()
	packed, err := msgpack.Marshal(schema)
	if err != nil {
		t.Fatal(err)
	}
	var stored codec.Schema
	if err := msgpack.Unmarshal(packed, &stored); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(stored)
	if err != nil {
		t.Fatal(err)
	}
	stored = codec.Schema{}
	if err := json.Unmarshal(text, &stored); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(schema, stored) {
		t.Fatalf("stored and read: %v, was %v", stored, schema)
	}

	reading, err := newC.Reading(stored)
	if err != nil {
		t.Fatal(err)
	}
	for _, src := range [][]byte{oldC.Append(nil, &v), oldC.AppendNamed(nil, &v)} {
		got := newDoc{Items: []newItem{{Fresh: []string{"stale"}}}, Heading: &b}
		rest, err := reading.Decode(src, &got)
		if err != nil || len(rest) != 0 {
			t.Fatalf("rest %d, error %v", len(rest), err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		// What it writes is the new form.
		var again newDoc
		if _, err := newC.Decode(reading.Append(nil, &got), &again); err != nil || !reflect.DeepEqual(again, want) {
			t.Errorf("written anew: %+v, error %v", again, err)
		}
	}
	if _, err := newC.Decode(oldC.Append(nil, &v), new(newDoc)); err == nil {
		t.Error("the plain codec read the old array form")
	}
}

func TestReadingRefusesWhatWouldNotFit(t *testing.T) {
	type a struct{ F int64 }
	type b struct{ F int32 }
	type c struct{ F *int64 }
	type d struct{ F string }
	type e struct{ F [3]int64 }
	type f struct{ F []int64 }
	type g struct{ F uint64 }
	type h struct{ F float64 }
	check := func(name string, err error, want string) {
		t.Helper()
		got := ""
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
	_, err := must[b](t).Reading(must[a](t).Schema())
	check("narrower", err, "flow/codec: type codec_test.b cannot read the stored data: field F: int64 → int32: "+
		"large numbers would not fit; change the field back to its old type, or rename it to discard its stored values")
	for _, bad := range []func() error{
		func() error { _, err := must[a](t).Reading(must[c](t).Schema()); return err },
		func() error { _, err := must[a](t).Reading(must[d](t).Schema()); return err },
		func() error { _, err := must[d](t).Reading(must[a](t).Schema()); return err },
		func() error { _, err := must[e](t).Reading(must[f](t).Schema()); return err },
		func() error { _, err := must[a](t).Reading(must[g](t).Schema()); return err },
		func() error { _, err := must[g](t).Reading(must[a](t).Schema()); return err },
		func() error { _, err := must[h](t).Reading(must[a](t).Schema()); return err },
		func() error { _, err := must[a](t).Reading(must[h](t).Schema()); return err },
		func() error { _, err := must[a](t).Reading(codec.Schema{Kind: codec.KindRef, Up: 3}); return err },
		func() error { _, err := must[f](t).Reading(codec.Schema{Kind: codec.KindSlice}); return err },
		func() error {
			_, err := must[[]int](t).Reading(codec.Schema{Kind: codec.KindSlice})
			return err
		},
		func() error {
			_, err := must[a](t).Reading(codec.Schema{Kind: codec.KindStruct, Fields: []codec.SchemaField{
				{Name: "F", Type: codec.Schema{Kind: codec.KindRef, Up: 1}}}})
			return err
		},
	} {
		if err := bad(); err == nil {
			t.Error("a schema that does not fit was accepted")
		} else {
			t.Log(err)
		}
	}
	for _, good := range []func() error{
		func() error { _, err := must[c](t).Reading(must[a](t).Schema()); return err },
		func() error { _, err := must[a](t).Reading(must[b](t).Schema()); return err },
		func() error { _, err := must[h](t).Reading(must[b](t).Schema()); return err },
		func() error { _, err := must[f](t).Reading(must[e](t).Schema()); return err },
	} {
		check("wider", good(), "")
	}
}

// TestRenamedFields: a field that is gone while another is new may have been renamed. What was in it
// is not lost without a word.
func TestRenamedFields(t *testing.T) {
	type was struct {
		Sum  int64
		Note string
	}
	type in struct{ Parts []was }
	for name, c := range map[string]struct {
		read func(codec.Schema) error
		want string
	}{
		"removed": {readAs[struct{ Sum int64 }](t), ""},
		"added": {readAs[struct {
			Sum, More int64
			Note      string
		}](t), ""},
		"unlike": {readAs[struct {
			Sum int64
			At  time.Time
		}](t), ""},
		"renamed": {readAs[struct {
			Total int64
			Note  string
		}](t), "field Sum: int64 → nothing: it was removed, and Total was added"},
		"and wider": {readAs[struct {
			Total float64
			Note  string
		}](t), "Total was added"},
		"to one of two": {readAs[struct {
			A, B int64
			Note string
		}](t), "A or B was added"},
		"moved into another": {readAs[struct {
			Note string
			In   *struct{ Sum int64 }
		}](t), "seems to have moved, because In was added"},
		"by alias": {readAs[struct {
			Total int64 `msgpack:",alias:Sum"`
			Note  string
		}](t), ""},
		"another one": {readAs[struct {
			Total int64 `msgpack:",default:"`
			Note  string
		}](t), ""},
	} {
		err := c.read(must[was](t).Schema())
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	type key struct{ ID int }
	type longer struct {
		ID   int
		From string
	}
	type told struct {
		ID   int
		From string `msgpack:",default:web"`
	}
	if err := readAs[map[longer]was](t)(must[map[key]was](t).Schema()); err == nil || !strings.Contains(err.Error(), "field [key].From: nothing → string: it was added to a key") {
		t.Errorf("in a key: %v", err)
	}
	if err := readAs[map[told]was](t)(must[map[key]was](t).Schema()); err != nil {
		t.Error(err)
	}
	type flat struct {
		Parts []was
		Sum   int64
	}
	type deep struct {
		Parts []was
		Was   was
	}
	if err := readAs[flat](t)(must[deep](t).Schema()); err == nil || !strings.Contains(err.Error(), "field Was: ") {
		t.Errorf("moved out: %v", err)
	}
	err := readAs[struct {
		Parts []struct {
			Total int64
			Note  string
		}
	}](t)(must[in](t).Schema())
	if err == nil || !strings.Contains(err.Error(), "field Parts[].Sum") || !strings.Contains(err.Error(), "alias:Sum") {
		t.Errorf("within: %v", err)
	}
}

func readAs[T any](t *testing.T) func(codec.Schema) error {
	return func(s codec.Schema) error { _, err := must[T](t).Reading(s); return err }
}

// texted writes itself.
type texted[T any] struct{ N int }

func (o texted[T]) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(o.N), 10), nil }
func (o *texted[T]) UnmarshalText(b []byte) (err error) {
	o.N, err = strconv.Atoi(string(b))
	return err
}

// TestLocalTypes: the compiler numbers types that are declared in functions, and another one of
// them changes the number.
func TestLocalTypes(t *testing.T) {
	one := func() codec.Schema {
		type item struct{ X int }
		return must[texted[item]](t).Schema()
	}()
	type unrelated struct{}
	type item struct{ X int }
	two := must[texted[item]](t)
	if one.Name == two.Schema().Name {
		t.Fatalf("both are %s: what is this test for?", one.Name)
	}
	if _, err := two.Reading(one); err != nil || !two.Schema().Same(one) {
		t.Errorf("%s does not read %s: %v", two.Schema().Name, one.Name, err)
	}
	if _, err := must[texted[unrelated]](t).Reading(one); err == nil {
		t.Error("another type reads it")
	}
}
