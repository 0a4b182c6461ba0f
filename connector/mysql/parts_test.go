package mysql

import (
	"encoding/hex"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/flow"
)

func TestURL(t *testing.T) {
	s, err := parseURL("mysql://me:a%2Fb@db/shop?tls=true")
	if err != nil || s.address != "db:3306" || s.user != "me" || s.password != "a/b" || s.database != "shop" || s.tls.ServerName != "db" {
		t.Errorf("%+v, %v", s, err)
	}
	for url, want := range map[string]string{"me:secret@tcp(db)/shop": "it must look like", "mysql://me:sec#ret@db/shop": "it must look like", "mysql://db": "names no database",
		"mysql://db/x?parseTime=true": "the supported parameters are tls=true", "mysql://db/x?password=secret": "the supported parameters are tls=true", "mysql://db/x?ca=nowhere": "certificate"} {
		if _, err := parseURL(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// TestBounds: parts of a table are in order, and there are none where they would be of no use.
func TestBounds(t *testing.T) {
	for _, c := range [][]string{{"0", "100", "25 50 75"}, {"-100", "100", "-50 0 50"}, {"-9223372036854775808", "9223372036854775807", "-4611686018427387905 -2 4611686018427387901"},
		{"1", "18446744073709551615", "4611686018427387904 9223372036854775807 13835058055282163710"}, {"5", "7", ""}, {"", "", ""}} {
		if got := strings.Join(between(c[0], c[1], 4), " "); got != c[2] {
			t.Errorf("%s to %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
	if got := prefixes("01HABC", "01HXYZ", false); got[0] != "'01H0'" || len(got) != 36 {
		t.Error(got)
	}
	if got := prefixes("ä1", "ö1", false); got[0] != "'0'" { // which begin with the same byte
		t.Error(got)
	}
	if got := prefixes("\x01\x02", "\x01\xf0", true); got[0] != "x'0108'" || !slices.IsSorted(got) {
		t.Error(got)
	}
}

func TestHiddenDatabases(t *testing.T) {
	is := func(name string) bool { return name == "shop" }
	for _, c := range []struct {
		alone, out string
		want       bool
	}{{"", "", false}, {"shop,x", "", false}, {"x", "", true}, {"", "x,shop", true}, {"", "x", false}} {
		if got := hidden(c.alone, c.out, is); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
	}
}

func TestDecimals(t *testing.T) {
	for _, c := range []struct {
		bytes            string
		precision, scale int
		want             string
	}{{"810dfb38d204d2", 14, 4, "1234567890.1234"}, {"7ef204c72dfb2d", 14, 4, "-1234567890.1234"}, {"800005", 5, 2, "0.05"}, {"80", 2, 0, "0"}, {"8000000c", 9, 0, "12"}} {
		b, err := hex.DecodeString(c.bytes)
		if err != nil {
			t.Fatal(err)
		}
		if got, n := appendDecimal(nil, b, c.precision, c.scale); string(got) != c.want || n != len(b) {
			t.Errorf("%s: %s of %d bytes, want %s", c.bytes, got, n, c.want)
		}
	}
}

// TestDoubles: as MySQL writes them in JSON.
func TestDoubles(t *testing.T) {
	for f, want := range map[float64]string{0: "0.0", 1: "1.0", -2.5: "-2.5", 1e100: "1e100", 1.5e-20: "1.5e-20", 0.1: "0.1", math.MaxFloat64: "1.7976931348623157e308"} {
		if got := string(appendDouble(nil, f)); got != want {
			t.Errorf("%g: %s, want %s", f, got, want)
		}
	}
}

func TestLiterals(t *testing.T) {
	type odd struct{ A int }
	for _, c := range []struct {
		v    any
		want string // "" is an error
	}{{"it's \\", `'it\'s \\'`}, {"\xff", ""}, {[]byte{0xff}, "x'ff'"}, {[]byte(nil), "NULL"}, {true, "1"}, {uint64(1<<64 - 1), "18446744073709551615"}, {0.1, "0.1"}, {float32(0.1), "0.1"}, {math.NaN(), ""},
		{time.Date(2026, 1, 1, 1, 0, 0, 5000, time.FixedZone("", 7200)), "'2025-12-31 23:00:00.000005'"}, {time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC), ""}, {flow.Time(1), "'1970-01-01 00:00:00.000001'"},
		{-90 * time.Minute, "'-01:30:00.000000'"}, {(*int)(nil), "NULL"}, {new(int), "0"}, {odd{1}, `'{"A":1}'`}, {[]string{"a"}, `'["a"]'`}} {
		got, err := appendLiteral(nil, reflect.ValueOf(c.v), true)
		if (err != nil) != (c.want == "") || err == nil && string(got) != c.want {
			t.Errorf("%v: %s, %v, want %s", c.v, got, err, c.want)
		}
	}
}
