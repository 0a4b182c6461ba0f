package pgwire

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/table"
)

// lineScanner is the state with which a [copyReader] reads the formats text and csv.
type lineScanner struct {
	row     []byte    // the current row, without its line ending
	breaks  int       // the lines that have been read
	ending  string    // that of the first line, which all lines must have
	special [256]bool // the bytes that affect where a row ends
}

func (r *copyReader) startText() error {
	const bom = "\xef\xbb\xbf"
	first, err := r.in.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	switch s := string(first); {
	case strings.HasPrefix(s, bom) && r.encoding != nil:
		return badCopyData("the data begins with the byte order mark of UTF-8").WithHint("remove the option ENCODING")
	case strings.HasPrefix(s, bom):
		r.in.Discard(len(bom))
	case s == "PK\x03\x04" || strings.HasPrefix(s, "\x1f\x8b") || s == "\x28\xb5\x2f\xfd":
		return badCopyData("the data is compressed, or is a spreadsheet").WithHint("decompress it, or save it as CSV")
	case r.encoding == nil && (strings.HasPrefix(s, "\xff\xfe") || strings.HasPrefix(s, "\xfe\xff")), strings.Contains(s, "\x00"):
		return database.Errorf("22021", "the data is in UTF-16 or UTF-32").WithHint("convert the file to UTF-8")
	}
	if r.encoding != nil {
		r.in = bufio.NewReaderSize(r.encoding.NewDecoder().Reader(r.in), copyBufferSize)
	}
	r.special['\r'], r.special['\n'] = true, true
	if r.csv {
		r.special[r.quote], r.special[r.escape] = true, true
	} else {
		r.special['\\'] = true
	}
	if !r.header {
		return nil
	} else if err := r.scanRow(); err != nil || r.done {
		return err
	}
	return r.checkHeader()
}

// checkHeader compares the header with the columns. Without HEADER MATCH, it only warns of a name that belongs to
// another column, because such a file may load without an error into the wrong columns.
func (r *copyReader) checkHeader() error {
	if n := r.split(); n != len(r.columns) && r.matchHeader {
		return r.explainWidth(badCopyData("wrong number of fields in header line: expected %d", len(r.columns)))
	}
	start := 0
	schema := table.Schema{Columns: r.columns}
	for i, f := range r.fields {
		name, want := string(r.data[start:f.end]), r.columns[i].Name
		start = f.end
		switch {
		case name == want:
		case r.matchHeader:
			return badCopyData("column name mismatch in header line field %d: got %.100q, expected %q", i+1, name, want)
		case schema.Find(name) >= 0 && schema.Find(name) != i && r.warn != nil:
			warning := database.Errorf("01000", "field %d is named %q in the header, but is loaded into column %q", i+1, name, want)
			warning.Severity = "WARNING"
			r.warn(warning.WithHint("list the columns in the file's order after the table's name"))
			return nil
		}
	}
	return nil
}

func (r *copyReader) readTextRow() error {
	if err := r.scanRow(); err != nil || r.done {
		return err
	}
	switch n := r.split(); {
	case n > len(r.columns):
		return r.explainWidth(badCopyData("extra data after last expected column"))
	case n < len(r.columns):
		return r.explainWidth(badCopyData("missing data for column %q", r.columns[n].Name))
	}
	return nil
}

// explainWidth adds the likely cause to the error for a row with too few or too many fields.
func (r *copyReader) explainWidth(e *database.Error) error {
	if len(bytes.TrimSpace(r.row)) == 0 {
		return e.WithHint("the line is empty; remove it")
	}
	count := func(b byte) int { return bytes.Count(r.row, []byte{b}) }
	for _, other := range []byte(";\t|,") {
		if n := count(other); other != r.delimiter && n > 0 && n >= len(r.columns)-1 && count(r.delimiter) != len(r.columns)-1 {
			return e.WithHint("the fields seem to be separated by %q; use the options FORMAT csv, DELIMITER %s", other,
				strings.Replace("'"+string(other)+"'", "'\t'", `E'\t'`, 1))
		}
	}
	return e.WithHint("each line must have %d fields, separated by %q; to load other columns, list them after the table's name", len(r.columns), r.delimiter)
}

