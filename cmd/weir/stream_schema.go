package main

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/node/recordjson"
)

// recordEncoder converts JSON to the schemas of a stream's keys and values. A conversion is nil if there is no schema.
type recordEncoder struct{ key, value recordjson.Convert }

func newRecordEncoder(ctx context.Context, cl *client.Client, stream, message string) (e recordEncoder, _ error) {
	registry, err := recordjson.NewRegistry(cl.SchemaRegistry())
	if err != nil {
		return e, err
	}
	if e.key, err = registry.Encoder(ctx, stream+"-key", ""); err != nil {
		return e, err
	}
	e.value, err = registry.Encoder(ctx, stream+"-value", message)
	return e, err
}

// encode converts the key and the value of a record, unless they are null, binary or encoded already.
func (e recordEncoder) encode(r *streams.Record) (err error) {
	const remedy = "correct the line, or add --raw to store it as it is"
	if e.key != nil && r.Key != nil && !recordjson.HasSchemaID([]byte(*r.Key)) {
		if r.KeyBase64, err = e.key([]byte(*r.Key)); err != nil {
			return fmt.Errorf("the key does not match the stream's schema: %w; %s", err, remedy)
		}
		r.Key = nil
	}
	if e.value != nil && r.Value != nil && !recordjson.HasSchemaID([]byte(*r.Value)) {
		if r.ValueBase64, err = e.value([]byte(*r.Value)); err != nil {
			if *r.Value == "" || *r.Value == "null" {
				return fmt.Errorf(`the value does not match the stream's schema: %w; for a tombstone, use --input json with {"key": "…", "value": null}`, err)
			}
			return fmt.Errorf("the value does not match the stream's schema: %w; %s", err, remedy)
		}
		r.Value = nil
	}
	return nil
}

// recordDecoder converts the keys and values of a stream with a schema to JSON.
type recordDecoder struct {
	registry *recordjson.Registry
	stream   string
	keys     bool
	// decoders has nil for a subject without a schema. A subject is looked up at its first encoded record, because a
	// producer may register it after the consumer has started.
	decoders map[string]recordjson.Convert
}

func newRecordDecoder(cl *client.Client, stream string, keys bool) (*recordDecoder, error) {
	registry, err := recordjson.NewRegistry(cl.SchemaRegistry())
	return &recordDecoder{registry, stream, keys, map[string]recordjson.Convert{}}, err
}

// decode leaves the record unchanged if d is nil.
func (d *recordDecoder) decode(ctx context.Context, r *streams.Record) error {
	if d == nil {
		return nil
	}
	if d.keys {
		if err := d.decodePart(ctx, "key", &r.Key, &r.KeyBase64); err != nil {
			return err
		}
	}
	return d.decodePart(ctx, "value", &r.Value, &r.ValueBase64)
}

func (d *recordDecoder) decodePart(ctx context.Context, part string, text **string, binary *[]byte) (err error) {
	data := streams.Decode(*text, *binary)
	if !recordjson.HasSchemaID(data) {
		return nil
	}
	decode, known := d.decoders[part]
	if !known {
		if decode, err = d.registry.Decoder(ctx, d.stream+"-"+part); err != nil {
			return err
		}
		d.decoders[part] = decode
	}
	if decode == nil {
		return nil
	}
	if data, err = decode(data); err != nil {
		return fmt.Errorf("the %s cannot be decoded: %w", part, err)
	}
	*text, *binary = streams.Encode(data)
	return nil
}
