package file

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
)

// head says what the first lines of a file tell about the rows that follow.
type head struct {
	comma  byte
	names  []string // of the columns
	rows   position // where they begin
	titles int      // lines above the header, which nobody said are there
	quoted bool     // all values are in quotes, those that are missing, too
	blanks bool     // a blank follows each separator

	// Only the header of a table has these.
	line    int  // its index in finder.text
	unnamed bool // it ends with an empty cell
	doubt   bool // it has one cell, which may be a title
}

// finder finds out how the rows of a file are to be read, from its first lines.
//
// The header is the first row that has the name of a field, between commas or, if Comma is not given, between another
// separator. Rows above it have none, and are titles. So ordinary files need no more than their first line, and
// what is found does not depend on how many more there are: a file that grows, and each of its parts, is read alike.
type finder struct {
	*csvSettings
	fields []field
	path   string
	commas []byte // that may separate the columns, the likeliest first

	text  []string       // the lines behind those of SkipRows; "" where one is passed over wherever it is
	wrong map[int]string // what is wrong with the characters of a line
	at    []position     // where each of them begins, and the one that follows
	cells csv.Cells      // of the row that was cut last
	rows  int            // lines that are not passed over
	size  int            // bytes that are held
	ended bool           // there are no more lines
	long  bool           // the next one is longer than MaxRecord
}

// errLong ends the search for a header at a line that is too long to hold, and may have no end.
var errLong = errors.New("line exceeds MaxRecord")

// A header is looked for among so many rows. headBytes bounds what is held of them.
const (
	headRows  = 50
	headBytes = 1 << 20
)

const separators = ",;\t|"

func newFinder(fields []field, path string, set *csvSettings) *finder {
	f := &finder{csvSettings: set, fields: fields, path: path, commas: []byte(separators)}
	if set.comma != 0 {
		f.commas = []byte{set.comma}
	}
	return f
}

// look reads l, the file from its beginning, as far as that takes. It returns nil if there are no rows yet.
func (f *finder) look(l *lines) (*head, error) {
	for n := 1; ; n = headRows {
		if err := f.read(l, n); err != nil {
			return nil, err
		}
		all := n == headRows || f.ended || f.size >= headBytes
		if h, err := f.find(all); h != nil || err != nil {
			return h, err
		}
		if all {
			break
		}
	}
	switch {
	case f.long && f.columns != nil:
		return &head{comma: f.commas[0], names: f.columns, rows: f.at[0]}, nil
	case f.long:
		return nil, refused(f.path, "has a line of more than %d bytes, the limit of %s, before any header row: is it a CSV file?",
			l.env.set.maxRecord, f.maxRecordName())
	case !f.ended:
		return nil, unfit(fmt.Errorf("file: %s has no row in its first %d lines", f.path, l.line))
	case !l.in.follows && l.line > 0 && l.line <= int64(f.skipRows) && f.rows == 0:
		return nil, unfit(fmt.Errorf("file: %s ends at line %d, but %s skips %d lines", f.path, l.line, term(f.sql, "SkipRows", "skip"), f.skipRows))
	}
	return nil, nil
}

// read holds lines until there are n rows.
func (f *finder) read(l *lines, n int) error {
	if f.at == nil {
		f.at = append(make([]position, 0, 2), l.position()) // most files need no more than one line
	}
	for f.rows < n && f.size < headBytes && !f.ended {
		b, more, done, err := l.next()
		f.long = errors.Is(err, errLong)
		if err != nil && !f.long {
			return err
		}
		f.ended = done || f.long
		if !more {
			continue
		}
		line := string(b)
		comma, said := separatorLine(line)
		if said = said && l.line == 1; said {
			f.commas = []byte{comma}
		}
		if said || l.line <= int64(f.skipRows) {
			f.at[0] = l.position()
			continue
		}
		const place = 64 // what its position takes
		if f.passed(line) {
			line = ""
		} else {
			f.rows++
		}
		f.size += len(line) + place
		if reason := l.misread(b); reason != "" {
			if f.wrong == nil {
				f.wrong = map[int]string{}
			}
			f.wrong[len(f.text)] = reason
		}
		f.text, f.at = append(f.text, line), append(f.at, l.position())
	}
	return nil
}

// separatorLine reads a first line such as sep=; by which Excel is told the separator.
func separatorLine(line string) (comma byte, ok bool) {
	line = strings.Trim(line, `"`)
	if len(line) == len("sep=;") && strings.EqualFold(line[:4], "sep=") {
		return line[4], true
	}
	return 0, false
}

// passed reports whether a line is passed over wherever it is.
func (f *finder) passed(line string) bool {
	return strings.Trim(line, " \t\x1a"+string(f.commas)) == "" || f.comment != 0 && line[0] == f.comment
}

