package format

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/internal/format/avrorow"
	"github.com/weirflow/weir/table"
)

// language is a kind of schema.
type language struct {
	typ sr.SchemaType
	// parse compiles a schema. references are in dependency order.
	parse func(text string, references []reference) (schema, error)
	// derive returns the text of a schema with the given columns.
	derive func(columns []table.Column) (string, error)
}

// reference is a schema that another one imports.
type reference struct{ name, text string }

// schema is a compiled schema. It is immutable.
type schema interface {
	columns() ([]table.Column, error)
	// decoder reads data that was written with this schema. reader is the table's own schema, or nil.
	decoder(reader schema, all, read []table.Column) (decodeFunc, error)
	encoder(all []table.Column) (encodeFunc, error)
}

// fixedCodec is a format whose messages all have the same schema.
type fixedCodec struct {
	language
	given schema // or nil
	text  string // of the given schema
}

func openFixed(o *options, l language) *fixedCodec {
	c := &fixedCodec{language: l}
	if c.text, _ = o.schemaText(); c.text != "" {
		var err error
		if c.given, err = l.parse(c.text, nil); err != nil {
			o.fail(map[bool]string{true: "schema", false: "schema-file"}[o.get("schema") != ""], "cannot be used: %v", err)
		}
	}
	return c
}

// schemaOf returns the given schema, or else the one that is derived from the columns.
func (c *fixedCodec) schemaOf(all []table.Column) (s schema, text string, err error) {
	if c.given != nil {
		return c.given, c.text, nil
	}
	if text, err = c.derive(all); err == nil {
		s, err = c.parse(text, nil)
	}
	return s, text, err
}

func (c *fixedCodec) describe(context.Context, map[string]string) ([]table.Column, error) {
	if c.given == nil {
		return nil, nil
	}
	return c.given.columns()
}

func (c *fixedCodec) decoder(_ context.Context, all, read []table.Column) (decodeFunc, error) {
	s, _, err := c.schemaOf(all)
	if err == nil {
		err = checkFields(s, all)
	}
	if err != nil {
		return nil, err
	}
	decode, err := s.decoder(nil, all, read)
	return func(data []byte, into []table.Vector, row int) error {
		err := decode(data, into, row)
		if err != nil && hasSchemaID(data) {
			return fmt.Errorf("%w; %w", err, errSchemaID)
		}
		return err
	}, err
}

func (c *fixedCodec) encoder(all []table.Column) (encodeFunc, error) {
	s, _, err := c.schemaOf(all)
	if err != nil {
		return nil, err
	}
	return checkedEncoder(s, all)
}

// rejectUnrelated returns the decoder of a schema that has none of a table's columns, which would give rows of NULLs.
func rejectUnrelated(fields []table.Column) decodeFunc {
	err := fmt.Errorf("its schema has the fields %.40q, none of which is a column; declare these columns", names(fields[:min(len(fields), 20)]))
	return func([]byte, []table.Vector, int) error { return err }
}

// checkedEncoder returns an encoder that leaves out no column and no nested field.
func checkedEncoder(s schema, all []table.Column) (encodeFunc, error) {
	if err := checkFields(s, all); err != nil {
		return nil, err
	}
	return s.encoder(all)
}

// checkFields returns an error if a schema lacks a column or a nested field.
func checkFields(s schema, all []table.Column) error {
	fields, err := s.columns()
	if err != nil || isPrimitive(fields, all) {
		return err
	}
	return checkType("", table.RowOf(all...), table.RowOf(fields...))
}

// isPrimitive reports whether a schema has a single value, which then matches a single column of any name.
func isPrimitive(fields, all []table.Column) bool {
	return len(all) == 1 && len(fields) == 1 && fields[0].Name == avrorow.ValueColumn
}

func checkType(path string, declared, stored table.Type) error {
	switch {
	case declared.Kind == table.Array && stored.Kind == table.Array:
		return checkType(path, declared.Item(), stored.Item())
	case declared.IsMap() && stored.IsMap():
		return checkType(path, *declared.Shape.Value, *stored.Shape.Value)
	case !declared.IsRow() || !stored.IsRow():
		return nil
	}
	for _, f := range declared.Shape.Fields {
		i := find(stored.Shape.Fields, f.Name)
		if i < 0 {
			return fmt.Errorf("the schema has no field %q: use one of %q", path+f.Name, names(stored.Shape.Fields))
		}
		if err := checkType(path+f.Name+".", f.Type, stored.Shape.Fields[i].Type); err != nil {
			return err
		}
	}
	return nil
}
