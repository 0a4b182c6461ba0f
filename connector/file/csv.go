package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
)

// CSV reads comma-separated values into structs. The header row of each file names the columns, unless [Columns] is
// set. A column is mapped to the field with the tag `csv:"name"` or with the same name, compared case-insensitively.
// Other columns are ignored. A field without a column is an error unless it is a pointer. It is also an error if no
// column matches a field.
//
// Fields may be integers, floats, bool, string, []byte and time.Time, or pointers to these, which are nil if the value
// is empty. An empty quoted value is an empty string, unless the first row shows that the writer quotes every value.
// Times may be in RFC 3339 or in the formats that programs, databases and spreadsheets commonly write: "2006-01-02",
// "2006-01-02 15:04", "2006-01-02T15:04:05.123", "2006-01-02 15:04:05+02". A time without a zone is in UTC. Other
// formats need a tag: `csv:"when,layout=02.01.2006"`.
//
// Quoting follows RFC 4180, unless [NoQuotes] or [Escape] is set. If [Comma] is not set and no comma-delimited column
// matches a field, the semicolon, the tab and '|' are tried as delimiters; a first line such as "sep=;" is honoured.
// Title lines above the header row are skipped, and so are rows that contain only delimiters. Trailing delimiters at
// the end of a row are allowed.
//
// A record that cannot be parsed is a bad record, and reading continues at the line after the record's first line.
func CSV[T any](path string, opts ...CSVOption) operator.Source[T] {
	var set settings
	for _, o := range opts {
		o.csv(&set)
	}
	s := newSource[T]("csv", path, set)
	s.plan = planWhole
	if set.singleLine || set.noQuotes && set.escape == 0 {
		s.plan = planBytes
	}
	fields, err := fieldsOf[T]("CSV", "csv")
	if s.err == nil {
		s.err = err
	}
	if s.err == nil && set.columns != nil {
		_, s.err = newCSVTable(fields, set.columns, "the option Columns", &set.csvSettings)
	}
	s.open = func(in *input, d splitData, env *environment) (cursor[T], error) {
		c := &csvCursor[T]{in: in, env: env, fields: fields, single: env.set.singleLine}
		if err := c.begin(d); err != nil {
			return nil, err
		}
		return c, nil
	}
	return s
}

// csvCursor reads records.
type csvCursor[T any] struct {
	*lines
	in     *input
	env    *environment
	fields []field
	table  *csvTable // nil as long as no header has come
	csv.Dialect
	single bool
	// header, if set, finds the header instead of the fields, and sets them.
	header func(*finder, *lines) (*head, error)
	// keepEmpty makes records of the rows without values.
	keepEmpty bool

	usual  *usual // nil where all rows are read one by one
	misses int    // how often it gave up, one after the other
	wait   int    // so many rows are left out until it is tried again

	// usualRows, if set, reads the usual rows of a table into its vectors.
	usualRows func(most int) int

	// A record that is being extended: the length of its first line, with its end,
	// the lines before it, and what of it was looked at.
	open      bool
	firstLen  int
	firstLine int64
	scan      csv.Scan
	quotes    bool      // the record that was returned last may have quotes or escapes
	cells     csv.Cells // of such a record
}

// headBlock is how much of a file is read at once to see its header again.
const headBlock = 32 << 10

