package table

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// AppendJSON appends the value of row i as JSON, on one line. Booleans, finite numbers, arrays and JSON values keep
// their type. Other values are strings in PostgreSQL's text format.
func (v *Vector) AppendJSON(b []byte, t Type, i int) ([]byte, error) {
	if v.Null(i) {
		return append(b, "null"...), nil
	}
	switch t.Kind {
	case Int16, Int32, Int64:
		return strconv.AppendInt(b, v.Integers[i], 10), nil
	case Bool, Decimal:
		return append(b, v.Text(t, i)...), nil
	case Float32, Float64:
		if !math.IsNaN(v.Floats[i]) && !math.IsInf(v.Floats[i], 0) {
			return append(b, v.Text(t, i)...), nil
		}
	case JSON:
		return appendJSONLine(b, v.Texts[i])
	case Array:
		return appendJSONArray(b, *t.Element, v.Texts[i])
	}
	return appendJSONString(b, v.Text(t, i)), nil
}

func appendJSONLine(b []byte, text string) ([]byte, error) {
	if !strings.ContainsAny(text, "\r\n") {
		return append(b, text...), nil
	}
	line := bytes.NewBuffer(b)
	err := json.Compact(line, []byte(text))
	return line.Bytes(), err
}

func appendJSONArray(b []byte, element Type, array string) ([]byte, error) {
	all, err := Elements(array)
	b = append(b, '[')
	for i := 0; i < len(all) && err == nil; i++ {
		if i > 0 {
			b = append(b, ',')
		}
		switch e, k := all[i], element.Kind; { // A vector stores the elements as [Vector.ElementText] formats them.
		case e.Null:
			b = append(b, "null"...)
		case k == Bool:
			b = strconv.AppendBool(b, strings.HasPrefix(e.Text, "t"))
		case k == JSON:
			b, err = appendJSONLine(b, e.Text)
		case k <= Decimal && !strings.ContainsAny(e.Text, "NI"): // NaN and Infinity are strings.
			b = append(b, e.Text...)
		default:
			b = appendJSONString(b, e.Text)
		}
	}
	return append(b, ']'), err
}

// appendJSONString gives the same bytes as encoding/json, on which the keys of compacted topics depend.
func appendJSONString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, _ := json.Marshal(s) // A string cannot fail.
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
