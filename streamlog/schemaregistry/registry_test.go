package schemaregistry_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

type rig struct {
	*streamtest.Server
	t *testing.T
}

// expect sends a request such as "GET /subjects", and looks for a text in the status and the body of the response.
func (r rig) expect(request, body, want string) {
	r.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	q, _ := http.NewRequestWithContext(r.t.Context(), method, r.URL+streams.SchemaRegistryPath+path, strings.NewReader(body))
	q.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	response, err := http.DefaultClient.Do(q)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if got := fmt.Sprint(response.StatusCode, " ", string(text)); !strings.Contains(got, want) {
		r.t.Errorf("%s %s\n got %s\nwant %s", request, body, got, want)
	}
}

func schema(typ, text string, more ...string) string {
	quoted, _ := json.Marshal(text)
	return fmt.Sprintf(`{"schemaType":%q,"schema":%s%s}`, typ, quoted, strings.Join(more, ""))
}

func record(fields string) string {
	return schema("AVRO", `{"type":"record","name":"r","fields":[`+fields+`]}`)
}

func proto(body string) string { return schema("PROTOBUF", `syntax = "proto3"; `+body) }

func object(members string) string { return schema("JSON", `{"type":"object",`+members+`}`) }

const (
	fieldA = `{"name":"a","type":"int"}`
	fieldB = `{"name":"b","type":"string"}`
	// optionalB has a default.
	optionalB = `{"name":"b","type":"string","default":""}`
)

func TestVersionsIDsAndDeletion(t *testing.T) {
	r := rig{streamtest.Start(t), t}
	r.expect("POST /subjects/s/versions", record(fieldA), `"id":1`)
	r.expect("POST /subjects/s/versions", record(" "+fieldA), `"id":1`)
	r.expect("POST /subjects/a%2Fb/versions", record(fieldA), `"id":1`)
	r.expect("POST /subjects/s/versions", record(fieldA+","+fieldB), `409 {"error_code":409`)
	r.expect("POST /subjects/s/versions", record(fieldA+","+optionalB), `"id":2`)
	r.expect("POST /subjects/s/versions", record(`{`), `422 {"error_code":42201`)
	r.expect("POST /subjects/s", record(fieldA), `"version":1`)
	r.expect("POST /subjects/s", record(fieldB), `40403`)
	r.expect("GET /subjects", "", `["a/b","s"]`)
	r.expect("GET /subjects/s/versions/latest", "", `"version":2`)
	r.expect("GET /subjects/s/versions/3", "", `40402`)
	r.expect("GET /subjects/none/versions", "", `40401`)
	r.expect("DELETE /subjects/s/versions/2?permanent=true", "", `40407`)
	r.expect("DELETE /subjects/s/versions/2", "", `200 2`)
	r.expect("GET /subjects/s/versions", "", `[1]`)
	r.expect("GET /schemas/ids/2", "", `default`)
	r.expect("DELETE /subjects/s/versions/2?permanent=true", "", `200 2`)

	var backup bytes.Buffer
	if err := r.Log().Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	r.Restore(&backup)
	r.expect("GET /schemas/ids/2", "", `40403`)
	r.expect("POST /subjects/other/versions", record(fieldB), `"id":3`)
	r.expect("GET /schemas/ids/1/versions", "", `"subject":"a/b"`)
}

func TestModes(t *testing.T) {
	r := rig{streamtest.Start(t), t}
	imported := schema("AVRO", `"string"`, `,"id":100,"version":4`)
	r.expect("POST /subjects/s/versions", imported, `42205`)
	r.expect("PUT /mode/s", `{"mode":"IMPORT"}`, `200`)
	r.expect("POST /subjects/s/versions", imported, `"id":100`)
	r.expect("POST /subjects/s/versions", schema("AVRO", `"long"`, `,"id":100,"version":5`), `belongs to another schema`)
	r.expect("GET /subjects/s/versions", "", `[4]`)
	r.expect("POST /subjects/t/versions", record(fieldA), `"id":101`)
	r.expect("PUT /mode", `{"mode":"READONLY"}`, `200`)
	r.expect("POST /subjects/u/versions", record(fieldA), `42205`)
	r.expect("DELETE /subjects/t", "", `42205`)
	r.expect("PUT /config", `{"compatibility":"SIDEWAYS"}`, `42203`)
}

func TestReferences(t *testing.T) {
	for _, c := range [][4]string{
		{"AVRO", "r", record(fieldA), `{"type":"record","name":"outer","fields":[{"name":"x","type":"r"}]}`},
		{"PROTOBUF", "inner.proto", proto(`message I { int32 a = 1; }`), `syntax = "proto3"; import "inner.proto"; message O { I x = 1; }`},
		{"JSON", "inner.json", object(`"required":["a"]`), `{"properties":{"x":{"$ref":"inner.json"}}}`},
	} {
		r := rig{streamtest.Start(t), t}
		outer := schema(c[0], c[3], `,"references":[{"name":"`+c[1]+`","subject":"inner","version":1}]`)
		r.expect("POST /subjects/outer/versions", outer, `422`)
		r.expect("POST /subjects/inner/versions", c[2], `"id":1`)
		r.expect("POST /subjects/outer/versions", schema(c[0], c[3]), `422`)
		r.expect("POST /subjects/outer/versions", outer, `"id":2`)
		r.expect("GET /subjects/inner/versions/1/referencedby", "", `[2]`)
		r.expect("DELETE /subjects/inner", "", `42206`)
	}
}