// begin reads the header, and goes to the first record of the split or to where reading was left.
func (c *csvCursor[T]) begin(d splitData) error {
	whole, env, set, ctx := d, *c.env, *c.env.set, *c.env.ctx
	env.set = &set
	env.ctx = &ctx
	whole.Start = 0
	whole.End = d.Size
	whole.At = position{}
	fresh := d.whole() && !d.At.Started
	if !fresh {
		set.testing.blockSize = min(set.testing.blockSize, headBlock)
	}
	// What is too long is told when it is read as a record.
	ctx.Bad = func(operator.BadRecord) error { return errLong }
	l, err := openLines(c.in, whole, &env)
	if err != nil {
		return err
	}
	f := newFinder(c.fields, d.Path, &c.env.set.csvSettings)
	look := (*finder).look
	if c.header != nil {
		look = c.header
	}
	h, err := look(f, l)
	if err != nil {
		return errors.Join(err, l.close())
	}
	c.lines = l
	if h == nil {
		return nil
	}
	from := d.Path
	if f.columns != nil {
		from = "the option Columns"
	}
	if c.table, err = newCSVTable(c.fields, h.names, from, f.csvSettings); err != nil {
		return errors.Join(unfit(err), l.close())
	}
	c.Dialect = f.dialect(h.comma)
	if h.blanks && c.Trim == csv.TrimNone {
		c.Trim = csv.TrimFirst
	}
	if h.quoted {
		clear(c.table.empty)
	}
	c.table.values.doubt = h.comma == ';' && f.decimal == 0
	if h.titles > 0 && d.Start == 0 && !d.At.Started {
		c.env.ctx.Log.Info("skipping lines above the header row", "file", d.Path, "lines", h.titles)
	}
	if fresh && !f.long {
		if len(f.text) == 1 && c.header == nil && h.rows.Offset == f.at[0].Offset {
			l.retreat(l.prev, 0, h.rows.Line) // it was a row and no header
		}
		if l.offset() == h.rows.Offset {
			l.env = c.env
			c.prepare()
			return nil
		}
	}
	if err := errors.Join(l.close(), c.rewind()); err != nil {
		return err
	}
	// The header may be in this split, or reach into it.
	if d.At.Started && d.At.Offset < h.rows.Offset || !d.At.Started && d.Start < h.rows.Offset {
		d.At = position{Started: true, Offset: h.rows.Offset, Read: d.At.Read}
		if d.Start == 0 {
			d.At.Line = h.rows.Line
		}
	}
	if l, err = openLines(c.in, d, c.env); err != nil {
		return err
	}
	c.lines = l
	c.prepare()
	return nil
}

// prepare is called when all is known about the file.
func (c *csvCursor[T]) prepare() {
	c.usual = c.table.usual(&c.Dialect, c.lines)
	c.reuse = !slices.ContainsFunc(c.fields, func(f field) bool { return f.typ.Kind() == reflect.String }) // they are parts of the block
}

// unfit is the failure of a file whose header does not fit: to read it again does not help, and it is no record
// that a policy may pass over.
func unfit(err error) error { return &flow.Failure{Domain: flow.DomainUser, Cause: err} }

func (c *csvCursor[T]) rewind() error {
	if _, err := c.in.Seek(0, io.SeekStart); err != nil {
		return external(true, fmt.Errorf("seeking to the beginning of %s: %w", c.in.path, err))
	}
	return nil
}

func (c *csvCursor[T]) wanted() []wanted { return c.table.wanted }

// spare are the columns that no field takes: one of them may be meant by a field that has none.
func (c *csvCursor[T]) spare() []string {
	var names []string
	for i, n := range c.table.names {
		if n != "" && c.table.set1[i] == nil {
			names = append(names, n)
		}
	}
	return names
}

