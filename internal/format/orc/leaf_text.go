package orc

import (
	"math"
	"strconv"
	"strings"

	"github.com/weirflow/weir/table"
)

// Formatting the leaves of nested columns costs more than decoding them. The functions of this file append the common values
// without allocating, and leave all others to package table, whose output they must equal.

// The classes of the bytes of a string.
const (
	escapedInJSON = 1 << iota
	escapedInArray
	quotedInArray
)

var byteClasses = func() (classes [256]uint8) {
	for c := range classes {
		if c < ' ' || c > '~' || strings.ContainsRune(`"\<>&`, rune(c)) {
			classes[c] |= escapedInJSON
		}
		if c == '"' || c == '\\' {
			classes[c] |= escapedInArray
		}
		if strings.ContainsRune("{}, \t\r\n\v\f", rune(c)) {
			classes[c] |= quotedInArray
		}
	}
	return classes
}()

func classesOf(s string) (classes uint8) {
	for i := range len(s) {
		classes |= byteClasses[s[i]]
	}
	return classes
}

// appendNumber appends a number that JSON and arrays spell in the same way, and reports whether row i has one.
func (n *node) appendNumber(b []byte, i int) ([]byte, bool) {
	switch n.sql.Kind {
	case table.Int16, table.Int32, table.Int64:
		return strconv.AppendInt(b, n.vector.Integers[i], 10), true
	case table.Float64:
		if x := n.vector.Floats[i]; math.Abs(x) >= 1e-4 && math.Abs(x) < 1e15 {
			return strconv.AppendFloat(b, x, 'f', -1, 64), true
		}
	}
	return b, false
}

// appendLeaf appends row i as JSON. load has charged enough for a number.
func (n *node) appendLeaf(b []byte, i int) (_ []byte, err error) {
	v, start := &n.vector, len(b)
	switch {
	case v.Null(i):
		return append(b, "null"...), nil
	case n.sql.Kind == table.Text && classesOf(v.Texts[i])&escapedInJSON == 0:
		b = append(append(append(b, '"'), v.Texts[i]...), '"')
	default:
		var ok bool
		if b, ok = n.appendNumber(b, i); ok {
			return b, nil
		}
		if b, err = v.AppendJSON(b, n.sql, i); err != nil {
			return b, err
		}
	}
	return b, n.r.charge(int64(len(b) - start))
}

// appendElement appends row i as an element of an array.
func (n *node) appendElement(b []byte, i int) ([]byte, error) {
	if n.vector.Null(i) {
		return append(b, "NULL"...), nil
	}
	b, ok := n.appendNumber(b, i)
	if ok {
		return b, nil
	}
	text := n.vector.ElementText(n.sql, i)
	switch classes := classesOf(text); {
	case classes&escapedInArray != 0, text == "", len(text) == 4 && strings.EqualFold(text, "null"):
		array := table.ArrayText([]table.Element{{Text: text}})
		b = append(b, array[1:len(array)-1]...)
	case classes&quotedInArray != 0:
		b = append(append(append(b, '"'), text...), '"')
	default:
		b = append(b, text...)
	}
	return b, n.r.charge(int64(len(text)))
}
