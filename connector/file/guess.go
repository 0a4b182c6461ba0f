package file

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// likely are encodings that people's files have, with characters that are frequent in texts of the languages they are for.
// Of two that fit alike the first one counts.
var likely = []struct{ name, label, frequent string }{
	{"windows-1252", "Windows-1252", western},
	{"macintosh", "Mac Roman", western},
	{"cp850", "the DOS code page 850", western},
	{"windows-1250", "Windows-1250", "łąęśćńźżóčřěšžýůďťňáéíúőűăâî"},
	{"windows-1254", "Windows-1254", "şğıüöçâ"},
	{"windows-1251", "Windows-1251", russian},
	{"koi8-r", "KOI8-R", russian},
	{"shift_jis", "Shift JIS", "のにをはがとでてたしなもるいれらりさすかこあんきくけせそうえおよまみやわつどだじっスルトラリアンイシクドジテレロコタマム日本東京大市年月人中山田"},
	{"gbk", "GBK", "的一是不了在人有我他这中大来上国个到说们为子和你地出道也时年得就那要下以生会自着去之过家学对可她里后小么心多天而能好都然没日于起还发成事只作当想看文无开手用主行方又如前所本见经头面公同三已老从动两长市北京海南东西"},
	{"big5", "Big5", "的一是不了在人有我他這中大來上國個到說們為子和你地出道也時年得就那要下以生會自著去之過家學對可她裡後小麼心多天而能好都然沒日於起還發成事只作當想看文無開手用主行方又如前所本見經頭面公同三已老從動兩長市北台灣高雄"},
	{"euc-kr", "EUC-KR", "이다는을의에가하고한지도로은사기리자어시그나대아서인를수들정일부울산주김박최경전"},
}

const (
	western = "äöüßéèêëàâçñóòôíìîïúùûáãõåæøœ’“”–"
	russian = "абвгдежзийклмнопрстуфхцчшщъыьэюяё"
)

// guess finds the encoding of a text that is not UTF-8: the one in which it has most frequent characters.
func guess(text []byte) (name, label string) {
	best := 0
	for i, l := range likely {
		c, err := charsetOf(l.name)
		if err != nil {
			panic("file: " + l.name + " is a candidate encoding but is not supported: " + err.Error())
		}
		score, before := 0, rune(0)
		for _, r := range string(c.decode(nil, text)) {
			switch {
			case r < utf8.RuneSelf:
			case r == utf8.RuneError, unicode.IsControl(r):
				score -= 4
			case before >= utf8.RuneSelf && unicode.Is(unicode.Latin, r): // accents stand alone, mostly
				score--
			case strings.ContainsRune(l.frequent, r):
				score += 2
			default:
				score--
			}
			before = r
		}
		if i == 0 || score > best {
			name = l.name
			label = l.label
			best = score
		}
	}
	return name, label
}

// evidence is how much is looked at of a text to guess its encoding.
const evidence = 4 << 10

// notUTF8 says what is wrong with a record that is not UTF-8, and what to do. text goes on behind the record.
func notUTF8(record, text []byte, sql bool) string {
	text = text[:min(len(text), evidence)]
	first := 0
	for r, n := rune(0), 0; r != utf8.RuneError || n > 1; r, n = utf8.DecodeRune(record[first:]) {
		first += n
	}
	what := fmt.Sprintf("it is not UTF-8: byte %d is 0x%x", first+1, record[first:min(first+1, len(record))])
	good, bad := 0, 0
	for _, r := range string(text) {
		switch {
		case r == utf8.RuneError:
			bad++
		case r >= utf8.RuneSelf:
			good++
		}
	}
	switch {
	case controls(text):
		return what + "; it may be binary data"
	case good > bad:
		return what + ", although the surrounding text is valid UTF-8; correct the line"
	}
	name, label := guess(text)
	return fmt.Sprintf("%s; it is probably %s: read it with the option %s", what, label, encodingOption(sql, name))
}
