package packed

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/internal/base/invariants"
)

// rounded loses its last digit in its custom encoding, which shows whether that encoding was used.
type rounded int32

func (r rounded) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, int64(r/10), 10), nil }

func (r *rounded) UnmarshalText(b []byte) error {
	n, err := strconv.Atoi(string(b))
	*r = rounded(n * 10)
	return err
}

type Embedded struct {
	I8  int8
	U16 uint16
}

type mixed struct {
	Embedded
	ID      int32
	Name    string
	Flag    bool
	Omitted int64 `msgpack:"-"`
	Custom  rounded
	Nested  struct {
		F32  float32
		F64  float64
		U64  uint64
		Wait time.Duration
	}
	Pointer *int16
	Bytes   []byte
	Array   [2]uint32
	Map     map[int8]string
}

type failer interface{ Fatal(...any) }

func typeOf[T any](t failer) *codec.Type {
	typ, err := codec.Of(reflect.TypeFor[T]())
	if err != nil {
		t.Fatal(err)
	}
	return typ
}

func hashesOf[T any, K comparable](t failer, values []T, key func(T) K) []flow.Hash {
	hash, err := keyhash.Columns(key)
	if err != nil {
		t.Fatal(err)
	}
	return hash(values, nil)
}

// roundTrip checks that a packed batch decodes to the same records as msgpack does, and returns its encoding.
func roundTrip[T any](t failer, in *flow.Batch[T]) []byte {
	typ := typeOf[T](t)
	rows := flow.RowsOf(in)
	want := flow.Batch[T]{Times: in.Times, Hashes: in.Hashes}
	if _, err := typ.DecodeValues(typ.AppendValues(nil, rows.Values.Data, in.Len()), &flow.RowsOf(&want).Values); err != nil {
		t.Fatal(err)
	}
	data := Of(typ).Append(nil, rows)
	frame := bytes.Clone(data)
	got := flow.Batch[T]{Values: slices.Clone(in.Values)[:0]} // A recycled batch has stale values.
	err := Of(typ).Decode(frame, flow.RowsOf(&got), maxMemory)
	clear(frame)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatal("decoded", got, "with the error", err, "but want", want)
	}
	return data
}

func TestEqualsMsgpack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := &flow.Batch[mixed]{Values: rapid.SliceOfN(rapid.Make[mixed](), minRecords, 40).Draw(t, "records")}
		if rapid.Bool().Draw(t, "timed") {
			b.Times = rapid.SliceOfN(rapid.Make[flow.Time](), b.Len(), b.Len()).Draw(t, "times")
		}
		bare := len(roundTrip(t, b))
		for _, hashes := range [][]flow.Hash{
			hashesOf(t, b.Values, func(m mixed) int32 { return m.ID }),
			hashesOf(t, b.Values, func(m mixed) string { return m.Name }),
		} {
			b.Hashes = hashes
			if n := len(roundTrip(t, b)); n != bare {
				t.Fatalf("the hashes of a field took %d bytes", n-bare)
			}
			b.Hashes[b.Len()-1]++
			roundTrip(t, b)
		}
		b.Hashes = hashesOf(t, b.Values, func(m mixed) int64 { return m.Omitted })
		roundTrip(t, b)
		b.Hashes = hashesOf(t, b.Values, func(m mixed) rounded { return m.Custom })
		data := roundTrip(t, b)
		cut := rapid.IntRange(0, len(data)-1).Draw(t, "cut")
		if Of(typeOf[mixed](t)).Decode(data[:cut], new(flow.Rows), maxMemory) == nil {
			t.Fatal("a truncated batch was accepted")
		}
	})
}

func TestEveryWidth(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := rapid.Uint64().Draw(t, "base")
		random := append(rapid.SliceOfN(rapid.Uint64(), 2, 130).Draw(t, "values"), 0, math.MaxUint64)
		for shift := range 65 {
			var unsigned flow.Batch[uint64]
			var signed flow.Batch[int64]
			for _, v := range random {
				unsigned.Values = append(unsigned.Values, base+v<<shift>>shift)
				signed.Values = append(signed.Values, int64(v<<shift)>>shift)
			}
			roundTrip(t, &unsigned)
			roundTrip(t, &signed)
		}
	})
}

