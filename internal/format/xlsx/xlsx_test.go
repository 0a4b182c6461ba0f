package xlsx

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

// readAll returns the rows of a workbook's first sheet.
func readAll(data []byte) (text string, _ error) {
	w, err := Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return "", err
	}
	rows, err := w.Rows(w.Sheets[0])
	for err == nil {
		var cells []Cell
		if _, cells, err = rows.Next(); errors.Is(err, io.EOF) {
			return text, rows.Close()
		}
		for _, c := range cells {
			text += c.Text + "|"
		}
	}
	return "", err
}

// workbook returns a file with one row of cells, in the form that spreadsheet programs write.
func workbook(properties, cells string) []byte {
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	for name, text := range map[string]string{
		"workbook.xml": `<workbook>` + properties + `<sheets><sheet name="h" state="hidden" r:id="0"/><sheet name="s" r:id="1"/></sheets></workbook>`,
		"_rels/workbook.xml.rels": `<r><Relationship Id="0" Type="x/worksheet" Target="h.xml"/><Relationship Id="1" Type="x/worksheet" Target="/xl/s.xml"/>
			<Relationship Type="x/styles" Target="styles.xml"/><Relationship Type="x/sharedStrings" Target="strings.xml"/></r>`,
		"styles.xml": `<s><numFmts><numFmt numFmtId="164" formatCode='[Red]0 "days"'/><numFmt numFmtId="165" formatCode="[h]:mm"/></numFmts>
			<cellXfs><xf/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="165"/></cellXfs></s>`,
		"strings.xml": `<sst><si><r><t>a</t></r><r><t>_x000D_b</t></r><rPh><t>reading</t></rPh></si></sst>`,
		"s.xml":       `<worksheet><sheetData><row>` + cells + `</row></sheetData></worksheet>`,
	} {
		part, _ := archive.Create("xl/" + name)
		_, _ = io.WriteString(part, text)
	}
	_ = archive.Close()
	return b.Bytes()
}

func TestRead(t *testing.T) {
	for _, c := range []struct{ properties, cells, want, err string }{
		{cells: `<c t="s"><v>0</v></c><c r="C1"><f>1+0.1</f><v>1.1000000000000001</v></c><c t="b"><v>0</v></c><c s="1"/>`, want: "a\rb||1.1|false|"},
		{cells: `<c s="1"><v>45306</v></c><c s="1"><v>1.5</v></c><c s="2"><v>3</v></c><c s="3"><v>1.5</v></c>`,
			want: "2024-01-15|1900-01-01 12:00:00|3|36:00:00|"},
		{properties: `<workbookPr date1904="1"/>`, cells: `<c s="1"><v>0</v></c>`, want: "1904-01-01|"},
		{cells: `<c r="B1"><f>A1</f></c>`, err: "cell B1 has a formula without a stored result"},
		{cells: `<c t="s"><v>1</v></c>`, err: "does not exist"},
		{cells: `<c r="ZZZZ1"><v>1</v></c>`, err: "invalid position"},
	} {
		if got, err := readAll(workbook(c.properties, c.cells)); got != c.want || !strings.Contains(fmt.Sprint(err), cmp.Or(c.err, "<nil>")) {
			t.Errorf("%s is %q, %v", c.cells, got, err)
		}
	}
}

func TestStringsRoundTrip(t *testing.T) {
	v := table.Vector{Texts: []string{"=1+1", " a\r\n\t", "\x00\x1b\uffff", "_x0041_x0042_", "_x0041\x01", `</t>&"`, "😀"}}
	var b bytes.Buffer
	w, err := NewWriter(&b, `"<a>"`, len(v.Texts))
	for i := 0; i < len(v.Texts) && err == nil; i++ {
		err = w.Add(table.Text.Of(), &v, i)
	}
	if err := cmp.Or(err, w.EndRow(), w.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := readAll(b.Bytes()); err != nil || got != strings.Join(v.Texts, "|")+"|" {
		t.Errorf("the cells are %q, %v", got, err)
	}
}
