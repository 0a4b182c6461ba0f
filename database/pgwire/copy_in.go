package pgwire

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

const (
	copyBufferSize = 64 << 10
	// A chunk ends at one of these limits.
	copyChunkRows, copyChunkFields, copyChunkBytes = 2048, 64 << 10, 1 << 20
	maxCopyRow                                     = maxMessage
)

var errLongRow = database.Errorf("54000", "a row of COPY exceeds the limit of %d MB", maxCopyRow>>20)

// copyIn runs COPY FROM STDIN.
func (c *conn) copyIn(result *database.Result) (rows int64, err error) {
	o, failure := parseCopyOptions(result.Copy, result.Columns, true)
	var r *copyReader
	if failure == nil {
		overall, codes := o.formatCodes()
		c.send(&pgproto3.CopyInResponse{OverallFormat: overall, ColumnFormatCodes: codes})
		failure = c.flush()
		r = newCopyReader(&copyData{conn: c}, o, result.Columns, c.db.TimeInput())
		r.warn = c.notice
	}
	// Load must be called even if the options are invalid.
	err = result.Load(c.ctx, func() (chunk *table.Chunk, _ error) {
		if failure == nil {
			chunk, failure = r.next()
		}
		if chunk != nil {
			rows += int64(chunk.Rows)
		}
		return chunk, failure
	})
	if failure != nil {
		return 0, failure
	}
	return rows, err
}

// copyData reads the contents of CopyData messages, until CopyDone.
type copyData struct {
	conn *conn
	rest []byte
	err  error
}

