package octets

import (
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestDigits compares with the library, wherever a number stands and whatever follows.
func TestDigits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		digits := rapid.StringMatching(`[0-9]{0,20}`).Draw(t, "digits")
		before := rapid.StringN(0, 9, 9).Draw(t, "before")
		after := rapid.SampledFrom([]string{"", ",", "/", ":", "\xb9", "\x00123", ",more than eight", "x1234567890123456789"}).Draw(t, "after")
		v, end := Digits([]byte(before+digits+after), len(before))
		digits = digits[:min(len(digits), mostDigits)]
		want, _ := strconv.ParseUint(digits, 10, 64)
		if v != want || end != len(before)+len(digits) {
			t.Fatalf("%d up to %d, want %d up to %d", v, end, want, len(before)+len(digits))
		}
	})
}

// TestDecimal compares with the library.
func TestDecimal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[0-9]{0,17}(\.[0-9]{0,17})?`).Draw(t, "text")
		after := rapid.SampledFrom([]string{"", ",", "e5", "\n0123456789abcdef"}).Draw(t, "after")
		v, end := Decimal([]byte(text+after), 0, '.')
		if end == 0 {
			digits := strings.Trim(text, ".")
			if whole, decimals, _ := strings.Cut(text, "."); len(digits) > 0 && len(digits) < 16 && (decimals != "" || whole == text) && whole != "" {
				t.Fatalf("%q is not read", text)
			}
			return
		}
		want, err := strconv.ParseFloat(text[:end], 64)
		if err != nil || v != want {
			t.Fatalf("%q: %v, want %v", text[:end], v, want)
		}
	})
}

func BenchmarkDigits(b *testing.B) {
	text := []byte("1234567,89,12345678901,...................")
	for b.Loop() {
		_, i := Digits(text, 0)
		_, i = Digits(text, i+1)
		_, i = Digits(text, i+1)
		if text[i] != ',' {
			b.Fatal(i)
		}
	}
}
