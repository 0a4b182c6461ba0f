package format

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// derived returns the mapping with the columns of the latest schema.
func derived(t *testing.T, r *srfake.Registry, name, declaration string, options ...string) *Mapping {
	t.Helper()
	columns, pin, err := open(r, name, nil, options...).Describe(t.Context())
	if got := table.RowOf(columns...).Declaration(); err != nil || got != "row<"+declaration+">" {
		t.Fatalf("the columns are %s, %v", got, err)
	}
	return open(r, name, columns, append(options, "schema-id", pin[name+".schema-id"])...)
}

func TestAvroEvolution(t *testing.T) {
	r := newRegistry(t)
	register(t, r, "place", sr.Schema{Schema: `{"type":"record","name":"geo.Place","fields":[{"name":"city","type":"string"}]}`})
	const subject, first = "avro-confluent-value", `{"type":"record","name":"User","fields":[{"name":"gone","type":"string"},
		{"name":"id","type":"int"},{"name":"login","type":"string"}]}`
	old := register(t, r, subject, sr.Schema{Schema: first}) + string(must(avro.MustParse(first).Encode(map[string]any{"gone": "x", "id": 1, "login": "ann"})))
	register(t, r, subject, sr.Schema{References: []sr.SchemaReference{{Name: "geo.Place", Subject: "place", Version: 1}},
		Schema: `{"type":"record","name":"User","fields":[{"name":"id","type":"long"},{"name":"name","aliases":["login"],"type":"string"},
		{"name":"tier","type":{"type":"enum","name":"Tier","symbols":["GOLD","FREE"]},"default":"FREE"},
		{"name":"home","type":"geo.Place","default":{"city":"?"}},{"name":"any","type":["null","string","int","double","geo.Place"],"default":null}]}`})
	m := derived(t, r, "avro-confluent", "id bigint, name text, tier text, home row<city text>, any jsonb")
	rows := []string{`{"id":1,"name":"ann","tier":"FREE","home":{"city":"?"},"any":null}`}
	expect(t, decodeAll(t, m, old, "\x00\x00\x00\x00\x63", `{"id":1}`, old+"x"), rows[0], "bad: no schema with this id", "bad: zero byte", "bad: 1 bytes follow")
	for _, value := range []string{`"1"`, "1", "1.5", "10000000000", `{"city":"x"}`} {
		rows = append(rows, strings.Replace(rows[0], "null", value, 1))
	}
	current := encodeAll(m, chunkOf(m.schema.Columns, rows...))
	expect(t, decodeAll(t, m, current...), rows...)

	declared := []table.Column{column("id", text), column("login", text), column("gone", text)}
	expect(t, decodeAll(t, open(r, "avro-confluent", declared), old, current[0]), `{"id":"1","login":"ann","gone":"x"}`, `{"id":"1","login":"ann","gone":null}`)
	expect(t, decodeAll(t, open(r, "protobuf-confluent", declared), old), "bad: needs the format avro-confluent")
	expect(t, decodeAll(t, open(r, "json", declared), old), "bad: schema id")

	some := m.schema.Columns[:2:2]
	expect(t, encodeAll(open(r, "avro-confluent", some, "auto-register", "false"), chunkOf(some, rows[0])), current[0])
	for want, columns := range map[string][]table.Column{
		`no field "home.zip"`:            append(some, column("home", table.RowOf(column("zip", text)))),
		"neither a column nor a default": some[:1],
		"not one of the symbols":         append(some, column("tier", text)),
		"is not nullable":                append(some, m.schema.Columns[3]),
	} {
		_, err := must(open(r, "avro-confluent", columns, "auto-register", "false").NewEncoder()).Encode(chunkOf(columns, `{"id":1,"name":"","tier":"TIN"}`), 0)
		expect(t, []string{fmt.Sprint("bad: ", err)}, "bad: "+want)
	}
}

