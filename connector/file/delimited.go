package file

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/table"
)

// maxSeparators is the number of levels that Hive's text format has by default.
const maxSeparators = 8

// Delimited describes the text format of Hive's LazySimpleSerDe. Each line is a row, and nothing is quoted.
type Delimited struct {
	// Separators separate the columns, the items of collections, and the keys of maps from their values. Deeper levels
	// use the bytes 4 to 8.
	Separators [3]byte
	// Null is the text of NULL.
	Null string
	// Escape is the byte that makes the next one literal, or empty. It is followed by n or r for a line ending.
	Escape string
	// EscapeLineEnds lets a sink write such sequences.
	EscapeLineEnds bool
	// LastTakesRest makes the last column extend to the end of the line.
	LastTakesRest bool
	// HeaderLines is the number of lines that are skipped in each file.
	HeaderLines int64
	// InvalidAsNull reads a value that does not have its column's type as NULL. Otherwise the line is a bad record.
	InvalidAsNull bool
}

// Holds reports whether the format has enough levels for the values of a column.
func (*Delimited) Holds(t table.Type) bool { return 1+levelsOf(t) <= maxSeparators }

func levelsOf(t table.Type) (n int) {
	switch {
	case t.Kind == table.Array:
		return 1 + levelsOf(t.Item())
	case t.IsMap():
		return 2 + levelsOf(*t.Shape.Value)
	case t.IsRow():
		for _, f := range t.Shape.Fields {
			n = max(n, 1+levelsOf(f.Type))
		}
	}
	return n
}

// cut divides text at the first separator of a level that is not escaped.
func (f *Delimited) cut(text string, level int) (before, after string, found bool) {
	separator := byte(level + 1)
	if level < len(f.Separators) {
		separator = f.Separators[level]
	}
	if f.Escape == "" {
		if i := strings.IndexByte(text, separator); i >= 0 {
			return text[:i], text[i+1:], true
		}
		return text, "", false
	}
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case separator:
			return text[:i], text[i+1:], true
		case f.Escape[0]:
			i++
		}
	}
	return text, "", false
}

func (f *Delimited) unescape(text string) string {
	if f.Escape == "" || !strings.Contains(text, f.Escape) {
		return text
	}
	plain := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == f.Escape[0] && i+1 < len(text) {
			i++
			switch text[i] {
			case 'n':
				c = '\n'
			case 'r':
				c = '\r'
			default:
				c = text[i]
			}
		}
		plain = append(plain, c)
	}
	return stringOf(plain)
}

// isNull reports whether a field is NULL. An empty field is a value only for strings and nested types.
func (f *Delimited) isNull(t table.Type, text string) bool {
	return text == f.Null || text == "" && t.Kind != table.Text && t.Kind != table.Bytes && t.Kind < table.Array
}

// fieldSetter sets a row of a vector to a field that is not NULL.
type fieldSetter func(v *table.Vector, row int, text string) error

// setterOf returns the setter of a column, for use by one goroutine.
func (f *Delimited) setterOf(t table.Type) fieldSetter {
	if !isNested(t) {
		return func(v *table.Vector, row int, text string) error { return f.setScalar(v, t, row, text) }
	}
	one, set := jsonrow.Scalar(), jsonrow.CastTo(t)
	return func(v *table.Vector, row int, text string) error {
		value, err := f.appendJSON(make([]byte, 0, 2*len(text)+2), &one, t, text, 1)
		if err != nil {
			return err
		}
		return set(v, row, value)
	}
}

func (f *Delimited) setScalar(v *table.Vector, t table.Type, row int, text string) error {
	valid := true
	switch t.Kind {
	case table.Text:
		if v.Texts[row] = f.unescape(text); !utf8.ValidString(v.Texts[row]) {
			return fmt.Errorf("%.40q is not valid UTF-8", text)
		}
	case table.Bytes: // Hive writes Base64, and reads anything else as it is.
		v.Texts[row] = text
		if decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=")); err == nil {
			v.Texts[row] = stringOf(decoded)
		}
	case table.Bool:
		v.Bools[row] = strings.EqualFold(text, "true")
		valid = v.Bools[row] || strings.EqualFold(text, "false")
	case table.Int16, table.Int32, table.Int64: // Hive drops the fraction.
		whole, fraction, _ := strings.Cut(text, ".")
		n, err := strconv.ParseInt(whole, 10, 16<<(t.Kind-table.Int16))
		v.Integers[row] = n
		valid = err == nil && strings.Trim(fraction, "0123456789") == ""
	case table.Timestamp:
		if at, ok := timetext.Parse(text); ok && timetext.Zoned(text) {
			return fmt.Errorf("%.40q has a time zone, but the column has none", text)
		} else if ok {
			v.Integers[row] = at.UnixMicro()
			return nil
		}
		fallthrough
	default:
		return v.SetText(t, row, text)
	}
	if !valid {
		return fmt.Errorf("%.40q is not a valid %s", text, t)
	}
	return nil
}

