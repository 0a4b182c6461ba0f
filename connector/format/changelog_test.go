package format

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

func TestChangeEvents(t *testing.T) {
	columns := []table.Column{column("id", bigint), column("s", text)}
	a, b, c, key := `{"id":1,"s":"a"}`, `{"id":1,"s":"b"}`, `{"id":2,"s":"b"}`, `{"id":1,"s":null}`
	event := func(op, before, after string) string {
		return fmt.Sprintf(`{"before":%s,"after":%s,"op":%q}`, before, after, op)
	}
	type rows = []string
	for _, test := range []struct {
		format, event  string
		unkeyed, keyed rows
	}{
		{"debezium-json", event("r", "null", a), rows{a}, rows{a}},
		{"debezium-json", event("u", a, b), rows{"-" + a, b}, rows{b}},
		{"debezium-json", event("u", b, c), rows{"-" + b, c}, rows{"-" + key, c}},
		{"debezium-json", event("u", "null", b), rows{"bad: REPLICA IDENTITY FULL"}, rows{b}},
		{"debezium-json", event("u", a, `{"id":"x"}`), rows{`bad: column "id"`}, rows{`bad: column "id"`}},
		{"debezium-json", `{"schema":null,"payload":` + event("d", a, "null") + "}", rows{"-" + a}, rows{"-" + key}},
		{"debezium-json", event("u", a, `{"id":1,"s":"__debezium_unavailable_value"}`), rows{"bad: large value"}, rows{"bad: large value"}},
		{"debezium-json", event("t", "null", "null"), rows{"bad: truncated"}, rows{"bad: truncated"}},
		{"debezium-json", a, rows{`bad: "op" is missing`}, rows{`bad: "op" is missing`}},
		{"canal-json", `{"type":"UPDATE","data":[{"id":"1","s":"b"},` + c + `],"old":[{"s":null},{"id":1}]}`, rows{"-" + key, b, "-" + b, c}, rows{b, "-" + key, c}},
		{"canal-json", `{"type":"DELETE","data":[` + a + `]}`, rows{"-" + a}, rows{"-" + key}},
		{"canal-json", `{"type":"ALTER","isDdl":true,"data":null}`, nil, nil},
		{"canal-json", `{"type":"TRUNCATE","isDdl":true}`, rows{"bad: truncated"}, rows{"bad: truncated"}},
		{"canal-json", `{"type":"INSERT","table":"t2","data":[` + a + `]}`, nil, nil},
	} {
		for i, want := range []rows{test.unkeyed, test.keyed} {
			d := connector.Define("t", table.Schema{Columns: columns, Key: []string{"id"}[:i]}, Options{"format": test.format, "canal-json.table.include": "t?"})
			expect(t, decodeAll(t, must(Open(d, Layout{})), test.event), want...)
		}
	}
}

func TestDebeziumTypes(t *testing.T) {
	r, timestamp := newRegistry(t), table.Timestamp.Of()
	for _, test := range []struct {
		typ                          table.Type
		schema, options, value, want string
	}{
		{money, `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"1"}`, "", `"/zk="`, "-19.90"},
		{money, "", "decimal-handling-mode precise", `"/zk="`, "-1.99"},
		{money, "", "", `"/zk="`, "bad: 'debezium-json.decimal-handling-mode' = 'precise'"},
		{money, "", "", `{"scale":-1,"value":"AMc="}`, "1990.00"},
		{timestamp, `"name":"io.debezium.time.Timestamp"`, "", "-1", `"1969-12-31 23:59:59.999"`},
		{timestamp, `"name":"io.debezium.time.NanoTimestamp"`, "", "-1", `"1969-12-31 23:59:59.999999"`},
		{timestamp, "", "time-unit declared", "1", `"1970-01-01 00:00:00.000001"`},
		{timestamp, "", "time-unit milliseconds", "1767225600000000", "bad: out of range"},
		{timestamp, "", "", "1", "bad: 'debezium-json.time-unit'"},
		{table.ListOf(table.Date.Of()), "", "", "[-1,null]", `["1969-12-31",null]`},
		{table.Interval.Of(), "", "", "1500000", `"00:00:01.5"`},
		{table.Bytes.Of(), "", "", `"AMc="`, `"\\x00c7"`},
		{table.JSON.Of(), "", "", `"{\"a\":1}"`, `{"a":1}`},
	} {
		event := `{"op":"c","after":{"v":` + test.value + "}}"
		if test.schema != "" {
			event = `{"schema":{"fields":[{"field":"after","fields":[{"field":"v",` + test.schema + `}]}]},"payload":` + event + "}"
		}
		if !strings.HasPrefix(test.want, "bad: ") {
			test.want = `{"v":` + test.want + "}"
		}
		expect(t, decodeAll(t, open(r, "debezium-json", []table.Column{column("v", test.typ)}, strings.Fields(test.options)...), event), test.want)
	}
}
