package postgres

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"sync"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// setter puts a column's value, in its binary form, into a field of a row. What is kept of b is copied.
type setter func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error

// Maybe is the type of a field that may be an unchanged TOAST value. Unless the table has REPLICA IDENTITY FULL, the
// WAL omits a large value that an update does not change.
type Maybe[V any] struct {
	Value V
	// Sent is false if the row has a value that the WAL omits.
	Sent bool
}

func (Maybe[V]) maybe() {}

var maybeType = reflect.TypeFor[interface{ maybe() }]()

// y2k is the beginning of PostgreSQL's times, in microseconds.
const y2k = 946_684_800_000_000

var errInfinite = errors.New("the value is infinite, which Go's time.Time cannot represent")

// setterOf makes the setter of a field of type t for a column whose type is sent by a function of the server: what it sends
// depends on that alone, also for domains and enums. oid is the type's, or that of the domain's base type. It returns nil where the one can't
// become the other.
func setterOf(send string, oid uint32, t reflect.Type, types *pgtype.Map) setter {
	switch send {
	case "textsend", "varcharsend", "bpcharsend", "namesend", "enum_send", "citextsend", "citext_send", "json_send", "xml_send", "charsend":
		return textSetter(t, 0)
	case "jsonb_send":
		if s := textSetter(t, 1); s != nil { // behind its version
			return s
		}
	case "int2send", "int4send", "int8send", "oidsend":
		if s := intSetter(t, send == "oidsend"); s != nil {
			return s
		}
	case "float4send", "float8send":
		if s := floatSetter(t); s != nil {
			return s
		}
	case "boolsend":
		if t.Kind() == reflect.Bool {
			return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { *(*bool)(p) = b[0] != 0; return nil }
		}
	case "byteasend":
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			return textSetter(t, 0)
		}
	case "timestamp_send", "timestamptz_send":
		if s := timeSetter(t); s != nil {
			return s
		}
	}
	return pgxSetter(oid, t, types)
}

func textSetter(t reflect.Type, from int) setter {
	switch {
	case t.Kind() == reflect.String:
		return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
			*(*string)(p) = texts.Keep(b[from:])
			return nil
		}
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
			*(*[]byte)(p) = append([]byte{}, b[from:]...)
			return nil
		}
	}
	return nil
}

// integer reads one of two, four or eight bytes.
func integer(b []byte, unsigned bool) int64 {
	switch {
	case len(b) == 2:
		return int64(int16(binary.BigEndian.Uint16(b)))
	case len(b) == 4 && unsigned:
		return int64(binary.BigEndian.Uint32(b))
	case len(b) == 4:
		return int64(int32(binary.BigEndian.Uint32(b)))
	}
	return int64(binary.BigEndian.Uint64(b))
}

func intSetter(t reflect.Type, unsigned bool) setter {
	if t.Kind() == reflect.Int64 {
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
			*(*int64)(p) = integer(b, unsigned)
			return nil
		}
	}
	set := dbrow.Signed(t)
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { return set(p, integer(b, unsigned)) }
}

func float(b []byte) float64 {
	if len(b) == 4 {
		return float64(math.Float32frombits(binary.BigEndian.Uint32(b)))
	}
	return math.Float64frombits(binary.BigEndian.Uint64(b))
}

func floatSetter(t reflect.Type) setter {
	set := dbrow.Float(t)
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { set(p, float(b)); return nil }
}

func timeSetter(t reflect.Type) setter {
	set := dbrow.Time(t)
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
		v := integer(b, false)
		if v == math.MinInt64 || v == math.MaxInt64 {
			return errInfinite
		}
		set(p, v+y2k)
		return nil
	}
}

// pgxSetter has pgx read the value: it knows more types, and takes longer.
func pgxSetter(oid uint32, t reflect.Type, types *pgtype.Map) setter {
	known, ok := types.TypeForOID(oid)
	if !ok {
		return nil
	}
	plan := types.PlanScan(oid, pgtype.BinaryFormatCode, reflect.New(t).Interface())
	if strings.HasSuffix(fmt.Sprintf("%T", plan), "scanPlanFail") { // the library does not export it
		if t.Kind() == reflect.String && known.Codec.FormatSupported(pgtype.BinaryFormatCode) {
			return textForm(known)
		}
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
		return plan.Scan(b, reflect.NewAt(t, p).Interface())
	}
}

// textForm writes a value as the server would take it, where pgx does not read it into a string: an array, an interval, a range.
func textForm(known *pgtype.Type) setter {
	_, array := known.Codec.(*pgtype.ArrayCodec)
	return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) (err error) {
		types := textTypes.Get().(*pgtype.Map)
		defer textTypes.Put(types)
		var v any
		if array { // DecodeValue would give all elements in one dimension
			var a pgtype.Array[any]
			err = types.Scan(known.OID, pgtype.BinaryFormatCode, b, &a)
			v = a
		} else {
			v, err = known.Codec.DecodeValue(types, known.OID, pgtype.BinaryFormatCode, b)
		}
		if err != nil {
			return err
		}
		text, err := types.Encode(known.OID, pgtype.TextFormatCode, v, []byte{})
		*(*string)(p) = texts.Keep(text)
		return err
	}
}

// textTypes are for one goroutine each: they remember how values were written.
var textTypes = sync.Pool{New: func() any { return pgtype.NewMap() }}

// reading is how a column's values become those of a field.
type reading struct {
	dbrow.Place
	set setter
	// sent is where a field that may have no value says that it has one; 0 for others.
	sent uintptr
}

// readingOf makes it, or says why there is none. Fields that are no pointers are zero where the column is NULL.
func readingOf(of reflect.Type, f dbrow.Field, c sourceColumn, types *pgtype.Map) (r reading, err error) {
	var t reflect.Type
	r.Place, t = dbrow.PlaceOf(of, f)
	if t.Implements(maybeType) {
		r.sent = r.Offset + t.Field(1).Offset
		r.Place, t = r.Inner(t, 0)
	}
	if r.set = setterOf(c.Send, c.Type, t, types); r.set == nil {
		return r, fmt.Errorf("the column has type %s, which cannot be converted to %s; give the field another type, such as string, or exclude it with the tag `pg:\"-\"`", c.SQL, of.FieldByIndex(f.Index).Type)
	}
	return r, nil
}

// put sets the field of a row that is zero. b is nil for NULL.
func (r *reading) put(row unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
	if r.sent > 0 {
		*(*bool)(unsafe.Add(row, r.sent)) = true
	}
	if b == nil {
		return nil
	}
	return r.set(r.In(row), b, texts)
}
