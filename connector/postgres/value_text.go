package postgres

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// textSetterOf is like setterOf for values in the text format that textSettings selects. viaPgx reports that pgx
// decodes them, whose text and binary codecs do not agree in every detail.
func textSetterOf(send string, oid uint32, t reflect.Type, types *pgtype.Map) (set setter, viaPgx bool) {
	if isPlainString(t) || send == "jsonb_send" || send == "xml_send" || send == "charsend" || sendsText(send) {
		if set = copySetter(t, 0); set != nil {
			return set, false
		}
	}
	if set = scalarParser(send, t); set != nil {
		return set, false
	}
	if send == "uuid_send" { // pgx would give a []byte the text instead of the 16 bytes.
		return hexParser(pgxSetter(oid, pgtype.BinaryFormatCode, t, types)), false
	}
	if _, known := types.TypeForOID(oid); !known {
		switch {
		case send == "hstore_send":
			types.RegisterType(&pgtype.Type{Name: "hstore", OID: oid, Codec: pgtype.HstoreCodec{}})
		case send == "array_send" && t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
			oid = pgtype.TextArrayOID
		case reflect.PointerTo(t).Implements(scannerType):
			oid = pgtype.TextOID
		}
	}
	return pgxSetter(oid, pgtype.TextFormatCode, t, types), true
}

// scalarParser returns the setter of text that corresponds to scalarSetter, or nil if that has none.
func scalarParser(send string, t reflect.Type) setter {
	if scalarSetter(send, t) == nil {
		return nil
	}
	switch send {
	case "int2send", "int4send", "int8send", "oidsend":
		set := dbrow.Signed(t)
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
			n, err := strconv.ParseInt(string(b), 10, 64)
			if err != nil {
				return err
			}
			return set(p, n)
		}
	case "float4send", "float8send":
		set, bits := checkedFloat(t), 64
		if send == "float4send" {
			bits = 32
		}
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
			f, err := strconv.ParseFloat(string(b), bits)
			if err != nil {
				return err
			}
			return set(p, f)
		}
	case "boolsend":
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error { *(*bool)(p) = string(b) == "t"; return nil }
	case "byteasend":
		return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) (err error) {
			*(*[]byte)(p), err = hex.AppendDecode(make([]byte, 0, len(b)/2), bytes.TrimPrefix(b, []byte(`\x`)))
			return err
		}
	}
	set := dbrow.Time(t)
	return func(p unsafe.Pointer, b []byte, _ *dbrow.Texts) error {
		at, err := parseTime(b)
		if err != nil {
			return err
		}
		if send == "date_send" && t == timeType {
			*(*time.Time)(p) = at
			return nil
		}
		if at.After(lastTime) {
			return errTooLate
		}
		set(p, at.UnixMicro())
		return nil
	}
}

// hexParser adapts a setter of the binary format of a UUID, which may be nil, to its text format.
func hexParser(set setter) setter {
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
		raw, err := hex.AppendDecode(nil, bytes.ReplaceAll(b, []byte("-"), nil))
		if err != nil {
			return err
		}
		return set(p, raw, texts)
	}
}

var lastTime = time.UnixMicro(math.MaxInt64)

// parseTime parses a date or a timestamp in the ISO style and in UTC, such as 0044-03-15 12:00:00.5+00 BC.
func parseTime(text []byte) (time.Time, error) {
	if bytes.HasSuffix(text, []byte("infinity")) {
		return time.Time{}, errInfinite
	}
	b, beforeChrist := bytes.CutSuffix(text, []byte(" BC"))
	b = bytes.TrimSuffix(b, []byte("+00"))
	const separators = "-- ::."
	var parts [len(separators) + 1]int // year, month, day, hour, minute, second, fraction
	at, digits := 0, 0
	for _, x := range b {
		switch {
		case '0' <= x && x <= '9' && digits < 9:
			parts[at], digits = 10*parts[at]+int(x-'0'), digits+1
		case at < len(separators) && x == separators[at]:
			at, digits = at+1, 0
		default:
			return time.Time{}, fmt.Errorf("%q is not a date or a timestamp in UTC", text)
		}
	}
	for ; digits < 9; digits++ {
		parts[6] *= 10
	}
	if beforeChrist {
		parts[0] = 1 - parts[0]
	}
	return time.Date(parts[0], time.Month(parts[1]), parts[2], parts[3], parts[4], parts[5], parts[6], time.UTC), nil
}

