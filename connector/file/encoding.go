package file

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	validate "github.com/segmentio/asm/utf8"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// Encoding sets the character encoding of the files, by its IANA name or a common alias: "windows-1252" (which Excel
// uses for plain CSV on Windows in Western Europe and America), "macintosh", "windows-1251", "shift_jis", "gbk",
// "utf-16le". Records are converted to UTF-8. A byte order mark at the start of a file takes precedence, so a directory
// may contain both kinds of files. A line that is invalid in the encoding is a bad record.
//
// Without this option files are read as UTF-8, or in the encoding that their byte order mark indicates. Large files are
// read as several splits in any encoding.
func Encoding(name string) LineOption {
	return func(s *settings) {
		s.encoding = name
		if name == "" {
			s.encoding = "none" // refused by charsetOf
		}
	}
}

// charset is how the bytes of a file are characters.
type charset struct {
	name    string
	decoder *encoding.Decoder // nil: they are UTF-8
	newline []byte            // a line break of Unix
	cr      []byte            // one of old Macs
	unicode bool              // it has all characters, U+FFFD too
}

// otherNames are common names of encodings that the IANA's list lacks, and those that it takes more strictly than
// those who use them: what is called Latin-1 is Windows-1252, as browsers read it (https://encoding.spec.whatwg.org).
var otherNames = map[string]string{
	"latin1": "windows-1252", "latin-1": "windows-1252", "iso-8859-1": "windows-1252", "iso8859-1": "windows-1252", "l1": "windows-1252",
	"ascii": "windows-1252", "us-ascii": "windows-1252", "ansi": "windows-1252",
	"mac-roman": "macintosh", "macroman": "macintosh", "x-mac-roman": "macintosh",
	"utf8": "utf-8", "utf-8-sig": "utf-8", "utf16": "utf-16", "utf16le": "utf-16le", "utf16be": "utf-16be", "utf32": "utf-32",
	"sjis": "shift_jis", "shift-jis": "shift_jis", "cp932": "shift_jis", "windows-31j": "shift_jis",
	"cp936": "gbk", "euc-cn": "gbk", "gb2312": "gbk", "cp949": "euc-kr", "euckr": "euc-kr", "eucjp": "euc-jp", "cp950": "big5",
}

// wides are the encodings whose characters have several bytes each.
var wides = map[string]encoding.Encoding{
	"utf-16le": unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
	"utf-16be": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	"utf-32le": utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM),
	"utf-32be": utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
}

var plainText = &charset{name: "utf-8", newline: []byte("\n"), cr: []byte("\r"), unicode: true}

// charsetOf finds an encoding by its name. "" is UTF-8.
func charsetOf(name string) (*charset, error) {
	if name == "" {
		return plainText, nil
	}
	short := strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == ' ' || r == '_' || r == '-' }), "-")
	if digits, ok := strings.CutPrefix(short, "cp125"); ok {
		short = "windows-125" + digits
	}
	if other, ok := otherNames[short]; ok {
		short = other
	}
	enc := wides[short]
	switch short {
	case "utf-8":
		return plainText, nil
	case "utf-16", "utf-32": // without a mark it is what Windows and nearly all processors write
		return charsetOf(short + "le")
	}
	isWide := enc != nil
	for _, n := range []string{short, strings.ReplaceAll(short, "-", "_"), name} {
		if enc == nil {
			enc, _ = ianaindex.IANA.Encoding(n)
		}
	}
	if enc == nil {
		return nil, fmt.Errorf("file: Encoding does not support %q; use a name such as windows-1252, macintosh, windows-1251, shift_jis, gbk or utf-16le", name)
	}
	c := &charset{name: short, decoder: enc.NewDecoder(), unicode: isWide}
	for _, to := range []struct {
		b *[]byte
		s string
	}{{&c.newline, "\n"}, {&c.cr, "\r"}} {
		var err error
		if *to.b, err = enc.NewEncoder().Bytes([]byte(to.s)); err != nil || !isWide && string(*to.b) != to.s {
			return nil, fmt.Errorf("file: the line endings of the encoding %q are not supported; convert the files to UTF-8", name)
		}
	}
	return c, nil
}

// marks are byte order marks. UTF-32's begins as UTF-16's does.
var marks = []struct{ bytes, encoding string }{
	{"\xef\xbb\xbf", "utf-8"},
	{"\xff\xfe\x00\x00", "utf-32le"},
	{"\x00\x00\xfe\xff", "utf-32be"},
	{"\xff\xfe", "utf-16le"},
	{"\xfe\xff", "utf-16be"},
}

// byMark finds the encoding that a file's mark names; "" if it has none.
func byMark(head []byte) (name string, size int) {
	for _, m := range marks {
		if bytes.HasPrefix(head, []byte(m.bytes)) {
			return m.encoding, len(m.bytes)
		}
	}
	return "", 0
}

// charsetIn is the encoding of a file that begins with head: what its mark says, or else the one that was named.
func charsetIn(head []byte, named string) (*charset, error) {
	name, _ := byMark(head)
	return charsetOf(cmp.Or(name, named))
}

// decode appends what raw is in UTF-8. What is no text becomes U+FFFD.
func (c *charset) decode(to, raw []byte) []byte {
	if c.decoder == nil {
		return append(to, raw...)
	}
	// One byte makes up to three: that of the Euro sign, say.
	to = slices.Grow(to, 3*len(raw)+utf8.UTFMax)
	c.decoder.Reset()
	n, _, _ := c.decoder.Transform(to[len(to):cap(to)], raw, true) // a decoder has no errors but of too little room
	return to[:len(to)+n]
}

// validTo is how much of b's beginning is UTF-8.
func validTo(b []byte) int {
	for i := 0; i < len(b); {
		part := b[i:min(i+validPart, len(b))]
		n := complete(part)
		if n == 0 || !validate.Valid(part[:n]) {
			return i + firstWrong(part)
		}
		i += n
	}
	return len(b)
}

// validPart is how much is looked at once: little, since files in another encoding have something wrong in each line.
const validPart = 4 << 10

// complete is the length of b without a character at its end that more bytes may belong to.
func complete(b []byte) int {
	for n := len(b) - 1; n >= max(0, len(b)-utf8.UTFMax); n-- {
		if utf8.RuneStart(b[n]) {
			if utf8.FullRune(b[n:]) {
				break
			}
			return n
		}
	}
	return len(b)
}

// firstWrong is the first byte of b that is not UTF-8.
func firstWrong(b []byte) int {
	i := 0
	for i < len(b) {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n <= 1 {
			break
		}
		i += n
	}
	return i
}
