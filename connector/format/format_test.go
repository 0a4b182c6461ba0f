package format

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

func column(name string, t table.Type) table.Column {
	return table.Column{Name: name, Type: t, Optional: true}
}

var (
	text, bigint = table.Text.Of(), table.Int64.Of()
	money        = table.Type{Kind: table.Decimal, Digits: 30, Scale: 2}

	allTypes = []table.Column{column("b", table.Bool.Of()), column("i16", table.Int16.Of()), column("i32", table.Int32.Of()),
		column("i64", bigint), column("f32", table.Float32.Of()), column("f64", table.Float64.Of()), column("money", money),
		column("num", table.Decimal.Of()), column("s", text), column("bin", table.Bytes.Of()), column("id", table.UUID.Of()),
		column("day", table.Date.Of()), column("clock", table.TimeOfDay.Of()), column("ts", table.Timestamp.Of()),
		column("tz", table.Instant.Of()), column("span", table.Interval.Of()), column("doc", table.JSON.Of()),
		column("tags", table.ListOf(text)), column("sizes", table.ListOf(bigint)), column("counts", table.MapOf(bigint, bigint)),
		column("items", table.ListOf(table.RowOf(column("sku", text), column("inner", table.RowOf(column("n", bigint))))))}

	allValues = []string{
		`{"b":true,"i16":-32768,"i32":-2147483648,"i64":9223372036854775807,"f32":0.1,"f64":-1e-300,"money":-1234567890123456789012345678.90,
		"num":1.500,"s":"a,\"b\"\n ü","bin":"\\x00ff","id":"123e4567-e89b-12d3-a456-426614174000","day":"1969-07-20","clock":"23:59:59.999999",
		"ts":"1969-12-31 23:59:59.000001","tz":"2026-01-01 00:00:00.5+00","span":"1 mon -2 days","doc":{"a":[1,null]},
		"tags":["","NULL","x y"],"sizes":[0,-1],"counts":{"0":0,"-7":70},"items":[{"sku":"x","inner":{"n":1}},{"sku":null,"inner":null}]}`,
		`{"b":false,"i16":0,"i32":0,"i64":0,"f32":0,"f64":"NaN","money":1.28,"s":"","bin":"\\x","ts":"1970-01-01","tags":[],"sizes":[],"counts":{},"items":[]}`,
		`{"doc":"12","tags":[],"sizes":[],"counts":{},"items":[]}`,
	}
	allFormats = []string{"json", "csv", "avro", "avro-confluent", "protobuf-confluent", "json-confluent", "debezium-json",
		"debezium-avro-confluent", "canal-json"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newRegistry(t testing.TB) *srfake.Registry {
	r := srfake.New()
	t.Cleanup(r.Close)
	return r
}

// register returns the header of the messages with a new schema.
func register(t testing.TB, r *srfake.Registry, subject string, s sr.Schema) string {
	id := must(must(sr.NewClient(sr.URLs(r.URL()))).RegisterSchema(t.Context(), subject, s, -1, -1))
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)))
}

// open returns the mapping of a format. options are pairs of names, without the format's prefix, and values.
func open(r *srfake.Registry, name string, columns []table.Column, options ...string) *Mapping {
	o := Options{"format": name, name + ".url": r.URL()}
	for pair := range slices.Chunk(options, 2) {
		o[name+"."+pair[0]] = pair[1]
	}
	return must(Open(connector.Define("t", table.Schema{Columns: columns}, o), Layout{Topic: name, Precisions: map[string]int{"clock": 6}}))
}

func chunkOf(columns []table.Column, rows ...string) *table.Chunk {
	d := jsonrow.Declared(&table.Schema{Columns: columns}, names(columns))
	c := &table.Chunk{Rows: len(rows)}
	for _, column := range columns {
		v := table.NewVector(column.Type.Kind.Store(), len(rows))
		v.Nulls = make([]bool, len(rows))
		c.Columns = append(c.Columns, v)
	}
	for i, row := range rows {
		must(0, d.Decode([]byte(row), c.Columns, i))
	}
	return c
}

func rowsOf(columns []table.Column, c *table.Chunk) (rows []string) {
	for row := range c.Rows {
		sign := map[bool]string{true: "-"}[c.Back(row)]
		rows = append(rows, string(must(jsonrow.NewEncoder(columns).Append([]byte(sign), c, row))))
	}
	return rows
}

func encodeAll(m *Mapping, c *table.Chunk) (values []string) {
	e := must(m.NewEncoder())
	for row := range c.Rows {
		values = append(values, string(must(e.Encode(c, row)).Value))
	}
	return values
}

func messagesOf(values []string) (all []connector.Message) {
	for _, v := range values {
		all = append(all, connector.Message{Value: []byte(v)})
	}
	return all
}

// decodeAll returns the rows of some values, followed by the reasons of the bad records.
func decodeAll(t testing.TB, m *Mapping, values ...string) []string {
	var reasons []string
	c := must(must(m.NewDecoder(t.Context(), m.schema.Names())).Decode(messagesOf(values), func(r operator.BadRecord) error {
		reasons = append(reasons, "bad: "+r.Reason)
		return nil
	}))
	return append(rowsOf(m.schema.Columns, &c), reasons...)
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(got, want string) bool {
		return got == want || strings.HasPrefix(got, "bad: ") && strings.HasPrefix(want, "bad: ") && strings.Contains(got, want[5:])
	}) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRoundTrip(t *testing.T) {
	r := newRegistry(t)
	for _, name := range allFormats {
		t.Run(name, func(t *testing.T) {
			m, c := open(r, name, allTypes), chunkOf(allTypes, allValues...)
			if IsChangelog(name) {
				c.Gone = []bool{true, false, false}
			}
			values := encodeAll(m, c)
			expect(t, decodeAll(t, m, values...), rowsOf(allTypes, c)...)
			// A bad message leaves nothing behind in the row that follows it.
			expect(t, decodeAll(t, m, values[0][:len(values[0])-1], values[2]), rowsOf(allTypes, c)[2], "bad: ")
		})
	}
}