// formatter appends the text that the server writes for a value, given the value's binary format.
type formatter func(dst, b []byte) ([]byte, error)

// formatters are those of the common types whose text depends on no setting. A string field of another type needs the
// text from the server.
var formatters = map[string]formatter{
	"int2send": appendInteger, "int4send": appendInteger, "int8send": appendInteger,
	"oidsend":      func(dst, b []byte) ([]byte, error) { return strconv.AppendInt(dst, integer(b, true), 10), nil },
	"uuid_send":    appendUUID,
	"numeric_send": appendNumeric,
}

func formatSetter(format formatter) setter {
	return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
		text, err := format(texts.Scratch[:0], b)
		*(*string)(p), texts.Scratch = texts.Keep(text), text
		return err
	}
}

func appendInteger(dst, b []byte) ([]byte, error) {
	return strconv.AppendInt(dst, integer(b, false), 10), nil
}

var errFormat = errors.New("the value has an invalid binary format")

func appendUUID(dst, b []byte) ([]byte, error) {
	if len(b) != 16 {
		return dst, errFormat
	}
	for _, n := range [...]int{4, 2, 2, 2} {
		dst, b = append(hex.AppendEncode(dst, b[:n]), '-'), b[n:]
	}
	return hex.AppendEncode(dst, b), nil
}

// appendNumeric formats a numeric. Its binary format has the number of groups of four digits, the power of 10000 of the
// first group, the sign, the number of digits to show after the point, and the groups.
func appendNumeric(dst, b []byte) ([]byte, error) {
	if len(b) < 8 || len(b) != 8+2*int(binary.BigEndian.Uint16(b)) {
		return dst, errFormat
	}
	weight := int(int16(binary.BigEndian.Uint16(b[2:])))
	scale := int(binary.BigEndian.Uint16(b[6:]))
	groups := b[8:]
	switch binary.BigEndian.Uint16(b[4:]) {
	case 0xc000:
		return append(dst, "NaN"...), nil
	case 0xd000:
		return append(dst, "Infinity"...), nil
	case 0xf000:
		return append(dst, "-Infinity"...), nil
	case 0x4000:
		dst = append(dst, '-')
	}
	group := func(power int) uint16 {
		if i := 2 * (weight - power); 0 <= i && i < len(groups) {
			return binary.BigEndian.Uint16(groups[i:])
		}
		return 0
	}
	appendGroup := func(dst []byte, g uint16) []byte {
		return append(dst, '0'+byte(g/1000), '0'+byte(g/100%10), '0'+byte(g/10%10), '0'+byte(g%10))
	}
	dst = strconv.AppendUint(dst, uint64(group(max(weight, 0))), 10)
	for power := weight - 1; power >= 0; power-- {
		dst = appendGroup(dst, group(power))
	}
	if scale == 0 {
		return dst, nil
	}
	dst = append(dst, '.')
	end := len(dst) + scale
	for power := -1; len(dst) < end; power-- {
		dst = appendGroup(dst, group(power))
	}
	return dst[:end], nil
}

// display formats a value in its binary format for a message.
func display(send string, b []byte) []byte {
	if format := formatters[send]; format != nil {
		if text, err := format(nil, b); err == nil {
			return text
		}
	}
	switch send {
	case "jsonb_send":
		return b[min(len(b), 1):]
	case "float4send", "float8send":
		return strconv.AppendFloat(nil, float(b), 'g', -1, 8*len(b))
	case "timestamp_send", "timestamptz_send", "date_send":
		switch n := integer(b, false); {
		case isInfinite(b) && n < 0:
			return []byte("-infinity")
		case isInfinite(b):
			return []byte("infinity")
		case send == "date_send":
			return dateOf(n).AppendFormat(nil, time.DateOnly)
		default:
			return time.Unix(n/1e6+y2k/1e6, n%1e6*1e3).UTC().AppendFormat(nil, "2006-01-02 15:04:05.999999")
		}
	}
	return b
}
