package pgwire

import (
	"bytes"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/table"
)

const (
	binarySignature = "PGCOPY\n\xff\r\n\x00"
	// binaryHeader has no flags and no extension.
	binaryHeader  = binarySignature + "\x00\x00\x00\x00\x00\x00\x00\x00"
	binaryTrailer = "\xff\xff"
	endOfData     = `\.`
	// controls are the characters that the text format writes as a backslash and one of controlLetters.
	controls, controlLetters = "\b\f\n\r\t\v", "bfnrtv"
)

// copyOut runs COPY TO STDOUT. Each row is one message.
func (c *conn) copyOut(p *portal) (rows int64, err error) {
	defer p.close()
	o, err := parseCopyOptions(p.result.Copy, p.result.Columns, false)
	if err != nil {
		return 0, err
	}
	w := newCopyWriter(o, p.result.Columns, encoder{zone: c.db.Zone()})
	overall, codes := o.formatCodes()
	c.send(&pgproto3.CopyOutResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	if o.header {
		line, err := w.appendNames(nil)
		if err != nil {
			return 0, err
		}
		c.send(&pgproto3.CopyData{Data: line})
	}
	if rows, err = c.sendRows(p, 0, 'd', w.appendRow); err != nil {
		return 0, err
	}
	if o.binary {
		c.send(&pgproto3.CopyData{Data: []byte(w.prefix + binaryTrailer)})
	}
	c.sendEmpty(copyDone)
	return rows, nil
}

// copyWriter formats rows for COPY.
type copyWriter struct {
	*copyOptions
	encoder
	columns []table.Column
	// prefix is the binary header until it has been written. DuckDB expects it in the message of the first row.
	prefix  string
	special [256]bool // the bytes that need an escape or quotes
	value   []byte
}

func newCopyWriter(o *copyOptions, columns []table.Column, e encoder) *copyWriter {
	w := &copyWriter{copyOptions: o, encoder: e, columns: columns, prefix: binaryHeader}
	special := []byte(controls + `\`)
	if o.csv {
		special = []byte{'\r', '\n', o.quote}
	}
	for _, b := range append(special, o.delimiter) {
		w.special[b] = true
	}
	return w
}

func (w *copyWriter) appendNames(b []byte) ([]byte, error) {
	start := len(b)
	for i, column := range w.columns {
		if i > 0 {
			b = append(b, w.delimiter)
		}
		b = w.appendValue(b, []byte(column.Name), false)
	}
	return w.endLine(b, start)
}

func (w *copyWriter) appendRow(b []byte, chunk *table.Chunk, row int) (_ []byte, err error) {
	if w.binary {
		b = append(b, w.prefix...)
		w.prefix = ""
		return w.appendTuple(b, w.columns, allBinary, chunk, row)
	}
	start := len(b)
	for i := range w.columns {
		if i > 0 {
			b = append(b, w.delimiter)
		}
		if chunk.Columns[i].Null(row) {
			b = append(b, w.null...)
			continue
		}
		if w.value, err = w.appendText(w.value[:0], &w.columns[i].Type, &chunk.Columns[i], row); err != nil {
			return nil, err
		}
		b = w.appendValue(b, w.value, w.forceQuote[i])
	}
	return w.endLine(b, start)
}

func (w *copyWriter) appendValue(b, value []byte, quoted bool) []byte {
	plain := 0
	for plain < len(value) && !w.special[value[plain]] {
		plain++
	}
	if !w.csv {
		b = append(b, value[:plain]...)
		for _, c := range value[plain:] {
			if w.special[c] {
				b = append(b, '\\')
				if i := bytes.IndexByte([]byte(controls), c); i >= 0 {
					c = controlLetters[i]
				}
			}
			b = append(b, c)
		}
		return b
	}
	if !quoted && plain == len(value) && string(value) != w.null && (len(w.columns) > 1 || string(value) != endOfData) {
		return append(b, value...)
	}
	b = append(b, w.quote)
	for _, c := range value {
		if c == w.quote || c == w.escape {
			b = append(b, w.escape)
		}
		b = append(b, c)
	}
	return append(b, w.quote)
}

// endLine ends the line that begins at start, and converts it to the encoding. It can do so in place, because each
// character becomes one byte.
func (w *copyWriter) endLine(b []byte, start int) ([]byte, error) {
	b = append(b, '\n')
	if w.encoding == nil {
		return b, nil
	}
	b, rest := b[:start], b[start:]
	for len(rest) > 0 {
		r, size := utf8.DecodeRune(rest)
		c, ok := w.encoding.EncodeRune(r)
		if !ok {
			return nil, database.Errorf("22P05", "character %q has no equivalent in encoding %s", r, w.encoding).WithHint("use the encoding UTF8")
		}
		b, rest = append(b, c), rest[size:]
	}
	return b, nil
}
