// Package sqlprint formats the results of SQL statements for terminals, files and the web UI.
package sqlprint

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// Formats lists the formats of [Print].
var Formats = []string{"table", "json", "csv"}

// Print returns an output that writes rows as an aligned table, as JSON Lines, or as CSV. In CSV, NULL is an empty field
// and an empty string is quoted.
func Print(w io.Writer, format string) host.Output { return printTo(w, format, false) }

// PrintEscaped is like [Print] for a terminal, which must not receive the control characters in the data.
func PrintEscaped(w io.Writer, format string) host.Output { return printTo(w, format, true) }

func printTo(w io.Writer, format string, escaped bool) host.Output {
	p := printer{w: bufio.NewWriter(w), escaped: escaped}
	switch format {
	case "json":
		return &jsonPrinter{printer: p}
	case "csv":
		return &csvPrinter{printer: p}
	}
	return &tablePrinter{printer: p}
}

type printer struct {
	w       *bufio.Writer
	columns []table.Column
	escaped bool
}

func (p *printer) Begin(columns []table.Column) error {
	p.columns = columns
	return nil
}

func (p *printer) End() error { return p.w.Flush() }

type jsonPrinter struct {
	printer
	encoder *jsonrow.Encoder
	row     []byte
}

func (p *jsonPrinter) Begin(columns []table.Column) error {
	p.encoder = jsonrow.NewEncoder(columns)
	return p.printer.Begin(columns)
}

func (p *jsonPrinter) Rows(c *table.Chunk) (err error) {
	for i := range c.Rows {
		if p.row, err = p.encoder.Append(p.row[:0], c, i); err != nil {
			return err
		}
		if p.escaped {
			p.row = escapeJSON(p.row)
		}
		p.w.Write(append(p.row, '\n'))
	}
	return p.w.Flush()
}

// escapeJSON escapes the control characters that JSON allows in strings.
func escapeJSON(line []byte) (escaped []byte) {
	for _, r := range string(line) {
		if r > ' ' && isControl(r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	return escaped
}

// isControl includes the characters that change the direction of text.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r >= utf8.RuneSelf && (r == utf8.RuneError || unicode.Is(unicode.Bidi_Control, r))
}

type csvPrinter struct{ printer }

func (p *csvPrinter) Begin(columns []table.Column) error {
	for i, c := range columns {
		p.field(i, c.Name)
	}
	p.w.WriteByte('\n')
	return p.printer.Begin(columns)
}

func (p *csvPrinter) Rows(c *table.Chunk) error {
	for i := range c.Rows {
		for j := range c.Columns {
			if v := &c.Columns[j]; !v.Null(i) {
				p.field(j, v.Text(p.columns[j].Type, i))
			} else if j > 0 {
				p.w.WriteByte(',')
			}
		}
		p.w.WriteByte('\n')
	}
	return p.w.Flush()
}

func (p *csvPrinter) field(i int, s string) {
	if i > 0 {
		p.w.WriteByte(',')
	}
	if p.escaped {
		s = Escape(s)
	}
	if s != "" && !strings.ContainsAny(s, ",\"\r\n") && s[0] != ' ' && s[len(s)-1] != ' ' {
		p.w.WriteString(s)
		return
	}
	p.w.WriteString(`"` + strings.ReplaceAll(s, `"`, `""`) + `"`)
}

// tablePrinter writes aligned columns. The first rows determine their widths; a longer value shifts the rest of its row.
type tablePrinter struct {
	printer
	live     bool // the result is unbounded
	buffered [][]string
	widths   []int
}

// sampleRows is the number of rows that determine the widths, and maxWidth the greatest width of a column.
const (
	sampleRows = 1000
	maxWidth   = 60
)

func (p *tablePrinter) Rows(c *table.Chunk) error {
	for i := range c.Rows {
		row := cells(p.columns, c, i)
		if p.widths != nil {
			p.row(row)
			continue
		}
		if p.buffered = append(p.buffered, row); len(p.buffered) == sampleRows {
			p.writeBuffered()
		}
	}
	if p.live && p.widths == nil {
		p.writeBuffered()
	}
	return p.w.Flush()
}

// cells formats the values of a row.
func cells(columns []table.Column, c *table.Chunk, i int) []string {
	row := make([]string, len(c.Columns))
	for j := range c.Columns {
		row[j] = "NULL"
		if v := &c.Columns[j]; !v.Null(i) {
			row[j] = notNull(Escape(v.Text(columns[j].Type, i)))
		}
	}
	return row
}

// notNull writes the string NULL as an SQL literal, to distinguish it from a null value. It does the same with strings
// that look like that literal.
func notNull(s string) string {
	if strings.Trim(s, "'") != "NULL" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

func isNumber(c table.Column) bool { return c.Type.Kind >= table.Int16 && c.Type.Kind <= table.Decimal }

// Live implements [host.LiveOutput].
func (p *tablePrinter) Live() { p.live = true }

// Escape replaces line breaks and other control characters with escape sequences.
func Escape(s string) string {
	if !strings.ContainsFunc(s, isControl) {
		return s
	}
	q := fmt.Sprintf("%q", s)
	return strings.ReplaceAll(q[1:len(q)-1], `\"`, `"`)
}

func (p *tablePrinter) End() error {
	if p.widths == nil {
		p.writeBuffered()
	}
	return p.printer.End()
}

func (p *tablePrinter) writeBuffered() {
	header, line := make([]string, len(p.columns)), make([]string, len(p.columns))
	p.widths = make([]int, len(p.columns))
	for i, c := range p.columns {
		header[i] = Escape(c.Name)
		p.widths[i] = utf8.RuneCountInString(header[i])
		for _, row := range p.buffered {
			p.widths[i] = max(p.widths[i], min(utf8.RuneCountInString(row[i]), maxWidth))
		}
		line[i] = strings.Repeat("-", p.widths[i])
	}
	p.row(header)
	p.row(line)
	for _, row := range p.buffered {
		p.row(row)
	}
	p.buffered = nil
}

func (p *tablePrinter) row(row []string) {
	for i, s := range row {
		if i > 0 {
			p.w.WriteString("  ")
		}
		blanks := strings.Repeat(" ", max(0, p.widths[i]-utf8.RuneCountInString(s)))
		switch {
		case isNumber(p.columns[i]):
			p.w.WriteString(blanks + s)
		case i == len(row)-1:
			p.w.WriteString(s)
		default:
			p.w.WriteString(s + blanks)
		}
	}
	p.w.WriteByte('\n')
}
