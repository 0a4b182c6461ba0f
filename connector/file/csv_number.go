package file

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weirflow/weir/internal/format/csv"
)

// numerals makes of the numbers of a file what strconv reads.
type numerals struct {
	decimal byte // see [Decimal]; 0: a point, and nothing between thousands
	buf     []byte

	// Between semicolons 1.234 may be more than a thousand. Without the option it is read as it stands.
	doubt   bool
	certain bool   // a number has shown that the point is a decimal one
	either  string // the first number that may be both
}

// plain is v without blanks around it, with a decimal point and nothing between thousands. Of what is no number in the
// file's spelling it makes "", or something else that is none.
func (n *numerals) plain(v string) string {
	v = csv.TrimBlanks(v)
	if n.decimal != 0 {
		n.buf = n.rewrite(n.buf[:0], v)
		return stringOf(n.buf)
	}
	return v
}

// digits reads what most integers are, up to 18 digits, which mean the same in all spellings. It is -1 for others.
func digits(v string) (n int64) {
	if v == "" || len(v) > 18 {
		return -1
	}
	for i := range len(v) {
		d := v[i] - '0'
		if d > 9 {
			return -1
		}
		n = 10*n + int64(d)
	}
	return n
}

// whole is plain for integers. pandas writes those of a column with gaps as 5.0.
func (n *numerals) whole(v string) string {
	v = n.plain(v)
	if i := len(v) - len(".0"); i > 0 && v[i] == '.' && v[i+1] == '0' {
		return v[:i]
	}
	return v
}

// look notes whether the number v shows what a point is.
func (n *numerals) look(v string) {
	if n.certain || strings.IndexByte(v, '.') < 0 {
		return
	}
	if n.buf = (&numerals{decimal: ','}).rewrite(n.buf[:0], v); len(n.buf) == 0 {
		n.certain = true
	} else if n.either == "" {
		n.either = strings.Clone(v)
	}
}

// rewrite appends v with a decimal point and without marks between thousands, or nothing if these marks are not where
// they have to be: 1.234,5 is a number with a decimal comma, and neither 1.23 nor 0.123 is. In India
// all groups but the last have two digits.
func (n *numerals) rewrite(dst []byte, v string) []byte {
	from := len(dst)
	if v != "" && (v[0] == '-' || v[0] == '+') {
		dst = append(dst, v[0])
		v = v[1:]
	}
	zero := strings.HasPrefix(v, "0")
	last := ""
	digits := 0
	for v != "" {
		if '0' <= v[0] && v[0] <= '9' {
			dst = append(dst, v[0])
			v = v[1:]
			digits++
			continue
		}
		mark := n.mark(v)
		if mark == "" {
			break
		}
		first := last == ""
		if zero || digits == 0 || digits > 3 || !first && (mark != last || digits == 1 || digits == 2 && n.decimal != '.') {
			return dst[:from]
		}
		last = mark
		digits = 0
		v = v[len(mark):]
	}
	if last != "" && digits != 3 {
		return dst[:from]
	}
	if v != "" && v[0] == n.decimal {
		dst = append(dst, '.')
		v = v[1:]
	}
	return append(dst, v...)
}

// between are the marks that may be between thousands.
var between = [...]string{".", ",", " ", "'", "\u00a0", "\u202f", "\u2019"}

// mark is the mark between thousands with which v begins, or "".
func (n *numerals) mark(v string) string {
	for _, m := range between {
		if strings.HasPrefix(v, m) && m[0] != n.decimal {
			return m
		}
	}
	return ""
}

// marksAdvice says which option reads v as a number, for messages.
func marksAdvice(v string, whole, sql bool) string {
	if !strings.ContainsAny(v, strings.Join(between[:], "")) {
		return ""
	}
	reads := func(mark byte) bool {
		n := numerals{decimal: mark}
		if whole {
			_, err := strconv.ParseInt(n.whole(v), 10, 64)
			return err == nil
		}
		_, err := strconv.ParseFloat(n.plain(v), 64)
		return err == nil
	}
	switch comma, point := reads(','), reads('.'); {
	case comma && point && strings.IndexByte(v, ',') < 0:
		return fmt.Sprintf("for numbers with thousands separators set %s, or %s if they have a decimal comma",
			decimalOption(sql, '.'), decimalOption(sql, ','))
	case comma && point:
		return fmt.Sprintf("set %s if the comma is a decimal comma, or %s if it is a thousands separator",
			decimalOption(sql, ','), decimalOption(sql, '.'))
	case comma:
		return "set " + decimalOption(sql, ',') + " for numbers with a decimal comma"
	case point:
		return "set " + decimalOption(sql, '.') + " for numbers with thousands separators"
	}
	return ""
}