func TestRaw(t *testing.T) {
	r := newRegistry(t)
	for _, c := range allTypes {
		for _, order := range []string{"big-endian", "little-endian"} {
			if _, ok := rawSizes[c.Type.Kind]; ok {
				columns := []table.Column{c}
				m, rows := open(r, "raw", columns, "endianness", order), chunkOf(columns, allValues[0])
				expect(t, decodeAll(t, m, encodeAll(m, rows)...), rowsOf(columns, rows)...)
			}
		}
	}
	expect(t, decodeAll(t, open(r, "raw", allTypes[1:2], "endianness", "little-endian"), "\x02\x01", "123"), `{"i16":258}`, "bad: it has 3 bytes")
}

func TestCSV(t *testing.T) {
	m := open(newRegistry(t), "csv", []table.Column{column("s", text), column("n", bigint)}, "field-delimiter", `\t`, "null-literal", "n/a")
	expect(t, decodeAll(t, m, "\ufeffa\t1\r\n", "\t", "n/a\tn/a", "\"n/a\"\t2", "", "a,1", "a\t1\t2", "a\t1\nb\t2", "\"a\t1", "\xff\t1"),
		`{"s":"a","n":1}`, `{"s":"","n":null}`, `{"s":null,"n":null}`, `{"s":"n/a","n":2}`,
		"bad: 'csv.field-delimiter'", "bad: 2 fields", "bad: several lines", "bad: does not end", "bad: UTF-8")
}

func TestJSONOptions(t *testing.T) {
	columns := []table.Column{column("at", table.Instant.Of()), column("s", text), column("r", table.ListOf(table.RowOf(column("ts", table.Timestamp.Of()))))}
	m := open(newRegistry(t), "json", columns, "timestamp-format.standard", "ISO-8601", "encode.ignore-null-fields", "true")
	expect(t, encodeAll(m, chunkOf(columns, `{"at":"2026-01-01 10:00:00.5","r":[{"ts":"2026-01-01 10:00:00"},{"ts":null},null]}`)),
		`{"at":"2026-01-01T10:00:00.5Z","r":[{"ts":"2026-01-01T10:00:00"},{},null]}`)
}

// A job that resumes after an upgrade must overwrite the keys that it has written.
func TestJSONKeyIsStable(t *testing.T) {
	columns := []table.Column{column("name", text), column("path", table.ListOf(bigint))}
	m := must(Open(connector.Define("t", table.Schema{Columns: columns, Key: names(columns)}, nil), Layout{}))
	key := must(must(m.NewEncoder()).Encode(chunkOf(columns, `{"name":"a<ü","path":[1,2]}`), 0)).Key
	expect(t, []string{string(key)}, `{"name":"a\u003cü","path":"{1,2}"}`)
}

// FuzzDecode checks that no message causes a panic or a row that is not valid.
func FuzzDecode(f *testing.F) {
	r := newRegistry(f)
	var decoders []*Decoder
	for i, name := range allFormats {
		m := open(r, name, allTypes)
		decoders = append(decoders, must(m.NewDecoder(f.Context(), names(allTypes))))
		for _, value := range encodeAll(m, chunkOf(allTypes, allValues...)) {
			f.Add(uint8(i), []byte(value))
		}
	}
	f.Fuzz(func(t *testing.T, i uint8, value []byte) {
		i %= uint8(len(decoders))
		if strings.HasSuffix(allFormats[i], "-confluent") && hasSchemaID(value) && binary.BigEndian.Uint32(value) > 0 {
			return // Each unknown id would cost a connection.
		}
		c := must(decoders[i].Decode([]connector.Message{{Value: value}}, func(operator.BadRecord) error { return nil }))
		for _, row := range rowsOf(allTypes, &c) {
			if !json.Valid([]byte(strings.TrimPrefix(row, "-"))) {
				t.Errorf("the row is not valid: %s", row)
			}
		}
	})
}

// BenchmarkDecode reads the same rows in each format. An operation is a batch of 1,000 messages.
func BenchmarkDecode(b *testing.B) {
	flat := []table.Column{column("auction", bigint), column("bidder", bigint), column("price", table.Float64.Of()), column("channel", text),
		column("url", text), column("at", table.Instant.Of())}
	nested := append(slices.Clip(flat), column("tags", table.ListOf(text)), column("seller", table.RowOf(column("id", bigint), column("city", text))))
	var rows []string
	for i := range 1000 {
		rows = append(rows, fmt.Sprintf(`{"auction":%d,"bidder":%d,"price":%d.25,"channel":"web","url":"https://example.com/item/%[1]d",
			"at":"2026-05-06 07:08:09.%03[2]d","tags":["new","sale"],"seller":{"id":%[3]d,"city":"Portland"}}`, 1_000_000+i, i, 7*i))
	}
	for _, columns := range [][]table.Column{flat, nested} {
		for _, name := range allFormats {
			b.Run(fmt.Sprintf("nested=%t/%s", len(columns) > len(flat), name), func(b *testing.B) {
				m := open(newRegistry(b), name, columns)
				messages, d := messagesOf(encodeAll(m, chunkOf(columns, rows...))), must(m.NewDecoder(b.Context(), names(columns)))
				for b.Loop() {
					must(d.Decode(messages, nil))
				}
			})
		}
	}
}
