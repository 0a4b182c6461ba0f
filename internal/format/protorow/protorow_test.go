package protorow

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func compile(syntax, fields string) *Message {
	text := fmt.Sprintf("syntax = %q;", syntax)
	for _, file := range []string{"google/protobuf/timestamp", "google/protobuf/duration", "google/protobuf/wrappers", "google/type/date",
		"google/type/timeofday", "confluent/type/decimal"} {
		text += fmt.Sprintf("import %q;", file+".proto")
	}
	return must(must(Parse(text+"message M {"+fields+"} enum E { A = 0; B = 5; }", func(string) string { return "" })).Message([]int{0}))
}

// marshal encodes messages in the text format with the library. Their concatenation is one merged message.
func marshal(m *Message, texts string) (data []byte) {
	for text := range strings.SplitSeq(texts, "|") {
		part := dynamicpb.NewMessage(m.descriptor)
		must(0, prototext.Unmarshal([]byte(text), part))
		data = append(data, must(proto.Marshal(part))...)
	}
	return data
}

func oneRow(columns []table.Column) (row []table.Vector) {
	for range columns {
		v := jsonrow.Scalar()
		v.Nulls = make([]bool, 1)
		row = append(row, v)
	}
	return row
}

// TestAgainstLibrary reads what the Protobuf library writes, and has it read the same message back.
func TestAgainstLibrary(t *testing.T) {
	for _, c := range []struct{ syntax, fields, message, row string }{
		{"proto3", "int32 a = 1; sint32 b = 2; sfixed32 c = 3; sint64 d = 4; sfixed64 e = 1000;", "a:-1 b:-2 c:-3 d:-4 e:-5", `"a":-1,"b":-2,"c":-3,"d":-4,"e":-5`},
		{"proto3", "uint32 a = 1; fixed32 b = 2; uint64 c = 3; fixed64 d = 4;", "a:4294967295 b:4294967295 c:18446744073709551615 d:1",
			`"a":4294967295,"b":4294967295,"c":18446744073709551615,"d":1`},
		{"proto3", "float a = 1; double b = 2; bytes c = 3; E d = 4; E e = 5;", `a:0.1 b:-inf c:"\xff" d:B e:9`, `"a":0.1,"b":"-Infinity","c":"\\xff","d":"B","e":"9"`},
		{"proto3", "string a = 1; optional string b = 2; optional bool c = 3; E d = 4;", "c:false", `"a":"","b":null,"c":false,"d":"A"`},
		{"proto3", "oneof o { int32 a = 1; string b = 2; } int32 c = 3;", `b:"x" c:1 | a:0 c:2`, `"a":0,"b":null,"c":2`},
		{"proto3", "repeated sint32 a = 1; repeated E b = 2 [packed = false]; repeated string c = 3;", `a:[0,-1] b:[A,B] c:"" | a:2`, `"a":[0,-1,2],"b":["A","B"],"c":[""]`},
		{"proto3", "M a = 1; int32 b = 2; map<bool, M> c = 3;", "a{b:1} c{key:false} | a{a{}}",
			`"a":{"a":{"a":null,"b":0,"c":{}},"b":1,"c":{}},"b":0,"c":{"false":{"a":null,"b":0,"c":{}}}`},
		{"proto3", "repeated google.protobuf.Timestamp a = 1; google.protobuf.Duration b = 2; google.protobuf.Int32Value c = 3;",
			"a{seconds:-1 nanos:1000} a{} b{seconds:-1 nanos:-5000} c{}", `"a":["1969-12-31 23:59:59.000001+00","1970-01-01 00:00:00+00"],"b":"-00:00:01.000005","c":0`},
		{"proto3", "google.type.Date a = 1; google.type.TimeOfDay b = 2; confluent.type.Decimal c = 3;",
			`a{year:1969 month:7 day:20} b{hours:20 minutes:17} c{value:"\xff\x39" scale:2}`, `"a":"1969-07-20","b":"20:17:00","c":-1.99`},
		{"proto2", "required int32 a = 1; repeated group G = 2 { optional int32 b = 3; }", "a:0 G{b:1} G{}", `"a":0,"g":[{"b":1},{"b":null}]`},
	} {
		m := compile(c.syntax, c.fields)
		data, row := marshal(m, c.message), oneRow(m.Columns())
		must(0, m.NewDecoder(nil, m.Columns()).Decode(data, row, 0))
		if got := must(jsonrow.NewEncoder(m.Columns()).Append(nil, &table.Chunk{Columns: row}, 0)); string(got) != "{"+c.row+"}" {
			t.Errorf("%s is read as %s", c.message, got)
		}
		want, got := dynamicpb.NewMessage(m.descriptor), dynamicpb.NewMessage(m.descriptor)
		must(0, proto.Unmarshal(data, want))
		must(0, proto.Unmarshal(must(must(m.NewEncoder(m.Columns())).Append(nil, row, 0)), got))
		if !proto.Equal(got, want) {
			t.Errorf("%s is written as %v", c.message, got)
		}
	}
}

func TestDeclaredDefault(t *testing.T) {
	m := compile("proto2", "optional sint32 a = 1 [default = -3];")
	row := oneRow(m.Columns())
	must(0, m.NewDecoder(nil, m.Columns()).Decode(nil, row, 0))
	if row[0].Null(0) || row[0].Integers[0] != -3 {
		t.Errorf("the value is %+v", row[0])
	}
}

func TestRejectedRows(t *testing.T) {
	m := compile("proto2", "oneof o { uint32 a = 1; E b = 2; } repeated uint64 c = 3; required bool d = 4;")
	s := table.Schema{Columns: m.Columns()}
	for text, want := range map[string]string{`{"a":1,"b":"A"}`: "oneof o", `{"a":-1}`: "out of range", `{"b":"C"}`: "enum E",
		`{"c":[-1]}`: "out of range", `{"c":[null]}`: "has a NULL", `{}`: "required"} {
		row := oneRow(s.Columns)
		must(0, jsonrow.Declared(&s, s.Names()).Decode([]byte(text), row, 0))
		if _, err := must(m.NewEncoder(s.Columns)).Append(nil, row, 0); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the error is %v, want %s", text, err, want)
		}
	}
}

func TestNestingLimit(t *testing.T) {
	m := compile("proto3", "M a = 1;")
	err := m.NewDecoder(nil, m.Columns()).Decode(marshal(m, strings.Repeat("a{", 200)+strings.Repeat("}", 200)), oneRow(m.Columns()), 0)
	if !strings.Contains(fmt.Sprint(err), "more than 100 levels") {
		t.Errorf("the error is %v", err)
	}
}

func BenchmarkDecode(b *testing.B) {
	m := compile("proto3", "int64 id = 1; double price = 2; string url = 3; google.protobuf.Timestamp at = 4;")
	data := marshal(m, `id:1000001 price:1.25 url:"https://example.com/item/1" at{seconds:1767225600}`)
	b.Run("protorow", func(b *testing.B) {
		for d, row := m.NewDecoder(nil, m.Columns()), oneRow(m.Columns()); b.Loop(); {
			must(0, d.Decode(data, row, 0))
		}
	})
	b.Run("dynamicpb", func(b *testing.B) {
		for into := dynamicpb.NewMessage(m.descriptor); b.Loop(); {
			must(0, proto.Unmarshal(data, into))
		}
	})
}
