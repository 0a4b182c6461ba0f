package recordjson

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/flow/jsonvalue"
)

// Decoder returns the conversion to JSON for the records of a subject, or nil if the subject has no schema. Each record is
// read with the schema that has written it, and data without a schema id is returned as it is.
func (r *Registry) Decoder(ctx context.Context, subject string) (none Convert, _ error) {
	if _, err := r.client.SchemaByVersion(ctx, subject, -1); isNotFound(err) {
		return none, nil
	} else if err != nil {
		return nil, fmt.Errorf("reading the schema of %s: %w", subject, err)
	}
	return r.DecoderByID(ctx), nil
}

// DecoderByID is like [Registry.Decoder], for records whose schemas may be in any subject.
func (r *Registry) DecoderByID(ctx context.Context) Convert {
	schemas := map[int]sr.Schema{}
	converters := map[string]Convert{} // by the id and the indexes of a Protobuf message
	return func(data []byte) ([]byte, error) {
		if !HasSchemaID(data) {
			return data, nil
		}
		id := int(binary.BigEndian.Uint32(data[1:]))
		stored, err := cached(schemas, id, func() (sr.Schema, error) { return r.client.SchemaByID(ctx, id) })
		if err != nil {
			return nil, fmt.Errorf("reading schema %d: %w", id, err)
		}
		body := data[headerSize:]
		if stored.Type == sr.TypeJSON {
			var line bytes.Buffer
			err := json.Compact(&line, body)
			return line.Bytes(), err
		}
		if stored.Type == sr.TypeProtobuf {
			const maxNesting = 100
			if _, body, err = new(sr.ConfluentHeader).DecodeIndex(body, maxNesting); err != nil {
				return nil, fmt.Errorf("its Protobuf message indexes are not valid: %w", err)
			}
		}
		header := data[:len(data)-len(body)]
		convert, err := cached(converters, string(header), func() (Convert, error) { return r.binaryDecoder(ctx, id, stored, bytes.Clone(header)) })
		if err != nil {
			return nil, err
		}
		return convert(data)
	}
}

func (r *Registry) binaryDecoder(ctx context.Context, id int, stored sr.Schema, header []byte) (Convert, error) {
	s, err := r.open(ctx, id, stored, "", header)
	if err != nil {
		return nil, err
	}
	convert, err := s.converter(ctx, s.columns, true)
	if err != nil || !s.single {
		return convert, err
	}
	return func(data []byte) (value []byte, _ error) {
		object, err := convert(data)
		if err == nil {
			jsonvalue.EachMember(object, func(_ string, member []byte) { value = member })
		}
		return value, err
	}, nil
}
