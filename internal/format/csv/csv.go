// Package csv splits rows of delimited text into values, and quotes values. Finding the lines, the header and the types is
// left to the caller.
//
// Invariant: values share the memory of their row unless they had to be unescaped, so the caller must not overwrite a row
// whose values it keeps.
//
// A [Dialect] is safe for concurrent use. A [Scan] and [Cells] belong to one goroutine.
package csv

import (
	"bytes"
	"fmt"
	"strings"
	"unsafe"
)

// Dialect is how a row is cut into values. Quotes are those of RFC 4180; but blanks around quoted fields do not count, and a quote
// within a field that does not begin with one is text, as in `5" pipe`.
type Dialect struct {
	Comma    byte
	NoQuotes bool
	Escape   byte // makes the next byte literal; 0: none
	Trim     Trim // what does not belong to texts without quotes
}

// Trim says which blanks are none of a text.
type Trim uint8

// The blanks that are removed.
const (
	TrimNone  Trim = iota
	TrimFirst      // behind the separator
	TrimBoth
)

// Scan is how far a row that may go on in the next line was looked at.
type Scan struct {
	at     int
	quoted bool // that is within a quoted field
}

// Continues reports whether a row goes on in the next line, as far as it was not looked at before.
func (d *Dialect) Continues(row []byte, s *Scan) bool {
	if d.NoQuotes {
		return d.Escape != 0 && d.escaped(row, len(row))
	}
	for {
		if s.quoted {
			end := d.closing(row, s.at)
			if end < 0 {
				s.at = len(row)
				return true
			}
			s.quoted = false
			s.at = d.blanks(row, end+1)
			if s.at == len(row) || row[s.at] != d.Comma {
				return false // it ends, or Cut says what is wrong
			}
			s.at++
		}
		if from := d.opening(row, s.at); from >= 0 {
			s.at = from
			s.quoted = true
			continue
		}
		i := bytes.IndexByte(row[s.at:], d.Comma)
		if i < 0 {
			return false
		}
		s.at += i + 1
	}
}

// blanks is the index of what follows the blanks at row[i].
func (d *Dialect) blanks(row []byte, i int) int {
	for i < len(row) && row[i] == ' ' && d.Comma != ' ' {
		i++
	}
	return i
}

// opening is where the text of the quoted field at row[i] begins, or -1 if it is not quoted.
func (d *Dialect) opening(row []byte, i int) int {
	if i = d.blanks(row, i); i < len(row) && row[i] == '"' && !d.NoQuotes {
		return i + 1
	}
	return -1
}

// closing is the index of the quote that closes a field, of which row[i:] is left, or -1.
func (d *Dialect) closing(row []byte, i int) int {
	for {
		j := bytes.IndexByte(row[i:], '"')
		if j < 0 {
			return -1
		}
		if d.Escape != 0 {
			if e := bytes.IndexByte(row[i:i+j], d.Escape); e >= 0 {
				i += e + 2 // what it takes as text, too
				continue
			}
		}
		i += j
		if i+1 == len(row) || row[i+1] != '"' {
			return i
		}
		i += 2
	}
}

// escaped reports whether row[i] is taken as text by the escape before it.
func (d *Dialect) escaped(row []byte, i int) bool {
	n := 0
	for i-n > 0 && row[i-n-1] == d.Escape {
		n++
	}
	return n%2 == 1
}

// separator is the index of the one that ends a field without quotes, or -1.
func (d *Dialect) separator(row []byte) int {
	i := bytes.IndexByte(row, d.Comma)
	for d.NoQuotes && d.Escape != 0 && i >= 0 && d.escaped(row, i) {
		j := bytes.IndexByte(row[i+1:], d.Comma)
		if j < 0 {
			return -1
		}
		i += j + 1
	}
	return i
}

// Cells are what a row was cut into. Both slices are used again.
type Cells struct {
	Values []string
	Empty  []int // columns with an empty text in quotes; other empty ones have no value
	Quoted int   // how many are in quotes
	// Unclosed indicates that the row was rejected because it ends within quotes.
	Unclosed bool
}

