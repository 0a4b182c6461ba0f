package xlsx

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/table"
)

const (
	schemas      = "http://schemas.openxmlformats.org/"
	spreadsheet  = ` xmlns="` + schemas + `spreadsheetml/2006/main"`
	relationship = schemas + "officeDocument/2006/relationships"
	linksBegin   = `<Relationships xmlns="` + schemas + `package/2006/relationships">`
	contentType  = ` ContentType="application/vnd.openxmlformats-`
)

// skeleton has the parts that precede the sheet. The cell styles 1 and 2 show dates and timestamps.
var skeleton = [][2]string{
	{"[Content_Types].xml", `<Types xmlns="` + schemas + `package/2006/content-types">` +
		`<Default Extension="rels"` + contentType + `package.relationships+xml"/>` +
		`<Override PartName="/xl/workbook.xml"` + contentType + `officedocument.spreadsheetml.sheet.main+xml"/>` +
		`<Override PartName="/xl/styles.xml"` + contentType + `officedocument.spreadsheetml.styles+xml"/>` +
		`<Override PartName="/xl/worksheets/sheet1.xml"` + contentType + `officedocument.spreadsheetml.worksheet+xml"/></Types>`},
	{"_rels/.rels", linksBegin + `<Relationship Id="rId1" Type="` + relationship + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`},
	{"xl/_rels/workbook.xml.rels", linksBegin + `<Relationship Id="rId1" Type="` + relationship + `/worksheet" Target="worksheets/sheet1.xml"/>` +
		`<Relationship Id="rId2" Type="` + relationship + `/styles" Target="styles.xml"/></Relationships>`},
	{"xl/styles.xml", `<styleSheet` + spreadsheet + `><numFmts count="2"><numFmt numFmtId="164" formatCode="yyyy\-mm\-dd"/>` +
		`<numFmt numFmtId="165" formatCode="yyyy\-mm\-dd\ hh:mm:ss"/></numFmts><fonts count="1"><font><sz val="11"/><name val="Calibri"/></font></fonts>` +
		`<fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>` +
		`<borders count="1"><border/></borders><cellStyleXfs count="1"><xf/></cellStyleXfs>` +
		`<cellXfs count="3"><xf/><xf numFmtId="164" applyNumberFormat="1"/><xf numFmtId="165" applyNumberFormat="1"/></cellXfs>` +
		`<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`},
}

// Writer writes a workbook with one sheet. It writes no formulas. A value that a cell cannot hold exactly, such as an
// integer of 16 digits, becomes a string.
type Writer struct {
	archive *zip.Writer
	sheet   io.Writer
	row     bytes.Buffer
	rows    int
	column  int
}

// NewWriter begins a workbook whose rows have the given number of columns.
func NewWriter(to io.Writer, sheet string, columns int) (_ *Writer, err error) {
	if columns > maxColumns {
		return nil, fmt.Errorf("a worksheet holds at most %d columns; write CSV or Parquet instead", maxColumns)
	}
	if utf8.RuneCountInString(sheet) > 31 || strings.ContainsAny(sheet, `:\/?*[]`) || strings.Trim(sheet, "'") != sheet {
		return nil, fmt.Errorf(`%q is not a valid sheet name: use at most 31 characters, and none of : \ / ? * [ ]`, sheet)
	}
	w := &Writer{archive: zip.NewWriter(to)}
	w.escape(sheet)
	for _, part := range append(slices.Clip(skeleton),
		[2]string{"xl/workbook.xml", `<workbook` + spreadsheet + ` xmlns:r="` + relationship + `"><sheets><sheet name="` + w.row.String() +
			`" sheetId="1" r:id="rId1"/></sheets></workbook>`},
		// A timestamp in a column of the default width would be shown as ####.
		[2]string{"xl/worksheets/sheet1.xml", `<worksheet` + spreadsheet + `><sheetFormatPr defaultColWidth="19" defaultRowHeight="15"/><sheetData>`},
	) {
		if w.sheet, err = w.archive.Create(part[0]); err != nil {
			return nil, err
		}
		if _, err := io.WriteString(w.sheet, xml.Header+part[1]); err != nil {
			return nil, err
		}
	}
	w.row.Reset()
	return w, nil
}

// unwritable matches the characters that XML lacks, and the start of what would be read as an escape.
var unwritable = lazyregexp.New(`[\x00-\x08\x0b\x0c\x0e-\x1f\x{fffe}\x{ffff}]|_x[0-9A-Fa-f]{4}`)

func (w *Writer) escape(s string) {
	s = unwritable.ReplaceAllStringFunc(s, func(match string) string {
		r, size := utf8.DecodeRuneInString(match)
		return fmt.Sprintf("_x%04X_%s", r, match[size:])
	})
	_ = xml.EscapeText(&w.row, []byte(s)) // A buffer cannot fail.
}

// Add adds row i of a vector as the next cell.
func (w *Writer) Add(t table.Type, v *table.Vector, i int) error {
	w.column++
	if v.Null(i) {
		return nil
	}
	fmt.Fprintf(&w.row, `<c r="%s%d"`, columnName(w.column), w.rows+1)
	text := v.Text(t, i)
	if attributes, value := native(t, v, i, text); value != "" {
		fmt.Fprintf(&w.row, `%s><v>%s</v></c>`, attributes, value)
		return nil
	}
	if len(text) > maxCell && len(utf16.Encode([]rune(text))) > maxCell {
		return fmt.Errorf("cell %s%d would have more than %d characters, Excel's limit; shorten the value, or write CSV or Parquet",
			columnName(w.column), w.rows+1, maxCell)
	}
	w.row.WriteString(` t="inlineStr"><is><t xml:space="preserve">`)
	w.escape(text)
	w.row.WriteString(`</t></is></c>`)
	return nil
}

// native returns the attributes and the value of a cell that is not a string. The value is empty for a string.
func native(t table.Type, v *table.Vector, i int, text string) (attributes, value string) {
	serial := func(days float64) string {
		days += unixSerial
		if days < firstSerial || days >= lastSerial {
			return ""
		}
		return strconv.FormatFloat(days, 'f', -1, 64)
	}
	switch t.Kind {
	case table.Bool:
		if v.Bools[i] {
			return ` t="b"`, "1"
		}
		return ` t="b"`, "0"
	case table.Int16, table.Int32, table.Int64, table.Decimal:
		if len(strings.Trim(strings.Replace(text, ".", "", 1), "-0")) <= 15 {
			return "", text
		}
	case table.Float32, table.Float64:
		if !math.IsNaN(v.Floats[i]) && !math.IsInf(v.Floats[i], 0) {
			return "", text
		}
	case table.Date:
		return ` s="1"`, serial(float64(v.Integers[i]))
	case table.Timestamp:
		if v.Integers[i]%1000 == 0 {
			return ` s="2"`, serial(float64(v.Integers[i]/1000) / millisPerDay)
		}
	}
	return "", ""
}

// EndRow ends the current row.
func (w *Writer) EndRow() error {
	w.rows++
	if w.rows > maxRows {
		return fmt.Errorf("a worksheet holds at most %d rows; write CSV or Parquet instead", maxRows)
	}
	_, err := fmt.Fprintf(w.sheet, `<row r="%d">%s</row>`, w.rows, w.row.Bytes())
	w.row.Reset()
	w.column = 0
	return err
}

// Close ends the workbook. It does not close the underlying writer.
func (w *Writer) Close() error {
	_, err := io.WriteString(w.sheet, `</sheetData></worksheet>`)
	return errors.Join(err, w.archive.Close())
}
