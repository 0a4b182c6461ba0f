package coder

import (
	"errors"
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
)

// optionStatic has Java leave out the number of fields and the marks of nulls.
const optionStatic = "beam:option:row:static_encoding"

// Logical types whose encoding is not that of their representation.
const (
	logicalInstant = "beam:logical_type:millis_instant:v1"
	logicalDecimal = "beam:logical_type:decimal:v1"
)

// errType is a type of a schema that the runner does not know.
var errType = errors.New("the runner does not support the type")

// schema is form for rows. A row with a type that is not known is opaque.
func (c *Coder) schema(payload []byte) error {
	s := new(pipepb.Schema)
	if err := proto.Unmarshal(payload, s); err != nil {
		return fmt.Errorf("its schema: %w", err)
	}
	b := schemaCompiler{left: maxParts}
	err := b.row(c, s, 0)
	if errors.Is(err, errType) {
		*c = Coder{id: c.id, urn: c.urn, opaque: c.id}
		return nil
	}
	if b.unsure {
		c.opaque = c.id
	}
	return err
}

// schemaCompiler counts the types that may still come.
type schemaCompiler struct {
	left int
	// unsure is whether any row within is.
	unsure bool
}

// row makes c a row of the schema, with its fields in the order of their encoding.
func (b *schemaCompiler) row(c *Coder, s *pipepb.Schema, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("types are nested more than %d deep", maxDepth)
	}
	c.op = opRow
	fields := s.GetFields()
	for _, o := range s.GetOptions() {
		if o.GetName() == optionStatic {
			return errType
		}
	}
	order, err := encodingOrder(s)
	if err != nil {
		return err
	}
	if !slices.IsSorted(order) && slices.ContainsFunc(fields, func(f *pipepb.Field) bool { return f.GetType().GetNullable() }) {
		// Java marks nulls in the order of the encoding, Python in that of the schema.
		c.unsure, b.unsure = true, true
	}
	for _, at := range order {
		f, err := b.plain(fields[at].GetType(), depth+1)
		if err != nil {
			return fmt.Errorf("field %q: %w", fields[at].GetName(), err)
		}
		c.parts = append(c.parts, f)
	}
	return nil
}

// encodingOrder is the fields' indexes in the order of their encoding.
func encodingOrder(s *pipepb.Schema) ([]int, error) {
	fields := s.GetFields()
	order := make([]int, len(fields))
	for i := range order {
		order[i] = i
	}
	if !s.GetEncodingPositionsSet() {
		return order, nil
	}
	for i := range order {
		order[i] = -1
	}
	for i, f := range fields {
		at := int(f.GetEncodingPosition())
		if at < 0 || at >= len(order) || order[at] >= 0 {
			return nil, fmt.Errorf("field %q: its encoding position %d is a duplicate or out of range", f.GetName(), at)
		}
		order[at] = i
	}
	return order, nil
}

// element is a type in an array or as a map's value, where a null has a mark in front.
func (b *schemaCompiler) element(t *pipepb.FieldType, depth int) (*Coder, error) {
	c, err := b.plain(t, depth)
	if err != nil || !t.GetNullable() {
		return c, err
	}
	return finish(&Coder{kind: field, op: opNullable, parts: []*Coder{c}})
}

// plain is the type of a field, whose nulls are marked by the row.
func (b *schemaCompiler) plain(t *pipepb.FieldType, depth int) (*Coder, error) {
	b.left--
	if b.left < 0 || depth > maxDepth {
		return nil, fmt.Errorf("the schema has more than %d types, or is nested more than %d deep", maxParts, maxDepth)
	}
	switch info := t.GetTypeInfo().(type) {
	case *pipepb.FieldType_AtomicType:
		return atomic(info.AtomicType)
	case *pipepb.FieldType_ArrayType:
		return b.many(opIterable, depth, info.ArrayType.GetElementType())
	case *pipepb.FieldType_IterableType:
		return b.many(opIterable, depth, info.IterableType.GetElementType())
	case *pipepb.FieldType_MapType:
		return b.many(opMap, depth, info.MapType.GetKeyType(), info.MapType.GetValueType())
	case *pipepb.FieldType_RowType:
		c := &Coder{kind: field}
		if err := b.row(c, info.RowType.GetSchema(), depth); err != nil {
			return nil, err
		}
		return finish(c)
	case *pipepb.FieldType_LogicalType:
		switch info.LogicalType.GetUrn() {
		case logicalInstant:
			return eight, nil
		case logicalDecimal:
			return decimal, nil
		}
		return b.plain(info.LogicalType.GetRepresentation(), depth+1)
	}
	return nil, errType
}

func (b *schemaCompiler) many(o op, depth int, types ...*pipepb.FieldType) (*Coder, error) {
	c := &Coder{kind: field, op: o}
	for _, t := range types {
		e, err := b.element(t, depth+1)
		if err != nil {
			return nil, err
		}
		c.parts = append(c.parts, e)
	}
	return finish(c)
}

// atomic is the coder of a type that has no parts.
func atomic(t pipepb.AtomicType) (*Coder, error) {
	switch t {
	case pipepb.AtomicType_BYTE:
		return single, nil
	case pipepb.AtomicType_INT16:
		return two, nil
	case pipepb.AtomicType_INT32, pipepb.AtomicType_INT64:
		return number, nil
	case pipepb.AtomicType_FLOAT:
		return four, nil
	case pipepb.AtomicType_DOUBLE:
		return eight, nil
	case pipepb.AtomicType_STRING, pipepb.AtomicType_BYTES:
		return length, nil
	case pipepb.AtomicType_BOOLEAN:
		return truth, nil
	}
	return nil, fmt.Errorf("%w %v", errType, t)
}
