package avrorow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

const allTypes = `{"type":"record","name":"r","namespace":"n","fields":[
	{"name":"ID","type":"int"}, {"name":"ok","type":"boolean"}, {"name":"f","type":"float"}, {"name":"s","type":["null","string"]},
	{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
	{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
	{"name":"e","type":{"type":"enum","name":"e","symbols":["A","B"]}}, {"name":"either","type":["long","string"]},
	{"name":"m","type":{"type":"map","values":{"type":"array","items":"e"}}}, {"name":"next","type":["null","r"]}]}`

// encoded returns a compiled schema, and a record as the library encodes it.
func encoded(t testing.TB, schema string, record map[string]any) (*Schema, []byte) {
	t.Helper()
	data, err := avro.MustParse(schema).Encode(record)
	s, parseErr := Parse(schema)
	if err != nil || parseErr != nil {
		t.Fatal(err, parseErr)
	}
	return s, data
}

func sample(t testing.TB) (*Schema, []byte) {
	return encoded(t, allTypes, map[string]any{"ID": -7, "ok": true, "f": float32(0.1), "s": "é", "price": big.NewRat(-5, 4),
		"at": time.UnixMilli(1500), "e": "B", "either": "x", "m": map[string][]string{"k": {"A", "B"}}, "next": nil})
}

func vectorsOf(columns []table.Column) (all []table.Vector) {
	for _, c := range columns {
		v := table.NewVector(c.Type.Kind.Store(), 1)
		v.Nulls = []bool{false}
		all = append(all, v)
	}
	return all
}

func TestDecode(t *testing.T) {
	s, data := sample(t)
	for want, columns := range map[string][]table.Column{
		` -7 true 0.1 "é" -1.25 "1970-01-01 00:00:01.5+00" "B" "x" {"k":["A","B"]} null`: s.Columns(),
		` -1.25 "-7" null`: {{Name: "price", Type: table.Float64.Of()}, {Name: "id", Type: table.Text.Of()},
			{Name: "added", Type: table.Text.Of(), Optional: true}},
	} {
		d, vectors := s.NewDecoder(columns), vectorsOf(columns)
		rest, err := d.Decode(data, vectors, 0)
		var got []byte
		for i, c := range columns {
			got, _ = vectors[i].AppendJSON(append(got, ' '), c.Type, 0)
		}
		if err != nil || len(rest) > 0 || string(got) != want {
			t.Errorf("the row is%s, with %d bytes left and the error %v; want%s", got, len(rest), err, want)
		}
		for n := range data {
			if _, err := d.Decode(data[:n], vectors, 0); err == nil {
				t.Errorf("the first %d bytes are a record", n)
			}
		}
	}
}

func TestDepthLimit(t *testing.T) {
	s, _ := encoded(t, `{"type":"record","name":"r","fields":[{"name":"next","type":["null","r"]}]}`, map[string]any{"next": nil})
	if _, err := s.NewDecoder(nil).Skip(bytes.Repeat([]byte{2}, 1000)); !strings.Contains(fmt.Sprint(err), "levels deep") {
		t.Errorf("the error is %v", err)
	}
}

// FuzzDecode checks that decoding a record and skipping it end at the same byte, on which resuming in a block depends.
func FuzzDecode(f *testing.F) {
	s, data := sample(f)
	f.Add(data)
	d, vectors := s.NewDecoder(s.Columns()), vectorsOf(s.Columns())
	f.Fuzz(func(t *testing.T, data []byte) {
		if rest, err := d.Decode(data, vectors, 0); err == nil {
			if skipped, err := d.Skip(data); err != nil || len(skipped) != len(rest) {
				t.Errorf("decoding leaves %d bytes, and skipping %d: %v", len(rest), len(skipped), err)
			}
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	const schema = `{"type":"record","name":"r","fields":[{"name":"id","type":"long"},{"name":"page","type":["null","string"]},
		{"name":"price","type":"double"},{"name":"ok","type":"boolean"}]}`
	record := map[string]any{"id": 1234567, "page": "/products/shoes", "price": 59.95, "ok": true}
	s, data := encoded(b, schema, record)
	text, _ := json.Marshal(record)
	columns := table.Schema{Columns: s.Columns()}
	own, ofJSON, library := s.NewDecoder(columns.Columns), jsonrow.Declared(&columns, columns.Names()), avro.MustParse(schema)
	vectors := vectorsOf(columns.Columns)
	for name, decode := range map[string]func() error{
		"avro":    func() error { _, err := own.Decode(data, vectors, 0); return err },
		"library": func() error { _, err := library.Decode(data, &record, avro.AliasInput()); return err },
		"json":    func() error { return ofJSON.Decode(text, vectors, 0) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := decode(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
