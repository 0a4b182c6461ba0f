package mysql

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirflow/weir/flow"
)

// The server converts the strings of a query's result to UTF-8, but the binlog has them in the character set of their
// column. The server's conversion tables differ from the published ones, and between versions, so the source builds its
// own by letting the server convert every character once.

// charset converts the strings of a character set to UTF-8. A nil charset is UTF-8 itself.
type charset struct {
	// next returns the first character of a string that is not empty, and its length.
	next func(b []byte) (r rune, size int)
	// ascii is true if a string of ASCII bytes needs no conversion.
	ascii bool
}

// unknownCharacter is what the server converts a character to that is ill-formed or has no code point.
const unknownCharacter = '?'

// decode returns b in UTF-8. The result is b itself, or is appended to dst[:0].
func (c *charset) decode(dst, b []byte) (text []byte, appended bool) {
	if c == nil || c.ascii && isASCII(b) {
		return b, false
	}
	for dst = dst[:0]; len(b) > 0; {
		r, size := c.next(b)
		b = b[size:]
		if utf16.IsSurrogate(r) { // The server encodes it like any other code point.
			dst = append(dst, 0xed, 0x80|byte(r>>6)&0x3f, 0x80|byte(r)&0x3f)
		} else {
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst, true
}

func isASCII(b []byte) bool {
	for _, x := range b {
		if x >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// unicodeCharsets are the character sets that need no table.
var unicodeCharsets = map[string]*charset{
	"utf8": nil, "utf8mb3": nil, "utf8mb4": nil, "binary": nil,
	"ucs2": {next: nextUCS2}, "utf32": {next: nextUTF32},
	"utf16": {next: nextUTF16(binary.BigEndian)}, "utf16le": {next: nextUTF16(binary.LittleEndian)},
}

func nextUCS2(b []byte) (rune, int) {
	if len(b) < 2 {
		return unknownCharacter, len(b)
	}
	return rune(binary.BigEndian.Uint16(b)), 2
}

func nextUTF32(b []byte) (rune, int) {
	if len(b) < 4 || binary.BigEndian.Uint32(b) > utf8.MaxRune {
		return unknownCharacter, min(len(b), 4)
	}
	return rune(binary.BigEndian.Uint32(b)), 4
}

func nextUTF16(order binary.ByteOrder) func([]byte) (rune, int) {
	return func(b []byte) (rune, int) {
		if len(b) < 2 {
			return unknownCharacter, len(b)
		}
		first := rune(order.Uint16(b))
		if !utf16.IsSurrogate(first) {
			return first, 2
		}
		if len(b) >= 4 {
			if r := utf16.DecodeRune(first, rune(order.Uint16(b[2:]))); r != utf8.RuneError {
				return r, 4
			}
		}
		return unknownCharacter, 2
	}
}

// codeTable maps the codes of a character set to code points. A code is the big-endian number of a character's bytes.
// In all character sets that need a table, the first byte of a multi-byte character is 0x80 or more.
type codeTable struct {
	short   [1 << 16]rune // codes of one and two bytes; 0 if the code is no character, or is NUL
	long    map[uint32]rune
	gb18030 bool
}

func (t *codeTable) add(code uint32, r rune) {
	if int(code) < len(t.short) {
		t.short[code] = r
	} else {
		t.long[code] = r
	}
}

// charset returns the character set of a complete table.
func (t *codeTable) charset() *charset {
	c := &charset{next: t.next, ascii: true}
	for b, r := range t.short[:utf8.RuneSelf] {
		c.ascii = c.ascii && r == rune(b)
	}
	return c
}

func (t *codeTable) next(b []byte) (rune, int) {
	if r := t.short[b[0]]; r != 0 || b[0] == 0 {
		return r, 1
	}
	if len(b) >= 2 && t.short[binary.BigEndian.Uint16(b)] != 0 {
		return t.short[binary.BigEndian.Uint16(b)], 2
	}
	for size := 3; size <= min(len(b), 4); size++ {
		if r, ok := t.long[uint32(bigEndian(b[:size]))]; ok {
			return r, size
		}
	}
	if !t.gb18030 || len(b) < 4 || b[1] < '0' || b[1] > '9' {
		return unknownCharacter, 1
	}
	// The supplementary planes are not in the table: their million codes count up from 0x90308130.
	r := 0x10000 + (((rune(b[0])-0x90)*10+rune(b[1]-'0'))*126+rune(b[2])-0x81)*10 + rune(b[3]-'0')
	if b[0] < 0x90 || r > utf8.MaxRune {
		return unknownCharacter, 4
	}
	return r, 4
}

// byteRange is the first and the last value of one byte of a code.
type byteRange [2]int

// codeRanges lists the candidates for the characters of each length, about 75,000 at most. maxLength is the length of
// the longest character. It returns nil if the structure of the character set is not known.
func codeRanges(name string, maxLength int) [][]byteRange {
	one, two := []byteRange{{0, 0xff}}, []byteRange{{0x81, 0xfe}, {0x3d, 0xfe}}
	switch {
	case maxLength == 1:
		return [][]byteRange{one}
	case maxLength == 2:
		return [][]byteRange{one, two}
	case name == "ujis" || name == "eucjpms":
		return [][]byteRange{one, two, {{0x8f, 0x8f}, {0xa1, 0xfe}, {0xa1, 0xfe}}}
	case name == "gb18030":
		return [][]byteRange{one, two, {{0x81, 0x84}, {'0', '9'}, {0x81, 0xfe}, {'0', '9'}}}
	}
	return nil
}

// conversionQuery returns the query for the code and the hexadecimal UTF-8 of all well-formed characters in a range.
func conversionQuery(name string, ranges []byteRange) string {
	code := "0"
	rows := 1
	lists := make([]string, len(ranges))
	for i, r := range ranges {
		lists[i] = fmt.Sprintf("(SELECT %d AS b", r[0])
		for b := r[0] + 1; b <= r[1]; b++ {
			lists[i] += " UNION ALL SELECT " + strconv.Itoa(b)
		}
		lists[i] += fmt.Sprintf(") AS t%d", i)
		code = fmt.Sprintf("(%s * 256 + t%d.b)", code, i)
		rows = rows * (r[1] - r[0] + 1)
	}
	character := "CHAR(" + code + " USING " + name + ")"
	// The LIMIT overrides sql_select_limit.
	return fmt.Sprintf("SELECT %s, HEX(CONVERT(%s USING utf8mb4)) FROM %s "+
		"WHERE CHAR_LENGTH(%[2]s) = 1 AND LENGTH(%[2]s) = %[4]d LIMIT %[5]d",
		code, character, strings.Join(lists, ", "), len(ranges), rows)
}

// queryCharset builds the conversion table of a character set.
func (c *session) queryCharset(ctx context.Context, name string) (*charset, error) {
	length, err := c.one(ctx, "SELECT MAXLEN FROM information_schema.CHARACTER_SETS WHERE CHARACTER_SET_NAME = "+textOf(name))
	if err != nil {
		return nil, err
	}
	maxLength, _ := strconv.Atoi(length) // 0 if the server does not have the character set
	all := codeRanges(name, maxLength)
	if all == nil {
		return nil, flow.CodeBadRecord.Wrap(userFailure("strings in the character set %s cannot be read from the binlog", name),
			flow.StartFresh.Remedy().Prefix("convert the column to utf8mb4, and "))
	}
	t := &codeTable{long: map[uint32]rune{}, gb18030: name == "gb18030"}
	for _, ranges := range all {
		rows, err := c.ask(ctx, conversionQuery(name, ranges))
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if row[1] == "" { // MySQL notices some ill-formed codes only when it converts them.
				continue
			}
			code, codeErr := strconv.ParseUint(row[0], 10, 32)
			text, textErr := hex.DecodeString(row[1])
			if codeErr != nil || textErr != nil || utf8.RuneCount(text) != 1 {
				return nil, flow.CodeBadRecord.Wrap(userFailure("the server converts the code %s to the bytes %s, which are not one "+
					"character", row[0], row[1]),
					flow.StartFresh.Remedy().Prefix("convert the column to utf8mb4, and "))
			}
			r, _ := utf8.DecodeRune(text)
			t.add(uint32(code), r)
		}
	}
	return t.charset(), nil
}

// charsetCache holds the conversion tables of one server. It is safe for concurrent use.
type charsetCache struct {
	tables sync.Map // from name to *charset
}

func (cache *charsetCache) get(name string) (c *charset, ok bool) {
	if loaded, ok := cache.tables.Load(name); ok {
		return loaded.(*charset), true
	}
	c, ok = unicodeCharsets[name]
	return c, ok
}

// charset returns a character set, whose conversion table it loads on first use.
func (c *session) charset(ctx context.Context, name string) (*charset, error) {
	if set, ok := c.charsets.get(name); ok {
		return set, nil
	}
	set, err := c.queryCharset(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("loading the conversion table of the character set %s: %w", name, err)
	}
	c.charsets.tables.Store(name, set)
	return set, nil
}

// charset returns a character set that occurs in the binlog. Those of the tables are loaded when the tables are
// inspected. Any other, such as that of a column before an ALTER TABLE, is loaded over a connection of its own.
func (s *server) charset(name string) (*charset, error) {
	if set, ok := s.charsets.get(name); ok {
		return set, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*connectWait)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.charset(ctx, name)
}
