// Package recordjson converts between JSON text and the keys and values of records in the formats of a schema registry,
// for weir stream produce and consume. Avro and Protobuf pass through the columns that SQL has for them, so that the JSON
// is that of SQL's rows.
package recordjson

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	// headerSize is the length of the zero byte and the schema id.
	headerSize = 5
	// maxCached is the number of conversions that an encoder or a decoder keeps.
	maxCached = 256
)

// HasSchemaID reports whether a key or value begins as one for a schema registry does.
func HasSchemaID(data []byte) bool { return len(data) >= headerSize && data[0] == 0 }

// Convert converts one key or value. It belongs to one goroutine.
type Convert func(data []byte) ([]byte, error)

// Registry is a schema registry.
type Registry struct {
	at     connector.Registry
	client *sr.Client
}

// NewRegistry returns the registry at some URLs. It sends no request.
func NewRegistry(urls []string, transport http.RoundTripper) (*Registry, error) {
	client, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(&http.Client{Transport: transport, Timeout: time.Minute}))
	return &Registry{connector.Registry{URLs: urls, Transport: transport}, client}, err
}

func isNotFound(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && response.StatusCode == http.StatusNotFound
}

// binarySchema is an Avro schema or a Protobuf message.
type binarySchema struct {
	options map[string]string
	layout  format.Layout
	columns []table.Column
	// single indicates an Avro schema that is not a record, whose only column is the whole value.
	single bool
	// defaults has the Avro fields whose default is not null.
	defaults map[string]bool
}

// open describes a schema. Either a name or an encoded sample selects the message of a Protobuf schema.
func (r *Registry) open(ctx context.Context, id int, stored sr.Schema, message string, sample []byte) (*binarySchema, error) {
	name := strings.ToLower(stored.Type.String()) + "-confluent"
	s := &binarySchema{
		options:  map[string]string{"format": name, name + ".schema-id": strconv.Itoa(id), name + ".message": message},
		layout:   format.Layout{Sample: sample, Registry: func() (connector.Registry, error) { return r.at, nil }},
		defaults: map[string]bool{},
	}
	m, err := s.mapping(nil)
	if err != nil {
		return nil, err
	}
	if s.columns, _, err = m.Describe(ctx); err != nil {
		return nil, err
	}
	for i := range s.columns {
		s.columns[i].Optional = true // The schema's encoder knows which fields are required.
	}
	if stored.Type == sr.TypeAvro {
		var record struct {
			Fields []struct {
				Name    string
				Default any
			}
		}
		_ = json.Unmarshal([]byte(stored.Schema), &record) // Any other schema has no fields.
		s.single = record.Fields == nil && len(s.columns) == 1 && s.columns[0].Name == avrorow.ValueColumn
		for _, f := range record.Fields {
			s.defaults[f.Name] = f.Default != nil
		}
	}
	return s, nil
}

func (s *binarySchema) mapping(columns []table.Column) (*format.Mapping, error) {
	return format.Open(connector.Define("", table.Schema{Columns: columns}, s.options), s.layout)
}

// converter returns the conversion of some columns from JSON or, with toJSON, to it.
func (s *binarySchema) converter(ctx context.Context, columns []table.Column, toJSON bool) (Convert, error) {
	schema := table.Schema{Columns: columns}
	from, err := format.Open(connector.Define("", schema, map[string]string{"json.timestamp-format.standard": "ISO-8601"}), format.Layout{})
	if err != nil {
		return nil, err
	}
	to, err := s.mapping(columns)
	if err != nil {
		return nil, err
	}
	if toJSON {
		from, to = to, from
	}
	decoder, err := from.NewDecoder(ctx, schema.Names())
	if err != nil {
		return nil, err
	}
	encoder, err := to.NewEncoder()
	return func(data []byte) ([]byte, error) {
		row, err := decoder.Decode([]connector.Message{{Value: data}}, func(bad operator.BadRecord) error { return errors.New(bad.Reason) })
		if err != nil {
			return nil, err
		}
		m, err := encoder.Encode(&row, 0)
		return m.Value, err
	}, err
}

// cached returns the value of a key, which it creates if necessary.
func cached[K comparable, V any](cache map[K]V, key K, create func() (V, error)) (V, error) {
	if v, ok := cache[key]; ok {
		return v, nil
	}
	if len(cache) >= maxCached {
		clear(cache)
	}
	v, err := create()
	if err == nil {
		cache[key] = v
	}
	return v, err
}
