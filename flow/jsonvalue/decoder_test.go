package jsonvalue

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	goccy "github.com/goccy/go-json"
)

type point struct{ X, Y int8 }

type inner struct {
	Name  string `json:"name"`
	Point *point
}

// upper reads itself from a text.
type upper string

func (u *upper) UnmarshalText(b []byte) error { *u = upper(strings.ToUpper(string(b))); return nil }

type word string

type everything struct {
	inner
	S    string            `json:"s"`
	I    int               `json:"i,omitempty"`
	I32  int32             `json:"i32"`
	U    uint8             `json:"u"`
	U64  uint64            `json:"u64"`
	F    float64           `json:"f"`
	F32  float32           `json:"f32"`
	B    bool              `json:"b"`
	T    time.Time         `json:"t"`
	P    *string           `json:"p"`
	Up   upper             `json:"up"`
	L    []string          `json:"l"`
	M    map[string]any    `json:"m"`
	N    json.Number       `json:"n"`
	Raw  json.RawMessage   `json:"raw"`
	In   struct{ X uint8 } `json:"in"`
	Next *everything       `json:"next"`
	Ps   []*point          `json:"ps"`
	Ins  [][]inner         `json:"ins"`
	Any  []any             `json:"any"`
	Data []byte            `json:"data"`
	Ms   map[string]string `json:"ms"`
	Mi   map[word]inner    `json:"mi"`
	Mp   map[string]*point `json:"mp"`
	Gone string            `json:"-"`
}