func TestCompatibility(t *testing.T) {
	const closed, a = `"additionalProperties":false`, `"a":{"type":"integer"}`
	r := rig{streamtest.Start(t), t}
	for i, c := range []struct {
		old, next         string
		backward, forward bool
	}{
		{record(fieldA), record(fieldA + "," + fieldB), false, true},
		{record(fieldA), record(fieldA + "," + optionalB), true, true},
		{record(`{"name":"a","type":"int","default":null}`), record(optionalB + `,{"name":"a","type":"int","default":null}`), true, true},
		{record(fieldA), record(fieldA + `,{"name":"b","type":"string","default":null}`), false, true},
		{record(fieldA), record(`{"name":"a","type":"long"}`), true, false},
		{record(fieldA), record(`{"name":"a","type":["null","int"]}`), true, false},
		{record(fieldA), record(`{"name":"c","aliases":["a"],"type":"int"}`), true, false},
		{record(fieldA), proto(`message r { int32 a = 1; }`), false, false},
		{proto(`message M { int32 a = 1; }`), proto(`message M { int64 renamed = 1; string b = 2; }`), true, true},
		{proto(`message M { int32 a = 1; }`), proto(`message M { string a = 1; }`), false, false},
		{proto(`message M { int32 a = 1; }`), proto(`message M { int32 a = 1; } message N {}`), true, false},
		{object(`"properties":{` + a + `},` + closed), object(`"properties":{` + a + `,"b":{"type":"string"}},` + closed), true, false},
		{object(`"properties":{` + a + `}`), object(`"properties":{` + a + `,"b":{"type":"string"}}`), false, true},
		{object(`"properties":{` + a + `}`), object(`"properties":{"a":{"type":"number"}}`), true, false},
		{object(`"properties":{` + a + `}`), object(`"properties":{` + a + `},"required":["a"]`), false, true},
		{schema("JSON", `{"type":"string"}`), schema("JSON", `{"type":"string","format":"date"}`), false, true},
		{schema("JSON", `{"enum":[1,2]}`), schema("JSON", `{"enum":[1,2,3]}`), true, false},
	} {
		r.expect(fmt.Sprintf("POST /subjects/%d/versions", i), c.old, "200")
		for level, want := range map[string]bool{"BACKWARD": c.backward, "FORWARD": c.forward, "FULL": c.backward && c.forward, "NONE": true} {
			r.expect(fmt.Sprint("PUT /config/", i), `{"compatibility":"`+level+`"}`, level)
			r.expect(fmt.Sprintf("POST /compatibility/subjects/%d/versions/latest?verbose=true&level=%s", i, level), c.next, fmt.Sprint(`"is_compatible":`, want))
		}
	}
	r.expect("POST /subjects/s/versions", record(fieldA), "200")
	r.expect("POST /subjects/s/versions", record(fieldA+","+optionalB), "200")
	r.expect("PUT /config/s", `{"compatibility":"BACKWARD_TRANSITIVE"}`, "200")
	r.expect("POST /subjects/s/versions", record(fieldA+","+fieldB), "version 1")
	r.expect("DELETE /config/s", "", "200")
	r.expect("POST /subjects/s/versions", record(fieldA+","+fieldB), "200")
}

func TestStreamRequiresItsSchema(t *testing.T) {
	for _, c := range [][3]string{
		{record(fieldA), "\x02", "\x02\x02"},
		{proto(`message M { string a = 1; }`), "\x00\x0a\x01x", "\x00\x0a\x05x"},
		{object(`"required":["a"]`), `{"a":1}`, `{"b":1}`},
	} {
		r := rig{streamtest.Start(t), t}
		st, err := r.Log().Create(t.Context(), streamlog.Stream{Name: "s", Partitions: 1, Config: streamlog.Config{"confluent.value.schema.validation": "true"}}, false)
		if err != nil {
			t.Fatal(err)
		}
		r.expect("POST /subjects/s-value/versions", c[0], `"id":1`)
		r.expect("POST /subjects/other/versions", schema("AVRO", `"int"`), `"id":2`)
		for value, want := range map[string]string{"\x00\x00\x00\x00\x01" + c[1]: "<nil>", "\x00\x00\x00\x00\x01" + c[2]: "does not match schema 1",
			"\x00\x00\x00\x00\x02\x02": "is not a version of subject", "plain": "does not begin with a schema id"} {
			_, err := r.Log().AppendRecords(t.Context(), st, map[int32][]batch.Record{0: {{}, {Value: []byte(value)}}})
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%q: got %v, want %s", value, err, want)
			}
		}
		if offsets, _ := r.Log().Range(streamlog.Partition{Stream: "s"}); offsets.End != 2 {
			t.Errorf("the stream ends at %d", offsets.End)
		}
	}
}