func (c *csvCursor[T]) read(into *operator.Records[T], max int) (bool, error) {
	if c.table == nil {
		if found, err := c.retry(); !found || err != nil {
			return err == nil, err
		}
	}
	for i := 0; i < max; {
		i += c.run(into, max-i)
		if i == max {
			break
		}
		rec, more, done, err := c.record()
		if err != nil || !more {
			if done && err == nil {
				c.doubts()
			}
			return done, err
		}
		i++ // what is passed over costs time too
		if (len(rec) == 0 || rec[0] == c.Comma && c.Blank(rec, "")) && !c.keeps(rec) {
			continue
		}
		if reason := c.misread(rec); reason != "" {
			if err := c.env.bad(c.where(), rec, reason); err != nil {
				return false, err
			}
			continue
		}
		n := len(into.Values)
		var zero T
		into.Values = append(into.Values, zero)
		if reason := c.parse(rec, unsafe.Pointer(&into.Values[n])); reason != "" {
			wide := c.table.wide
			c.table.wide = false
			into.Values[n] = zero
			into.Values = into.Values[:n]
			if c.Blank(rec, " \t") {
				continue
			}
			if rec[0] == '#' && c.env.set.comment == 0 {
				reason += "; set " + term(c.env.set.sql, "Comment('#')", "comment = '#'") + " if such lines are comments"
			} else if wide && c.env.set.sql && c.d.Start == 0 && 2 <= c.line && c.line <= 9 { // It may end a header of several rows.
				reason += fmt.Sprintf("; if this row has the column names, set skip = %d", c.line-1)
			}
			if err := c.env.bad(c.where(), rec, reason); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// keeps reports whether a row without values is a record. A comment is nil, and a blank line is a row only of one column.
func (c *csvCursor[T]) keeps(rec []byte) bool {
	return c.keepEmpty && rec != nil && (len(rec) > 0 || len(c.table.names) == 1)
}

// run reads the usual rows that lie in the block, up to one that is not.
func (c *csvCursor[T]) run(into *operator.Records[T], max int) (rows int) {
	if c.usual == nil || c.open {
		return 0
	}
	if c.wait > 0 {
		c.wait--
		return 0
	}
	if c.usualRows != nil {
		rows = c.usualRows(max)
	} else {
		rows = c.usualRecords(into, max)
	}
	if rows > 0 {
		c.misses = 0
	} else {
		c.misses = min(2*c.misses+1, 1000)
		c.wait = c.misses
	}
	return rows
}

// usualRecords reads usual rows into structs.
func (c *csvCursor[T]) usualRecords(into *operator.Records[T], max int) (rows int) {
	block, values := c.ready(), into.Values
	for ; rows < max && c.offset() < c.end; rows++ {
		var zero T
		values = append(values, zero)
		to := c.usual.row(block, c.at, unsafe.Pointer(&values[len(values)-1]))
		if to < 0 {
			values = values[:len(values)-1]
			break
		}
		c.took(to)
	}
	into.Values = values
	return rows
}

// retry looks again for the header of a file that has grown.
func (c *csvCursor[T]) retry() (found bool, err error) {
	if !c.in.follows {
		return false, nil
	}
	d := c.lines.d
	d.At = position{}
	if err := errors.Join(c.lines.close(), c.rewind(), c.begin(d)); err != nil {
		return false, err
	}
	return c.table != nil, nil
}

// doubts tells of numbers that may have been meant otherwise.
func (c *csvCursor[T]) doubts() {
	n := &c.table.values.numerals
	if n.either == "" || n.certain {
		return
	}
	text := fmt.Sprintf("%s is semicolon-delimited and has numbers such as %s, whose point is read as a decimal point: "+
		"set %s if it is a thousands separator, or %s otherwise",
		c.lines.d.Path, n.either, decimalOption(c.env.set.sql, ','), decimalOption(c.env.set.sql, '.'))
	if c.env.ctx.Metrics.Remark("decimal", text) {
		c.env.ctx.Log.Warn(text)
	}
}

// record returns the next record; see lines.next. A bad one that was not closed is
// handed over, and more is false. A comment is an empty record.
func (c *csvCursor[T]) record() (rec []byte, more, done bool, err error) {
	for {
		before := c.line
		rec, more, done, err = c.next()
		if errors.Is(err, errOpenRecord) {
			return nil, false, false, c.unclosed(c.at, fmt.Sprintf("a quote is not closed within %s, %d bytes; %s",
				c.env.set.maxRecordName(), c.env.set.maxRecord, c.env.set.quotesAdvice()))
		}
		if err != nil || !more {
			return nil, more, done, err
		}
		if n := len(rec); n > 0 && rec[n-1] == endMark && c.ended() && c.block[c.at-1] == endMark {
			rec = rec[:n-1]
		}
		if !c.open {
			if c.env.set.comment != 0 && len(rec) > 0 && rec[0] == c.env.set.comment {
				return nil, true, false, nil
			}
			c.quotes = !c.NoQuotes && bytes.IndexByte(rec, '"') >= 0 || c.Escape != 0 && bytes.IndexByte(rec, c.Escape) >= 0
			if !c.quotes || c.single {
				return rec, true, false, nil
			}
			c.scan = csv.Scan{}
		}
		switch {
		case !c.Continues(rec, &c.scan):
			if !c.open {
				return rec, true, false, nil
			}
			c.open = false
			if reason := c.check(rec); reason != "" {
				return nil, false, false, c.unclosed(c.prev, reason)
			}
			return rec, true, false, nil
		case !c.open:
			c.open = true
			c.firstLen = c.at - c.prev
			c.firstLine = before + 1
		}
		if c.ended() {
			return nil, false, false, c.unclosed(c.prev, "a quote is not closed before the end of the file; "+c.env.set.quotesAdvice())
		}
		c.extend()
	}
}

// endMark is Ctrl-Z, by which old programs end a file.
const endMark = 0x1a

// check tells what is wrong with a record of several lines, so that only its first
// line is given up. What is wrong with its values is not looked at.
func (c *csvCursor[T]) check(rec []byte) string {
	if reason := c.Cut(rec, &c.cells); reason != "" {
		return reason
	}
	if c.NoQuotes || c.Comma != '\t' && c.Comma != '|' {
		return ""
	}
	// In files whose writer quotes nothing a lone quote would join rows. Texts with line breaks have no tabs as a rule, and
	// never as many in each line as a row has.
	lines := 0
	for line := range bytes.Lines(rec) {
		if bytes.Count(line, []byte{c.Comma}) != len(c.table.set1)-1 {
			return ""
		}
		lines++
	}
	return fmt.Sprintf("a quote is closed only %d lines later, and each of those lines is a complete row; %s", lines-1, c.env.set.quotesAdvice())
}

// unclosed gives up the first line of a record that begins at block[from].
func (c *csvCursor[T]) unclosed(from int, reason string) error {
	c.first = c.base + int64(from)
	raw := c.block[from : from+c.firstLen]
	c.retreat(from, c.firstLen, c.firstLine)
	c.open = false
	return c.env.bad(c.where(), bytes.TrimRight(c.readable(raw), "\r\n"), reason)
}

func (c *csvCursor[T]) position() position {
	p := c.lines.position()
	if c.open {
		// A record that is being extended is begun again.
		p.Line = c.firstLine - 1
	}
	return p
}

// parse sets the fields of the record at p. It returns what is wrong.
func (c *csvCursor[T]) parse(rec []byte, p unsafe.Pointer) string {
	if c.quotes {
		if reason := c.Cut(rec, &c.cells); reason != "" {
			if c.single && c.cells.Unclosed {
				reason += " on the same line, as " + term(c.env.set.sql, "SingleLine and Follow require", "single_line requires") + "; " +
					c.env.set.quotesAdvice()
			}
			return reason
		}
		return c.table.set(&c.cells, p, c.env.set.padding)
	}
	// Without quotes no slice of values is needed.
	set1 := c.table.set1
	for i := 0; ; i++ {
		value := rec
		j := bytes.IndexByte(rec, c.Comma)
		if j >= 0 {
			value = rec[:j]
		}
		if i >= len(set1) {
			if c.Blank(rec, " ") {
				return "" // separators behind the last column
			}
			return c.table.count(bytes.Count(rec, []byte{c.Comma})+i+1, "")
		}
		if set := set1[i]; set != nil {
			v := stringOf(value)
			if c.Trim != csv.TrimNone {
				v = c.Trimmed(v)
			}
			if err := set(p, v); err != nil {
				return c.table.complain(i, v, err)
			}
		}
		if j < 0 {
			return c.table.pad(i+1, p, c.env.set.padding)
		}
		rec = rec[j+1:]
	}
}
