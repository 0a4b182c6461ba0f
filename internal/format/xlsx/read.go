package xlsx

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/table"
)

// The limits of a worksheet in Excel, and of the XML of one row in a [Rows].
const (
	maxRows     = 1 << 20
	maxColumns  = 1 << 14
	maxCell     = 1<<15 - 1
	maxRowBytes = 64 << 20
)

// richText is a string, which is either plain or a list of formatted runs.
type richText struct {
	Text string   `xml:"t"`
	Runs []string `xml:"r>t"`
}

// escape is how a workbook stores the characters that XML cannot hold.
var escape = lazyregexp.New(`_x[0-9A-Fa-f]{4}_`)

func (t richText) String() string {
	s := t.Text + strings.Join(t.Runs, "")
	if !strings.Contains(s, "_x") {
		return s
	}
	return escape.ReplaceAllStringFunc(s, func(e string) string {
		r, _ := strconv.ParseUint(e[2:6], 16, 16) // The pattern has checked it.
		return string(rune(r))
	})
}

type storedCell struct {
	Reference string    `xml:"r,attr"`
	Type      string    `xml:"t,attr"`
	Style     int       `xml:"s,attr"`
	Value     string    `xml:"v"`
	Formula   *struct{} `xml:"f"`
	Inline    richText  `xml:"is"`
}

// Cell is a value as text. Dates and times are in ISO 8601. The zero value is an empty cell.
type Cell struct {
	Text     string
	IsString bool
}

// Rows reads a worksheet.
type Rows struct {
	io.Closer
	limited  io.LimitedReader
	decoder  *xml.Decoder
	shared   []richText
	displays []display
	from1904 bool
	number   int
	cells    []Cell
}

// Rows opens one of the workbook's sheets.
func (w *Workbook) Rows(sheet string) (*Rows, error) {
	var shared struct {
		All []richText `xml:"si"`
	}
	displays, err := w.displays()
	if err := cmp.Or(err, w.decode(w.related["sharedStrings"], &shared)); err != nil {
		return nil, err
	}
	part, err := w.open(w.sheets[sheet], math.MaxUint64)
	if err != nil {
		return nil, err
	}
	r := &Rows{Closer: part, limited: io.LimitedReader{R: part}, shared: shared.All, displays: displays, from1904: w.from1904}
	r.decoder = xml.NewDecoder(&r.limited)
	return r, nil
}

// Next returns the number of the next stored row, from 1, and its cells up to the last one that has a value. They are
// valid until the next call. The error after the last row is io.EOF.
func (r *Rows) Next() (number int, cells []Cell, err error) {
	var row struct {
		Number int          `xml:"r,attr"`
		Cells  []storedCell `xml:"c"`
	}
	for found := false; !found && err == nil; {
		var token xml.Token
		r.limited.N = maxRowBytes
		token, err = r.decoder.Token()
		if start, ok := token.(xml.StartElement); ok && start.Name.Local == "row" {
			found = true
			err = r.decoder.DecodeElement(&row, &start)
		}
	}
	switch r.number = max(row.Number, r.number+1); {
	case r.limited.N == 0:
		return 0, nil, fmt.Errorf("row %d has more than %d MiB", r.number, maxRowBytes>>20)
	case err != nil:
		return 0, nil, err
	case r.number > maxRows:
		return 0, nil, fmt.Errorf("the sheet has more than %d rows", maxRows)
	}
	err = r.setCells(row.Cells)
	return r.number, r.cells, err
}

func (r *Rows) setCells(stored []storedCell) error {
	r.cells = r.cells[:0]
	column, size := 0, 0
	for i := range stored {
		c := &stored[i]
		if column = cmp.Or(columnOf(c.Reference), column+1); column > maxColumns || column <= len(r.cells) {
			return fmt.Errorf("row %d has a cell at the invalid position %.20q", r.number, c.Reference)
		}
		value, err := r.value(c)
		if err != nil {
			return fmt.Errorf("cell %s%d %w", columnName(column), r.number, err)
		}
		size += len(value.Text)
		if size > maxRowBytes {
			return fmt.Errorf("row %d has more than %d MiB", r.number, maxRowBytes>>20)
		}
		if value != (Cell{}) {
			r.cells = append(append(r.cells, make([]Cell, column-1-len(r.cells))...), value)
		}
	}
	return nil
}

// columnOf returns the column of a reference such as AB12, from 1.
func columnOf(reference string) (n int) {
	for i := 0; i < min(len(reference), 4) && reference[i]-'A' < 26; i++ {
		n = 26*n + int(reference[i]-'A') + 1
	}
	return n
}

func columnName(n int) (name string) {
	for ; n > 0; n = (n - 1) / 26 {
		name = string(rune('A'+(n-1)%26)) + name
	}
	return name
}

func (r *Rows) value(c *storedCell) (Cell, error) {
	switch {
	case c.Type == "inlineStr":
		return Cell{c.Inline.String(), true}, nil
	case c.Value == "" && c.Formula != nil && c.Type != "str":
		return Cell{}, errors.New("has a formula without a stored result, because no spreadsheet program has calculated it")
	case c.Value == "":
		return Cell{}, nil
	case c.Type == "s":
		i, err := strconv.Atoi(c.Value)
		if err != nil || i < 0 || i >= len(r.shared) {
			return Cell{}, errors.New("refers to a string that does not exist")
		}
		return Cell{r.shared[i].String(), true}, nil
	case c.Type == "b":
		return Cell{Text: strconv.FormatBool(c.Value == "1" || c.Value == "true")}, nil
	case c.Type != "" && c.Type != "n":
		return Cell{richText{Text: c.Value}.String(), true}, nil
	}
	f, err := strconv.ParseFloat(c.Value, 64)
	switch {
	case err != nil:
		return Cell{}, fmt.Errorf("has the invalid number %.40q", c.Value)
	case c.Style >= 0 && c.Style < len(r.displays) && r.displays[c.Style] != 0 && math.Abs(f) < lastSerial:
		return Cell{Text: r.timeText(f, r.displays[c.Style])}, nil
	case strings.ContainsAny(c.Value, ".eE") && math.Abs(f) < 1e21 && (f == 0 || math.Abs(f) > 1e-7):
		return Cell{Text: strconv.FormatFloat(f, 'f', -1, 64)}, nil // Excel stores 1.1 as 1.1000000000000001.
	}
	return Cell{Text: c.Value}, nil
}

// Times are serial numbers: days since 1899-12-30. Excel counts a 29 February 1900, so that holds only from March 1900.
const (
	firstSerial  = 61
	unixSerial   = 25569
	lastSerial   = 2958466 // 10000-01-01
	millisPerDay = 24 * 60 * 60 * 1000
)

func (r *Rows) timeText(serial float64, d display) string {
	millis := int64(math.Round(serial * millisPerDay))
	switch {
	case d == showsElapsed, d == showsTime && serial < 1:
		return table.Span{Micros: 1000 * millis}.String()
	case r.from1904:
		millis += 1462 * millisPerDay
	case serial > 0 && serial < firstSerial-1:
		millis += millisPerDay
	}
	t := time.UnixMilli(millis - unixSerial*millisPerDay).UTC()
	if d == showsDate && millis%millisPerDay == 0 {
		return t.Format(time.DateOnly)
	}
	return t.Format("2006-01-02 15:04:05.999")
}
