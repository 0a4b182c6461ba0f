package postgres

import (
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/table"
)

// setter decodes a column's value into a field of a row. It copies what it keeps of b.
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

// y2k is the epoch of PostgreSQL's dates and timestamps, in microseconds since 1970.
const y2k = 946_684_800_000_000

var (
	errInfinite = errors.New("the value is infinite, which Go's time.Time cannot represent; give the field the type string")
	errTooLate  = errors.New("the value is after the year 294246; give the field the type string")

	scannerType = reflect.TypeFor[sql.Scanner]()
	timeType    = reflect.TypeFor[time.Time]()
)

// setterOf returns the setter that decodes a column's binary format into a field of type t, or nil if there is none.
// The format depends only on the type's send function, also for domains and enums. oid is the type, or a domain's base
// type.
func setterOf(send string, oid uint32, t reflect.Type, types *pgtype.Map) setter {
	var set setter
	switch {
	case sendsText(send):
		set = copySetter(t, 0)
	case send == "jsonb_send":
		set = copySetter(t, 1) // after the version
	case isPlainString(t) && formatters[send] != nil:
		set = formatSetter(formatters[send])
	case isPlainString(t), send == "xml_send", send == "charsend":
		return nil
	default:
		set = scalarSetter(send, t)
	}
	if set != nil || send == "" {
		return set
	}
	return pgxSetter(oid, pgtype.BinaryFormatCode, t, types)
}

// sendsText reports whether the binary format that a send function writes is the text format.
func sendsText(send string) bool {
	switch send {
	case "textsend", "varcharsend", "bpcharsend", "namesend", "enum_send", "citextsend", "citext_send", "json_send":
		return true
	}
	return false
}

// isPlainString reports whether a field receives the text of a value as it is.
func isPlainString(t reflect.Type) bool {
	return t.Kind() == reflect.String && !reflect.PointerTo(t).Implements(scannerType)
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// scalarSetter returns the setter of a number, a boolean, bytes or a time for a field of that kind, or nil.
func scalarSetter(send string, t reflect.Type) setter {
	switch send {
	case "int2send", "int4send", "int8send", "oidsend":
		return intSetter(t, send == "oidsend")
	case "float4send", "float8send":
		if set := checkedFloat(t); set != nil {
			return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { return set(p, float(b)) }
		}
	case "boolsend":
		if t.Kind() == reflect.Bool {
			return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { *(*bool)(p) = b[0] != 0; return nil }
		}
	case "byteasend":
		if isBytes(t) {
			return copySetter(t, 0)
		}
	case "timestamp_send", "timestamptz_send":
		return timeSetter(t)
	case "date_send":
		if t == timeType {
			return setDate
		}
	}
	return nil
}

// copySetter returns a setter that copies a value from the given offset on, or nil unless t is a string or bytes.
func copySetter(t reflect.Type, from int) setter {
	switch {
	case t.Kind() == reflect.String:
		return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
			*(*string)(p) = texts.Keep(b[from:])
			return nil
		}
	case isBytes(t):
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
			*(*[]byte)(p) = append([]byte{}, b[from:]...)
			return nil
		}
	}
	return nil
}

// integer decodes an integer of two, four or eight bytes.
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

// checkedFloat is like [dbrow.Float], but rejects a finite number that would become infinite.
func checkedFloat(t reflect.Type) func(unsafe.Pointer, float64) error {
	switch t.Kind() {
	case reflect.Float64:
		return func(p unsafe.Pointer, f float64) error { *(*float64)(p) = f; return nil }
	case reflect.Float32:
		return func(p unsafe.Pointer, f float64) error {
			if tooLarge(f) {
				return fmt.Errorf("%g is too large for a field of type %s", f, t)
			}
			*(*float32)(p) = float32(f)
			return nil
		}
	}
	return nil
}

// isInfinite reports whether a date or a timestamp in its binary format is infinity or -infinity.
func isInfinite(b []byte) bool {
	n := integer(b, false)
	if len(b) == 4 {
		return n == math.MinInt32 || n == math.MaxInt32
	}
	return n == math.MinInt64 || n == math.MaxInt64
}

