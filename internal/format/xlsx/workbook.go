// Package xlsx reads and writes the cell values of Excel workbooks (ECMA-376), one row at a time.
//
// It uses archive/zip and encoding/xml. A reader must see the number format of each cell to tell dates from numbers, and
// must not hold the sheet in memory. Only the shared strings and the styles are held, up to 512 MiB of XML each.
package xlsx

import (
	"archive/zip"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

const maxPart = 512 << 20

// Workbook is an open file.
type Workbook struct {
	// Sheets are the names of the worksheets, with the hidden ones last.
	Sheets []string

	parts    map[string]*zip.File // by their names in lower case
	sheets   map[string]string    // the part of each sheet
	related  map[string]string    // the parts of the workbook, by the last element of their type
	from1904 bool
}

type relationships struct {
	All []struct {
		ID     string `xml:"Id,attr"`
		Type   string `xml:"Type,attr"`
		Target string `xml:"Target,attr"`
	} `xml:"Relationship"`
}

// Open reads the list of sheets.
func Open(r io.ReaderAt, size int64) (*Workbook, error) {
	archive, err := zip.NewReader(r, size)
	if err != nil {
		return nil, err
	}
	w := &Workbook{parts: map[string]*zip.File{}, sheets: map[string]string{}, related: map[string]string{}}
	for _, f := range archive.File {
		w.parts[strings.ToLower(strings.ReplaceAll(f.Name, `\`, "/"))] = f
	}
	var book struct {
		Properties struct {
			From1904 bool `xml:"date1904,attr"`
		} `xml:"workbookPr"`
		Sheets []struct {
			Name  string `xml:"name,attr"`
			State string `xml:"state,attr"`
			ID    string `xml:"id,attr"`
		} `xml:"sheets>sheet"`
	}
	var links relationships
	if err := cmp.Or(w.decode("xl/workbook.xml", &book), w.decode("xl/_rels/workbook.xml.rels", &links)); err != nil {
		return nil, err
	}
	worksheets := map[string]string{}
	for _, l := range links.All {
		part, absolute := strings.CutPrefix(l.Target, "/")
		if !absolute {
			part = path.Join("xl", part)
		}
		w.related[path.Base(l.Type)] = part
		if path.Base(l.Type) == "worksheet" {
			worksheets[l.ID] = part
		}
	}
	for _, visible := range []bool{true, false} {
		for _, s := range book.Sheets {
			if worksheets[s.ID] != "" && visible == (s.State == "" || s.State == "visible") {
				w.Sheets = append(w.Sheets, s.Name)
				w.sheets[s.Name] = worksheets[s.ID]
			}
		}
	}
	w.from1904 = book.Properties.From1904
	if len(w.Sheets) == 0 {
		return nil, errors.New("it has no worksheet")
	}
	return w, nil
}

func (w *Workbook) open(name string, limit uint64) (io.ReadCloser, error) {
	switch f := w.parts[strings.ToLower(name)]; {
	case f == nil:
		return nil, fmt.Errorf("the part %s is missing", name)
	case f.UncompressedSize64 > limit: // The reader verifies this size.
		return nil, fmt.Errorf("the part %s has more than %d MiB", name, limit>>20)
	default:
		return f.Open()
	}
}

// decode reads a whole part. It does nothing if the name is empty.
func (w *Workbook) decode(name string, into any) error {
	if name == "" {
		return nil
	}
	r, err := w.open(name, maxPart)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := xml.NewDecoder(r).Decode(into); err != nil {
		return fmt.Errorf("the part %s: %w", name, err)
	}
	return nil
}

// display is what a number format shows.
type display uint8

const (
	showsDate display = 1 << iota
	showsTime
	showsElapsed
)

// displays returns what each cell style shows.
func (w *Workbook) displays() ([]display, error) {
	type format struct {
		ID   int    `xml:"numFmtId,attr"`
		Code string `xml:"formatCode,attr"`
	}
	var styles struct {
		Custom []format `xml:"numFmts>numFmt"`
		Cells  []format `xml:"cellXfs>xf"`
	}
	if err := w.decode(w.related["styles"], &styles); err != nil {
		return nil, err
	}
	custom := map[int]display{}
	for _, f := range styles.Custom {
		custom[f.ID] = displayOf(f.Code)
	}
	all := make([]display, len(styles.Cells))
	for i, f := range styles.Cells {
		switch d, ok := custom[f.ID]; { // ECMA-376 part 1, 18.8.30, lists the built-in formats.
		case ok:
			all[i] = d
		case f.ID == 22:
			all[i] = showsDate | showsTime
		case f.ID == 46:
			all[i] = showsElapsed
		case f.ID >= 18 && f.ID <= 21, f.ID == 32, f.ID == 33, f.ID == 45, f.ID == 47:
			all[i] = showsTime
		case f.ID >= 14 && f.ID <= 17, f.ID >= 27 && f.ID <= 36, f.ID >= 50 && f.ID <= 58:
			all[i] = showsDate
		}
	}
	return all, nil
}

var (
	elapsed  = lazyregexp.New(`\[(h+|m+|s+)\]`)
	literals = lazyregexp.New(`"[^"]*"|\[[^\]]*\]|[\\_*].|general|standard`)
)

func displayOf(code string) (d display) {
	if code = strings.ToLower(code); elapsed.MatchString(code) {
		return showsElapsed
	}
	code = literals.ReplaceAllString(code, "")
	if strings.ContainsAny(code, "hs") {
		d = showsTime
	}
	if strings.ContainsAny(code, "yd") || d == 0 && strings.Contains(code, "m") {
		d |= showsDate
	}
	return d
}
