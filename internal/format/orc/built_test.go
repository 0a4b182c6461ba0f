package orc

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/andybalholm/brotli"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weirflow/weir/table"
)

// message encodes pairs of a field number and a value.
func message(pairs ...any) (b []byte) {
	for pair := range slices.Chunk(pairs, 2) {
		number := protowire.Number(pair[0].(int))
		switch v := pair[1].(type) {
		case int:
			b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), uint64(v))
		case float64:
			b = protowire.AppendFixed64(protowire.AppendTag(b, number, protowire.Fixed64Type), math.Float64bits(v))
		case string:
			b = protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), v)
		case []byte:
			b = protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), v)
		}
	}
	return b
}

// built is a file of one stripe, for what pyarrow does not write. By default every byte is a compression chunk of its
// own, so that each value spans chunks.
type built struct {
	rows               int
	columns            []builtColumn
	zone               string
	codec              codec
	compress           func([]byte) []byte
	footer, postscript []byte // additional fields
}

type builtColumn struct {
	kind              kind
	typ               []byte // additional fields
	encoding, entries int
	streams           streams
}

type streams map[int][]byte

func (f built) chunks(b []byte) (out []byte) {
	if f.compress != nil {
		b = f.compress(b)
		return append(binary.LittleEndian.AppendUint32(nil, uint32(2*len(b)))[:3], b...)
	}
	for _, c := range b {
		out = append(out, 3, 0, 0, c)
	}
	return out
}

func (f built) bytes() []byte {
	out, stripe, footer := []byte(Magic), message(3, f.zone), message(6, f.rows)
	for id, c := range f.columns {
		for _, kind := range slices.Sorted(maps.Keys(c.streams)) {
			data := f.chunks(c.streams[kind])
			out, stripe = append(out, data...), append(stripe, message(1, message(1, kind, 2, id, 3, len(data)))...)
		}
		stripe = append(stripe, message(2, message(1, c.encoding, 2, c.entries))...)
		footer = append(footer, message(4, append(message(1, int(c.kind)), c.typ...))...)
	}
	stripe = f.chunks(stripe)
	footer = f.chunks(slices.Concat(footer, message(3, message(1, len(Magic), 3, len(out)-len(Magic), 4, len(stripe), 5, f.rows)), f.footer))
	postscript := append(message(1, len(footer), 2, int(cmp.Or(f.codec, zlibCodec)), 6, 9, 8000, Magic), f.postscript...)
	return slices.Concat(out, stripe, footer, postscript, []byte{byte(len(postscript))})
}