func timeSetter(t reflect.Type) setter {
	set := dbrow.Time(t)
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
		switch v := integer(b, false); {
		case v == math.MinInt64 || v == math.MaxInt64:
			return errInfinite
		case v > math.MaxInt64-y2k:
			return errTooLate
		default:
			set(p, v+y2k)
			return nil
		}
	}
}

func dateOf(days int64) time.Time { return time.Unix(y2k/1e6+days*24*60*60, 0).UTC() }

func setDate(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
	if isInfinite(b) {
		return errInfinite
	}
	*(*time.Time)(p) = dateOf(integer(b, false))
	return nil
}

// pgxSetter returns a setter that lets pgx decode the value, or nil. pgx supports more types of fields, but is slower.
func pgxSetter(oid uint32, format int16, t reflect.Type, types *pgtype.Map) setter {
	if known, ok := types.TypeForOID(oid); !ok || !known.Codec.FormatSupported(format) {
		return nil
	}
	plan := types.PlanScan(oid, format, reflect.New(t).Interface())
	if strings.HasSuffix(fmt.Sprintf("%T", plan), "scanPlanFail") { // The library does not export the type.
		return nil
	}
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
		return plan.Scan(b, reflect.NewAt(t, p).Interface())
	}
}

// reading decodes the values of a column into a field.
type reading struct {
	dbrow.Place
	table *dbrow.Table
	send  string
	size  int // see binarySizes
	// binary and text decode the two formats. binary is nil if the column must be read as text.
	binary, text setter
	// viaPgx is true if pgx decodes the values; see alignFormats.
	viaPgx bool
	// sent is the offset of the field Sent of a [Maybe]; it is 0 for other fields.
	sent uintptr
}

// binarySizes has the lengths of the binary formats on which the setters rely, by send function.
var binarySizes = map[string]int{"boolsend": 1, "int2send": 2, "int4send": 4, "int8send": 8, "oidsend": 4, "float4send": 4, "float8send": 8,
	"date_send": 4, "timestamp_send": 8, "timestamptz_send": 8}

// readingOf returns the reading of a column, or an error if the field can hold none of its values. A field that is not
// a pointer is zero if the column is NULL.
func (t *sourceTable) readingOf(f dbrow.Field, c sourceColumn, types *pgtype.Map) (reading, error) {
	r := reading{table: &t.Table, send: c.Send, size: binarySizes[c.Send]}
	var typ reflect.Type
	r.Place, typ = dbrow.PlaceOf(t.Row, f)
	if typ.Implements(maybeType) {
		r.sent = r.Offset + typ.Field(1).Offset
		r.Place, typ = r.Inner(typ, 0)
	}
	r.text, r.viaPgx = textSetterOf(c.Send, c.Type, typ, types)
	r.binary = setterOf(c.Send, c.Type, typ, types)
	// pgx copies the text of any type into bytes. A sink would take them for the binary format.
	if r.text == nil || r.viaPgx && isBytes(typ) && r.binary == nil {
		return r, t.Mismatch(f, "has type "+c.SQL, table.Text)
	}
	if t.trim && c.padded() {
		r.binary, r.text = trimming(r.binary), trimming(r.text)
	}
	return r, nil
}

// put sets the field in the empty row of a record. b is nil for NULL; text says which format it has.
func (r *reading) put(record, row unsafe.Pointer, b []byte, text bool, texts *dbrow.Texts) error {
	if r.sent > 0 {
		*(*bool)(unsafe.Add(row, r.sent)) = true
	}
	if b == nil {
		return nil
	}
	set := r.binary
	if text {
		set = r.text
	} else if r.size != 0 && len(b) != r.size || len(b) == 0 && r.send == "jsonb_send" {
		return r.table.Reject(record, r.Field, b, errFormat)
	}
	err := set(r.In(row), b, texts)
	if err == nil {
		return nil
	}
	if !text {
		b = display(r.send, b)
	}
	return r.table.Reject(record, r.Field, b, err)
}
