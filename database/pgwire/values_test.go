package pgwire

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/table"
)

// valueCases have a value of each type in both formats. The session's time zone is Asia/Kolkata.
var valueCases = []struct{ typ, text, binary string }{
	{"boolean", "t", "01"},
	{"smallint", "-32768", "8000"},
	{"integer", "-2", "fffffffe"},
	{"bigint", "9223372036854775807", "7fffffffffffffff"},
	{"real", "0.0001", "38d1b717"},
	{"real", "1e+06", "49742400"},
	{"double precision", "-Infinity", "fff0000000000000"},
	{"double precision", "1e-05", "3ee4f8b588e368f1"},
	{"double precision", "100000000000000", "42d6bcc41e900000"},
	{"numeric", "0.00", "0000000000000002"},
	{"numeric", "-12345.60", "0003000140000002000109291770"},
	{"numeric", "100000000", "00010002000000000001"},
	{"numeric", "0.00000012", "0001fffe00000008000c"},
	{"numeric", "-9999999999999999999.0000000000000000001", "000a00044000001303e7270f270f270f270f0000000000000000000a"},
	{"text", "é\\\t\n\",", "c3a95c090a222c"},
	{"text", "", ""},
	{"bytea", `\x00ff`, "00ff"},
	{"uuid", "00112233-4455-6677-8899-aabbccddeeff", "00112233445566778899aabbccddeeff"},
	{"date", "1999-12-31", "ffffffff"},
	{"date", "0001-01-01", "fff4dbf9"},
	{"time", "24:00:00", "000000141dd76000"},
	{"time", "00:00:01.5", "000000000016e360"},
	{"timestamp", "1999-12-31 23:59:59.999999", "ffffffffffffffff"},
	{"timestamptz", "2000-01-01 05:30:00+05:30", "0000000000000000"},
	{"timestamptz", "1900-01-01 05:21:10+05:21:10", "fff4c9ee7c0b8000"},
	{"interval", "00:00:00", "00000000000000000000000000000000"},
	{"interval", "-1 years -2 mons +1 day -00:00:00.000001", "ffffffffffffffff00000001fffffff2"},
	{"interval", "-1 days +100:00:00", "00000053d1ac1000ffffffff00000000"},
	{"jsonb", `{"a": 1}`, "017b2261223a20317d"},
	{"integer[]", "{}", "000000000000000000000017"},
	{"integer[]", "{1,NULL}", "00000001000000010000001700000002000000010000000400000001ffffffff"},
	{"boolean[]", "{f}", "00000001000000000000001000000001000000010000000100"},
	{"text[]", `{"","NULL","\""}`, "000000010000000000000019000000030000000100000000000000044e554c4c0000000122"},
	{"bytea[]", `{"\\x00"}`, "00000001000000000000001100000001000000010000000100"},
	{"timestamptz[]", `{"2000-01-01 05:30:00+05:30"}`, "0000000100000000000004a00000000100000001000000080000000000000000"},
}

func TestValues(t *testing.T) { testValues(t, startServer(t, Options{}).url) }

