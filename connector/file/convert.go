package file

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/transform"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/internal/format/xlsx"
)

// converter presents a file that does not consist of lines as one that does. Like a compressed file, such a file is one
// split, whose position counts the bytes of the output.
type converter struct {
	io.Closer
	// next appends lines, or returns io.EOF.
	next func(to *bytes.Buffer) error
	out  bytes.Buffer
	err  error
}

func (c *converter) Read(p []byte) (int, error) {
	for c.out.Len() == 0 && c.err == nil {
		c.err = c.next(&c.out)
	}
	if c.out.Len() > 0 {
		return c.out.Read(p)
	}
	return 0, c.err
}

// unreadable returns the error of a file whose conversion has failed.
func unreadable(path string, err error, format string) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok || err == io.EOF { //nolint:errorlint // io.Reader's contract
		return err
	}
	return refused(path, format, err)
}

// isDocument reports whether a JSON file begins with an array of objects, or with an object that spans lines.
func isDocument(head []byte) bool {
	var first json.RawMessage
	err := json.NewDecoder(bytes.NewReader(head)).Decode(&first)
	if errors.Is(err, io.ErrUnexpectedEOF) && len(head) >= headSize/8 { // The value continues after the head.
		first = bytes.TrimSpace(head)
		err = nil
	}
	return oneArray(head) || err == nil && bytes.ContainsAny(first, "\r\n")
}

// convertDocument makes a line of each element of a top-level array, or of each top-level value.
func (l *lines) convertDocument() error {
	limited := &io.LimitedReader{R: l.src}
	if _, err := io.CopyN(io.Discard, l.src, int64(l.mark)); err != nil {
		return err
	}
	if l.charset.decoder != nil {
		limited.R = transform.NewReader(l.src, l.charset.decoder)
	}
	d := json.NewDecoder(limited)
	arrays := oneArray(l.begins)
	within := false
	record := 0
	var value json.RawMessage
	next := func(to *bytes.Buffer) error {
		limited.N = int64(l.env.set.maxRecord) + 1
		if arrays && (!within || !d.More()) {
			token, err := d.Token()
			switch within = !within; {
			case err == nil && within && token != json.Delim('['):
				return errors.New("a value follows the array")
			case errors.Is(err, io.EOF) && !within:
				return io.ErrUnexpectedEOF
			}
			return err
		}
		if err := d.Decode(&value); errors.Is(err, io.EOF) && within {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
		record++
		return cmp.Or(json.Compact(to, value), to.WriteByte('\n'))
	}
	l.src = &converter{Closer: l.src, next: func(to *bytes.Buffer) error {
		switch err := next(to); {
		case err == nil:
			return nil
		case limited.N == 0:
			return refused(l.d.Path, "has more than %d bytes, the limit of %s, in record %d",
				l.env.set.maxRecord, l.env.set.maxRecordName(), record+1)
		default:
			return unreadable(l.d.Path, err, fmt.Sprintf("is not valid JSON in record %d, after byte %d: %%v; correct the file", record+1, d.InputOffset()))
		}
	}}
	l.kind = converted
	l.form = form{charset: plainText, newline: plainText.newline}
	return nil
}

// planJSON cuts JSON Lines, but not documents.
func planJSON(fsys fileSystem, f found, set *settings) ([]extent, error) {
	parts, err := planBytes(fsys, f, set)
	if err != nil || len(parts) == 1 {
		return parts, err
	}
	file, err := openFound(fsys, f)
	if err != nil {
		return nil, external(true, fmt.Errorf("file: opening %s: %w", f.path, err))
	}
	defer file.Close()
	head, err := beginning(&input{inFile: file, path: f.path, size: f.size}, headSize)
	if err != nil {
		return nil, err
	}
	_, mark := byMark(head)
	characters, err := charsetIn(head, set.encoding)
	if err == nil && isDocument(characters.decode(nil, head[mark:])) {
		parts = even(f.size, 1)
	}
	return parts, err
}

const badWorkbook = "cannot be read as an Excel workbook: %v; open it in a spreadsheet program, and save it again as xlsx"

// convertSheet makes CSV of a worksheet, with a line for each row. An empty name selects the first sheet.
func convertSheet(in *input, name string) (io.ReadCloser, error) {
	book, err := xlsx.Open(in, in.size)
	if err != nil {
		return nil, unreadable(in.path, fmt.Errorf("%w", err), badWorkbook)
	}
	i := column(book.Sheets, cmp.Or(name, book.Sheets[0]))
	if i < 0 {
		return nil, refused(in.path, "has no sheet %q: set sheet to one of %s", name, listed(book.Sheets))
	}
	rows, err := book.Rows(book.Sheets[i])
	if err != nil {
		return nil, unreadable(in.path, err, badWorkbook)
	}
	written, width := 0, 0
	return &converter{Closer: rows, next: func(to *bytes.Buffer) error {
		number, cells, err := rows.Next()
		if err != nil {
			return unreadable(in.path, err, badWorkbook)
		}
		line := append(to.AvailableBuffer(), strings.Repeat("\n", number-1-written)...)
		written, width = number, max(width, len(cells))
		for i := range width {
			if i > 0 {
				line = append(line, ',')
			}
			if i < len(cells) && cells[i] != (xlsx.Cell{}) {
				line = csv.AppendQuoted(line, cells[i].Text, ',')
			}
		}
		_, err = to.Write(append(line, '\n'))
		return err
	}}, nil
}

// describeWorkbook describes a sheet, and warns if the user may not know of the others.
func (t *Table) describeWorkbook(s *sampler) error {
	first := *s
	first.files = s.files[:1]
	return cmp.Or(t.describeCSV(s), first.each(func(in *input, _ splitData, _ *environment) error {
		book, err := xlsx.Open(in, in.size)
		if err == nil && len(book.Sheets) > 1 && t.options.sheet == "" {
			t.warn("%s has the sheets %s, and only the first is read; set sheet to choose one", in.path, listed(book.Sheets))
		}
		if err == nil && t.options.declared == nil {
			err = t.warnOfNumericStrings(book)
		}
		return err
	}))
}

// warnOfNumericStrings looks in the first rows of a sheet for a string cell in a column that is inferred to be numeric.
func (t *Table) warnOfNumericStrings(book *xlsx.Workbook) error {
	const searched, cellDigits = 100, 15 // A longer number can be stored only as a string.
	rows, err := book.Rows(book.Sheets[max(column(book.Sheets, t.options.sheet), 0)])
	if err != nil {
		return err
	}
	for n := 0; n < searched && err == nil; n++ { // The scan reports an error.
		var cells []xlsx.Cell
		_, cells, err = rows.Next()
		for i, c := range cells[:min(len(cells), len(t.schema.Columns))] {
			if of := t.schema.Columns[i]; c.IsString && c.Text != of.Name && isNumber(of.Type.Kind) && numberKind(c.Text) != 0 && len(c.Text) <= cellDigits {
				t.warn("%s: strings such as %q in column %q are read as numbers; to keep them, declare the types or set all_varchar = true",
					t.shownPath, c.Text, of.Name)
				return rows.Close()
			}
		}
	}
	return rows.Close()
}