// appendJSON converts a value whose parts are divided by the separators from a level on. one is scratch space.
func (f *Delimited) appendJSON(b []byte, one *table.Vector, t table.Type, text string, level int) (_ []byte, err error) {
	closing := byte('}')
	switch more := text != ""; {
	case f.isNull(t, text):
		return append(b, "null"...), nil
	case t.Kind == table.Array:
		for b, closing = append(b, '['), ']'; more && err == nil; b = append(b, ',') {
			var item string
			item, text, more = f.cut(text, level)
			b, err = f.appendJSON(b, one, t.Item(), item, level+1)
		}
	case t.IsRow():
		b = append(b, '{')
		more = true
		for i := 0; i < len(t.Shape.Fields) && err == nil; i++ {
			field, value := &t.Shape.Fields[i], f.Null
			if more {
				value, text, more = f.cut(text, level)
			}
			b, err = f.appendJSON(append(jsonrow.AppendString(b, field.Name), ':'), one, field.Type, value, level+1)
			b = append(b, ',')
		}
	case t.IsMap():
		b, err = f.appendEntries(append(b, '{'), one, t, text, level)
	default:
		if err = f.setScalar(one, t, 0, text); err == nil {
			return one.AppendJSON(b, t, 0)
		} else if f.InvalidAsNull {
			return append(b, "null"...), nil
		}
	}
	if err != nil {
		return nil, err
	} else if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	return append(b, closing), nil
}

// appendEntries appends the members of a map. As in Hive, the first entry of a key counts, and NULL is not a key.
func (f *Delimited) appendEntries(b []byte, one *table.Vector, t table.Type, text string, level int) (_ []byte, err error) {
	seen := map[string]bool{}
	for more := text != ""; more; {
		var entry string
		entry, text, more = f.cut(text, level)
		key, value, hasValue := f.cut(entry, level+1)
		if f.isNull(*t.Shape.Key, key) {
			continue
		} else if err := f.setScalar(one, *t.Shape.Key, 0, key); err != nil && f.InvalidAsNull {
			continue
		} else if err != nil {
			return nil, err
		}
		if key = one.Text(*t.Shape.Key, 0); seen[key] {
			continue
		} else {
			seen[key] = true
			if !hasValue {
				value = f.Null
			}
		}
		if b, err = f.appendJSON(append(jsonrow.AppendString(b, key), ':'), one, *t.Shape.Value, value, level+2); err != nil {
			return nil, err
		}
		b = append(b, ',')
	}
	return b, nil
}

// appendField appends a value of a primitive type that is not NULL. It rejects one that would be read as another.
func (f *Delimited) appendField(b []byte, t table.Type, text string) ([]byte, error) {
	from := len(b)
	if t.Kind == table.Bytes {
		b = base64.StdEncoding.AppendEncode(b, unsafe.Slice(unsafe.StringData(text), len(text)))
		text = string(b[from:])
		b = b[:from]
	}
	for _, c := range []byte(text) {
		escapes := f.Escape != "" && t.Kind == table.Text
		switch lineEnd := c == '\n' || c == '\r'; {
		case lineEnd && escapes && f.EscapeLineEnds:
			b = append(b, f.Escape[0], "nr"[strings.IndexByte("\n\r", c)])
		case lineEnd:
			return nil, errors.New("has a line ending; give the table ESCAPED BY and serialization.escape.crlf=true")
		case escapes && (c == f.Escape[0] || slices.Contains(f.Separators[:], c)):
			b = append(b, f.Escape[0], c)
		case c == f.Separators[0]:
			return nil, errors.New("contains the field delimiter; give the table ESCAPED BY or another delimiter")
		default:
			b = append(b, c)
		}
	}
	if string(b[from:]) == f.Null && f.Null != "" {
		return nil, errors.New("would be read as NULL; give the table another serialization.null.format")
	}
	return b, nil
}
