package parquet

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"

	flatbuffers "github.com/google/flatbuffers/go"
)

// Type names the type of a column for people.
func (s *Schema) Type() string {
	switch s.Meaning {
	case Text:
		return "text"
	case Decimal:
		return fmt.Sprintf("decimal(%d, %d)", s.Digits, s.Scale)
	case Date:
		return "date"
	case TimeOfDay:
		return "time of day"
	case Timestamp:
		return "timestamp"
	case Signed:
		return fmt.Sprintf("int%d", s.Bits)
	case Unsigned:
		return fmt.Sprintf("uint%d", s.Bits)
	case UUID:
		return "uuid"
	case Half:
		return "float16"
	case Null:
		return "null"
	case Interval:
		return "interval"
	case Span:
		return "time span"
	}
	if s.Physical == Int96 {
		return "timestamp"
	}
	return s.Physical.String()
}

// parseLogical reads a union: the field that is there says which type it is.
func parseLogical(r *thriftReader, typ byte, s *Schema) {
	s.Meaning = Unknown
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1, 4, 12: // a string, a name of an enumeration, JSON
			s.Meaning = Text
		case 2:
			s.Meaning = Map
		case 3:
			s.Meaning = List
		case 5:
			s.Meaning = Decimal
			r.fields(typ, func(id int16, typ byte) {
				switch id {
				case 1:
					s.Scale = int(r.int32(typ))
				case 2:
					s.Digits = int(r.int32(typ))
				default:
					r.skip(typ)
				}
			})
			return
		case 6:
			s.Meaning = Date
		case 7, 8:
			s.Meaning = TimeOfDay
			if id == 8 {
				s.Meaning = Timestamp
			}
			parseTime(r, typ, s)
			return
		case 10:
			parseInteger(r, typ, s)
			return
		case 11:
			s.Meaning = Null
		case 13:
			s.Meaning = Plain // BSON
		case 14:
			s.Meaning = UUID
		case 15:
			s.Meaning = Half
		}
		r.skip(typ)
	})
}

func parseTime(r *thriftReader, typ byte, s *Schema) {
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			s.Local = !r.bool(typ)
		case 2:
			r.fields(typ, func(id int16, typ byte) {
				s.Unit = map[int16]Unit{1: Millis, 2: Micros, 3: Nanos}[id]
				r.skip(typ)
			})
		default:
			r.skip(typ)
		}
	})
	if s.Unit == 0 {
		s.Meaning = Unknown
	}
}

func parseInteger(r *thriftReader, typ byte, s *Schema) {
	s.Meaning = Unsigned
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			s.Bits = int(r.int32(typ))
		case 2:
			if r.bool(typ) {
				s.Meaning = Signed
			}
		default:
			r.skip(typ)
		}
	})
}

// convert sets the meaning by the older way to tell it, ConvertedType.
func (s *Schema) convert(c int32) {
	switch c {
	case 0, 4, 19:
		s.Meaning = Text
	case 1, 2: // older writers mark the map itself as MAP_KEY_VALUE
		s.Meaning = Map
	case 3:
		s.Meaning = List
	case 5:
		s.Meaning = Decimal
	case 6:
		s.Meaning = Date
	case 7, 8:
		s.Meaning = TimeOfDay
		s.Unit = [2]Unit{Millis, Micros}[c-7]
	case 9, 10:
		s.Meaning = Timestamp
		s.Unit = [2]Unit{Millis, Micros}[c-9]
	case 11, 12, 13, 14:
		s.Meaning = Unsigned
		s.Bits = 8 << (c - 11)
	case 15, 16, 17, 18:
		s.Meaning = Signed
		s.Bits = 8 << (c - 15)
	case 21:
		s.Meaning = Interval
	}
}

// arrowKey is the key of the metadata where Arrow keeps its own schema.
const arrowKey = "ARROW:schema"

// Span is the description of a column that may hold spans of time. The format has no type for them: Arrow, and so pandas,
// writes integers, and what they are into its own schema. Of all other columns it is what Columns has.
func (f *Footer) Span(column int) *Schema {
	s := &f.Columns[column]
	if f.arrow == "" || s.Physical != Int64 || s.Meaning != Plain && s.Meaning != Signed {
		return s
	}
	unit := arrowSpan(f.arrow, s.Name)
	if unit == 0 {
		return s
	}
	span := *s
	span.Meaning = Span
	span.Unit = unit
	return &span
}

// arrowSpan looks up the unit of a column in a schema of Arrow: an encapsulated message (Arrow's Columnar.rst) whose
// tables are those of Schema.fbs and Message.fbs. It is 0 where the column holds something else, or nobody can tell.
func arrowSpan(schema, column string) (unit Unit) {
	defer func() {
		if recover() != nil { // the library trusts what it reads
			unit = 0
		}
	}()
	b, err := base64.StdEncoding.DecodeString(schema)
	if err != nil || len(b) < 8 {
		return 0
	}
	if binary.LittleEndian.Uint32(b) == 0xffffffff {
		b = b[4:]
	}
	b = b[4:]
	message := flatbuffers.Table{Bytes: b, Pos: flatbuffers.GetUOffsetT(b)}
	header, ok := child(message, 2)
	if !ok {
		return 0
	}
	at := flatbuffers.UOffsetT(header.Offset(slot(1)))
	if at == 0 {
		return 0
	}
	for i := range header.VectorLen(at) {
		field := flatbuffers.Table{Bytes: b, Pos: header.Indirect(header.Vector(at) + flatbuffers.UOffsetT(4*i))}
		name := flatbuffers.UOffsetT(field.Offset(slot(0)))
		if name == 0 || string(field.ByteVector(field.Pos+name)) != column {
			continue
		}
		const duration = 18 // of the union Type
		if typ, ok := child(field, 3); ok && field.GetByteSlot(slot(2), 0) == duration {
			return [...]Unit{Seconds, Millis, Micros, Nanos}[typ.GetInt16Slot(slot(0), 1)]
		}
		return 0
	}
	return 0
}

// slot is where a table says where its field with that number is.
func slot(field int) flatbuffers.VOffsetT { return flatbuffers.VOffsetT(4 + 2*field) }

// child is the table that a field of another one is.
func child(t flatbuffers.Table, field int) (flatbuffers.Table, bool) {
	at := flatbuffers.UOffsetT(t.Offset(slot(field)))
	if at == 0 {
		return flatbuffers.Table{}, false
	}
	return flatbuffers.Table{Bytes: t.Bytes, Pos: t.Indirect(t.Pos + at)}, true
}