func (d *copyData) Read(p []byte) (int, error) {
	for len(d.rest) == 0 {
		if d.err != nil {
			return 0, d.err
		}
		d.rest, d.err = d.receive()
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}

func (d *copyData) receive() ([]byte, error) {
	kind, body, err := d.conn.in.next()
	switch {
	case err != nil:
		return nil, err
	case kind == 'X':
		return nil, errClosed
	case d.conn.ctx.Err() != nil:
		return nil, context.Cause(d.conn.ctx)
	case kind == 'd':
		return body, nil
	case kind == 'c':
		return nil, io.EOF
	case kind == 'f':
		return nil, database.Errorf("57014", "COPY from stdin failed: %.1000s", strings.TrimSuffix(string(body), "\x00"))
	case kind == 'H' || kind == 'S': // Clients send these before they know that the statement is a COPY.
		return nil, nil
	}
	return nil, fatalf("08P01", "unexpected message type %q during COPY from stdin", kind)
}

// field is a value in [copyReader.data], which begins where the previous one ends.
type field struct {
	end  int
	null bool
}

// copyReader converts the data of COPY to chunks. It first collects the unescaped fields of many rows, so that all
// strings of a chunk share one allocation.
type copyReader struct {
	*copyOptions
	in      *bufio.Reader
	columns []table.Column
	times   function.TimeInput
	warn    func(*database.Error) // may be nil

	data   []byte
	fields []field
	lines  []int // the line on which each collected row begins

	started, done bool
	line          int // where the current row begins; in the binary format, its number
	lineScanner
}

func newCopyReader(in io.Reader, o *copyOptions, columns []table.Column, times function.TimeInput) *copyReader {
	return &copyReader{copyOptions: o, in: bufio.NewReaderSize(in, copyBufferSize), columns: columns, times: times, line: 1}
}

// next returns the next rows, or nil when all input has been read.
func (r *copyReader) next() (*table.Chunk, error) {
	start, readRow := r.startText, r.readTextRow
	if r.binary {
		start, readRow = r.startBinary, r.readBinaryRow
	}
	var err error
	if !r.started {
		r.started, err = true, start()
	}
	r.data = r.data[:0]
	r.fields = r.fields[:0]
	r.lines = r.lines[:0]
	for err == nil && !r.done && len(r.lines) < copyChunkRows && len(r.fields) < copyChunkFields && len(r.data) < copyChunkBytes {
		if err = readRow(); err == nil && !r.done {
			r.lines = append(r.lines, r.line)
		}
	}
	chunk, earlier := r.convert()
	switch {
	case earlier != nil:
		return nil, earlier
	case err != nil:
		return nil, &contextError{err, fmt.Sprintf("COPY, line %d", r.line)}
	}
	return chunk, nil
}

// convert returns the collected rows, or nil if there are none.
func (r *copyReader) convert() (*table.Chunk, error) {
	n := len(r.lines)
	if n == 0 {
		return nil, nil
	}
	chunk := &table.Chunk{Rows: n, Columns: make([]table.Vector, len(r.columns))}
	wire := make([]*pgcatalog.Type, len(r.columns))
	for i, column := range r.columns {
		chunk.Columns[i] = table.NewVector(column.Type.Kind.Store(), n)
		wire[i], _ = pgcatalog.Lookup(pgcatalog.OIDOf(column.Type))
	}
	data := string(r.data)
	fields := r.fields
	start := 0
	for row, line := range r.lines {
		for i := range r.columns {
			f := fields[i]
			v := &chunk.Columns[i]
			column := &r.columns[i]
			s := data[start:f.end]
			var err error
			start = f.end
			switch {
			case f.null && !column.Optional:
				err = database.Errorf("23502", "null value in column %q violates not-null constraint", column.Name)
			case f.null:
				v.SetNull(row, n)
			case r.binary:
				err = setBinary(v, &column.Type, wire[i], row, s)
			default:
				if e := checkText(s); e != nil {
					err = encodingError(e, s)
				} else {
					err = setText(v, &column.Type, row, s, &r.times)
				}
			}
			if err != nil {
				return nil, r.valueError(err, line, column, s, f.null)
			}
		}
		fields = fields[len(r.columns):]
	}
	return chunk, nil
}

func encodingError(e *database.Error, value string) error {
	if strings.IndexByte(value, 0) >= 0 {
		return e.WithHint("text cannot contain zero bytes; if the file is in UTF-16, convert it to UTF-8")
	}
	return e.WithHint("the file is not in UTF-8; name its encoding, as in ENCODING 'WIN1252'")
}

// valueError adds the place of a value to its error, and a hint for common mistakes.
func (r *copyReader) valueError(err error, line int, column *table.Column, value string, null bool) error {
	where := fmt.Sprintf("COPY, line %d, column %s", line, column.Name)
	if r.binary || null {
		return &contextError{err, where}
	}
	if e := (*database.Error)(nil); errors.As(err, &e) && e.Code != "22021" {
		switch kind := column.Type.Kind; {
		case strings.EqualFold(strings.TrimSpace(value), column.Name) && r.header:
			e.Hint = "this line looks like a header, but HEADER skips only the first line"
		case strings.EqualFold(strings.TrimSpace(value), column.Name):
			e.Hint = "this line looks like a header; add the option HEADER"
		case value == "" && r.csv && r.null == "":
			e.Hint = "to read a quoted empty string as NULL, add the option FORCE_NULL"
		case value == "" || strings.EqualFold(value, "null") || value == "NA" || value == "N/A" || value == `\N`:
			e.Hint = fmt.Sprintf("to read this value as NULL, add the option NULL '%s'", value)
		case !r.csv && kind != table.JSON && strings.HasPrefix(value, `"`):
			e.Hint = "the value has quotes; add the option FORMAT csv"
		case e.Code == "22P02" && kind >= table.Int16 && kind <= table.Int64:
			e.Hint = "write integers with only digits and a sign"
		case e.Code == "22P02" && kind >= table.Float32 && kind <= table.Decimal:
			e.Hint = "write numbers with a decimal point, and without group separators or units"
		}
	}
	return &contextError{err, fmt.Sprintf("%s: %.100q", where, value)}
}

// finish reads to the end of the input, after the marker that ends the data.
func (r *copyReader) finish() error {
	r.done = true
	for {
		b, err := r.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case r.binary:
			return badCopyData("received copy data after EOF marker")
		case b != '\r' && b != '\n':
			return badCopyData(`data follows the end-of-data marker \.`).WithHint("if the line is a value, quote or escape it")
		}
	}
}

func badCopyData(format string, args ...any) *database.Error {
	return database.Errorf("22P04", format, args...)
}