func TestProtobufEvolution(t *testing.T) {
	r := newRegistry(t)
	const subject, syntax = "protobuf-confluent-value", `syntax = "proto3"; `
	register(t, r, "place", sr.Schema{Type: sr.TypeProtobuf, Schema: syntax + `package geo; message Place { string city = 1; }`})
	old := register(t, r, subject, sr.Schema{Type: sr.TypeProtobuf, Schema: syntax + `message User { int32 id = 1; string login = 2; }`})
	current := register(t, r, subject, sr.Schema{Type: sr.TypeProtobuf, References: []sr.SchemaReference{{Name: "geo/place.proto", Subject: "place", Version: 1}},
		Schema: syntax + `import "geo/place.proto"; import "confluent/meta.proto"; message Other { bool x = 1; }
		message User { int64 id = 1 [(confluent.field_meta) = {doc: "key"}]; string name = 2; geo.Place home = 3; }`})
	m := derived(t, r, "protobuf-confluent", "id bigint, name text, home row<city text>", "message", "User")
	row, message := `{"id":0,"name":"","home":{"city":"x"}}`, current+"\x02\x02\x1a\x03\x0a\x01x"
	expect(t, decodeAll(t, m, old+"\x00\x08\x01\x12\x03ann", message, current+"\x00\x08\x01", current+"\x02\x08"),
		`{"id":1,"name":"ann","home":null}`, row, "bad: is not the table's message User", "bad: no message with the indexes [4]")
	unnamed := derived(t, r, "protobuf-confluent", "x boolean")
	expect(t, decodeAll(t, unnamed, message), "bad: none of which is a column")
	expect(t, encodeAll(m, chunkOf(m.schema.Columns, row)), message)
}

func TestJSONSchemaColumns(t *testing.T) {
	r := newRegistry(t)
	register(t, r, "place", sr.Schema{Type: sr.TypeJSON, Schema: `{"properties":{"city":{"$ref":"#/$defs/name"}},"$defs":{"name":{"type":"string"}}}`})
	header := register(t, r, "json-confluent-value", sr.Schema{Type: sr.TypeJSON, References: []sr.SchemaReference{{Name: "place.json", Subject: "place", Version: 1}},
		Schema: `{"type":"object","properties":{"id":{"type":"integer"},"at":{"oneOf":[{"type":"null"},{"type":"string","format":"date-time"}]},
		"homes":{"type":["array","null"],"items":{"$ref":"place.json"}},"parent":{"$ref":"#"},"any":{"type":["string","number"]},
		"scores":{"type":"object","additionalProperties":{"type":"number"}}}}`})
	m := derived(t, r, "json-confluent", "id bigint, at timestamptz, homes row<city text>[], parent jsonb, any jsonb, scores map<text, double precision>")
	expect(t, encodeAll(m, chunkOf(m.schema.Columns, `{"at":"2026-01-01"}`)), header+`{"at":"2026-01-01T00:00:00Z"}`)
}

func TestRegistryFailuresAreNotBadRecords(t *testing.T) {
	r, columns := newRegistry(t), allTypes[:1]
	values := encodeAll(open(r, "avro-confluent", columns), chunkOf(columns, `{"b":true}`))
	var status, failures atomic.Int32
	r.Intercept(func(w http.ResponseWriter, request *http.Request) bool {
		if _, password, _ := request.BasicAuth(); password != "se:cret" {
			t.Errorf("the password is %q", password)
		}
		fails := failures.Add(-1) >= 0
		if fails {
			http.Error(w, "no", int(status.Load()))
		}
		return fails
	})
	m := open(r, "avro-confluent", columns, "basic-auth.user-info", "weir:se:cret")
	failures.Store(math.MaxInt32)
	for code, want := range map[int32]string{401: "basic-auth.user-info'", 404: "avro-confluent.url'", 503: "avro-confluent.url'"} {
		status.Store(code)
		ctx, cancel := context.WithCancel(t.Context())
		if code == 503 {
			time.AfterFunc(50*time.Millisecond, cancel)
		}
		_, err := must(m.NewDecoder(ctx, names(columns))).Decode(messagesOf(values), func(operator.BadRecord) error { return nil })
		if f, ok := errors.AsType[*flow.Failure](err); !ok || f.Retryable != (code == 503) || !strings.Contains(err.Error(), want) {
			t.Errorf("with status %d, the error is %v", code, err)
		}
		cancel()
	}
	status.Store(401)
	_, err := must(Encode[struct{ B bool }](Options{"format": "avro-confluent", "avro-confluent.url": r.URL(), "avro-confluent.subject": "s",
		"avro-confluent.basic-auth.user-info": "weir:se:cret"}))(struct{ B bool }{})
	if skipping := (operator.WriterContext{Bad: func(operator.BadRecord) error { return nil }}); skipping.Refuse(0, nil, 0, err) == nil {
		t.Errorf("a sink skips the record after %v", err)
	}
	status.Store(503)
	failures.Store(2)
	expect(t, decodeAll(t, m, values...), `{"b":true}`)
}

