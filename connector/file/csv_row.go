package file

import (
	"bytes"
	"fmt"
	"strings"
)

// dialect is how a row is cut into values. Quotes are those of RFC 4180; but blanks around quoted fields do not count, and a quote
// within a field that does not begin with one is text, as in `5" pipe`.
type dialect struct {
	comma    byte
	noQuotes bool
	escape   byte // see [Escape]; 0: none
	trim     trim // what does not belong to texts without quotes
}

// trim says which blanks are none of a text.
type trim uint8

const (
	trimNone  trim = iota
	trimFirst      // behind the separator
	trimBoth
)

// scan is how far a row that may go on in the next line was looked at.
type scan struct {
	at     int
	quoted bool // that is within a quoted field
}

// goesOn reports whether a row goes on in the next line, as far as it was not looked at before.
func (d *dialect) goesOn(row []byte, s *scan) bool {
	if d.noQuotes {
		return d.escape != 0 && d.escaped(row, len(row))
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
			if s.at == len(row) || row[s.at] != d.comma {
				return false // it ends, or cut says what is wrong
			}
			s.at++
		}
		if from := d.opening(row, s.at); from >= 0 {
			s.at = from
			s.quoted = true
			continue
		}
		i := bytes.IndexByte(row[s.at:], d.comma)
		if i < 0 {
			return false
		}
		s.at += i + 1
	}
}

// blanks is the index of what follows the blanks at row[i].
func (d *dialect) blanks(row []byte, i int) int {
	for i < len(row) && row[i] == ' ' && d.comma != ' ' {
		i++
	}
	return i
}

// opening is where the text of the quoted field at row[i] begins, or -1 if it is not quoted.
func (d *dialect) opening(row []byte, i int) int {
	if i = d.blanks(row, i); i < len(row) && row[i] == '"' && !d.noQuotes {
		return i + 1
	}
	return -1
}

// closing is the index of the quote that closes a field, of which row[i:] is left, or -1.
func (d *dialect) closing(row []byte, i int) int {
	for {
		j := bytes.IndexByte(row[i:], '"')
		if j < 0 {
			return -1
		}
		if d.escape != 0 {
			if e := bytes.IndexByte(row[i:i+j], d.escape); e >= 0 {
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
func (d *dialect) escaped(row []byte, i int) bool {
	n := 0
	for i-n > 0 && row[i-n-1] == d.escape {
		n++
	}
	return n%2 == 1
}

// separator is the index of the one that ends a field without quotes, or -1.
func (d *dialect) separator(row []byte) int {
	i := bytes.IndexByte(row, d.comma)
	for d.noQuotes && d.escape != 0 && i >= 0 && d.escaped(row, i) {
		j := bytes.IndexByte(row[i+1:], d.comma)
		if j < 0 {
			return -1
		}
		i += j + 1
	}
	return i
}

// cells are what a row was cut into. Both slices are used again.
type cells struct {
	values []string
	empty  []int // columns with an empty text in quotes; other empty ones have no value
	quoted int   // how many are in quotes
}

const notClosed = "has a quote that is not closed"

// cut makes values of a row. It returns what is wrong.
func (d *dialect) cut(rec []byte, r *cells) string {
	r.values = r.values[:0]
	r.empty = r.empty[:0]
	r.quoted = 0
	for {
		from := d.opening(rec, 0)
		if from < 0 {
			i := d.separator(rec)
			value := rec
			if i >= 0 {
				value = rec[:i]
			}
			r.values = append(r.values, d.bare(stringOf(value)))
			if i < 0 {
				return ""
			}
			rec = rec[i+1:]
			continue
		}
		end := d.closing(rec, from)
		if end < 0 {
			return fmt.Sprintf("column %d %s", len(r.values)+1, notClosed)
		}
		r.quoted++
		value := stringOf(rec[from:end])
		if value == "" {
			r.empty = append(r.empty, len(r.values))
		}
		r.values = append(r.values, d.quoted(value))
		if end = d.blanks(rec, end+1); end == len(rec) {
			return ""
		}
		if rec[end] != d.comma {
			return fmt.Sprintf("column %d has characters after its closing quote", len(r.values))
		}
		rec = rec[end+1:]
	}
}

// quoted is the text of a field that was written in quotes.
func (d *dialect) quoted(v string) string {
	if d.escape != 0 && strings.IndexByte(v, d.escape) >= 0 {
		return d.unescape(v, true, func(next byte) (byte, bool) {
			return next, next == '"' || next == d.escape || next == '\n' || next == '\r'
		})
	}
	if strings.Contains(v, `""`) {
		return strings.ReplaceAll(v, `""`, `"`)
	}
	return v
}

// bare is the text of a field without quotes. Spark writes backslashes in it as they are, Python's csv escapes its quotes.
func (d *dialect) bare(v string) string {
	v = d.trimmed(v)
	switch {
	case d.escape == 0 || strings.IndexByte(v, d.escape) < 0:
		return v
	case len(v) == 2 && v[1] == 'N':
		return ""
	case !d.noQuotes:
		return d.unescape(v, false, func(next byte) (byte, bool) { return next, next == '"' })
	}
	return d.unescape(v, false, control)
}

// trimmed is v without the blanks that do not belong to it.
func (d *dialect) trimmed(v string) string {
	switch d.trim {
	case trimFirst:
		return strings.TrimLeft(v, " ")
	case trimBoth:
		return trimBlanks(v)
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
func (d *dialect) unescape(v string, doubled bool, means func(next byte) (byte, bool)) string {
	var b strings.Builder
	b.Grow(len(v))
	for i := 0; i < len(v); i++ {
		c := v[i]
		if i+1 < len(v) && (c == d.escape || doubled && c == '"' && v[i+1] == '"') {
			if m, ok := means(v[i+1]); ok {
				c = m
				i++
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// nothing reports whether a row has only separators, as spreadsheets leave them behind a table, and bytes of besides.
func (d *dialect) nothing(row []byte, besides string) bool {
	for _, c := range row {
		if c != d.comma && strings.IndexByte(besides, c) < 0 {
			return false
		}
	}
	return true
}