// Cut makes values of a row. It returns what is wrong.
func (d *Dialect) Cut(rec []byte, r *Cells) string {
	r.Values = r.Values[:0]
	r.Empty = r.Empty[:0]
	r.Quoted = 0
	r.Unclosed = false
	for {
		from := d.opening(rec, 0)
		if from < 0 {
			i := d.separator(rec)
			value := rec
			if i >= 0 {
				value = rec[:i]
			}
			r.Values = append(r.Values, d.bare(stringOf(value)))
			if i < 0 {
				return ""
			}
			rec = rec[i+1:]
			continue
		}
		end := d.closing(rec, from)
		if end < 0 {
			r.Unclosed = true
			return fmt.Sprintf("column %d has a quote that is not closed", len(r.Values)+1)
		}
		r.Quoted++
		value := stringOf(rec[from:end])
		if value == "" {
			r.Empty = append(r.Empty, len(r.Values))
		}
		r.Values = append(r.Values, d.quoted(value))
		if end = d.blanks(rec, end+1); end == len(rec) {
			return ""
		}
		if rec[end] != d.Comma {
			return fmt.Sprintf("column %d has characters after its closing quote", len(r.Values))
		}
		rec = rec[end+1:]
	}
}

// quoted is the text of a field that was written in quotes.
func (d *Dialect) quoted(v string) string {
	if d.Escape != 0 && strings.IndexByte(v, d.Escape) >= 0 {
		return d.unescape(v, true, func(next byte) (byte, bool) {
			return next, next == '"' || next == d.Escape || next == '\n' || next == '\r'
		})
	}
	if strings.Contains(v, `""`) {
		return strings.ReplaceAll(v, `""`, `"`)
	}
	return v
}

// bare is the text of a field without quotes. Spark writes backslashes in it as they are, Python's csv escapes its quotes.
func (d *Dialect) bare(v string) string {
	v = d.Trimmed(v)
	switch {
	case d.Escape == 0 || strings.IndexByte(v, d.Escape) < 0:
		return v
	case len(v) == 2 && v[1] == 'N':
		return ""
	case !d.NoQuotes:
		return d.unescape(v, false, func(next byte) (byte, bool) { return next, next == '"' })
	}
	return d.unescape(v, false, control)
}

// Trimmed is v without the blanks that do not belong to it.
func (d *Dialect) Trimmed(v string) string {
	switch d.Trim {
	case TrimFirst:
		return strings.TrimLeft(v, " ")
	case TrimBoth:
		return TrimBlanks(v)
	}
	return v
}

// control is what an escape and a byte mean in the text format of PostgreSQL's COPY ("File Formats" in its manual) and in
// MySQL's LOAD DATA ("Field and Line Handling").
func control(next byte) (byte, bool) {
	const names, bytes = "ntrbfv0Z", "\n\t\r\b\f\v\x00\x1a"
	if i := strings.IndexByte(names, next); i >= 0 {
		return bytes[i], true
	}
	return next, true
}

// unescape replaces the escapes that mean something, and quotes that are doubled.
func (d *Dialect) unescape(v string, doubled bool, means func(next byte) (byte, bool)) string {
	var b strings.Builder
	b.Grow(len(v))
	for i := 0; i < len(v); i++ {
		c := v[i]
		if i+1 < len(v) && (c == d.Escape || doubled && c == '"' && v[i+1] == '"') {
			if m, ok := means(v[i+1]); ok {
				c = m
				i++
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// Blank reports whether a row has only separators, as spreadsheets leave them behind a table, and bytes of besides.
func (d *Dialect) Blank(row []byte, besides string) bool {
	for _, c := range row {
		if c != d.Comma && strings.IndexByte(besides, c) < 0 {
			return false
		}
	}
	return true
}

// TrimBlanks cuts off blanks and tabs.
func TrimBlanks(s string) string {
	if s == "" || s[0] > ' ' && s[len(s)-1] > ' ' {
		return s
	}
	return withoutBlanks(s) // apart, so that this is inlined
}

func withoutBlanks(s string) string { return strings.Trim(s, " \t") }

// AppendQuoted quotes a value that needs it. Nothing in quotes is an empty text, and without them no value.
func AppendQuoted(dst []byte, v string, comma byte) []byte {
	if v != "" && !NeedsQuotes(v, comma) {
		return append(dst, v...)
	}
	dst = append(dst, '"')
	for {
		i := strings.IndexByte(v, '"')
		if i < 0 {
			break
		}
		dst = append(append(dst, v[:i]...), `""`...)
		v = v[i+1:]
	}
	return append(append(dst, v...), '"')
}

// NeedsQuotes reports whether a value needs quotes. To look for one byte after the other is
// several times as fast as to look for any of them.
func NeedsQuotes(v string, comma byte) bool {
	return strings.IndexByte(v, comma) >= 0 || strings.IndexByte(v, '"') >= 0 || strings.IndexByte(v, '\n') >= 0 ||
		strings.IndexByte(v, '\r') >= 0 || strings.HasPrefix(v, "\ufeff")
}

func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
