package jsonvalue

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/kernel"
)

// text reads a string into the one at s.
func (r *reader) text(s *string) bool {
	b, ok := r.quoted()
	r.set(s, b)
	return ok
}

// set makes b the text at s, which is moved to memory of its own when all is read.
func (r *reader) set(s *string, b []byte) {
	switch {
	case len(b) == 0:
	case r.apart > 0:
		*s = string(b)
	default:
		*s = stringOf(b)
		r.texts = append(r.texts, s)
		r.size += len(b)
	}
}

// quoted reads a string. What it returns is good until all is read.
func (r *reader) quoted() (s []byte, ok bool) {
	if r.next() != '"' {
		return nil, false
	}
	from := r.at + 1
	end, escaped, ok := stringEnd(r.data, from)
	if !ok {
		return nil, false
	}
	r.at = end + 1
	if escaped {
		return r.unescape(r.data[from:end])
	}
	return r.data[from:end], true
}

// Of eight bytes at a time: each one's lowest and highest bit.
const (
	lows  = 0x0101010101010101
	highs = 0x8080808080808080
)

// stringEnd finds the quote that ends the string from byte i on. ok is false if there is none,
// or if the string holds what is not allowed: control characters, or bytes that are not UTF-8.
func stringEnd(b []byte, i int) (end int, escaped, ok bool) {
	if i+8 <= len(b) { // A short string does not repay the call of the kernel.
		// A byte's highest bit is set in found if it is below ' ', above 127, a quote or a backslash.
		// A borrow can set it for others behind such a one, and the first one counts.
		v := binary.LittleEndian.Uint64(b[i:])
		found := (v - ' '*lows | (v ^ '"'*lows - lows) | (v ^ '\\'*lows - lows) | v) & highs
		if end := i + bits.TrailingZeros64(found)/8; end < len(b) && b[end] == '"' {
			return end, false, true
		}
	}
	for {
		end, ascii := kernel.Unescaped(b, i)
		switch {
		case end == len(b) || b[end] < ' ' || !ascii && !utf8.Valid(b[i:end]):
			return 0, escaped, false
		case b[end] == '"':
			return end, escaped, true
		}
		escaped = true
		i = end + 2 // a backslash, and what cannot end the string
	}
}

// unescape returns s without its escapes, as a part of spare.
func (r *reader) unescape(s []byte) ([]byte, bool) {
	from := len(r.spare)
	for {
		i := bytes.IndexByte(s, '\\')
		if i < 0 {
			r.spare = append(r.spare, s...)
			return r.spare[from:len(r.spare):len(r.spare)], true
		}
		r.spare = append(r.spare, s[:i]...)
		c := s[i+1]
		s = s[i+2:]
		switch c {
		case '"', '\\', '/':
			r.spare = append(r.spare, c)
		case 'b':
			r.spare = append(r.spare, '\b')
		case 'f':
			r.spare = append(r.spare, '\f')
		case 'n':
			r.spare = append(r.spare, '\n')
		case 'r':
			r.spare = append(r.spare, '\r')
		case 't':
			r.spare = append(r.spare, '\t')
		case 'u':
			v, ok := unicodeAt(s, 0)
			if !ok {
				return nil, false
			}
			s = s[4:]
			if utf16.IsSurrogate(v) {
				// The other half follows, or else this one stands for nothing.
				second := rune(-1)
				if len(s) > 2 && s[0] == '\\' && s[1] == 'u' {
					second, _ = unicodeAt(s, 2)
				}
				if v = utf16.DecodeRune(v, second); v != utf8.RuneError {
					s = s[6:]
				}
			}
			r.spare = utf8.AppendRune(r.spare, v)
		default:
			return nil, false
		}
	}
}

// unicodeAt reads four hexadecimal digits.
func unicodeAt(s []byte, i int) (rune, bool) {
	if i+4 > len(s) {
		return -1, false
	}
	v, err := strconv.ParseUint(stringOf(s[i:i+4]), 16, 16)
	return rune(v), err == nil
}
