package coder

import (
	"errors"
	"fmt"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
)

// optionStatic makes the Java SDK omit the field count and the null bitmap.
const optionStatic = "beam:option:row:static_encoding"

// Logical types whose encoding is not that of their representation.
const (
	logicalInstant = "beam:logical_type:millis_instant:v1"
	logicalDecimal = "beam:logical_type:decimal:v1"
)

// errType marks a schema type that the runner does not know.
var errType = errors.New("the runner does not support the type")

// setRowLayout is setLayout for rows. A row that contains an unknown type is opaque.
func (c *Coder) setRowLayout(payload []byte) error {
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
	if b.ambiguous {
		c.opaque = c.id
	}
	return err
}

// schemaCompiler compiles a schema, and limits the number of its types.
type schemaCompiler struct {
	left int
	// ambiguous is set if any nested row has an ambiguous null bitmap.
	ambiguous bool
}

// row makes c the row coder of schema s, with its fields in encoding order.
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
		// Java orders the null bitmap by encoding position, Python by schema position.
		c.ambiguous, b.ambiguous = true, true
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

// encodingOrder returns the field indexes in encoding order.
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

// element compiles an array element or map entry, where a nullable value starts with a null marker.
func (b *schemaCompiler) element(t *pipepb.FieldType, depth int) (*Coder, error) {
	c, err := b.plain(t, depth)
	if err != nil || !t.GetNullable() {
		return c, err
	}
	return finish(&Coder{kind: field, op: opNullable, parts: []*Coder{c}})
}

// plain compiles a type without a null marker, such as a field, whose nulls are in the row's bitmap.
func (b *schemaCompiler) plain(t *pipepb.FieldType, depth int) (*Coder, error) {
	b.left--
	if b.left < 0 || depth > maxDepth {
		return nil, fmt.Errorf("the schema has more than %d types, or is nested more than %d deep", maxParts, maxDepth)
	}
	switch info := t.GetTypeInfo().(type) {
	case *pipepb.FieldType_AtomicType:
		return atomic(info.AtomicType)
	case *pipepb.FieldType_ArrayType:
		return b.container(opIterable, depth, info.ArrayType.GetElementType())
	case *pipepb.FieldType_IterableType:
		return b.container(opIterable, depth, info.IterableType.GetElementType())
	case *pipepb.FieldType_MapType:
		return b.container(opMap, depth, info.MapType.GetKeyType(), info.MapType.GetValueType())
	case *pipepb.FieldType_RowType:
		c := &Coder{kind: field}
		if err := b.row(c, info.RowType.GetSchema(), depth); err != nil {
			return nil, err
		}
		return finish(c)
	case *pipepb.FieldType_LogicalType:
		switch info.LogicalType.GetUrn() {
		case logicalInstant:
			return fixed8, nil
		case logicalDecimal:
			return decimal, nil
		}
		return b.plain(info.LogicalType.GetRepresentation(), depth+1)
	}
	return nil, errType
}

func (b *schemaCompiler) container(o op, depth int, types ...*pipepb.FieldType) (*Coder, error) {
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

// atomic returns the coder of an atomic type.
func atomic(t pipepb.AtomicType) (*Coder, error) {
	switch t {
	case pipepb.AtomicType_BYTE:
		return fixed1, nil
	case pipepb.AtomicType_INT16:
		return fixed2, nil
	case pipepb.AtomicType_INT32, pipepb.AtomicType_INT64:
		return varintField, nil
	case pipepb.AtomicType_FLOAT:
		return fixed4, nil
	case pipepb.AtomicType_DOUBLE:
		return fixed8, nil
	case pipepb.AtomicType_STRING, pipepb.AtomicType_BYTES:
		return bytesField, nil
	case pipepb.AtomicType_BOOLEAN:
		return boolField, nil
	}
	return nil, fmt.Errorf("%w %v", errType, t)
}