// testValues also runs against PostgreSQL, which confirms the expected values.
func testValues(t *testing.T, url string) {
	c := connect(t, url)
	execute(t, c, "SET TIME ZONE 'Asia/Kolkata'")
	convert := func(typ string, oid uint32, value []byte, from, to int16) string {
		r := c.PgConn().ExecParams(t.Context(), "SELECT $1::"+typ, [][]byte{value}, []uint32{oid}, []int16{from}, []int16{to}).Read()
		if r.Err != nil {
			return r.Err.Error()
		}
		return string(r.Rows[0][0])
	}
	for _, v := range valueCases {
		forms := [][]byte{[]byte(v.text), append([]byte{}, must(hex.DecodeString(v.binary))(t)...)}
		for from := range int16(2) {
			for to := range int16(2) {
				if got := convert(v.typ, 0, forms[from], from, to); got != string(forms[to]) {
					t.Errorf("%s %s from format %d to %d: got %q (%[5]x), want %q", v.typ, v.text, from, to, got, forms[to])
				}
			}
		}
	}
	for _, v := range []struct {
		typ         string
		oid         uint32
		format      int16
		value, want string
	}{
		{"text", 1043, 1, "varchar", "varchar"},
		{"text", 1042, 1, "bpchar", "bpchar"},
		{"text", 19, 1, "name", "name"},
		{"bigint", 26, 1, "\xff\xff\xff\xff", "4294967295"},
		{"jsonb", 114, 1, "[1]", "[1]"},
		{"integer", 705, 0, " 7", "7"},
		{"text[]", 1015, 1, "\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x04\x13\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01a", "{a}"},
		{"date", 0, 0, "2026-01-02 -05", "2026-01-02"},
		{"time", 0, 0, "10:20:30+05:30", "10:20:30"},
		{"timestamp", 0, 0, "2026-01-02 03:04:05-05", "2026-01-02 03:04:05"},
		{"timestamptz", 0, 0, "2026-01-02 03:04:05", "2026-01-02 03:04:05+05:30"},
		{"timestamptz", 0, 0, "2026-01-02T03:04:05.000Z", "2026-01-02 08:34:05+05:30"},
	} {
		if got := convert(v.typ, v.oid, []byte(v.value), v.format, 0); got != v.want {
			t.Errorf("%q with OID %d as %s: got %s, want %s", v.value, v.oid, v.typ, got, v.want)
		}
	}
	execute(t, c, "SET TIME ZONE 'America/New_York'")
	for local, want := range map[string]string{"2026-03-08 02:30:00": "2026-03-08 03:30:00-04", "2026-11-01 01:30:00": "2026-11-01 01:30:00-05"} {
		if got := convert("timestamptz", 0, []byte(local), 0, 0); got != want {
			t.Errorf("%s in New York: got %s, want %s", local, got, want)
		}
	}
}

func TestUnsupportedValues(t *testing.T) {
	for _, v := range []struct {
		oid          uint32
		binary, want string
	}{
		{1700, "00000000c0000000", "NaN"},
		{1700, "00017fff000000000001", "38 digits"},
		{1700, "0001000a000000000001", "38 digits"},
		{1700, "00010000000000002710", "incorrect binary"},
		{1082, "7fffffff", "infinity"},
		{1184, "8000000000000000", "infinity"},
		{1007, "000000020000000000000017", "multidimensional"},
		{1007, "0000000100000000000000177fffffff00000001", "incorrect binary"},
		{1007, "000000000000000000000019", "element type"},
		{3802, "027b7d", "version"},
	} {
		if _, err := argument(must(hex.DecodeString(v.binary))(t), v.oid, true, nil); err == nil || !strings.Contains(err.Error(), v.want) {
			t.Errorf("%s with OID %d: got %v, want an error about %s", v.binary, v.oid, err, v.want)
		}
	}
}

func TestNumericRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		digits := []byte{"+-"[random.IntN(2)]}
		for range 1 + random.IntN(table.MaxDigits) {
			digits = append(digits, "0000123456789"[random.IntN(13)])
		}
		n := must(table.ParseNumber(string(digits)))(t)
		n.Scale = random.Int32N(table.MaxDigits + 1)
		back := must(table.ParseNumber(must(numericText(string(appendBinaryNumeric(nil, n))))(t)))(t)
		if text := string(appendNumeric(nil, n)); text != n.String() || back != n {
			t.Fatalf("%s has the text %s, and comes back as %s", n, text, back)
		}
	}
}

func TestRowsDoNotAllocate(t *testing.T) {
	chunk := &table.Chunk{Rows: 1}
	var columns []table.Column
	for _, v := range valueCases {
		for kind := table.Bool; kind <= table.JSON; kind++ {
			if kind.String() == v.typ {
				vector := table.NewVector(kind.Store(), 1)
				check(t, vector.SetText(kind.Of(), 0, v.text))
				columns, chunk.Columns = append(columns, table.Column{Type: kind.Of()}), append(chunk.Columns, vector)
			}
		}
	}
	e, buffer := encoder{zone: must(time.LoadLocation("Europe/Berlin"))(t)}, make([]byte, 0, 4096)
	w := newCopyWriter(must(parseCopyOptions(nil, columns, false))(t), columns, e)
	if n := testing.AllocsPerRun(10, func() {
		e.appendTuple(buffer, columns, nil, chunk, 0)
		e.appendTuple(buffer, columns, allBinary, chunk, 0)
		w.appendRow(buffer, chunk, 0)
	}); n != 0 {
		t.Errorf("a row takes %v allocations", n)
	}
}
