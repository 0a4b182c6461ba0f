package file

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/xlsx"
	"github.com/weirflow/weir/table"
)

// heldAsText reports whether a [connector.Value] has the values of a kind in PostgreSQL's text format.
func heldAsText(k table.Kind) bool {
	switch k {
	case table.Text, table.Decimal, table.UUID, table.TimeOfDay, table.Interval, table.Array, table.JSON:
		return true
	}
	return false
}

// valueText formats a value that is not NULL.
func valueText(t table.Type, v connector.Value) string {
	if heldAsText(t.Kind) {
		return v.Text
	}
	one := table.Vector{Bools: []bool{v.Integer != 0}, Integers: []int64{v.Integer}, Floats: []float64{v.Float}, Texts: []string{v.Text}}
	return one.Text(t, 0)
}

// scratchValue is a vector with room for one value of any type.
type scratchValue struct{ table.Vector }

func newScratchValue() scratchValue {
	v := jsonrow.Scalar()
	v.Nulls = make([]bool, 1)
	return scratchValue{v}
}

func (s *scratchValue) set(c *table.Column, v connector.Value) error {
	s.Nulls[0] = v.Null
	s.Bools[0] = v.Integer != 0
	s.Integers[0] = v.Integer
	s.Floats[0] = v.Float
	s.Texts[0] = v.Text
	if k := c.Type.Kind; !v.Null && heldAsText(k) && (k.Store() != table.InTexts || k == table.UUID) {
		return s.SetText(c.Type, 0, v.Text)
	}
	return checkText(c, v.Text)
}

type csvRows struct {
	lineBuffer
	columns        []table.Column
	comma          byte
	null           string
	escapeFormulas bool
	// marked is the column that gets empty quotes in a row of NULLs, which a reader into structs would otherwise skip. It
	// is -1 if the quotes would be read as an empty string.
	marked int
	line   []byte
}

func beginCSVRows(w io.Writer, columns []table.Column, o *tableOptions) (*csvRows, error) {
	e := &csvRows{lineBuffer: newLineBuffer(w), columns: columns, comma: cmp.Or(o.comma, ','), escapeFormulas: o.escapeFormulas,
		marked: slices.IndexFunc(columns, func(c table.Column) bool { return c.Type.Kind != table.Text })}
	if len(o.nulls) > 0 {
		e.null = o.nulls[0]
	}
	if o.sql { // PostgreSQL rejects the quotes in a number.
		e.marked = -1
	}
	if o.header != nil && !*o.header {
		return e, nil
	}
	for _, c := range columns {
		e.add(c.Name, true)
	}
	return e, e.end()
}

func (e *csvRows) add(text string, isString bool) {
	if isString && e.escapeFormulas && text != "" && strings.IndexByte("=+-@\t\r\n", text[0]) >= 0 {
		text = "'" + text
	}
	e.line = append(csv.AppendQuoted(e.line, text, e.comma), e.comma)
}

// end writes the line, whose last delimiter becomes its end.
func (e *csvRows) end() error {
	e.line[len(e.line)-1] = '\n'
	_, err := e.Write(e.line)
	return err
}

func (e *csvRows) encode(row *connector.Row) error {
	e.line = e.line[:0]
	for i, v := range *row {
		c := &e.columns[i]
		if v.Null {
			e.line = append(append(e.line, e.null...), e.comma)
			continue
		}
		if err := checkText(c, v.Text); err != nil {
			return err
		}
		text := valueText(c.Type, v)
		if text == e.null && text != "" {
			return fmt.Errorf("the column %q has the value %q, which would be read as NULL; choose another nullstr", c.Name, text)
		}
		e.add(text, c.Type.Kind == table.Text)
	}
	if len(e.line) == len(e.columns) && e.marked >= 0 {
		e.line = slices.Insert(e.line, e.marked, '"', '"')
	}
	return e.end()
}

type jsonRows struct {
	lineBuffer
	columns []table.Column
	keys    [][]byte // each between a comma and a colon
	one     scratchValue
	line    []byte
}

func beginJSONRows(w io.Writer, columns []table.Column) *jsonRows {
	e := &jsonRows{lineBuffer: newLineBuffer(w), columns: columns, one: newScratchValue()}
	for _, c := range columns {
		name, _ := json.Marshal(c.Name) // A string cannot fail.
		e.keys = append(e.keys, fmt.Appendf(nil, ",%s:", name))
	}
	return e
}

func (e *jsonRows) encode(row *connector.Row) (err error) {
	e.line = e.line[:0]
	for i, v := range *row {
		if err = e.one.set(&e.columns[i], v); err == nil {
			e.line, err = e.one.AppendJSON(append(e.line, e.keys[i]...), e.columns[i].Type, 0)
		}
		if err != nil {
			return err
		}
	}
	e.line[0] = '{'
	e.line = append(e.line, '}', '\n')
	_, err = e.Write(e.line)
	return err
}

type sheetRows struct {
	w       *xlsx.Writer
	columns []table.Column
	one     scratchValue
}

func beginSheetRows(to io.Writer, columns []table.Column, o *tableOptions) (*sheetRows, error) {
	w, err := xlsx.NewWriter(to, cmp.Or(o.sheet, "Sheet1"), len(columns))
	if err == nil && (o.header == nil || *o.header) {
		names := table.Vector{Texts: (&table.Schema{Columns: columns}).Names()}
		for i := range columns {
			err = cmp.Or(err, w.Add(table.Text.Of(), &names, i))
		}
		err = cmp.Or(err, w.EndRow())
	}
	return &sheetRows{w, columns, newScratchValue()}, err
}

func (e *sheetRows) encode(row *connector.Row) error {
	for i, v := range *row {
		if err := cmp.Or(e.one.set(&e.columns[i], v), e.w.Add(e.columns[i].Type, &e.one.Vector, 0)); err != nil {
			return err
		}
	}
	return e.w.EndRow()
}

func (e *sheetRows) buffered() int64 { return 0 }
func (e *sheetRows) pause() error    { return errors.ErrUnsupported }
func (e *sheetRows) finish() error   { return e.w.Close() }