// scanRow reads the next row into r.row, or sets r.done.
func (r *copyReader) scanRow() error {
	r.row = r.row[:0]
	r.line = r.breaks + 1
	quoted, escaped := false, false
	for {
		if _, err := r.in.Peek(1); err != nil {
			switch {
			case !errors.Is(err, io.EOF):
				return err
			case quoted:
				return badCopyData("unterminated CSV quoted field").WithHint("a quote within a field must be doubled, and the field quoted")
			}
			r.done = len(r.row) == 0 || string(r.row) == endOfData
			return nil
		}
		buffered, _ := r.in.Peek(r.in.Buffered())
		for i, b := range buffered {
			switch {
			case !r.special[b]:
				escaped = false
			case b == '\r' || b == '\n':
				if !quoted && !escaped {
					r.row = append(r.row, buffered[:i]...)
					r.in.Discard(i + 1)
					return r.endRow(b)
				}
				escaped = false
				if b == '\n' {
					r.breaks++
				}
			case !r.csv:
				escaped = !escaped
			case b == r.quote:
				quoted, escaped = quoted == escaped, false
			default:
				escaped = quoted && !escaped
			}
		}
		if r.row = append(r.row, buffered...); len(r.row) > maxCopyRow {
			return errLongRow
		}
		r.in.Discard(len(buffered))
	}
}

// endRow reads the rest of a line ending. A stray line break within a value would silently split its row, so mixed line
// endings are an error, as in PostgreSQL.
func (r *copyReader) endRow(first byte) error {
	ending := "LF"
	if first == '\r' {
		ending = "CR"
		if next, err := r.in.Peek(1); err == nil && next[0] == '\n' {
			ending = "CRLF"
			r.in.Discard(1)
		} else if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	r.breaks++
	switch {
	case string(r.row) == endOfData:
		return r.finish()
	case r.ending == "":
		r.ending = ending
	case r.ending != ending:
		return badCopyData("this line ends with %s, but the first line ends with %s", ending, r.ending).
			WithHint("use one kind of line ending, and quote or escape line breaks within values")
	}
	return nil
}

// split appends the fields of r.row and returns their number. It stops after the first field that has no column.
func (r *copyReader) split() (n int) {
	for rest := r.row; ; n++ {
		if n == len(r.columns) {
			return n + 1
		}
		start, size := len(r.data), 0
		if r.csv {
			size = r.unquote(rest)
		} else {
			size = r.unescape(rest)
		}
		null := string(rest[:size]) == r.null && !r.forceNotNull[n] || r.forceNull[n] && size > len(r.null) && string(r.data[start:]) == r.null
		r.fields = append(r.fields, field{end: len(r.data), null: null})
		if size == len(rest) {
			return n + 1
		}
		rest = rest[size+1:]
	}
}

// unquote appends the first CSV field of s to r.data, and returns its length in s.
func (r *copyReader) unquote(s []byte) int {
	i := 0
	for i < len(s) && s[i] != r.delimiter && s[i] != r.quote {
		i++
	}
	r.data = append(r.data, s[:i]...)
	for quoted := false; i < len(s) && (quoted || s[i] != r.delimiter); i++ {
		if quoted && s[i] == r.escape && i+1 < len(s) && (s[i+1] == r.quote || s[i+1] == r.escape) {
			i++
		} else if s[i] == r.quote {
			quoted = !quoted
			continue
		}
		r.data = append(r.data, s[i])
	}
	return i
}

// unescape is like unquote, for the text format.
func (r *copyReader) unescape(s []byte) int {
	i := 0
	for i < len(s) && s[i] != r.delimiter && s[i] != '\\' {
		i++
	}
	r.data = append(r.data, s[:i]...)
	for i < len(s) && s[i] != r.delimiter {
		b := s[i]
		i++
		if b == '\\' && i < len(s) {
			var size int
			b, size = escapedByte(s[i:])
			i += size
		}
		r.data = append(r.data, b)
	}
	return i
}

// escapedByte decodes what follows a backslash, and returns its length.
func escapedByte(s []byte) (b byte, size int) {
	if i := strings.IndexByte(controlLetters, s[0]); i >= 0 {
		return controls[i], 1
	}
	base, first := 8, 0
	if s[0] == 'x' {
		base, first = 16, 1
	}
	for size = first; size < min(len(s), 3); size++ {
		digit := strings.IndexByte("0123456789abcdefABCDEF", s[size])
		if digit >= 16 {
			digit -= 6
		}
		if digit < 0 || digit >= base {
			break
		}
		b = b*byte(base) + byte(digit)
	}
	if size == first {
		return s[0], 1
	}
	return b, size
}
