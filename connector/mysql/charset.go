package mysql

import (
	"bytes"
	"errors"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// charset is one in which texts are in the log. In results of queries the server converts them.
type charset struct {
	encoding.Encoding
	wide bool // ASCII is not itself in it
}

// charsets are those of the server, by its names. What it calls latin1 is Windows-1252.
var charsets = map[string]*charset{
	"utf8": nil, "utf8mb3": nil, "utf8mb4": nil, "ascii": nil, "binary": nil,
	"latin1": {charmap.Windows1252, false}, "latin2": {charmap.ISO8859_2, false}, "latin5": {charmap.ISO8859_9, false}, "latin7": {charmap.ISO8859_13, false},
	"greek": {charmap.ISO8859_7, false}, "hebrew": {charmap.ISO8859_8, false}, "tis620": {charmap.Windows874, false},
	"cp1250": {charmap.Windows1250, false}, "cp1251": {charmap.Windows1251, false}, "cp1256": {charmap.Windows1256, false}, "cp1257": {charmap.Windows1257, false},
	"cp850": {charmap.CodePage850, false}, "cp852": {charmap.CodePage852, false}, "cp866": {charmap.CodePage866, false}, "macroman": {charmap.Macintosh, false},
	"koi8r": {charmap.KOI8R, false}, "koi8u": {charmap.KOI8U, false},
	"big5": {traditionalchinese.Big5, false}, "gbk": {simplifiedchinese.GBK, false}, "gb2312": {simplifiedchinese.GBK, false}, "gb18030": {simplifiedchinese.GB18030, false},
	"sjis": {japanese.ShiftJIS, false}, "cp932": {japanese.ShiftJIS, false}, "ujis": {japanese.EUCJP, false}, "eucjpms": {japanese.EUCJP, false}, "euckr": {korean.EUCKR, false},
	"ucs2": {unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), true}, "utf16": {unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), true},
	"utf16le": {unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), true}, "utf32": {utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), true},
}

var errNotUTF8 = errors.New("the value is not valid in the character set of its column")

// decode makes UTF-8 of a text.
func (c *charset) decode(b []byte) ([]byte, error) {
	if !c.wide && plain(b) {
		return b, nil
	}
	made, err := c.NewDecoder().Bytes(b)
	if err == nil && bytes.ContainsRune(made, '\uFFFD') {
		err = errNotUTF8
	}
	return made, err
}

func plain(b []byte) bool {
	for _, x := range b {
		if x >= 0x80 {
			return false
		}
	}
	return true
}
