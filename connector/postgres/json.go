package postgres

import (
	"encoding/json"
	"errors"
	"unicode/utf16"
)

const (
	// Beyond these the server is asked: how deep it reads depends on its max_stack_depth, and jsonb's
	// numbers are numeric, whose limits are 131072 digits before the point and 16383 behind it
	// (PostgreSQL's docs, "Numeric Types").
	deepJSON   = 256
	longNumber = 1000
	// largeJSON is the most that jsonb takes in one array or object (jsonb.h, JENTRY_OFFLENMASK).
	largeJSON = 1<<28 - 1
)

var (
	errHalf = errors.New(`the value has an unpaired surrogate (such as "\ud83d" alone), which jsonb rejects: a string was cut in the middle of a character; ` +
		"correct it, or use a json column")
	errNoJSON = errors.New("the value is not valid JSON")
)

// checkJSON looks at a JSON text. Type json wants its syntax only; jsonb reads what escapes and
// numbers mean, and rejects \u0000 and surrogates that are no pair (PostgreSQL's docs, "JSON Types").
func (c *column) checkJSON(b []byte, binary bool) (ask bool, err error) {
	if !json.Valid(b) {
		return false, errNoJSON
	}
	if ask, err = (&column{utf8: c.utf8, sure: c.sure}).checkText(b); err != nil {
		return false, err
	}
	ask = ask || binary && len(b) > largeJSON
	depth := 0
	for i := 0; i < len(b); i++ {
		switch x := b[i]; {
		case x == '"':
			end, foreign, err := skipString(b, i+1, binary)
			if err != nil {
				return false, err
			}
			i = end
			ask = ask || foreign && binary && !c.utf8
		case x == '[' || x == '{':
			depth++
			ask = ask || depth > deepJSON
		case x == ']' || x == '}':
			depth--
		case binary && (x == '-' || '0' <= x && x <= '9'):
			var long bool
			i, long = skipNumber(b, i)
			ask = ask || long
		}
	}
	return ask, nil
}

// skipString gives the index of the quote that ends a string of valid JSON. foreign says that it
// escapes a character beyond ASCII.
func skipString(b []byte, i int, binary bool) (end int, foreign bool, err error) {
	for ; b[i] != '"'; i++ {
		if b[i] != '\\' {
			continue
		}
		i++
		if b[i] != 'u' || !binary {
			continue
		}
		r := escaped(b, i)
		i += 4
		switch {
		case r == 0:
			return 0, false, errZero
		case utf16.IsSurrogate(r):
			if b[i+1] != '\\' || b[i+2] != 'u' || utf16.DecodeRune(r, escaped(b, i+2)) == '\uFFFD' {
				return 0, false, errHalf
			}
			i += 6
		}
		foreign = foreign || r >= 0x80
	}
	return i, foreign, nil
}

// escaped is the code unit whose escape has its u at i, and, in valid JSON, four digits behind it.
func escaped(b []byte, i int) (r rune) {
	for _, x := range b[i+1 : i+5] {
		if x > '9' {
			x = x&^0x20 - 'A' + '0' + 10
		}
		r = r<<4 | rune(x-'0')
	}
	return r
}

// skipNumber gives the index of a number's last character, and whether jsonb may reject it for its size.
func skipNumber(b []byte, i int) (end int, long bool) {
	from, exponent := i, 0
	for ; i < len(b); i++ {
		switch b[i] {
		case 'e', 'E':
			exponent = i
		case '-', '+', '.', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		default:
			return i - 1, i-from > longNumber || exponent > 0 && i-exponent > 4
		}
	}
	return i - 1, i-from > longNumber || exponent > 0 && i-exponent > 4
}
