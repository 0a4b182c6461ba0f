package postgres

import (
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// sentBy are the functions by which the server sends types, for those that are read here.
var sentBy = map[uint32]string{
	pgtype.TextOID: "textsend", pgtype.JSONBOID: "jsonb_send", pgtype.Int2OID: "int2send", pgtype.Int4OID: "int4send", pgtype.Int8OID: "int8send",
	pgtype.Float4OID: "float4send", pgtype.Float8OID: "float8send", pgtype.BoolOID: "boolsend", pgtype.ByteaOID: "byteasend",
	pgtype.TimestamptzOID: "timestamptz_send", pgtype.TimestampOID: "timestamp_send", pgtype.DateOID: "date_send", pgtype.UUIDOID: "uuid_send",
	pgtype.NumericOID: "numeric_send", pgtype.TextArrayOID: "array_send", pgtype.InetOID: "inet_send",
}

// TestValues has pgx write values, and reads them into fields.
func TestValues(t *testing.T) {
	now := time.Date(2026, 2, 3, 4, 5, 6, 7000, time.UTC)
	for _, c := range []struct {
		oid  uint32
		sent any
		want any
	}{
		{pgtype.TextOID, "Größe", "Größe"}, {pgtype.TextOID, "x", []byte("x")}, {pgtype.TextOID, strings.Repeat("long", 9000), strings.Repeat("long", 9000)},
		{pgtype.JSONBOID, `{"a": 1}`, `{"a": 1}`}, {pgtype.ByteaOID, []byte{0, 1}, []byte{0, 1}},
		{pgtype.Int2OID, int16(-7), int64(-7)}, {pgtype.Int4OID, int32(-7), -7}, {pgtype.Int8OID, int64(7), uint16(7)}, {pgtype.Int8OID, int64(math.MinInt64), int64(math.MinInt64)},
		{pgtype.Float4OID, float32(1.5), 1.5}, {pgtype.Float8OID, 1.25, float32(1.25)}, {pgtype.BoolOID, true, true},
		{pgtype.TimestamptzOID, now, now}, {pgtype.TimestampOID, now, flow.TimeOf(now)}, {pgtype.DateOID, now, now.Truncate(24 * time.Hour)},
		{pgtype.NumericOID, pgtype.Numeric{Int: big.NewInt(12340), Exp: -3, Valid: true}, "12.340"}, {pgtype.NumericOID, 12.5, 12.5}, {pgtype.UUIDOID, [16]byte{1, 2}, [16]byte{1, 2}},
		{pgtype.UUIDOID, [16]byte{1}, "01000000-0000-0000-0000-000000000000"}, {pgtype.TextArrayOID, []string{"a", "b"}, []string{"a", "b"}},
		{pgtype.InetOID, netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.1")},
	} {
		types := pgtype.NewMap()
		b, err := types.Encode(c.oid, pgtype.BinaryFormatCode, c.sent, nil)
		if err != nil {
			t.Fatalf("%v: %v", c.sent, err)
		}
		field := reflect.New(reflect.TypeOf(c.want))
		set := setterOf(sentBy[c.oid], c.oid, field.Elem().Type(), types)
		if set == nil {
			t.Errorf("%s does not go into a %T", sentBy[c.oid], c.want)
			continue
		}
		if err := set(field.UnsafePointer(), b, &dbrow.Texts{}); err != nil || !reflect.DeepEqual(field.Elem().Interface(), c.want) {
			t.Errorf("%s: got %v, error %v, want %v", sentBy[c.oid], field.Elem(), err, c.want)
		}
	}
}

func TestValuesAreRefused(t *testing.T) {
	types := pgtype.NewMap()
	for oid, to := range map[uint32]reflect.Type{pgtype.TextOID: reflect.TypeFor[int](), pgtype.Int4OID: reflect.TypeFor[time.Time](), 600: reflect.TypeFor[bool](), 99999: reflect.TypeFor[string]()} {
		if setterOf(sentBy[oid], oid, to, types) != nil {
			t.Errorf("type %d goes into a %s", oid, to)
		}
	}
	var small int8
	if err := setterOf("int4send", pgtype.Int4OID, reflect.TypeFor[int8](), types)(unsafe.Pointer(&small), []byte{0, 0, 1, 0}, nil); err == nil || !strings.Contains(err.Error(), "256 is too large") {
		t.Error(err)
	}
	var at time.Time
	if err := setterOf("timestamptz_send", pgtype.TimestamptzOID, reflect.TypeFor[time.Time](), types)(unsafe.Pointer(&at), []byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, nil); err == nil {
		t.Error("an infinite time was taken")
	}
}

// TestDroppedTypes reads columns of types that the server describes in the stream, but no longer has in its catalog.
func TestDroppedTypes(t *testing.T) {
	d := &decoder{values: pgtype.NewMap(), types: map[uint32]sentType{pgtype.Int4OID: {"int4send", pgtype.Int4OID, "integer"}}}
	_ = (&pgoutput{consumer: d}).message(append([]byte{'Y'}, []byte("\x00\x01\x00\x00"+"\x00int4\x00")...)) // a domain
	_ = (&pgoutput{consumer: d}).message(append([]byte{'Y'}, []byte("\x00\x01\x00\x01"+"public\x00int4\x00")...))
	for oid, want := range map[uint32]sourceColumn{
		0x10000: {Send: "int4send", Type: pgtype.Int4OID, SQL: "int4"},
		0x10001: {Type: 0x10001, SQL: "int4"},
	} {
		if got := d.column(oid); got != want {
			t.Errorf("type %d is %+v, want %+v", oid, got, want)
		}
	}
}

func TestParseTime(t *testing.T) {
	for text, want := range map[string]time.Time{
		"2026-02-03":                   time.Date(2026, 2, 3, 0, 0, 0, 0, time.UTC),
		"12026-02-03 04:05:06":         time.Date(12026, 2, 3, 4, 5, 6, 0, time.UTC),
		"0001-02-03 04:05:06.07+00 BC": time.Date(0, 2, 3, 4, 5, 6, 70e6, time.UTC),
		"-infinity":                    {},
		"2026-02-03 04:05:06+01":       {},
		"03/02/2026":                   {},
	} {
		if got, err := parseTime([]byte(text)); got != want || (err != nil) != want.IsZero() {
			t.Errorf("%s is %v, %v", text, got, err)
		}
	}
}
