package file

import (
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/octets"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/table"
)

// csvColumns is for vectors what [usual] is for structs. It finds all delimiters in a window of the block, and then
// converts one column after another, so the columns that are not read cost almost nothing. It stops before a row that
// is unusual or invalid, about which the cursor decides.
type csvColumns struct {
	*csvChunks
	targets []csvTarget
	window  int // bytes; it shrinks where unusual rows are frequent
	// ends has -1, and then the position in the window of the delimiter after each field.
	ends []int32
}

// csvTarget is a column that is read.
type csvTarget struct {
	field  int
	vector *table.Vector
	// plain is the column's kind if no option changes the meaning of its most common spelling, and otherwise 0.
	plain table.Kind
}

// The bounds of the window.
const (
	minCSVWindow = 256
	maxCSVWindow = 32 << 10
)

// add reads a field into a vector.
func (c *csvColumns) add(field int, v *table.Vector, p *cellParser) {
	target := csvTarget{field: field, vector: v}
	if c.table.values.nulls == nil && p.layouts == nil && (p.decimal == 0 || p.typ.Kind != table.Float64) {
		target.plain = p.typ.Kind
	}
	c.targets = append(slices.DeleteFunc(c.targets, func(t csvTarget) bool { return t.field == field }), target)
}

// readRows reads at most a number of rows, and returns how many.
func (c *csvColumns) readRows(most int) (total int) {
	block := c.ready()
	width := len(c.table.set1)
	for more := true; more && total < most && c.at < len(block); {
		start := c.at
		text := block[start:]
		window := text[:min(len(text), max(c.window, minCSVWindow))]
		found, exhausted := c.split(window, most-total)
		first := len(c.rows.Values)
		rows := found
		for i := range c.targets {
			rows = c.convert(&c.targets[i], text, first, rows)
		}
		for row := first + rows; row < first+found; row++ { // The cursor expects NULL in the fields that a row omits.
			for _, t := range c.targets {
				t.vector.Nulls[row] = true
			}
		}
		for row := range rows {
			c.took(start + int(c.ends[(row+1)*width]) + 1)
		}
		c.rows.Values = c.rows.Values[:first+rows]
		total += rows
		more = exhausted && rows == found && len(window) < len(text) && (rows > 0 || len(window) < maxCSVWindow)
		if !more {
			window = window[:c.at-start]
		}
		c.window = min(2*len(window), maxCSVWindow)
	}
	return total
}

// split sets ends, and returns the number of usual rows with which a text begins. exhausted reports that it has
// stopped only because the text has ended.
func (c *csvColumns) split(text []byte, most int) (rows int, exhausted bool) {
	comma := c.Comma
	quote := byte('"')
	if c.NoQuotes {
		quote = comma
	}
	c.ends = slices.Grow(c.ends[:0], 1+len(text))[:1+len(text)]
	ends := c.ends[:1+kernel.Delimiters(c.ends[1:], text, comma, '\n', quote)]
	ends[0] = -1
	width := len(c.table.set1)
	fields := 0
	for i := 1; i < len(ends); i++ {
		at := ends[i]
		if text[at] == '"' {
			if at != ends[fields]+1 {
				return rows, false
			}
			i = afterQuotes(text, ends, i)
			if i < 0 || i == len(ends) {
				return rows, i > 0
			}
			at = ends[i]
		}
		fields++
		ends[fields] = at
		if text[at] == comma {
			continue
		}
		if rows == most || fields != (rows+1)*width || !c.isRecord(text, int(ends[fields-width])+1, int(at)) {
			return rows, false
		}
		rows++
	}
	return rows, true
}

// afterQuotes returns the index of the mark that ends the field whose opening quote is at marks[i], or len(marks). It
// returns -1 if the field has several lines, or characters after its closing quote.
func afterQuotes(text []byte, marks []int32, i int) int {
	for i++; i+1 < len(marks); i++ {
		at := int(marks[i])
		switch next := int(marks[i+1]); {
		case text[at] == '\n':
			return -1
		case text[at] != '"':
		case lineEnd(text, at, next) != at+1:
			return -1
		case text[next] == '"':
			i++
		default:
			return i + 1
		}
	}
	return len(marks)
}

// isRecord reports whether a line of the window belongs to the split, has values, and is neither a comment nor too long.
func (c *csvColumns) isRecord(text []byte, from, to int) bool {
	set := c.env.set
	return c.offset()+int64(from) < c.end && to-from <= set.maxRecord && text[from] != set.comment &&
		(text[from] > ' ' && text[from] != c.Comma || !c.Blank(text[from:to], " \t\r"))
}

// convert sets a vector from its row first on, and returns the number of rows before the first invalid value.
func (c *csvColumns) convert(t *csvTarget, text []byte, first, rows int) int {
	width := len(c.table.set1)
	v := t.vector
	plain := t.plain
	trims := c.Trim != csv.TrimNone
	for i := range rows {
		row := first + i
		from := int(c.ends[i*width+t.field]) + 1
		to := lineEnd(text, from, int(c.ends[i*width+t.field+1]))
		done := false
		switch plain {
		case table.Text:
			v.Texts[row] = stringOf(text[from:to])
			done = text[from] != '"' && !trims
		case table.Int32, table.Int64:
			n, end := octets.Digits(text, from)
			v.Integers[row] = int64(n)
			done = end == to && !leadingZero(text, from) && (plain == table.Int64 || n <= math.MaxInt32)
		case table.Float64:
			x, end := octets.Decimal(text, from, '.')
			v.Floats[row] = x
			done = end == to && to-from <= 15 && !leadingZero(text, from)
		case table.Date:
			at, ok := timetext.Parse(stringOf(text[from:to]))
			v.Integers[row] = at.UnixMicro() / microsPerDay
			done = ok && to-from == len("2006-01-02")
		}
		v.Nulls[row] = from == to
		if !done && !c.setField(t.field, row, stringOf(text[from:to])) {
			return i
		}
	}
	return rows
}

// leadingZero reports whether the field at text[i], which a delimiter follows, begins with a zero and another digit.
func leadingZero(text []byte, i int) bool { return text[i] == '0' && text[i+1]-'0' <= 9 }

// setField converts a field in any spelling, and reports whether it is valid.
func (c *csvColumns) setField(field, row int, value string) bool {
	record := unsafe.Pointer(&c.rows.Values[:row+1][row])
	set := c.table.set1[field]
	if c.NoQuotes || !strings.HasPrefix(value, `"`) {
		return set(record, c.Trimmed(value)) == nil
	}
	value = value[1 : len(value)-1]
	if strings.Contains(value, `"`) {
		value = strings.ReplaceAll(value, `""`, `"`)
	}
	empty := c.table.empty[field]
	return set(record, value) == nil && (value != "" || empty == nil || empty(record, "") == nil)
}