var seeds = []string{
	`{"s":"a\n\u00e9\ud83d\ude00","i":-1,"f":1e3,"b":true,"l":["x","y"],"m":{"k":1},"in":{"x":255},"t":"2026-01-02T03:04:05Z"}`,
	`{"name":"n","Point":{"X":-128,"Y":127},"p":"","up":"abc","next":{"s":"t"},"n":1.50,"raw":{"a": [1]}}`,
	`{"S":"x","I":null,"b":null,"l":null,"in":null,"t":null,"p":null,"up":null,"next":null}`,
	` { "s" : "\ud800" , "unknown" : [ { "a" : "\"" , "b" : -0.5e+3 } , [ ] , { } , true , null ] , "i" : 5 } `,
	`{"f":0.1,"f32":3.4e38,"u64":9999999999999999999,"i":-9223372036854775808,"i32":-2147483648}`,
	`{"u64":18446744073709551615,"u":255}`, `{"i":9223372036854775808}`, `{"i32":2147483648}`, `{"u":256}`, `{"u":-1}`, `{"Point":{"X":128}}`,
	"{\"s\":\"\xff\"}", "{\"s\":\"eight by\x01\"}", `{"s":"\x"}`, `{"s":"\`, `{"s":"\u12"}`, `{"s":"\ud83d\u0041"}`, `{"s":"日本語のとても長い文字列"}`,
	`{"t":"2026-02-28T23:59:59.123456789Z","f":-0}`, `{"t":"2026-02-29T00:00:00Z"}`, `{"t":"2026-01-31T00:00:00.5+01:00"}`, `{"t":"2026-01-02T03:04:05.Z"}`, `{"t":"2026-01-02T03:04:60Z"}`,
	`{"t":"2026-00-02T03:04:05Z"}`, `{"t":"2026-01-00T03:04:05Z"}`, `{"t":"x026-01-02T03:04:05Z"}`, `{"t":"2026-01-02T03:04:05.1234567890Z"}`,
	`{"f":-123456.789}`, `{"f":9007199254740993}`, `{"f":0.000000000000000001}`, `{"f":123456789012345678901234567890}`, `{"f":1.5E3}`, `{"f":-}`,
	`{"i":1.0}`, `{"i":01}`, `{"i":-}`, `{"f":01}`, `{"f":1.}`, `{"f":1e999}`, `{"l":[1]}`, `{"x":[1,]}`, `{"x":{"a"}}`, `{"x":"\x"}`, `{"x":1e}`,
	`{"s":"a","s":"b"}`, `{"s":"a","S":"b"}`, `{"\u0073":"a"}`, `{"ſ":"long s"}`, `{"t":"yesterday"}`, `{"b":tru}`, `{"b":1}`,
	`{"l":["a\n","","b"],"ps":[{"X":1},null,{"Y":2}],"ins":[[],null,[{"name":"x"},{"name":"y","Point":{"X":3}}]],"any":[1,"x"],"data":"aGVsbG8="}`,
	`{"l":[],"ps":[ ],"ins":[[[]]]}`, `{"l":["a" "b"]}`, `{"l":["a",]}`, `{"l":["a"`, `{"l":{}}`, `{"l":["a",null]}`, `{"data":[1,2]}`, `{"ps":[{"X":1000}]}`,
	`{"m":{"a":[1,{"b":null,"c":"x\n"},[],{}],"a":-0.5e1,"":true},"ms":{"k":"v","n":null,"k":"w"},"mi":{"i":{"name":"x","Point":{"X":1}},"n":null},"mp":{"p":{"Y":2},"q":null}}`,
	`{"ms":{"k":1}}`, `{"ms":null,"mi":[],"any":null}`, `{"ms":{}}`, `{"m":{"a":1e999}}`, `{"m":{"a" 1}}`, `{"m":{"a":tru}}`, `{"data":"a"}`, `{"data":""}`, `{"raw":null,"n":"1"}`, `{"n":"x"}`, `{"raw":[1 ,2],"n":-0}`,
	`null`, `[]`, `{}`, `{}x`, `{"s":"a"`, `{"s":"a",}`, `{"s" "a"}`, `{,}`, ``, `"`,
}

// check compares a decoder's result with that of encoding/json. It reports whether the reader was
// sure of its own.
func check[T any](t *testing.T, d *Decoder, in string) (sure bool) {
	t.Helper()
	var want, got T
	wantErr := json.Unmarshal([]byte(in), &want)
	data := []byte(in)
	if d.root != nil {
		var v T
		if sure = d.r.read(d.root, data, unsafe.Pointer(&v)); sure && wantErr != nil {
			t.Fatalf("%q is accepted as %+v; encoding/json: %v", in, v, wantErr)
		}
	}
	err := d.Decode(data, &got)
	if string(data) != in {
		t.Fatalf("%q was written to: %q", in, data)
	}
	clear(data)
	if (err == nil) != (wantErr == nil) || err != nil && err.Error() != wantErr.Error() {
		t.Fatalf("%q has error %v, want %v", in, err, wantErr)
	}
	if err == nil && !reflect.DeepEqual(got, want) {
		t.Fatalf("%q is\n%+v, want\n%+v", in, got, want)
	}
	return sure
}

func TestDecode(t *testing.T) {
	d := New(reflect.TypeFor[everything]())
	for round := range 2 { // the second knows the keys
		for i, in := range seeds {
			if sure := check[everything](t, d, in); i < 5 && !sure {
				t.Errorf("round %d: the reader gives up on %s", round, in)
			}
		}
	}
}

// TestNumbers: numbers of any length, wherever they stand and whatever follows.
func TestNumbers(t *testing.T) {
	d := New(reflect.TypeFor[everything]())
	for _, field := range []string{"i", "i32", "u", "u64", "f", "n", "s", "unknown"} {
		for _, n := range []string{"0", "00", "01", "7", "-7", "-", "127", "128", "255", "256", "1234567", "12345678", "123456789", "1234567890123456789", "2147483648"} {
			for _, rest := range []string{"}", `,"s":"x"}`, ` , "s":"x"}`, "\n}", ".5}", ".}", "e1}", "x}", "]", ",}", "", `,"unknown":123,"i32":5,"i":6}`} {
				check[everything](t, d, `{"`+field+`":`+n+rest)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, s := range seeds {
		f.Add(s, s)
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		d := New(reflect.TypeFor[everything]())
		check[everything](t, d, first)
		check[everything](t, d, second)
	})
}

type embeds struct{ *point }
type clash struct {
	point
	X int
}
type quoted struct {
	N int `json:",string"`
}
type shouts struct {
	A upper
	B *upper
}
type nest []nest
type list struct {
	V    int
	Next *list
}

// TestTypes: each type is read as by encoding/json, whoever reads it.
func TestTypes(t *testing.T) {
	const object = `{"X":1,"Y":2,"N":"3","A":"a","B":"b","V":4,"Next":{"V":5,"Next":{"V":6}}}`
	for _, in := range []string{object, `null`, `"text"`, `12`, `[1,2]`, `true`} {
		check[embeds](t, New(reflect.TypeFor[embeds]()), in)
		check[clash](t, New(reflect.TypeFor[clash]()), in)
		check[quoted](t, New(reflect.TypeFor[quoted]()), in)
		check[shouts](t, New(reflect.TypeFor[shouts]()), in)
		check[list](t, New(reflect.TypeFor[list]()), in)
		check[*point](t, New(reflect.TypeFor[*point]()), in)
		check[**point](t, New(reflect.TypeFor[**point]()), in)
		check[map[string]any](t, New(reflect.TypeFor[map[string]any]()), in)
		check[any](t, New(reflect.TypeFor[any]()), in)
		check[string](t, New(reflect.TypeFor[string]()), in)
		check[int](t, New(reflect.TypeFor[int]()), in)
		check[nest](t, New(reflect.TypeFor[nest]()), in)
		check[[]list](t, New(reflect.TypeFor[[]list]()), in)
		check[[]int](t, New(reflect.TypeFor[[]int]()), in)
		check[map[string]string](t, New(reflect.TypeFor[map[string]string]()), in)
		check[map[upper]int](t, New(reflect.TypeFor[map[upper]int]()), in)
		check[map[string]map[string][]list](t, New(reflect.TypeFor[map[string]map[string][]list]()), in)
		check[time.Time](t, New(reflect.TypeFor[time.Time]()), in)
	}
}

// TestTimes: times are read by the function that was given, wherever they stand, and what it refuses by encoding/json.
func TestTimes(t *testing.T) {
	type event struct {
		At   time.Time
		Till *time.Time
		All  []time.Time
	}
	d := New(reflect.TypeFor[event]())
	d.Times(func(s string) (time.Time, bool) {
		v, err := time.Parse(time.DateTime, s)
		return v, err == nil
	})
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var v event
	if err := d.Decode([]byte(`{"At":"2026-01-02 03:04:05","\u0054ill":"2026-01-02 03:04:05","All":["2026-01-02 03:04:05","2026-01-02T03:04:05Z"]}`), &v); err != nil {
		t.Fatal(err)
	}
	if want := (event{at, &at, []time.Time{at, at}}); !reflect.DeepEqual(v, want) {
		t.Errorf("got %v", v)
	}
	if err := d.Decode([]byte(`{"At":"noon"}`), &event{}); err == nil || d.Text() {
		t.Errorf("noon: %v", err)
	}
}

// TestKnownOnly refuses keys without a field wherever they stand, as encoding/json does.
func TestKnownOnly(t *testing.T) {
	type inner struct{ A int }
	type outer struct {
		B  int
		In inner
		M  map[string]inner
		L  []inner
	}
	d := New(reflect.TypeFor[outer]())
	d.KnownOnly()
	for text, want := range map[string]string{
		`{"B":1,"In":{"A":2},"M":{"any":{"A":3}},"L":[{"A":4}]}`: "",
		`{"B":1,"C":2}`:             `json: unknown field "C"`,
		`{"In":{"B":1}}`:            `json: unknown field "B"`,
		`{"M":{"x":{"A":3,"D":1}}}`: `json: unknown field "D"`,
		`{"L":[{"A":4},{"E":4}]}`:   `json: unknown field "E"`,
		`{"B":1} x`:                 "unexpected data after the value",
		`{"B":`:                     "unexpected end of JSON input",
	} {
		got := ""
		if err := d.Decode([]byte(text), &outer{}); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// TestMemory: all strings of a value are one allocation, and numbers are none.
func TestMemory(t *testing.T) {
	type row struct {
		A, B, C string
		N       int
		F       float64
		T       time.Time
	}
	d := New(reflect.TypeFor[row]())
	for in, want := range map[string]float64{
		`{"A":"one","N":5,"B":"two \"three\"","F":2.5,"other":[1,{"x":"y"}],"C":"four","T":"2026-01-02T03:04:05Z"}`: 1,
		`{"N":5,"F":2.5}`: 0,
	} {
		data := []byte(in)
		var v row
		if n := testing.AllocsPerRun(100, func() {
			v = row{}
			if err := d.Decode(data, &v); err != nil {
				t.Fatal(err)
			}
		}); n != want {
			t.Errorf("%s takes %v allocations, want %v", in, n, want)
		}
	}
}

// BenchmarkDecode reads a record with a field that its type lacks, and one with lists, beside
// encoding/json and goccy/go-json.
func BenchmarkDecode(b *testing.B) {
	type click struct {
		User    string    `json:"user"`
		Page    string    `json:"page"`
		Time    time.Time `json:"time"`
		Seconds float64   `json:"seconds"`
		Mobile  bool      `json:"mobile"`
	}
	type item struct {
		Name  string  `json:"name"`
		Count int     `json:"count"`
		Price float64 `json:"price"`
	}
	type order struct {
		ID    int64    `json:"id"`
		Tags  []string `json:"tags"`
		Items []item   `json:"items"`
	}
	decoding[click](b, "click", `{"user":"somebody","page":"https://example.org/shop/items/1234?from=mail","time":"2026-01-02T03:04:05.678Z","session":123456,"seconds":12.75,"mobile":true}`)
	decoding[order](b, "order", `{"id":1234567,"tags":["new","gift"],"items":[{"name":"a box of pencils","count":2,"price":3.99},{"name":"paper","count":500,"price":0.02}]}`)
}

func decoding[T any](b *testing.B, name, in string) {
	data := []byte(in)
	for _, way := range []struct {
		name   string
		decode func([]byte, any) error
	}{{"weir", New(reflect.TypeFor[T]()).Decode}, {"goccy", goccy.Unmarshal}, {"encoding-json", json.Unmarshal}} {
		b.Run(name+"/"+way.name, func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			var v, zero T
			for b.Loop() {
				v = zero
				if err := way.decode(data, &v); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkDynamic reads what has no fixed shape.
func BenchmarkDynamic(b *testing.B) {
	type event struct {
		Name       string            `json:"name"`
		Labels     map[string]string `json:"labels"`
		Properties map[string]any    `json:"properties"`
	}
	decoding[event](b, "event", `{"name":"signup","labels":{"country":"de","plan":"free"},"properties":{"age":31,"tags":["a","b"],"from":{"campaign":"spring","ad":17}}}`)
}