func TestOtherRecordTypes(t *testing.T) {
	roundTrip(t, &flow.Batch[struct{}]{Values: make([]struct{}, 4), Times: []flow.Time{flow.MinTime, 0, 1, flow.MaxTime}})
	roundTrip(t, &flow.Batch[rounded]{Values: []rounded{11, 22, 33, 44}})
	roundTrip(t, &flow.Batch[*Embedded]{Values: []*Embedded{nil, {1, 2}, nil, {}}})
	roundTrip(t, &flow.Batch[time.Time]{Values: []time.Time{{}, time.Unix(1, 2), time.Unix(-1, 0), time.Now()}})
}

type sharedRow struct{ Key, Row string }

func (sharedRow) SharesStrings() {}

func TestSharedStrings(t *testing.T) {
	b := &flow.Batch[sharedRow]{Values: slices.Repeat([]sharedRow{{"key", "row"}, {"", "other"}}, 100)}
	data := roundTrip(t, b)
	c := Of(typeOf[sharedRow](t))
	allocations := testing.AllocsPerRun(20, func() {
		b.Reset()
		if err := c.Decode(data, flow.RowsOf(b), maxMemory); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 2 && !invariants.Race {
		t.Errorf("%v allocations, want one for each column", allocations)
	}
}

type event struct {
	Key         uint64
	Value, Time int64
}

func keyedEvents(t failer) *flow.Batch[event] {
	b := new(flow.Batch[event])
	for i := range int64(1024) {
		b.Values = append(b.Values, event{uint64(keyhash.OfWord(uint64(i))) % 100_000, 1 + i%8, 1e9 + 4*i})
	}
	b.Hashes = hashesOf(t, b.Values, func(e event) uint64 { return e.Key })
	return b
}

func TestSize(t *testing.T) {
	if n := len(roundTrip(t, keyedEvents(t))); n > 4*1024+20 {
		t.Errorf("1024 events with 32 varying bits each take %d bytes", n)
	}
}

func TestCorrupt(t *testing.T) {
	c := Of(typeOf[struct {
		Flag bool
		Name string
		List []int8
	}](t))
	for data, want := range map[string]string{
		"\x00\x00":                         "0 records",
		"\xff\xff\xff\x7f\x00":             "268435455 records",
		"\x01\x0a":                         "the key is column 3 of 3",
		"\x01\x00\x00\x39":                 "invalid width of 57 bits",
		"\x01\x00\x04\x00":                 "neither 0 nor 1",
		"\x01\x00\x00\x00\x01\x00":         "column 1: the data is truncated",
		"\x01\x08\x00\x00\x00\x00\xc0":     "column 2 cannot be a key",
		"\x01\x00\x00\x00\x00\x00\xc0\x00": "1 trailing bytes",
	} {
		if err := c.Decode([]byte(data), new(flow.Rows), maxMemory); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", data, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for seed := range 4 {
		b := &flow.Batch[mixed]{Values: rapid.SliceOfN(rapid.Make[mixed](), 4, 4).Example(seed), Times: []flow.Time{1, 2, 3, 9}}
		b.Hashes = hashesOf(f, b.Values, func(m mixed) int32 { return m.ID + int32(seed%2) })
		f.Add(roundTrip(f, b))
	}
	c := Of(typeOf[mixed](f))
	f.Fuzz(func(t *testing.T, data []byte) {
		var b, again flow.Rows
		if c.Decode(data, &b, 1<<16) != nil || !c.Accepts(b.Values.Len) {
			return
		}
		err := c.Decode(c.Append(nil, &b), &again, 1<<16)
		if err != nil || again.Values.Len != b.Values.Len || !slices.Equal(again.Times, b.Times) || !slices.Equal(again.Hashes, b.Hashes) {
			t.Fatalf("an accepted batch does not survive another round trip: %v", err)
		}
	})
}

func BenchmarkRoundTrip(b *testing.B) {
	in := keyedEvents(b)
	c := Of(typeOf[event](b))
	var data []byte
	var out flow.Rows
	for b.Loop() {
		data = c.Append(data[:0], flow.RowsOf(in))
		out.Truncate()
		if err := c.Decode(data, &out, maxMemory); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*in.Len()), "ns/record")
}