// unsigned and signed encode literals of version 1.
func unsigned(values ...int64) []byte {
	b := []byte{byte(-len(values))}
	for _, v := range values {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

func signed(values ...int64) []byte {
	b := []byte{byte(-len(values))}
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func single(rows int, c builtColumn) built { return built{rows: rows, columns: []builtColumn{c}} }

func (f built) with(change func(*built)) built {
	change(&f)
	return f
}

// timestamps stores instants with half a second added, as the Java library does in a zone that is offset hours east of UTC
// at the beginning of 2015.
func timestamps(zone string, offset int64, instants ...string) built {
	var seconds, nanos []int64
	for _, text := range instants {
		at, _ := time.Parse(time.DateTime, text)
		seconds, nanos = append(seconds, (at.UnixMilli()+500)/1000-year2015+3600*offset), append(nanos, 5<<3|7)
	}
	f := single(len(instants), builtColumn{kind: timestampKind, streams: streams{dataStream: signed(seconds...), secondaryStream: unsigned(nanos...)}})
	f.zone = zone
	return f
}

type builtCase struct {
	name string
	file built
	want string // the values, or a part of the error
	err  error
}

func builtCases() []builtCase {
	ints := func(values ...int64) builtColumn {
		return builtColumn{kind: longKind, streams: streams{dataStream: signed(values...)}}
	}
	decimals := func(typ, units []byte, scales ...int64) built {
		return single(len(scales), builtColumn{kind: decimalKind, typ: typ, streams: streams{dataStream: units, secondaryStream: signed(scales...)}})
	}
	dates := single(4, builtColumn{kind: dateKind, streams: streams{dataStream: signed(-719164, -171596, -141428, -141427)}})
	const julian, proleptic = "0001-01-01 1500-03-01 1582-10-04 1582-10-15", "0000-12-30 1500-03-10 1582-10-14 1582-10-15"
	footer := func(pairs ...any) func(*built) { return func(f *built) { f.footer = message(pairs...) } }
	postscript := func(pairs ...any) func(*built) { return func(f *built) { f.postscript = message(pairs...) } }
	row := built{rows: 2, columns: []builtColumn{{kind: structKind, typ: message(2, 1, 3, "ssn")}, ints(1, 2)}}
	acid := built{columns: []builtColumn{{kind: structKind}}}
	for i, name := range acidColumns {
		acid.columns[0].typ = append(acid.columns[0].typ, message(2, i+1, 3, name)...)
		acid.columns = append(acid.columns, builtColumn{kind: intKind})
	}
	dictionary := func(indexes ...int64) built {
		return single(len(indexes), builtColumn{kind: charKind, encoding: dictionaryEncoding, entries: 2,
			streams: streams{dataStream: unsigned(indexes...), lengthStream: unsigned(3, 3), dictionaryStream: []byte("a  bcd")}})
	}
	union := func(tags ...byte) built {
		return built{rows: len(tags), columns: []builtColumn{
			{kind: unionKind, typ: message(2, 1, 2, 2), streams: streams{dataStream: append([]byte{byte(-len(tags))}, tags...)}},
			ints(7), {kind: structKind}}}
	}
	return []builtCase{
		{name: "hybrid calendar", file: dates.with(footer(9, 1, 11, 1)), want: julian},
		{name: "Java without a calendar", file: dates, want: julian},
		{name: "proleptic calendar", file: dates.with(footer(11, 2)), want: proleptic},
		{name: "C++ without a calendar", file: dates.with(footer(9, 1)), want: proleptic},
		{name: "writer's zone", file: timestamps("America/Los_Angeles", -8, "2020-01-01 08:00:00", "2020-07-01 07:00:00", "2100-07-01 07:00:00",
			"1969-12-31 23:59:58", "1800-01-01 08:00:00", "0000-12-30 08:00:00"),
			want: "2020-01-01 00:00:00.5 2020-07-01 00:00:00.5 2100-07-01 00:00:00.5 1969-12-31 15:59:58.5 1800-01-01 00:00:00.5 0001-01-01 00:00:00.5"},
		{name: "local mean time", file: timestamps("America/Los_Angeles", -8, "1800-01-01 08:00:00").with(footer(9, 1)), want: "1800-01-01 00:07:02.5"},
		{name: "fixed offset", file: timestamps("GMT+08:00", 8, "1969-12-31 20:00:00"), want: "1970-01-01 04:00:00.5"},
		{name: "Java's abbreviation", file: timestamps("JST", 9, "2020-01-01 00:00:00"), want: "2020-01-01 09:00:00.5"},
		{name: "no zone", file: timestamps("", 0, "2020-07-01 00:00:00"), want: "2020-07-01 00:00:00.5"},
		{name: "unknown zone", file: timestamps("Mars/Olympus", 0, "2020-07-01 00:00:00"), want: `time zone "Mars/Olympus"`, err: ErrUnsupported},
		{name: "scales of values", file: decimals(message(5, 38, 6, 20), signed(15, -2, 1999)[1:], 1, -16, 23),
			want: "1.50000000000000000000 -20000000000000000.00000000000000000000 0.00000000000000000001"},
		{name: "decimal without precision", file: decimals(nil, signed(123456789, -5)[1:], 8, -2), want: "1.23456789 -500"},
		{name: "39 digits", file: decimals(message(5, 38, 6, 38), signed(1)[1:], 0), want: "more than 38 digits", err: ErrUnsupported},
		{name: "decimal64", file: single(3, builtColumn{kind: decimalKind, typ: message(5, 9, 6, 2), streams: streams{dataStream: {0, 9}}}).
			with(postscript(4, 1, 4, 9999)), want: "-0.05 -0.05 -0.05"},
		{name: "no row count", file: row.with(footer(6, 0)), want: "1 2"},
		{name: "char", file: dictionary(1, 0), want: "bcd a"},
		{name: "union", file: union(1, 0), want: `{"tag":1,"field0":null,"field1":{}} {"tag":0,"field0":7,"field1":null}`},
		{name: "NULL root", want: "1 null 2", file: built{rows: 3, columns: []builtColumn{
			{kind: structKind, typ: message(2, 1, 3, "n"), streams: streams{presentStream: {0xff, 0xa0}}}, ints(1, 2)}}},
		{name: "brotli", want: "1 2", file: row.with(func(f *built) {
			f.codec, f.compress = brotliCodec, func(b []byte) []byte {
				var out bytes.Buffer
				w := brotli.NewWriterLevel(&out, 1)
				_, _ = w.Write(b) // A buffer does not fail.
				_ = w.Close()
				return out.Bytes()
			}
		})},
		{name: "LZO", want: "1 2", file: row.with(func(f *built) {
			f.codec, f.compress = lzoCodec, func(b []byte) []byte { return slices.Concat([]byte{byte(17 + len(b))}, b, []byte{17, 0, 0}) }
		})},

		{name: "ACID", file: acid, want: "ACID", err: ErrTransactional},
		{name: "encrypted", file: row.with(footer(10, message(3, message(1, 1)))), want: `"ssn" is encrypted`, err: ErrUnsupported},
		{name: "version", file: row.with(postscript(4, 19, 4, 99)), want: "version 19.99", err: ErrUnsupported},
		{name: "codec", file: row.with(postscript(2, 7)), want: "codec number 7", err: ErrUnsupported},
		{name: "type", file: single(1, builtColumn{kind: 40}), want: "type number 40", err: ErrUnsupported},
		{name: "encoding", file: single(1, builtColumn{kind: intKind, encoding: 4}), want: "encoding number 4", err: ErrUnsupported},
		{name: "huge row", want: "a row of more than", err: ErrUnsupported, file: built{rows: 2, columns: []builtColumn{
			{kind: listKind, typ: message(2, 1), streams: streams{lengthStream: unsigned(1<<30, 1)}}, {kind: structKind}}}},

		{name: "short stream", file: single(3, ints(1, 2)), want: "ends too early", err: ErrCorrupt},
		{name: "row count", file: row.with(footer(6, 3)), want: "the 3 rows", err: ErrCorrupt},
		{name: "dictionary index", file: dictionary(2), want: "entry 2", err: ErrCorrupt},
		{name: "union tag", file: union(2), want: "tag 2", err: ErrCorrupt},
		{name: "cyclic type", file: single(0, builtColumn{kind: listKind, typ: message(2, 0)}), want: "subtype 0", err: ErrCorrupt},
	}
}

func TestBuilt(t *testing.T) {
	for _, c := range builtCases() {
		t.Run(c.name, func(t *testing.T) {
			values, err := readAllText(c.file.bytes(), 0)
			if got := strings.Join(values, " "); !errors.Is(err, c.err) || err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Fatalf("the values are %s, and the error is %v; want %s", got, err, c.want)
			}
			if err == nil {
				checkRandomAccess(t, c.file.bytes())
			}
		})
	}
}

// TestIntegers decodes the examples of the specification, and the cases that they leave out.
func TestIntegers(t *testing.T) {
	for _, c := range []struct {
		v2         bool
		data, want string
	}{
		{false, "\x02\xff\x64\xfe\x02\x80\x01", "[100 99 98 97 96 2 128]"},
		{true, "\x0a\x27\x10", "[10000 10000 10000 10000 10000]"},
		{true, "\x5e\x03\x5c\xa1\xab\x1e\xde\xad\xbe\xef", "[23713 43806 57005 48879]"},
		{true, "\x44\x03\x29\xf0", "[1 2 3 7]"},
		{true, "\xc6\x09\x02\x02\x22\x42\x42\x46", "[2 3 5 7 11 13 17 19 23 29]"},
		{true, "\xc6\x03\x14\x01\x25", "[20 19 17 12]"},
		{true, "\x8e\x13\x2b\x21\x07\xd0\x1e\x00\x14\x70\x28\x32\x3c\x46\x50\x5a\x64\x6e\x78\x82\x8c\x96\xa0\xaa\xb4\xbe\xfc\xe8",
			"[2030 2000 2020 1000000 2040 2050 2060 2070 2080 2090 2100 2110 2120 2130 2140 2150 2160 2170 2180 2190]"},
		{true, "\x8e\x01\x00\x01\x85\x00\x01\xc0", "[-5 252]"},
	} {
		data := built{}.chunks([]byte(c.data))
		var in stream
		var d intDecoder
		in.open((&File{codec: zlibCodec}).NewReader(bytes.NewReader(data)), Range{0, int64(len(data))})
		d.open(&in, false, c.v2)
		got := make([]int64, len(strings.Fields(c.want)))
		if err := errors.Join(d.read(got[:1]), d.read(got[1:])); err != nil || fmt.Sprint(got) != c.want || d.read(make([]int64, 1)) == nil {
			t.Errorf("% x is %v, %v; want %s", c.data, got, err, c.want)
		}
	}
}

func TestLZO(t *testing.T) {
	const end = "\x11\x00\x00"
	far := "\x15abcd" + "\x20" + strings.Repeat("\x00", 64) + "\x1f\x00\x00" // 16,384 more of the last byte
	for src, want := range map[string]string{
		"\x01abcd" + "\x6d\x00x" + "\x04\x00" + end:                       "abcdabcdxdx",
		"\x00\x01" + strings.Repeat("z", 19) + end:                        strings.Repeat("z", 19),
		"\x13ab" + "\x25\x04\x00" + end:                                   "ababababa",
		far + "\x11\x10\x00" + end:                                        "a" + "bc" + strings.Repeat("d", 16385) + "abc",
		far + "\x01wxyz" + "\x00\x00" + end:                               "a" + "bc" + strings.Repeat("d", 16385) + "wxyzddd",
		"\x13ab" + "\x25\x08\x00" + end:                                   "", // The match begins before the output.
		"\x13ab" + "\x25\x04":                                             "",
		"\x13ab" + end + "x":                                              "",
		"\x13ab\x20" + strings.Repeat("\x00", 200) + "\x01\x00\x00" + end: "", // The output is too long.
	} {
		dst := make([]byte, 20_000)
		if n, err := decodeLZO(dst, []byte(src)); string(dst[:n]) != want || (err != nil) != (want == "") {
			t.Errorf("%.30q is %d bytes, %.30q, %v; want %d bytes, %.30q", src, n, dst[:n], err, len(want), want)
		}
	}
}

// TestLargeValues reads 100 strings of 1 MiB, which exceed the limit of a batch.
func TestLargeValues(t *testing.T) {
	const size = 1 << 20
	data := single(100, builtColumn{kind: stringKind, streams: streams{lengthStream: binary.AppendUvarint([]byte{97, 0}, size)}}).bytes()
	f := open(t, data)
	r := f.NewReader(bytes.NewReader(data))
	c, _ := r.Column(0)
	if err := r.OpenStripe(0); err != nil || r.Batch(0, 4096) != 100 {
		t.Fatal(err)
	}
	if err := c.Read(&table.Vector{}); !errors.Is(err, ErrBatchTooLarge) {
		t.Fatalf("the error is %v", err)
	}
	if n := r.Batch(0, 4096); n != usualBatch/size {
		t.Errorf("the next batch has %d rows", n)
	}
}

func TestUnreliableStatistics(t *testing.T) {
	decimal := fileType{kind: decimalKind, sql: table.Type{Kind: table.Decimal, Digits: 10, Scale: 2}}
	of := func(k kind) fileType { return fileType{kind: k, sql: scalarKinds[k].Of()} }
	for name, c := range map[string]struct {
		version uint64
		typ     fileType
		fields  []any
		want    string
	}{
		"integers":         {1, of(intKind), []any{2, message(1, 1, 2, 4)}, "-1 2"},
		"before HIVE-8732": {0, of(intKind), []any{2, message(1, 1, 2, 4)}, "<nil> <nil>"},
		"no maximum":       {9, of(intKind), []any{2, message(1, 1)}, "<nil> <nil>"},
		"decimals":         {7, decimal, []any{6, message(1, "1", 2, "2.5")}, "1.00 2.50"},
		"before ORC-517":   {6, decimal, []any{6, message(1, "1", 2, "2.5")}, "<nil> <nil>"},
		"NaN":              {9, of(doubleKind), []any{3, message(1, 1.0, 2, 2.0, 3, math.NaN())}, "<nil> <nil>"},
		"long strings":     {9, of(stringKind), []any{4, message(1, "a", 5, "c")}, "a c"},
		"invalid UTF-8":    {9, of(stringKind), []any{4, message(1, "a", 2, "b\ufffd")}, "<nil> <nil>"},
		"padding":          {9, of(charKind), []any{4, message(1, "a ", 2, "b ")}, "<nil> <nil>"},
		"before ORC-135":   {5, of(timestampKind), []any{9, message(1, 0, 2, 0)}, "<nil> <nil>"},
		"unknown zone":     {6, of(timestampKind), []any{9, message(3, 0, 4, 0)}, "1969-12-31 00:00:00 +0000 UTC 1970-01-02 00:00:00 +0000 UTC"},
	} {
		f := &File{writerVersion: c.version, types: []fileType{c.typ}}
		s := f.parseStatistics(message(append(c.fields, 1, 2)...), 0, 3, false)
		if got := fmt.Sprintf("%v %v", s.Min, s.Max); got != c.want || s.NullsKnown { // There is no flag for the missing value.
			t.Errorf("%s: the statistics are %+v, want %s", name, s, c.want)
		}
	}
}

func TestArrays(t *testing.T) {
	present := []byte{0xff, 0xb0} // The second of four values is NULL.
	for want, element := range map[string]builtColumn{
		`{1,NULL,-2} null {} {3}`: {kind: intKind, streams: streams{presentStream: present, dataStream: signed(1, -2, 3)}},
		`{a,NULL,"b,"} null {} {""}`: {kind: stringKind,
			streams: streams{presentStream: present, dataStream: []byte("ab,"), lengthStream: unsigned(1, 2, 0)}},
	} {
		list := builtColumn{kind: listKind, typ: message(2, 1), streams: streams{presentStream: present, lengthStream: unsigned(3, 0, 1)}}
		data := built{rows: 4, columns: []builtColumn{list, element}}.bytes()
		r := open(t, data).NewReader(bytes.NewReader(data))
		c, _ := r.Column(0)
		if err := r.OpenStripe(0); err != nil || !c.ReadArrays() {
			t.Fatal(err)
		}
		var v table.Vector
		var got []string
		n := r.Batch(0, 4)
		if err := c.Read(&v); err != nil {
			t.Fatal(err)
		}
		for i := range n {
			got = append(got, format(&v, table.Text.Of(), i))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the arrays are %s, want %s", got, want)
		}
	}
}