// find looks at the lines that are held. It returns nil if it takes more of them, or with all if there are no rows.
func (f *finder) find(all bool) (*head, error) {
	first := 0
	for first < len(f.text) && f.text[first] == "" {
		first++
	}
	switch {
	case first == len(f.text):
		return nil, nil
	case f.columns != nil:
		comma := f.fitting(first)
		f.row(first, comma)
		return &head{comma: comma, names: f.columns, rows: f.at[0], quoted: f.quoted(comma)}, nil
	}
	// If there is none, the row with the most names tells what is wrong.
	near := first
	nearest := []string(nil)
	most := len(f.fields) / 2
	for i := first; i < len(f.text); i++ {
		if f.text[i] == "" {
			continue
		}
		var h *head
		best := 0
		for _, comma := range f.commas {
			names, n := f.row(i, comma)
			if n == 0 && !all {
				return nil, nil
			}
			fit := f.fit(names)
			if fit > best && (i == first || f.complete(names, fit)) {
				best = fit
				h = &head{comma: comma, names: names, rows: f.at[i+n], titles: i - first, quoted: f.quoted(comma)}
				h.blanks = len(names) > 1 && strings.Count(f.text[i], string(comma)+" ") == len(names)-1
			}
			if fit > most {
				most = fit
				near = i
				nearest = names
			}
			if best > 0 && comma == ',' {
				break
			}
		}
		if h != nil {
			return h, f.misread(i)
		}
	}
	if !all {
		return nil, nil
	}
	if err := f.misread(near); err != nil {
		return nil, err
	}
	return nil, unfit(f.none(near, nearest))
}

// misread is the error of a header in another encoding.
func (f *finder) misread(i int) error {
	if f.wrong[i] != "" {
		return refused(f.path, "has a header row that cannot be parsed: %s", f.wrong[i])
	}
	return nil
}

func (f *finder) dialect(comma byte) csv.Dialect {
	d := csv.Dialect{Comma: comma, NoQuotes: f.noQuotes, Escape: f.escape}
	if f.trim {
		d.Trim = csv.TrimBoth
	}
	return d
}

// row cuts the row that begins with line i, and says how many lines it has: 0 if its end is not there.
func (f *finder) row(i int, comma byte) (values []string, n int) {
	d, s := f.dialect(comma), csv.Scan{}
	f.cells = csv.Cells{}
	text := []byte(f.text[i])
	for n = 1; d.Continues(text, &s); n++ {
		if i+n == len(f.text) {
			return nil, 0
		}
		text = append(append(text, '\n'), f.text[i+n]...)
	}
	if d.Cut(text, &f.cells) != "" {
		return nil, n
	}
	return f.cells.Values, n
}

// quoted reports whether the row that was cut last shows that its writer quotes everything.
func (f *finder) quoted(comma byte) bool {
	return f.cells.Quoted == len(f.cells.Values) && slices.ContainsFunc(f.cells.Values, func(v string) bool { return v != "" && !csv.NeedsQuotes(v, comma) })
}

// fit counts the fields that have a column.
func (f *finder) fit(names []string) int {
	n := 0
	trimmed := make([]string, len(names))
	for i, name := range names {
		trimmed[i] = strings.TrimSpace(name)
	}
	for _, field := range f.fields {
		if column(trimmed, field.name) >= 0 {
			n++
		}
	}
	return n
}

// complete reports whether a row below the first can only be a header: all fields that have to be there are, and more than one,
// if there are more.
func (f *finder) complete(names []string, fit int) bool {
	if fit < min(2, len(f.fields)) {
		return false
	}
	_, err := newCSVTable(f.fields, names, f.path, f.csvSettings)
	return err == nil
}

// fitting is the separator of a file without a header: another than the comma only if that leaves its first row whole, and the
// other makes as many values of it as there are columns.
func (f *finder) fitting(first int) byte {
	if len(f.commas) > 1 && len(f.columns) > 1 {
		if values, n := f.row(first, f.commas[0]); n == 0 || len(values) > 1 {
			return f.commas[0]
		}
		for _, comma := range f.commas[1:] {
			if values, _ := f.row(first, comma); len(values) == len(f.columns) {
				return comma
			}
		}
	}
	return f.commas[0]
}

// none is the error of a file in which no row is a header. Line i is nearest to it.
func (f *finder) none(i int, names []string) error {
	place := fmt.Sprintf("%s:%d", f.path, f.at[i].Line+1)
	if names == nil {
		// Nobody knows the separator: the one that there is most of shows best what the header holds.
		for _, comma := range f.commas {
			if others, _ := f.row(i, comma); len(others) > len(names) {
				names = others
			}
		}
	}
	if names == nil {
		d, c := f.dialect(f.commas[0]), csv.Cells{}
		return fmt.Errorf("file: the header row at %s cannot be parsed: %s; it begins with %q", place, d.Cut([]byte(f.text[i]), &c), operator.Excerpt(f.text[i], 120))
	}
	if len(f.commas) == 1 {
		for _, comma := range []byte(separators) {
			if other, _ := f.row(i, comma); f.fit(other) > 0 {
				return fmt.Errorf("file: the columns in %s are delimited by %q, not by %q: set Comma(%q), or omit the option", place, comma, f.commas[0], comma)
			}
		}
	}
	_, err := newCSVTable(f.fields, names, place, f.csvSettings)
	return err
}
