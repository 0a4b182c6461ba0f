package recordjson

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

func TestRoundTrip(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cl, err := client.New(client.Config{Addresses: []string{streamtest.Start(t).URL}})
	check(err)
	defer cl.CloseIdle()
	r, err := NewRegistry(cl.SchemaRegistry())
	check(err)
	for i, c := range []struct {
		typ    sr.SchemaType
		schema string
		// These map an input to its decoded form, or to a part of its error.
		accepted, rejected map[string]string
	}{
		{sr.TypeAvro, `{"type": "record", "name": "r", "fields": [{"name": "id", "type": "long"}, {"name": "unit", "type": "string", "default": "kg"},
			{"name": "to", "default": null, "type": ["null", {"type": "record", "name": "a", "fields": [{"name": "city", "type": "string"}]}]}]}`,
			map[string]string{
				`{"id": 9007199254740993}`:                        `{"id":9007199254740993,"unit":"kg","to":null}`,
				` {"id": 1, "unit": "g", "to": {"city": "Köln"}}`: `{"id":1,"unit":"g","to":{"city":"Köln"}}`,
			},
			map[string]string{`{}`: `"id"`, `{"id": 1.5}`: "must be an integer", `{"id": 1, "to": {"ctiy": ""}}`: `no field "to.ctiy"`,
				`{"id": 1, "unit": {"string": "g"}}`: "must be a string", ` `: "not JSON", `[]`: "not a JSON object"}},
		{sr.TypeAvro, `{"type": "record", "name": "r", "fields": [{"name": "n", "type": "int", "default": 3}]}`, map[string]string{`{}`: `{"n":3}`}, nil},
		{sr.TypeAvro, `{"type": "record", "name": "r", "fields": [
			{"name": "d", "type": {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2}}]}`,
			map[string]string{`{"d": 1.230}`: `{"d":1.23}`},
			map[string]string{`{"d": 1.239}`: "2 decimal places", `{"d": "1e-3"}`: "2 decimal places"}},
		{sr.TypeAvro, `"string"`, map[string]string{`ada`: `"ada"`, `"ada"`: `"ada"`, `17`: `"17"`}, nil},
		{sr.TypeProtobuf, `syntax = "proto3"; message Item { string name = 1; } message Order { int64 id = 1; repeated Item items = 2; }`,
			map[string]string{`{"items": [{"name": "a"}]}`: `{"id":0,"items":[{"name":"a"}]}`},
			map[string]string{`{"items": [{"title": "a"}]}`: `no field "items.title"`}},
		{sr.TypeJSON, `{"type": "object", "properties": {"n": {"type": "integer", "minimum": 0}}, "required": ["n"]}`,
			map[string]string{`{"n": 1, "more": true}`: `{"n":1,"more":true}`},
			map[string]string{`{"n": -1}`: "minimum", `{}`: "missing property", `{"n": NaN}`: "not JSON"}},
	} {
		subject := fmt.Sprint("subject", i)
		if encode, err := r.Encoder(t.Context(), subject, ""); encode != nil || err != nil {
			t.Fatalf("a subject without a schema has an encoder, or the error %v", err)
		}
		_, err := r.client.CreateSchema(t.Context(), subject, sr.Schema{Type: c.typ, Schema: c.schema})
		check(err)
		encode, err := r.Encoder(t.Context(), subject, "")
		check(err)
		decode, err := r.Decoder(t.Context(), subject)
		check(err)
		for text, want := range c.accepted {
			data, err := encode([]byte(text))
			check(err)
			if got, err := decode(data); err != nil || !HasSchemaID(data) || string(got) != want {
				t.Errorf("%s is stored as %q and read as %s, %v; want %s", text, data, got, err, want)
			}
			if got, err := decode(data[:len(data)-1]); err == nil {
				t.Errorf("a truncated %s is read as %s", text, got)
			}
		}
		for text, want := range c.rejected {
			if _, err := encode([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s has the error %v, want one with %s", text, err, want)
			}
		}
	}
}
