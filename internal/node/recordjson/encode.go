package recordjson

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/streamlog/schemaregistry"
	"github.com/weirflow/weir/table"
)

// Encoder returns the conversion from JSON to the latest schema of a subject, or nil if the subject has none. message names
// a Protobuf message, and is by default the only one that is not a part of another.
func (r *Registry) Encoder(ctx context.Context, subject, message string) (none Convert, _ error) {
	latest, err := r.client.SchemaByVersion(ctx, subject, -1)
	switch {
	case isNotFound(err):
		return none, nil
	case err != nil:
		return nil, fmt.Errorf("reading the schema of %s: %w", subject, err)
	case latest.Type == sr.TypeJSON:
		return r.jsonEncoder(ctx, latest)
	}
	s, err := r.open(ctx, latest.ID, latest.Schema, cmp.Or(message, "*"), nil)
	if err != nil && latest.Type == sr.TypeProtobuf {
		return nil, fmt.Errorf("%w; for the values of this command, --message selects a message", err)
	} else if err != nil {
		return nil, err
	}
	converters := map[string]Convert{}
	return func(text []byte) ([]byte, error) {
		object, err := s.objectOf(text)
		if err != nil {
			return nil, err
		}
		written := table.Schema{Columns: s.withoutDefaulted(object)}
		convert, err := cached(converters, strings.Join(written.Names(), ","), func() (Convert, error) { return s.converter(ctx, written.Columns, false) })
		if err != nil {
			return nil, err
		}
		return convert(object)
	}, nil
}

func checkSyntax(text []byte) error {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return fmt.Errorf("it is not JSON: %w", err)
	}
	return nil
}

// objectOf checks a user's text, and returns it as an object with the schema's columns. A single string needs no quotes.
func (s *binarySchema) objectOf(text []byte) ([]byte, error) {
	if s.single {
		if !json.Valid(text) {
			text = jsonrow.AppendString(nil, string(text))
		}
		text = fmt.Appendf(nil, "{%q:%s}", s.columns[0].Name, text)
	}
	if err := checkSyntax(text); err != nil {
		return nil, err
	}
	text = bytes.TrimSpace(text)
	if text[0] != '{' {
		return nil, errors.New("it is not a JSON object")
	}
	return text, checkLossless("", table.RowOf(s.columns...), text)
}

// withoutDefaulted returns the columns, except for those that an object leaves to the schema's default.
func (s *binarySchema) withoutDefaulted(object []byte) (columns []table.Column) {
	schema := table.Schema{Columns: s.columns}
	given := make([]bool, len(s.columns))
	jsonvalue.EachMember(object, func(key string, _ []byte) { given[schema.Find(key)] = true })
	for i, c := range s.columns {
		if given[i] || !s.defaults[c.Name] {
			columns = append(columns, c)
		}
	}
	return columns
}

// checkLossless rejects what SQL's reader would accept with a change: an unknown field, a fraction for an integer, too many
// decimal places, and an object for a string.
func checkLossless(path string, t table.Type, value []byte) (err error) {
	switch {
	case value[0] == '{' && t.IsRow():
		fields := table.Schema{Columns: t.Shape.Fields}
		jsonvalue.EachMember(value, func(key string, member []byte) {
			name := strings.TrimPrefix(path+"."+key, ".")
			if i := fields.Find(key); i >= 0 {
				err = cmp.Or(err, checkLossless(name, fields.Columns[i].Type, member))
			} else if err == nil {
				err = fmt.Errorf("the schema has no field %.100q, but has %q", name, fields.Names())
			}
		})
	case value[0] == '{' && t.IsMap():
		jsonvalue.EachMember(value, func(_ string, member []byte) { err = cmp.Or(err, checkLossless(path, *t.Shape.Value, member)) })
	case value[0] == '[' && t.Kind == table.Array:
		jsonvalue.EachElement(value, func(element []byte) { err = cmp.Or(err, checkLossless(path, t.Item(), element)) })
	case (value[0] == '{' || value[0] == '[') && t.Kind == table.Text:
		return fmt.Errorf("the field %q must be a string, but is %.40s", path, value)
	case t.Kind == table.Decimal && t.Digits > 0:
		if n, ok := new(big.Rat).SetString(strings.Trim(string(value), `"`)); ok {
			if places, _ := n.FloatPrec(); places > t.Scale {
				return fmt.Errorf("the field %q has at most %d decimal places, but is %.40s", path, t.Scale, value)
			}
		}
	case t.Kind == table.Int32 || t.Kind == table.Int64:
		if n, err := strconv.ParseFloat(string(value), 64); err == nil && n != math.Trunc(n) {
			return fmt.Errorf("the field %q must be an integer, but is %.40s", path, value)
		}
	}
	return err
}

// jsonEncoder validates the text, and keeps it as it is.
func (r *Registry) jsonEncoder(ctx context.Context, s sr.SubjectSchema) (Convert, error) {
	references := map[string]string{}
	for pending := slices.Clone(s.References); len(pending) > 0; pending = pending[1:] {
		if next := pending[0]; references[next.Name] == "" {
			found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), next.Subject, next.Version)
			if err != nil {
				return nil, fmt.Errorf("reading the schema of %s: %w", next.Subject, err)
			}
			references[next.Name] = found.Schema.Schema
			pending = append(pending, found.References...)
		}
	}
	validate, err := schemaregistry.JSONValidator(s.Schema.Schema, references)
	header := binary.BigEndian.AppendUint32([]byte{0}, uint32(s.ID))
	return func(text []byte) ([]byte, error) {
		if err := checkSyntax(text); err != nil {
			return nil, err
		}
		return slices.Concat(header, text), validate(text)
	}, err
}