func TestNestedEvolution(t *testing.T) {
	r := newRegistry(t)
	avroOf := func(fields string) sr.Schema {
		return sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"event","type":[{"type":"record","name":"Created","fields":[` + fields +
			`]},{"type":"record","name":"Deleted","fields":[` + fields + `]}]}]}`}
	}
	old := register(t, r, "avro-confluent-value", avroOf(`{"name":"a","type":"int"}`))
	current := register(t, r, "avro-confluent-value", avroOf(`{"name":"b","aliases":["a"],"type":"int"},{"name":"c","type":"int","default":2}`))
	m, row := derived(t, r, "avro-confluent", "event jsonb"), `{"event":{"Deleted":{"b":1,"c":2}}}`
	expect(t, decodeAll(t, m, old+"\x02\x02"), row)
	expect(t, encodeAll(m, chunkOf(m.schema.Columns, row)), current+"\x02\x02\x04")

	protoOf := func(name string) sr.Schema {
		return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message R { N n = 1; } message N { int32 ` + name + ` = 1; }`}
	}
	old = register(t, r, "protobuf-confluent-value", protoOf("a"))
	register(t, r, "protobuf-confluent-value", protoOf("b"))
	expect(t, decodeAll(t, derived(t, r, "protobuf-confluent", "n row<b integer>"), old+"\x00\x0a\x02\x08\x01"), `{"n":{"b":1}}`)

	register(t, r, "json-confluent-value", sr.Schema{Type: sr.TypeJSON, Schema: `{"properties":{"a":{"type":"string"}},"allOf":[{"properties":{"b":{"type":"integer"}}}]}`})
	derived(t, r, "json-confluent", "a text, b bigint")
}

// TestSchemaContexts has a registry whose default context has the same ids and subjects, with the fields in another order.
func TestSchemaContexts(t *testing.T) {
	record := func(name, first, second string) string {
		return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":"long"},{"name":%q,"type":"long"}]}`, name, first, second)
	}
	schemas := map[string]sr.Schema{
		"/schemas/ids/1":             {Schema: record("R", "id", "amount")},
		"/schemas/ids/1:.eu:o-value": {Schema: record("R", "amount", "id")},
		"/schemas/ids/1linked-value": {Schema: record("R", "amount", "id")},
		"/schemas/ids/2:.eu:": {Schema: `{"type":"record","name":"R","fields":[{"name":"at","type":"Point"}]}`,
			References: []sr.SchemaReference{{Name: "Point", Subject: "point", Version: 1}}},
		"/schemas/ids/3":                  {Schema: record("R", "id", "amount")},
		"/subjects/point/versions/1":      {Schema: record("Point", "x", "y")},
		"/subjects/:.eu:point/versions/1": {Schema: record("Point", "y", "x")},
	}
	r := newRegistry(t)
	r.Intercept(func(w http.ResponseWriter, request *http.Request) bool {
		if s, ok := schemas[request.URL.Path+request.FormValue("subject")]; ok {
			_ = json.NewEncoder(w).Encode(s) // The client reports a truncated response.
		} else {
			http.Error(w, `{"error_code":40403}`, http.StatusNotFound)
		}
		return true
	})
	long := table.Int64.Of()
	columns := []table.Column{column("id", long), column("amount", long), column("at", table.RowOf(column("y", long), column("x", long)))}
	for _, c := range []struct {
		subject string
		id      byte
		want    string
	}{
		{":.eu:o-value", 1, `{"id":7,"amount":50,"at":null}`},
		{":.eu:o-value", 2, `{"id":null,"amount":null,"at":{"y":50,"x":7}}`},
		{":.eu:o-value", 3, "bad: no schema with this id"},
		{"linked-value", 1, `{"id":7,"amount":50,"at":null}`},
		{"other-value", 1, `{"id":50,"amount":7,"at":null}`},
	} {
		expect(t, decodeAll(t, open(r, "avro-confluent", columns, "subject", c.subject), string([]byte{0, 0, 0, 0, c.id, 100, 14})), c.want)
	}
}
